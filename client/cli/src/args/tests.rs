//! Tests that the command-line definition is consistent.

#![allow(clippy::unwrap_used)]

use super::*;

fn parse(line: &str) -> Result<Cli, clap::Error> {
    Cli::try_parse_from(line.split_whitespace())
}

#[test]
fn clap_definition_is_valid() {
    Cli::command().debug_assert();
}

#[test]
fn endpoints_may_be_repeated_or_listed_anywhere() {
    let cli = parse("quorate status --endpoint a:1,b:2 --endpoint c:3").unwrap();
    assert_eq!(cli.global.endpoints, ["a:1", "b:2", "c:3"]);
    let cli = parse("quorate --endpoint a:1 status").unwrap();
    assert_eq!(cli.global.endpoints, ["a:1"]);
}

#[test]
fn flag_values_are_validated() {
    assert!(parse("quorate status --timeout 5parsecs").is_err());
    assert!(parse("quorate status -o xml").is_err());
    assert!(parse("quorate evict n3").is_err(), "a reason must be given");
    let cli = parse("quorate events --kind view,view_stable --timeout 250ms").unwrap();
    assert_eq!(cli.global.timeout, Some(Duration::from_millis(250)));
    let Command::Events(args) = cli.command else { panic!() };
    assert_eq!(args.kinds, [EventKindArg::View, EventKindArg::ViewStable]);
}

#[test]
fn only_reads_can_be_local() {
    for line in ["names", "sessions", "barrier list", "barrier show a", "lock a --show", "elect a --show"] {
        assert!(parse(&format!("quorate {line} --local")).is_ok(), "{line}");
    }
    for line in ["lock a --local", "lock a --local -- true", "elect a --observe --local", "watch --local"] {
        assert!(parse(&format!("quorate {line}")).is_err(), "{line}");
    }
}

#[test]
fn periods_that_skip_or_repeat_a_job_are_refused() {
    let is_valid = |period| parse(&format!("quorate once job --every {period} -- true")).is_ok();
    assert_eq!(["0s", "999ms", "1month", "3M", "1year"].map(is_valid), [false; 5]);
    assert_eq!(["1s", "27days", "364days"].map(is_valid), [true; 3]);
}

#[test]
fn every_command_has_help_with_an_example() {
    let command = Cli::command();
    let help = command.clone().render_long_help().to_string();
    for expected in ["Exit codes:", "QUORATE_ENDPOINTS", "--color", "127.0.0.1:7403", "NO_COLOR"] {
        assert!(help.contains(expected), "{expected} is missing in:\n{help}");
    }
    let nested =
        ["service", "recovery", "attribute"].map(|name| command.find_subcommand(name).unwrap().get_subcommands());
    for sub in command.get_subcommands().chain(nested.into_iter().flatten()) {
        let help = sub.clone().render_long_help().to_string();
        assert!(help.contains("Examples:\n  quorate"), "no example in:\n{help}");
        assert!(sub.get_about().is_some());
    }
}
