//! Validated options of `pintle apiserver`.
//!
//! `FlagValues` (text by flag) is converted to `Options`. All errors of a command line are reported at once, each with
//! its flag.

mod admission;
mod audit;
mod authentication;
mod authorization;
mod combinations;
mod concurrency;
mod deletion;
mod egress;
mod encryption;
pub(crate) mod feature_gates;
pub(crate) mod kubernetes_version;
mod log;
mod membership;
mod metric_selection;
mod network;
mod read;
mod runtime_config;
mod serving;
mod storage;
mod tls;
mod tracing_config;
mod types;

pub(crate) use read::read;
pub(crate) use tls::cipher_suites;
pub(crate) use types::*;

use pintle_command::failure::Failure;

/// Validation errors of a command line.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct OptionErrors(pub(crate) Vec<String>);

impl OptionErrors {
    /// Adds an error.
    pub(crate) fn add(&mut self, error: impl Into<String>) {
        self.0.push(error.into());
    }

    /// Returns the value, or adds the error and returns the default.
    pub(crate) fn take<T: Default>(&mut self, result: Result<T, String>) -> T {
        result.unwrap_or_else(|error| {
            self.add(error);
            T::default()
        })
    }
}

impl std::fmt::Display for OptionErrors {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.join("\nerror: "))
    }
}

impl From<OptionErrors> for Failure {
    fn from(errors: OptionErrors) -> Failure {
        Failure::Usage(errors.to_string())
    }
}

/// Runs the reader of a group of flags on a command line. Returns its result and warnings, or its errors.
#[cfg(test)]
fn read_words<T>(
    words: &[&str],
    read: impl FnOnce(&crate::flags::FlagValues, &mut OptionErrors, &mut Vec<String>) -> T,
) -> Result<(T, Vec<String>), Vec<String>> {
    let mut errors = OptionErrors::default();
    let mut warnings = Vec::new();
    let value = read(&crate::flags::FlagValues::from_words(words).unwrap(), &mut errors, &mut warnings);
    if errors.0.is_empty() { Ok((value, warnings)) } else { Err(errors.0) }
}
