//! Syntax of Go's `flag` package: `-name=value`, `--name value`, and `--name` for booleans.

use super::etcd_flags::EtcdFlags;
use super::{LogLine, Setting, usage};
use crate::suggestion;
use pintle_command::failure::Failure;

/// Log verbosity, whose value may follow without a space: `-v4`.
const LEVEL: &str = "v";

/// Parsed command line.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum CommandLine {
    /// Settings, at most one per flag.
    Settings(Vec<Setting>),
    /// `--help` or `--version`.
    Word(&'static str),
}

/// Parses command-line arguments. Adds a warning to `log_lines` for each list flag whose values are appended.
///
/// # Errors
/// [`Failure::Usage`] for the first unknown flag, or a flag without its value.
pub(super) fn read(
    flags: &EtcdFlags,
    arguments: &[String],
    log_lines: &mut Vec<LogLine>,
) -> Result<CommandLine, Failure> {
    let mut settings: Vec<Setting> = Vec::new();
    let mut rest = arguments.iter();
    while let Some(word) = rest.next() {
        let body = match word.strip_prefix("--").or_else(|| word.strip_prefix('-')) {
            Some("") | None => return Err(usage(format!("{word:?} is not a flag"))),
            Some("help" | "h") => return Ok(CommandLine::Word(if word == "-h" { "-h" } else { "--help" })),
            Some("version") => return Ok(CommandLine::Word("--version")),
            Some(body) => body,
        };

        let (name, value) = split_flag(body);
        let Some(flag) = flags.find(name) else {
            let similar = suggestion::nearest(name, flags.names());
            return Err(usage(suggestion::append(&format!("unknown flag: --{name}"), similar)));
        };
        let value = match value {
            Some(value) => value.to_owned(),
            None if flag.is_switch() => "true".to_owned(),
            None => rest.next().cloned().ok_or_else(|| usage(format!("--{name} requires a value")))?,
        };

        let earlier = settings.iter().position(|other| flags.is_same(&other.name, name));
        let earlier = earlier.map(|index| settings.remove(index).value).filter(|earlier| !earlier.is_empty());
        let value = match earlier {
            Some(earlier) if flag.is_list && !value.is_empty() => {
                warn_of_appending(name, log_lines);
                format!("{earlier},{value}")
            }
            _ => value,
        };
        settings.push(Setting { name: name.to_owned(), value, origin: format!("--{name}") });
    }
    Ok(CommandLine::Settings(settings))
}

/// An override that was written for etcd is meant to replace the earlier value, such as a listener that should be
/// closed.
fn warn_of_appending(name: &str, log_lines: &mut Vec<LogLine>) {
    let warning = LogLine::Warning(format!(
        "--{name} is given more than once, and all its values are used; etcd would use only the last"
    ));
    if !log_lines.contains(&warning) {
        log_lines.push(warning);
    }
}

/// Splits `name=value`, `name` or `v4` into name and value.
fn split_flag(body: &str) -> (&str, Option<&str>) {
    if let Some((name, value)) = body.split_once('=') {
        return (name, Some(value));
    }

    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    match body.strip_prefix(LEVEL) {
        Some(level) if is_number(level) => (LEVEL, Some(level)),
        _ => (body, None),
    }
}
