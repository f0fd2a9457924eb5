//! Configuration sources of a storage member, normalized to arguments that clap parses: `--name=value`.
//!
//! ```text
//! command line --go_flags-----+--> settings --known--> arguments for clap, and log lines
//! ETCD_* --------environment--+
//! YAML ----------file---------'
//! ```
//! The command line has precedence over the environment, and a configuration file replaces both, as in etcd. Values are
//! never logged, since some are passwords.

mod environment;
mod etcd_flags;
mod feature_gates;
mod file;
mod go_flags;

pub(crate) use environment::is_variable;
#[cfg(test)]
pub(crate) use etcd_flags::unimplemented_flags;
pub(crate) use etcd_flags::{Effect, without_effect};

use clap::error::{ContextKind, ContextValue};
use etcd_flags::EtcdFlags;
use pintle_command::failure::Failure;
use pintle_command::go_syntax;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;

const CONFIG_FILE: &str = "config-file";

/// Value of a flag, from any source.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Setting {
    /// Name of the flag, without dashes.
    name: String,
    /// Value; "" means unset.
    value: String,
    /// Source for messages: `--name`, `ETCD_NAME`.
    origin: String,
}

/// Log line about the configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LogLine {
    /// For information.
    Info(String),
    /// For a likely mistake.
    Warning(String),
}

/// Configuration of a member, merged from all sources.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Configuration {
    /// Arguments for clap: `--name=value`, or `--help` alone.
    pub(crate) words: Vec<String>,
    /// Log lines, to be written once the log is initialized.
    pub(crate) log_lines: Vec<LogLine>,
    /// Source of each flag in `words`.
    origins: BTreeMap<String, String>,
}

impl LogLine {
    /// Writes the line to the log.
    pub(crate) fn log(&self) {
        match self {
            LogLine::Info(text) => tracing::info!("{text}"),
            LogLine::Warning(text) => tracing::warn!("{text}"),
        }
    }
}

impl Configuration {
    /// Reads the arguments of `pintle storage`, and the environment.
    ///
    /// # Errors
    /// [`Failure::Usage`] for the first flag that is unknown, malformed or rejected.
    pub(crate) fn read(
        arguments: &[String],
        environment: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> Result<Configuration, Failure> {
        let flags = EtcdFlags::load();
        let mut configuration = Configuration::default();

        let settings = match go_flags::read(&flags, arguments, &mut configuration.log_lines)? {
            go_flags::CommandLine::Settings(settings) => settings,
            go_flags::CommandLine::Word(word) => {
                configuration.words.push(word.to_owned());
                return Ok(configuration);
            }
        };

        let environment = Vec::from_iter(environment);
        let settings =
            environment::add(&flags, settings, environment.iter().cloned(), &mut configuration.log_lines)?;
        let mut settings = match settings.iter().find(|setting| setting.name == CONFIG_FILE) {
            Some(Setting { value, .. }) if !value.is_empty() => {
                configuration.log_lines = vec![LogLine::Info(format!(
                    "configuration read from {value}; all other flags and ETCD_* variables are ignored"
                ))];
                file::read(&flags, Path::new(value), &mut configuration.log_lines)?
            }
            _ => settings,
        };
        settings.extend(environment::allow_open(&flags, &settings, &environment));

        for setting in feature_gates::expand(settings)? {
            configuration.add(&flags, setting)?;
        }
        Ok(configuration)
    }

    /// Environment variable that set the value of a clap error, if any.
    pub(crate) fn variable(&self, error: &clap::Error) -> Option<&str> {
        let Some(ContextValue::String(argument)) = error.get(ContextKind::InvalidArg) else { return None };
        let name = argument.trim_start_matches('-').split([' ', '=']).next()?;
        self.origins.get(name).map(String::as_str).filter(|origin| !origin.starts_with('-'))
    }

    fn add(&mut self, flags: &EtcdFlags, setting: Setting) -> Result<(), Failure> {
        let Setting { name, value, origin } = setting;
        let Some(flag) = flags.find(&name) else { return Err(usage(format!("unknown flag: {origin}"))) };
        if !flag.accepts(&value) {
            let expected = flag.expected();
            return Err(usage(format!("invalid value for {origin}: expected {expected}")));
        }

        match flag.effect {
            Effect::Implemented | Effect::Ignored(_) if value.is_empty() => {}
            Effect::Implemented => {
                self.words.push(format!("--{}={value}", flag.name));
                self.origins.insert(flag.name.clone(), origin);
            }
            Effect::Ignored(why) => {
                self.log_lines.push(LogLine::Info(format!("{origin} is accepted but has no effect: {why}")))
            }
            Effect::Rejected { except, why } => {
                if !is_zero(&value) && !except.contains(&value.as_str()) {
                    return Err(usage(format!("{origin} is not supported: {why}")));
                }
            }
        }
        Ok(())
    }
}

/// Whether the value disables the flag: all rejected flags are off by default.
fn is_zero(value: &str) -> bool {
    matches!(value, "" | "0" | "0s") || go_syntax::bool(value) == Some(false)
}

fn usage(text: String) -> Failure {
    Failure::Usage(format!("{text}\nhelp: `pintle storage --help` lists the flags"))
}

#[cfg(test)]
mod tests;
