//! Errors of patches and their HTTP status.

use pintle_meta::status::Details;
use pintle_meta::{Reason, Status};

/// Error of a patch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatchError {
    /// Invalid patch: 400.
    #[error("{0}")]
    Malformed(String),
    /// The patch or its result is too large: 413.
    #[error("{0}")]
    TooLarge(String),
    /// The patch does not match the document: 422, without details, as in kube-apiserver.
    #[error("{0}")]
    DoesNotApply(String),
    /// A `test` operation of a JSON patch failed at this path: 422, as [`PatchError::DoesNotApply`].
    #[error("testing value {0} failed: test failed")]
    TestFailed(String),
    /// Invalid directive of a strategic merge patch: 500, as in kube-apiserver.
    #[error("{0}")]
    Directive(String),
}

impl PatchError {
    /// Response for the client.
    pub fn into_status(self) -> Status {
        match self {
            PatchError::Malformed(text) => Status::bad_request(text),
            PatchError::TooLarge(text) => Status::too_large(text),
            PatchError::DoesNotApply(_) | PatchError::TestFailed(_) => {
                let text = "the server rejected our request due to an error in our request";
                let status = Status::failure(422, Reason::Invalid, text);
                Status { details: Some(Box::new(Details::default())), ..status }
            }
            PatchError::Directive(text) => Status::unclassified(text),
        }
    }
}
