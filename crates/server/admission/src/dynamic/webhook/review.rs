//! AdmissionReview: the request that a webhook gets, and its response.
//!
//! Upstream: request.CreateAdmissionObjects, request.VerifyAdmissionResponse

use super::Webhook;
use crate::AdmissionRequest;
use crate::dynamic::context::{AdmissionContext, VersionedAttributes};
use bytes::Bytes;
use pintle_meta::base64::{self, Base64Error};
use pintle_meta::field::go_quote;
use pintle_meta::value::{parse, syntax_error, to_json};
use pintle_meta::{GroupVersionKind, Map, Object, Status, Value};
use pintle_schema::decode::{self, DecodeError};
use pintle_schema::patch::PatchError;
use pintle_schema::patch::json::JsonPatch;
use pintle_schema::yaml::{self, YamlError};

/// Versions of AdmissionReview that this server sends.
pub(super) const VERSIONS: [&str; 2] = ["v1", "v1beta1"];
const GROUP: &str = "admission.k8s.io";
const KIND: &str = "AdmissionReview";
/// Number of operations that are applied at once: the limit of a client's patch, which does not hold for a
/// webhook's.
const OPERATIONS_PER_STEP: usize = 10_000;

/// Valid response of a webhook.
pub(super) struct Response {
    document: Value,
    /// Response for the client, if the request is not allowed.
    pub(super) denial: Option<Status>,
    patch: Option<Patch>,
}

/// JSON patch with at least one operation.
pub(super) struct Patch {
    document: Value,
}

/// The encoded review.
pub(super) fn request(
    version: &str,
    uid: &str,
    context: &AdmissionContext<'_>,
    versioned: &VersionedAttributes,
) -> Bytes {
    let mut request = context.description(versioned).clone();
    if let Value::Map(members) = &mut request {
        members.insert("uid", uid);
        members.insert("object", versioned.object.clone());
        members.insert("oldObject", versioned.old.clone());
    }

    let review = Value::from([
        ("kind", KIND.into()),
        ("apiVersion", format!("{GROUP}/{version}").into()),
        ("request", request),
    ]);
    to_json(&review).into()
}

impl Response {
    /// Reads the response to the review with this version and UID.
    pub(super) fn read(
        webhook: &Webhook,
        version: &str,
        uid: &str,
        body: &[u8],
    ) -> Result<Response, ResponseError> {
        let review = decoded(body)?;
        verify(&review, version, uid, webhook.is_mutating)?;

        let document = review["response"].clone();
        if document["allowed"] != Value::Bool(true) {
            let denial = denial(&webhook.name, &document["status"]);
            return Ok(Response { denial: Some(denial), document, patch: None });
        }

        let encoded = document.text_at(&["patch"]);
        let patch = if webhook.is_mutating && !encoded.is_empty() { Patch::read(encoded)? } else { None };

        let patch_type = document.text_at(&["patchType"]);
        if patch.is_some() && version == "v1" && patch_type != "JSONPatch" {
            return Err(ResponseError::PatchType(patch_type.to_owned()));
        }
        Ok(Response { document, denial: None, patch })
    }

    /// Passes on warnings and audit annotations, which a denial may have too. Returns the patch.
    pub(super) fn conclude(
        self,
        webhook: &str,
        request: &AdmissionRequest<'_>,
    ) -> Result<Option<Patch>, Status> {
        for (key, value) in self.document["auditAnnotations"].as_map().into_iter().flat_map(Map::iter) {
            request.annotate(&format!("{webhook}/{key}"), || value.as_str().unwrap_or_default().to_owned());
        }
        for warning in self.document.texts_at(&["warnings"]) {
            request.warnings.add(warning);
        }

        match self.denial {
            Some(denial) => Err(denial),
            None => Ok(self.patch),
        }
    }
}

impl Patch {
    /// Only checks that the patch is a list of objects. Invalid operations fail the request when they are
    /// applied.
    ///
    /// Upstream: jsonpatch.DecodePatch
    fn read(encoded: &str) -> Result<Option<Patch>, UndecodablePatch> {
        let bytes = base64::decode(encoded.as_bytes())?;
        let document = parse(&bytes).map_err(|error| {
            let go_text = syntax_error(&bytes);
            UndecodablePatch::Syntax(go_text.unwrap_or_else(|| error.to_string()))
        })?;
        if !matches!(document, Value::List(_) | Value::Null) {
            return Err(UndecodablePatch::NoList { found: document.json_kind() });
        }

        let operations = document.items_at(&[]);
        if let Some(other) = operations.iter().find(|item| !matches!(item, Value::Map(_) | Value::Null)) {
            return Err(UndecodablePatch::NoOperation { found: other.json_kind() });
        }
        if operations.is_empty() {
            return Ok(None);
        }
        Ok(Some(Patch { document }))
    }

    /// The patched object.
    pub(super) fn apply(&self, object: &Value) -> Result<Value, PatchError> {
        let mut patched = object.clone();
        for operations in self.document.items_at(&[]).chunks(OPERATIONS_PER_STEP) {
            let operations: Value = operations.iter().cloned().collect();
            let step = JsonPatch::from_document(&operations)?;
            patched = step.apply(&patched)?;
        }
        Ok(patched)
    }

    /// The patch as audit annotations show it: the members of each operation are sorted.
    pub(super) fn sorted(&self) -> Value {
        let sorted = |mut operation: Value| {
            if let Some(members) = operation.as_map_mut() {
                members.sort();
            }
            operation
        };
        self.document.items_at(&[]).iter().cloned().map(sorted).collect()
    }
}

/// Decodes a review in JSON or YAML. Many webhooks send a wrong content type, so that is ignored.
fn decoded(body: &[u8]) -> Result<Value, UndecodableBody> {
    if body.is_empty() {
        return Err(UndecodableBody::Empty);
    }

    let schema = pintle_catalog::configuration(KIND).expect("the catalog has the type");
    let decoded = if body.trim_ascii_start().starts_with(b"{") {
        decode::type_meta(body).map_err(UndecodableBody::NoKind)?;
        decode::json(body, schema)?
    } else {
        let document = yaml::parse(body)?.value;
        decode::type_meta_of(&document).map_err(UndecodableBody::NoKind)?;
        decode::value(document, schema)?
    };
    Ok(decoded.value)
}

fn verify(review: &Value, version: &str, uid: &str, is_mutating: bool) -> Result<(), InvalidReview> {
    let response = &review["response"];
    if response.is_null() {
        return Err(InvalidReview::NoResponse);
    }
    // Webhooks of the first version never had to repeat anything.
    if version != "v1" {
        return Ok(());
    }

    let found_uid = response.text_at(&["uid"]);
    if found_uid != uid {
        return Err(InvalidReview::OtherUid { expected: uid.to_owned(), found: found_uid.to_owned() });
    }

    let expected = GroupVersionKind::new(GROUP, version, KIND);
    let found = review.group_version_kind().unwrap_or_else(|| GroupVersionKind::new("", "", ""));
    if found != expected {
        return Err(InvalidReview::OtherKind { expected, found });
    }

    verify_patch(response, is_mutating)
}

/// A mutating webhook returns a patch with its type, or neither. A validating one returns neither.
fn verify_patch(response: &Value, is_mutating: bool) -> Result<(), InvalidReview> {
    let has_patch = !response.text_at(&["patch"]).is_empty();
    if has_patch && !is_mutating {
        return Err(InvalidReview::ValidatingWithPatch);
    }

    match response["patchType"].as_str() {
        Some(_) if !is_mutating => Err(InvalidReview::ValidatingWithPatchType),
        None if has_patch => Err(InvalidReview::NoPatchType),
        Some(_) if !has_patch => Err(InvalidReview::NoPatch),
        Some("") => Err(InvalidReview::EmptyPatchType),
        None | Some(_) => Ok(()),
    }
}

/// Upstream: errors.ToStatusErr
fn denial(webhook: &str, result: &Value) -> Status {
    let status = Status::from_document(result);
    let denied = format!("admission webhook {webhook:?} denied the request");

    let why: &str = if status.message.is_empty() { &status.foreign_reason } else { &status.message };
    let message =
        if why.is_empty() { format!("{denied} without explanation") } else { format!("{denied}: {why}") };
    Status { code: status.code.max(400), message, ..status }
}

/// Response that is neither an approval nor a denial. It counts as a failure of its webhook, and has the text of
/// kube-apiserver.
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
