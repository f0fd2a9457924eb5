//! Turns a command line for etcdctl or etcdutl into one for clap. Those programs take a flag before its command, and a boolean
//! flag with a value: `--prefix=true get /a` becomes `get /a --prefix`.

use super::unsupported::{self, UnsupportedFlag};
use clap::{Arg, ArgAction, Command};
use pintle_command::failure::Failure;
use pintle_command::go_syntax;

/// A flag as it was typed.
struct Flag<'a> {
    /// With its dashes.
    name: &'a str,
    value: Option<&'a str>,
    words: &'a [String],
}

/// Rewrites the words after `pintle ctl`.
///
/// # Errors
/// For a command or a flag that only etcd's programs have, with what to use instead.
pub fn normalize(ctl: &Command, words: &[String]) -> Result<Vec<String>, Failure> {
    let mut path = vec![ctl];
    let mut flags = Vec::new();
    let mut arguments = Vec::new();
    let mut normalized = Vec::new();

    let mut rest = words;
    // After `--` there are only arguments.
    while let Some(word) = rest.first().filter(|word| *word != "--") {
        let mut length = 1;
        if word.starts_with('-') && word.len() > 1 {
            let flag = read_flag(&path, rest);
            length = flag.words.len();
            unsupported::check_format(flag.name, flag.value)?;

            // It stays in its place, so that --endpoints after the command replaces the one before, as from an alias.
            if known(&path, flag.name).is_some_and(|known| known.get_action().takes_values()) {
                normalized.extend_from_slice(flag.words);
            } else {
                flags.push(flag);
            }
        } else if let Some(next) = innermost(&path).find_subcommand(word).filter(|_| arguments.is_empty()) {
            path.push(next);
            normalized.push(word.clone());
        } else {
            arguments.push(word.clone());
            normalized.push(word.clone());
        }
        rest = &rest[length..];
    }

    let command = Vec::from_iter(path[1..].iter().map(|command| command.get_name())).join(" ");
    unsupported::check_command(&command, &arguments, rest)?;

    let mut switches = Vec::new();
    for flag in flags {
        match known(&path, flag.name) {
            Some(known) if matches!(known.get_action(), ArgAction::SetTrue) => {
                // The last one counts. clap reports a value that is no boolean.
                switches.retain(|name| name != flag.name);
                match flag.value.map_or(Some(true), go_syntax::bool) {
                    Some(true) => switches.push(flag.name.to_owned()),
                    Some(false) => {}
                    None => normalized.extend_from_slice(flag.words),
                }
            }
            Some(_) => normalized.extend_from_slice(flag.words),
            None => match UnsupportedFlag::find(&command, flag.name) {
                Some(unsupported) => unsupported.check(flag.value)?,
                None => normalized.extend_from_slice(flag.words),
            },
        }
    }
    Ok([&normalized, &switches, rest].concat())
}

fn read_flag<'a>(path: &[&Command], words: &'a [String]) -> Flag<'a> {
    let word = words[0].as_str();
    if let Some((name, value)) = word.split_once('=') {
        return Flag { name, value: Some(value), words: &words[..1] };
    }

    let takes_next_word = match known(path, word).or_else(|| of_subcommands(innermost(path), word)) {
        Some(flag) => flag.get_action().takes_values() && !flag.is_require_equals_set(),
        None => UnsupportedFlag::takes_value(word),
    };
    match words.get(1) {
        Some(value) if takes_next_word => Flag { name: word, value: Some(value), words: &words[..2] },
        _ => Flag { name: word, value: None, words: &words[..1] },
    }
}

fn innermost<'a>(path: &[&'a Command]) -> &'a Command {
    path.last().expect("the path begins with ctl")
}

/// The flag of one of these commands.
fn known<'a>(path: &[&'a Command], name: &str) -> Option<&'a Arg> {
    let has_name = |flag: &&Arg| {
        let mut long = flag.get_long().into_iter().chain(flag.get_all_aliases().unwrap_or_default());
        let mut short = flag.get_short().into_iter().chain(flag.get_all_short_aliases().unwrap_or_default());
        long.any(|long| name == format!("--{long}")) || short.any(|short| name == format!("-{short}"))
    };
    path.iter().rev().flat_map(|command| command.get_arguments()).find(has_name)
}

fn of_subcommands<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    command.get_subcommands().find_map(|inner| known(&[inner], name).or_else(|| of_subcommands(inner, name)))
}
