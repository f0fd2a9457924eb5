//! Boolean flags with a value, such as `--prefix=true`, which etcdctl accepts.

use clap::{Arg, ArgAction, Command};
use pintle_command::go_syntax;

/// Replaces `--flag=true` by `--flag`, and removes `--flag=false`, for the boolean flags of `ctl` and its subcommands.
pub fn without_values(ctl: &Command, words: &[String]) -> Vec<String> {
    let names = names(ctl);
    // After `--` there are only arguments.
    let flags = words.iter().position(|word| word == "--").unwrap_or(words.len());
    let plain = words[..flags].iter().filter_map(|word| {
        let flag = word.strip_prefix("--").and_then(|flag| flag.split_once('='));
        match flag.filter(|(name, _)| names.contains(name)).map(|(name, text)| (name, go_syntax::bool(text)))
        {
            Some((name, Some(true))) => Some(format!("--{name}")),
            Some((_, Some(false))) => None,
            // Another flag, or an invalid value, which the parser reports.
            Some((_, None)) | None => Some(word.clone()),
        }
    });
    plain.chain(words[flags..].iter().cloned()).collect()
}

/// Names of the boolean flags of a command and its subcommands.
fn names(command: &Command) -> Vec<&str> {
    let flags = command.get_arguments().filter(|flag| matches!(flag.get_action(), ArgAction::SetTrue));
    flags.filter_map(Arg::get_long).chain(command.get_subcommands().flat_map(names)).collect()
}
