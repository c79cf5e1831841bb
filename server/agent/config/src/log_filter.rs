//! Parses the log filter.

use tracing_subscriber::filter::{LevelFilter, Targets};

/// The consensus library, which logs every vote and every lost message. Its log is off unless the filter names it.
const CONSENSUS_TARGET: &str = "openraft";

/// Parses a log filter: a level, levels of modules, or both, separated by commas, as in `info,quorate_agent=debug`.
///
/// # Errors
/// A text that names the invalid part. A bare word that is not a level is an error too: it would be read as a module,
/// and silence all other messages.
pub fn filter(text: &str) -> Result<Targets, String> {
    let parts: Vec<&str> = text.split(',').map(str::trim).collect();
    for part in &parts {
        if part.is_empty() || (!part.contains('=') && part.parse::<LevelFilter>().is_err()) {
            return Err(format!("'{part}' is no level"));
        }
    }
    let targets: Targets = parts.join(",").parse().map_err(|error| format!("{error}"))?;
    let moved: Vec<_> =
        targets.iter().flat_map(|(target, level)| in_crates(target).map(move |new| (new, level))).collect();
    let targets = targets.with_targets(moved);
    let names_consensus = parts.iter().any(|part| part.starts_with(CONSENSUS_TARGET));
    // The agent logs the results of consensus itself.
    Ok(if names_consensus { targets } else { targets.with_target(CONSENSUS_TARGET, LevelFilter::OFF) })
}

/// Returns the targets that `quorate_agent::MODULE` stands for. Filters of release 0.3 name all modules of the agent so.
fn in_crates(target: &str) -> impl Iterator<Item = String> {
    target.strip_prefix("quorate_agent::").into_iter().flat_map(|path| {
        let parents = ["access", "api", "host", "level", "runtime", "services", "transport"];
        let own_crate = path.strip_prefix("above").map_or_else(|| path.to_owned(), |rest| format!("sites{rest}"));
        parents
            .map(|parent| format!("{parent}::{path}"))
            .into_iter()
            .chain([own_crate])
            .map(|new| format!("quorate_agent_{new}"))
    })
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::filter::LevelFilter;

    #[test]
    fn filters_of_earlier_releases_select_the_same_modules() {
        let debug = LevelFilter::DEBUG.into_level().unwrap();
        let selects = |text: &str, target: &str| super::filter(text).unwrap().would_enable(target, &debug);
        assert!(selects("info,quorate_agent=debug", "quorate_agent_api::lock"));
        assert!(selects("info,quorate_agent::api=debug", "quorate_agent_api::lock"));
        assert!(selects("info,quorate_agent::driver=debug", "quorate_agent_runtime::driver"));
        assert!(selects("info,quorate_agent::above::seat=debug", "quorate_agent_sites::seat"));
        assert!(!selects("info,quorate_agent::driver=debug", "quorate_agent_api::lock"));
    }
}
