//! Parses the log filter.

use tracing_subscriber::filter::{LevelFilter, Targets};

/// Targets that warn in normal use. They are off unless the filter names them.
const NOISY_TARGETS: [&str; 2] = [
    // It logs every vote and every lost message. The agent logs the results of consensus itself.
    "openraft",
    // It does not know the pings with which the agent checks on a client, and warns of each answer.
    "h2::proto::ping_pong",
];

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
    let unnamed = NOISY_TARGETS.into_iter().filter(|target| !parts.iter().any(|part| part.starts_with(target)));
    Ok(targets.with_targets(unnamed.map(|target| (target, LevelFilter::OFF))))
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

    #[test]
    fn noisy_targets_are_off_until_they_are_named() {
        let warn = LevelFilter::WARN.into_level().unwrap();
        let targets = ["openraft::core", "h2::proto::ping_pong", "h2::proto::connection"];
        let selected = |text: &str| targets.map(|target| super::filter(text).unwrap().would_enable(target, &warn));
        assert_eq!(selected("info"), [false, false, true]);
        assert_eq!(selected("info,openraft=warn"), [true, false, true]);
    }
}
