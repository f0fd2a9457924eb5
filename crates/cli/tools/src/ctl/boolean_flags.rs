//! Boolean flags with a value, such as `--prefix=true`, which etcdctl accepts.

use clap::{Arg, ArgAction, Command};
use pintle_command::go_syntax;

/// Replaces `--flag=true` by `--flag`, and removes `--flag=false`, for the boolean flags of `ctl` and its subcommands.
pub fn without_values(ctl: &Command, words: &[String]) -> Vec<String> {
    let names = names(ctl);
    // After `--` there are only arguments.
    let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
    let (flags, arguments) = words.split_at(end);

    let plain = flags.iter().filter_map(|word| match boolean_flag(word) {
        Some((name, true)) if names.contains(&name) => Some(format!("--{name}")),
        Some((name, false)) if names.contains(&name) => None,
        // Another flag, or an invalid value, which the parser reports.
        _ => Some(word.clone()),
    });
    plain.chain(arguments.iter().cloned()).collect()
}

/// Name and value of `--name=true` or `--name=false`.
fn boolean_flag(word: &str) -> Option<(&str, bool)> {
    let (name, value) = word.strip_prefix("--")?.split_once('=')?;
    Some((name, go_syntax::bool(value)?))
}

/// Names of the boolean flags of a command and its subcommands.
fn names(command: &Command) -> Vec<&str> {
    let flags = command.get_arguments().filter(|flag| matches!(flag.get_action(), ArgAction::SetTrue));
    flags.filter_map(Arg::get_long).chain(command.get_subcommands().flat_map(names)).collect()
}
