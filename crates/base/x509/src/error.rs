//! The error of all parsers.

use std::borrow::Cow;

/// Why bytes cannot be parsed, with Go's text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(Cow<'static, str>);

impl Error {
    /// Upstream: asn1.SyntaxError
    pub(crate) fn syntax(problem: &str) -> Error {
        format!("asn1: syntax error: {problem}").into()
    }

    /// Upstream: asn1.StructuralError
    pub(crate) fn structure(problem: &str) -> Error {
        format!("asn1: structure error: {problem}").into()
    }
}

impl From<&'static str> for Error {
    fn from(text: &'static str) -> Error {
        Error(text.into())
    }
}

impl From<String> for Error {
    fn from(text: String) -> Error {
        Error(text.into())
    }
}
