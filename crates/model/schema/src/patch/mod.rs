//! JSON patch, JSON merge patch and strategic merge patch: pure functions from a document and a patch to a document.
//! Server-side apply is in `managed_fields`.

mod draft;
pub mod json;
pub mod merge;
pub mod strategic;
pub mod strict;

use pintle_meta::status::Details;
use pintle_meta::value::{check_depth, parse, syntax_error};
use pintle_meta::{Map, Reason, Status, Value};

/// Parses a patch that must be a JSON object or null; errors have the text of Go's decoder.
fn parse_object(bytes: &[u8]) -> Result<Option<Map>, String> {
    let document = check_depth(bytes)
        .and_then(|()| parse(bytes))
        .map_err(|error| syntax_error(bytes).unwrap_or_else(|| error.to_string()))?;
    match document {
        Value::Null => Ok(None),
        Value::Map(map) => Ok(Some(map)),
        other => Err(format!(
            "json: cannot unmarshal {} into Go value of type map[string]interface {{}}",
            other.json_kind()
        )),
    }
}

/// Error of a patch, which has an HTTP status.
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
