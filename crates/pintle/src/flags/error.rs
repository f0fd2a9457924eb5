//! Syntax errors of flags, in the words of pflag where it has them.

use super::normalize::flag_name;
use super::table::FlagTable;
use crate::suggestion;
use pintle_command::failure::Failure;
use pintle_meta::field::go_quote;

/// Malformed command line of `pintle apiserver`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FlagError {
    /// The flag does not exist.
    #[error("unknown flag: --{0}")]
    Unknown(String),
    /// Single dash before a flag other than `-v` and `-h`.
    #[error("unknown shorthand flag: {letter:?} in {word}; long flags take two dashes")]
    UnknownShorthand {
        /// First letter after the dash.
        letter: char,
        /// The whole argument.
        word: String,
    },
    /// The last flag has no value.
    #[error("flag needs an argument: {0}")]
    NoValue(String),
    /// `--=x` or `---x`.
    #[error("bad flag syntax: {0}")]
    Syntax(String),
    /// A positional argument.
    #[error("unexpected argument {}: only flags are accepted", go_quote(.0))]
    Argument(String),
    /// A value that can't be parsed.
    #[error("invalid argument {} for \"--{flag}\" flag: expected {expected}", go_quote(.value))]
    Value {
        /// Name of the flag.
        flag: &'static str,
        /// The invalid value.
        value: String,
        /// Description of valid values.
        expected: &'static str,
    },
    /// An environment variable of a boolean flag that can't be parsed.
    #[error("invalid value {} in {variable}: expected true or false", go_quote(.value))]
    Variable {
        /// Name of the variable.
        variable: &'static str,
        /// The invalid value.
        value: String,
    },
}

impl FlagError {
    /// The flag that was probably meant in place of an unknown one.
    pub(crate) fn similar_flag(&self) -> Option<&'static str> {
        let typed = match self {
            FlagError::Unknown(name) => name.as_str(),
            FlagError::UnknownShorthand { word, .. } => flag_name(word),
            _ => return None,
        };
        let flags = FlagTable::load();
        suggestion::nearest(typed, flags.iter().map(|flag| flag.name))
    }
}

impl From<FlagError> for Failure {
    fn from(error: FlagError) -> Failure {
        let problem = suggestion::append(&error.to_string(), error.similar_flag());
        Failure::Usage(format!("{problem}\nhelp: `pintle apiserver --help` lists the flags"))
    }
}
