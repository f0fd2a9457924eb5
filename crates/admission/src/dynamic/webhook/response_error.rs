//! Responses that count as a failure of their webhook, in the words of kube-apiserver.

use pintle_meta::GroupVersionKind;
use pintle_meta::base64::Base64Error;
use pintle_meta::field::go_quote;
use pintle_schema::decode::DecodeError;
use pintle_schema::yaml::YamlError;

/// Response that is neither an approval nor a denial.
#[derive(Debug, thiserror::Error)]
pub(super) enum ResponseError {
    #[error("failed to call webhook: {0}")]
    Body(#[from] UndecodableBody),
    #[error("received invalid webhook response: {0}")]
    Review(#[from] InvalidReview),
    #[error("received undecodable patch in webhook response: {0}")]
    Patch(#[from] UndecodablePatch),
    #[error("unsupported patch type {}", go_quote(.0))]
    PatchType(String),
}

/// Body that is not an AdmissionReview.
#[derive(Debug, thiserror::Error)]
pub(super) enum UndecodableBody {
    #[error("0-length response with status code: 200")]
    Empty,
    #[error("couldn't get version/kind; json parse error: {0}")]
    NoKind(DecodeError),
    #[error(transparent)]
    Yaml(#[from] YamlError),
    #[error(transparent)]
    Fields(#[from] DecodeError),
}

/// AdmissionReview that is not a response to the request.
#[derive(Debug, thiserror::Error)]
pub(super) enum InvalidReview {
    #[error("webhook response was absent")]
    NoResponse,
    #[error("expected response.uid={expected:?}, got {}", go_quote(.found))]
    OtherUid { expected: String, found: String },
    #[error("expected webhook response of {expected}, got {found}")]
    OtherKind { expected: GroupVersionKind, found: GroupVersionKind },
    #[error("validating webhook may not return response.patch")]
    ValidatingWithPatch,
    #[error("validating webhook may not return response.patchType")]
    ValidatingWithPatchType,
    #[error("webhook returned response.patch but not response.patchType")]
    NoPatchType,
    #[error("webhook returned response.patchType but not response.patch")]
    NoPatch,
    #[error("webhook returned invalid response.patchType of \"\"")]
    EmptyPatchType,
}

/// Patch that is not a list of objects.
#[derive(Debug, thiserror::Error)]
pub(super) enum UndecodablePatch {
    #[error(transparent)]
    Base64(#[from] Base64Error),
    /// With the text of Go's parser.
    #[error("{0}")]
    Syntax(String),
    #[error("json: cannot unmarshal {found} into Go value of type jsonpatch.Patch")]
    NoList { found: &'static str },
    #[error("json: cannot unmarshal {found} into Go value of type jsonpatch.Operation")]
    NoOperation { found: &'static str },
}
