//! Errors of evaluations.

use std::sync::Arc;

/// Why an expression has no value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EvalError {
    /// Error of a function or of the data. It is shared, because a loop passes it on in each iteration.
    #[error("{0}")]
    Failed(Arc<str>),
    /// A function does not accept the types of its arguments.
    #[error("no such overload")]
    NoOverload,
    /// Like `NoOverload`, with the name of the function and possibly those types.
    #[error("no such overload: {0}")]
    NoOverloadOf(Arc<str>),
    /// The evaluation is too expensive and was stopped.
    #[error("operation cancelled: actual cost limit exceeded")]
    CostLimit,
}

impl EvalError {
    /// Whether a function does not accept the types of its arguments, with or without their names in the message.
    pub fn is_no_overload(&self) -> bool {
        matches!(self, EvalError::NoOverload | EvalError::NoOverloadOf(_))
    }

    pub(crate) fn new(message: impl Into<String>) -> EvalError {
        EvalError::Failed(message.into().into())
    }
}
