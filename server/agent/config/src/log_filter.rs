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
    let names_consensus = parts.iter().any(|part| part.starts_with(CONSENSUS_TARGET));
    // The agent logs the results of consensus itself.
    Ok(if names_consensus { targets } else { targets.with_target(CONSENSUS_TARGET, LevelFilter::OFF) })
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::filter::LevelFilter;

    #[test]
    fn a_filter_selects_the_targets_that_begin_with_its_name() {
        let debug = LevelFilter::DEBUG.into_level().unwrap();
        let selects = |text: &str, target: &str| super::filter(text).unwrap().would_enable(target, &debug);
        assert!(selects("info,quorate_agent=debug", "quorate_agent_api::lock"));
        assert!(selects("info,quorate_agent_api=debug", "quorate_agent_api::lock"));
        assert!(!selects("info,quorate_agent_runtime=debug", "quorate_agent_api::lock"));
    }
}
