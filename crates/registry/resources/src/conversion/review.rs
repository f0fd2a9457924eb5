//! ConversionReview: the request to a webhook, and the checks of its response.
//!
//! Upstream: conversion.webhookConverter

use super::response::{self, VERSIONS};
use pintle_meta::field::{aggregate, go_quote};
use pintle_meta::value::to_json;
use pintle_meta::{GroupVersion, GroupVersionKind, Map, Object, Status, Str, Value};
use pintle_schema::Struct;
use pintle_schema::validation::{ErrorList, FieldValue, validate_annotations, validate_labels};

/// Group of ConversionReview.
const GROUP: &str = "apiextensions.k8s.io";
/// Longest message of a webhook in an error, in characters.
const MESSAGE_MAX: usize = 4096;

/// Request to convert objects.
#[derive(Debug)]
pub(super) struct Review<'a> {
    kind: GroupVersionKind,
    uid: &'a str,
    to: &'a GroupVersion,
    /// Type of the converted objects.
    schema: &'a Struct,
    objects: &'a [Value],
}

/// Failed call of a webhook.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) ty: FailureType,
    /// Message for the client.
    pub(super) message: String,
}

/// Upstream: conversion.ConversionWebhookErrorType
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FailureType {
    Call,
    MalformedResponse,
    PartialResponse,
    InvalidConvertedObject,
}

impl FailureType {
    /// Value of the label `failure_type` in metrics.
    pub(super) fn label(self) -> &'static str {
        match self {
            FailureType::Call => "conversion_webhook_call_failure",
            FailureType::MalformedResponse => "conversion_webhook_malformed_response_failure",
            FailureType::PartialResponse => "conversion_webhook_partial_response_failure",
            FailureType::InvalidConvertedObject => "conversion_webhook_invalid_converted_object_failure",
        }
    }
}

impl<'a> Review<'a> {
    /// Request in the first version that the webhook and this server know.
    pub(super) fn new(
        accepted: &[Str],
        uid: &'a str,
        to: &'a GroupVersion,
        schema: &'a Struct,
        objects: &'a [Value],
    ) -> Result<Review<'a>, Status> {
        let version = accepted.iter().find(|version| VERSIONS.contains(&version.as_str()));
        let version =
            version.ok_or_else(|| Status::unclassified("no supported conversion review versions"))?;

        let kind = GroupVersionKind::new(GROUP, version.clone(), "ConversionReview");
        Ok(Review { kind, uid, to, schema, objects })
    }

    /// The document to send.
    pub(super) fn document(&self) -> Value {
        let request = Value::from([
            ("uid", self.uid.into()),
            ("desiredAPIVersion", self.to.to_string().into()),
            ("objects", self.objects.iter().cloned().collect()),
        ]);

        Value::from([
            ("kind", self.kind.kind.clone().into()),
            ("apiVersion", self.kind.group_version().to_string().into()),
            ("request", request),
        ])
    }

    /// Failure of this request. `why` follows the name of the webhook.
    pub(super) fn failure(&self, ty: FailureType, why: &str) -> Failure {
        let kind = self.objects.first().and_then(Object::group_version_kind);
        let kind = kind.map(|kind| kind.to_string()).unwrap_or_default();
        Failure { ty, message: format!("conversion webhook for {kind} {why}") }
    }

    /// The converted objects in the body of the response, in the order of the request.
    ///
    /// # Errors
    /// Those of kube-apiserver for a request with one object.
    pub(super) fn converted(&self, body: &[u8]) -> Result<Vec<Value>, Failure> {
        let failed = |ty, error: String| self.failure(ty, &format!("failed: {error}"));
        let response =
            response::decode(body, &self.kind).map_err(|error| failed(FailureType::Call, error))?;
        let converted =
            self.objects_of(&response).map_err(|error| failed(FailureType::MalformedResponse, error))?;

        if converted.len() != self.objects.len() {
            let why = format!("returned {} objects, expected {}", converted.len(), self.objects.len());
            return Err(self.failure(FailureType::PartialResponse, &why));
        }

        self.objects
            .iter()
            .zip(converted)
            .map(|(original, converted)| self.checked(original, converted))
            .collect()
    }

    /// Objects of a response that is about this request and reports success.
    ///
    /// Upstream: conversion.getConvertedObjectsFromResponse
    fn objects_of<'r>(&self, response: &'r Value) -> Result<&'r [Value], String> {
        // kube-apiserver checks neither the kind nor the UID of a review in v1beta1.
        let is_checked = self.kind.version == "v1";
        let found = response::kind_of(response)?;
        if is_checked && found != self.kind {
            return Err(format!("expected webhook response of {}, got {found}", self.kind));
        }

        let response = response.get("response").filter(|response| !response.is_null());
        let response = response.ok_or("no response provided")?;
        let uid = response.text_at(&["uid"]);
        if is_checked && uid != self.uid {
            return Err(format!("expected response.uid={}, got {}", go_quote(self.uid), go_quote(uid)));
        }

        let status = response.text_at(&["result", "status"]);
        if status != "Success" {
            return Err(match response.text_at(&["result", "message"]) {
                "" => format!("response.result.status was '{status}', not 'Success'"),
                message => message.chars().take(MESSAGE_MAX).collect(),
            });
        }

        Ok(response.get("convertedObjects").and_then(Value::as_list).map_or(&[], |objects| objects))
    }

    /// The converted object with the metadata of the original. Only labels and annotations may change.
    fn checked(&self, original: &Value, converted: &Value) -> Result<Value, Failure> {
        let ty = FailureType::InvalidConvertedObject;
        check_is_object(converted).map_err(|message| Failure { ty, message })?;

        let api_version = self.to.to_string();
        for (what, expected, found) in [
            ("groupVersion", api_version.as_str(), converted.api_version()),
            ("kind", original.kind(), converted.kind()),
        ] {
            if expected != found {
                let why = format!("invalid {what} (expected {expected}, received {found})");
                return Err(self.failure(ty, &format!("returned invalid object at index 0: {why}")));
            }
        }

        for (what, expected, found) in [
            ("name", original.name(), converted.name()),
            ("namespace", original.namespace(), converted.namespace()),
            ("UID", original.uid(), converted.uid()),
        ] {
            if expected != found {
                let why =
                    format!("returned invalid object: must have the same {what}: {expected} != {found}");
                return Err(self.failure(ty, &why));
            }
        }

        let metadata = restored_metadata(original, converted, self.schema)
            .map_err(|error| self.failure(ty, &format!("returned invalid metadata: {error}")))?;
        let mut converted = converted.clone();
        if let Some(members) = converted.as_map_mut() {
            members.insert("metadata", metadata);
        }
        Ok(converted)
    }
}

/// Upstream: conversion.getRawExtensionObject
fn check_is_object(converted: &Value) -> Result<(), String> {
    match converted {
        Value::Null => Err("unexpected end of JSON input".to_owned()),
        Value::Map(_) if converted.kind().is_empty() || converted.group_version_kind().is_none() => {
            let text: String =
                String::from_utf8_lossy(&to_json(converted)).chars().take(MESSAGE_MAX).collect();
            Err(format!("Object 'Kind' is missing in '{text}'"))
        }
        Value::Map(_) => Ok(()),
        other => Err(format!(
            "json: cannot unmarshal {} into Go value of type map[string]interface {{}}",
            other.json_kind()
        )),
    }
}

/// Metadata of the original with the labels and annotations of the converted object.
///
/// Upstream: conversion.restoreObjectMeta
fn restored_metadata(original: &Value, converted: &Value, schema: &Struct) -> Result<Map, String> {
    let returned = converted.get("metadata").ok_or("missing metadata in converted object")?;
    let Some(returned) = returned.as_map() else {
        return Err(format!("invalid metadata of type {} in converted object", returned.go_type()));
    };

    let mut metadata = original.metadata().cloned().unwrap_or_default();
    for field in ["labels", "annotations"] {
        let Some(texts) = returned.get(field).filter(|texts| !texts.is_null()) else {
            metadata.remove(field);
            continue;
        };

        check_is_map_of_strings(field, texts)?;
        if metadata.get(field) != Some(texts) {
            validate_metadata_field(field, converted, schema)?;
        }
        metadata.insert(field, texts.clone());
    }
    Ok(metadata)
}

fn check_is_map_of_strings(field: &str, texts: &Value) -> Result<(), String> {
    let Some(map) = texts.as_map() else {
        return Err(format!("invalid metadata.{field} of type {} in converted object", texts.go_type()));
    };

    if let Some((key, value)) = map.iter().find(|(_, value)| value.as_str().is_none()) {
        let found = value.go_type();
        return Err(format!("metadata.{field}[{key}] must be a string, but is {found} in converted object"));
    }
    Ok(())
}

/// Validates the `labels` or the `annotations` of a converted object.
fn validate_metadata_field(field: &str, converted: &Value, schema: &Struct) -> Result<(), String> {
    let object = FieldValue::root(converted, schema);
    let validate = if field == "labels" { validate_labels } else { validate_annotations };
    let mut errors = ErrorList::new();
    validate(&object.get("metadata").get(field), &mut errors);

    if errors.is_empty() {
        return Ok(());
    }

    let mut errors = errors.into_vec();
    if field == "annotations" {
        // kube-apiserver has the singular in this path.
        for error in &mut errors {
            error.path = "metadata.annotation".to_owned();
        }
    }
    Err(aggregate(errors))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_catalog::fields::definition;
    use pintle_meta::value::parse;

    /// Result for a response with these members, where `OBJECT` is the converted object.
    fn converted(returned: &str) -> Result<String, String> {
        let original = r#"{"apiVersion":"x.io/v1","kind":"Tab","metadata":{"name":"one","uid":"u","labels":{"a":"b"},"generation":2},"spec":{}}"#;
        let object = r#"{"apiVersion":"x.io/v2","kind":"Tab","metadata":{"name":"one","uid":"u","generation":9,"annotations":{"k":"v"}}}"#;

        let to = GroupVersion::new("x.io", "v2");
        let schema = definition("io.k8s.api.core.v1.ConfigMap");
        let objects = [parse(original.as_bytes()).unwrap()];
        let accepted = ["v3".into(), "v1".into()];
        let review = Review::new(&accepted, "id", &to, schema, &objects).unwrap();

        match review.converted(returned.replace("OBJECT", object).as_bytes()) {
            Ok(objects) => Ok(String::from_utf8(to_json(&objects[0])).unwrap()),
            Err(failure) => Err(failure.message.replace("conversion webhook for x.io/v1, Kind=Tab ", "")),
        }
    }

    fn review_with(response: &str) -> String {
        r#"{"apiVersion":"apiextensions.k8s.io/v1","kind":"ConversionReview","response":RESPONSE}"#
            .replace("RESPONSE", response)
    }

    #[test]
    fn only_labels_and_annotations_of_the_metadata_change() {
        let returned =
            review_with(r#"{"uid":"id","result":{"status":"Success"},"convertedObjects":[OBJECT]}"#);
        let object = r#"{"apiVersion":"x.io/v2","kind":"Tab","metadata":{"name":"one","uid":"u","generation":2,"annotations":{"k":"v"}}}"#;
        assert_eq!(converted(&returned).unwrap(), object);
    }

    #[test]
    fn invalid_responses_have_the_errors_of_kube_apiserver() {
        let success = r#"{"uid":"id","result":{"status":"Success"},"convertedObjects":[OBJECT]}"#;
        let with = |object: &str| review_with(&success.replace("OBJECT", object));
        let tab =
            |members: &str| with(&r#"{"apiVersion":"x.io/v2","kind":"Tab",REST}"#.replace("REST", members));

        for (returned, error) in [
            (
                "{}".to_owned(),
                "failed: expected webhook response of apiextensions.k8s.io/v1, Kind=ConversionReview, got /, Kind=",
            ),
            (review_with("null"), "failed: no response provided"),
            (review_with(r#"{"uid":"other"}"#), r#"failed: expected response.uid="id", got "other""#),
            (review_with(r#"{"uid":"id"}"#), "failed: response.result.status was '', not 'Success'"),
            (review_with(r#"{"uid":"id","result":{"status":"Failed","message":"no"}}"#), "failed: no"),
            (review_with(r#"{"uid":"id","result":{"status":"Success"}}"#), "returned 0 objects, expected 1"),
            (
                with(r#"{"apiVersion":"x.io/v1","kind":"Tab"}"#),
                "returned invalid object at index 0: invalid groupVersion (expected x.io/v2, received x.io/v1)",
            ),
            (
                tab(r#""metadata":{"name":"two","uid":"u"}"#),
                "returned invalid object: must have the same name: one != two",
            ),
            (with("null"), "unexpected end of JSON input"),
            (with("{}"), "Object 'Kind' is missing in '{}'"),
            (
                tab(r#""metadata":{"name":"one","uid":"u","labels":{"a":1}}"#),
                "returned invalid metadata: metadata.labels[a] must be a string, but is int64 in converted object",
            ),
        ] {
            assert_eq!(converted(&returned).unwrap_err(), error, "{returned}");
        }

        assert!(converted(&tab(r#""metadata":{"name":"one","uid":"u","labels":{"a":"-"}}"#)).is_err());

        let invalid_key = tab(r#""metadata":{"name":"one","uid":"u","annotations":{"-":""}}"#);
        let error = converted(&invalid_key).unwrap_err();
        assert!(error.contains("metadata.annotation: Invalid value"), "{error}");
    }
}
