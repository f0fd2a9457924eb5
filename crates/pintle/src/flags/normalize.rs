//! Normalization of pflag's syntax to `--name=value`: `--name value`, a boolean `--name`, underscores in names, `-v4`.
//!
//! clap accepts the result as it is, so that all syntax errors are reported here, in pflag's words.

use super::error::FlagError;
use super::table::{Flag, FlagTable};

/// Log verbosity, the only flag with a shorthand.
const LEVEL: &str = "v";

/// Normalizes arguments to `--name=value` or `--help`.
///
/// # Errors
/// [`FlagError`] for the first invalid argument.
pub(crate) fn normalize(flags: &FlagTable, arguments: &[String]) -> Result<Vec<String>, FlagError> {
    let mut words = Vec::with_capacity(arguments.len());
    let mut rest = arguments.iter();
    while let Some(word) = rest.next() {
        let (flag, value) = match word.as_str() {
            "--help" | "-h" => {
                words.push(word.clone());
                continue;
            }
            "--" => match rest.next() {
                Some(argument) => return Err(FlagError::Argument(argument.clone())),
                None => break,
            },
            long if long.starts_with("--") => long_flag(flags, long)?,
            "-" => return Err(FlagError::Argument(word.clone())),
            short if short.starts_with('-') => short_flag(flags, short)?,
            _ => return Err(FlagError::Argument(word.clone())),
        };

        let value = match value.or(flag.kind.alone()) {
            Some(value) => value,
            None => rest.next().ok_or_else(|| FlagError::NoValue(word.clone()))?,
        };
        words.push(format!("--{}={value}", flag.name));
    }
    Ok(words)
}

/// `name` of `-name` or `--name=value`.
pub(crate) fn flag_name(word: &str) -> &str {
    let flag = word.trim_start_matches('-');
    flag.split_once('=').map_or(flag, |(name, _)| name)
}

/// `--name`, `--name=value`.
fn long_flag<'a>(flags: &'a FlagTable, word: &'a str) -> Result<(&'a Flag, Option<&'a str>), FlagError> {
    let body = &word[2..];
    if body.starts_with(['-', '=']) {
        return Err(FlagError::Syntax(word.to_owned()));
    }

    let (name, value) = body.split_once('=').map_or((body, None), |(name, value)| (name, Some(value)));
    let name = name.replace('_', "-");
    // kube-apiserver still accepts this former name.
    let name = name.replace("audit-webhook-batch-initial-backoff", "audit-webhook-initial-backoff");
    match flags.find(&name) {
        Some(flag) => Ok((flag, value)),
        None => Err(FlagError::Unknown(name)),
    }
}

/// `-v`, `-v4`, `-v=4`.
fn short_flag<'a>(flags: &'a FlagTable, word: &'a str) -> Result<(&'a Flag, Option<&'a str>), FlagError> {
    match (word[1..].strip_prefix(LEVEL), flags.find(LEVEL)) {
        (Some(""), Some(level)) => Ok((level, None)),
        (Some(value), Some(level)) => Ok((level, Some(value.strip_prefix('=').unwrap_or(value)))),
        _ => {
            let letter = word[1..].chars().next().unwrap_or('-');
            Err(FlagError::UnknownShorthand { letter, word: word.to_owned() })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<String, String> {
        let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let normalized = normalize(&FlagTable::load(), &arguments);
        normalized.map(|words| words.join(" ")).map_err(|error| error.to_string())
    }

    #[test]
    fn arguments_are_normalized() {
        let cases = [
            ("--secure-port=6443", "--secure-port=6443"),
            ("--secure-port 6443", "--secure-port=6443"),
            ("--secure_port 6443", "--secure-port=6443"),
            ("--anonymous-auth --profiling=false", "--anonymous-auth=true --profiling=false"),
            ("--token-auth-file --odd_name", "--token-auth-file=--odd_name"),
            ("--etcd-prefix=", "--etcd-prefix="),
            ("--etcd-prefix=a=b", "--etcd-prefix=a=b"),
            ("-v 4", "--v=4"),
            ("-v=4 -v5 --v 6", "--v=4 --v=5 --v=6"),
            ("--profiling --", "--profiling=true"),
            ("-h", "-h"),
        ];
        for (line, expected) in cases {
            assert_eq!(read(line).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn invalid_arguments_are_errors() {
        let cases = [
            ("--secure-prot=1", "unknown flag: --secure-prot"),
            ("--no_such", "unknown flag: --no-such"),
            ("-secure-port=1", "unknown shorthand flag: 's' in -secure-port=1; long flags take two dashes"),
            ("--secure-port", "flag needs an argument: --secure-port"),
            ("-v", "flag needs an argument: -v"),
            ("---v", "bad flag syntax: ---v"),
            ("--=1", "bad flag syntax: --=1"),
            ("--profiling false", "unexpected argument \"false\": only flags are accepted"),
            ("-- x", "unexpected argument \"x\": only flags are accepted"),
        ];
        for (line, expected) in cases {
            assert_eq!(read(line), Err(expected.to_owned()));
        }
    }
}
