//! The rules for options that all commands share.

use clap::{Arg, ArgAction, Parser, error::ErrorKind};

use crate::failure::Failure;

/// Parses arguments as Pacemaker does: an option may be repeated, a long one may be shortened, and a value may begin with
/// a hyphen, as in `-v -INFINITY`.
pub(crate) fn parse<T: Parser>(arguments: &[String]) -> Result<T, Failure> {
    let needs_value = |option: &Arg| option.get_action().takes_values() && option.get_num_args().is_none();
    let command = T::command()
        .no_binary_name(true)
        .disable_help_flag(true)
        .args_override_self(true)
        .infer_long_args(true)
        .mut_args(|option| if needs_value(&option) { option.allow_hyphen_values(true) } else { option })
        .arg(Arg::new("verbose").short('V').long("verbose").action(ArgAction::Count));
    command.try_get_matches_from(arguments).and_then(|matches| T::from_arg_matches(&matches)).map_err(|error| {
        let text = error.to_string();
        let reason = text.lines().next().unwrap_or_default().trim_start_matches("error: ");
        match error.kind() {
            ErrorKind::UnknownArgument => Failure::usage(format!("{reason}; Quorate's stand-in does not support it")),
            _ => Failure::usage(reason),
        }
    })
}
