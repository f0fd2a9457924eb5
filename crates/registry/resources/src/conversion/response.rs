//! Decoding of the response of a conversion webhook, with the errors of client-go's decoder.

use pintle_meta::field::go_quote;
use pintle_meta::value::parse;
use pintle_meta::{GroupVersion, GroupVersionKind, Value};
use pintle_schema::decode::{type_meta, type_meta_of};
use pintle_schema::yaml;
use std::fmt::Display;

/// Versions of ConversionReview, which have the same members.
pub(super) const VERSIONS: [&str; 2] = ["v1", "v1beta1"];

/// Member of a ConversionReview that is read.
struct Member {
    path: &'static [&'static str],
    /// What its value is in JSON.
    json_kind: &'static str,
    /// Go's struct that has it.
    parent: &'static str,
    /// Go's type; `VERSION` is that of the review.
    go_type: &'static str,
}

const MEMBERS: [Member; 6] = [
    Member {
        path: &["response"],
        json_kind: "object",
        parent: "ConversionReview",
        go_type: "VERSION.ConversionResponse",
    },
    Member {
        path: &["response", "uid"],
        json_kind: "string",
        parent: "ConversionResponse",
        go_type: "types.UID",
    },
    Member {
        path: &["response", "convertedObjects"],
        json_kind: "array",
        parent: "ConversionResponse",
        go_type: "[]runtime.RawExtension",
    },
    Member {
        path: &["response", "result"],
        json_kind: "object",
        parent: "ConversionResponse",
        go_type: "v1.Status",
    },
    Member {
        path: &["response", "result", "status"],
        json_kind: "string",
        parent: "Status",
        go_type: "string",
    },
    Member {
        path: &["response", "result", "message"],
        json_kind: "string",
        parent: "Status",
        go_type: "string",
    },
];

/// The review in a body of JSON or YAML. Its kind and version are those of `expected`, or are missing.
///
/// Upstream: rest.Result.Into
pub(super) fn decode(body: &[u8], expected: &GroupVersionKind) -> Result<Value, String> {
    if body.is_empty() {
        return Err("0-length response with status code: 200 and content type: application/json".to_owned());
    }

    let review = document(body)?;
    check_kind(kind_of(&review)?, expected)?;

    for Member { path, json_kind, parent, go_type } in MEMBERS {
        let Some(value) = review.at(path) else { continue };
        if !value.is_null() && value.json_kind() != json_kind {
            return Err(format!(
                "json: cannot unmarshal {} into Go struct field {parent}.{} of type {}",
                value.json_kind(),
                path.join("."),
                go_type.replace("VERSION", &expected.version)
            ));
        }
    }
    Ok(review)
}

/// Group, version and kind of a document; "" for those that it lacks.
pub(super) fn kind_of(document: &Value) -> Result<GroupVersionKind, String> {
    let found = type_meta_of(document).map_err(unknown_kind)?;
    Ok(GroupVersion::parse(&found.api_version)?.with_kind(found.kind))
}

fn document(body: &[u8]) -> Result<Value, String> {
    if !body.trim_ascii_start().starts_with(b"{") {
        return yaml::parse(body).map(|parsed| parsed.value).map_err(|error| error.to_string());
    }

    // The second pass has Go's text for the error.
    parse(body).map_err(|error| match type_meta(body) {
        Err(go_error) => unknown_kind(go_error),
        Ok(_) => unknown_kind(error),
    })
}

fn check_kind(mut found: GroupVersionKind, expected: &GroupVersionKind) -> Result<(), String> {
    if found.kind.is_empty() {
        found.kind = expected.kind.clone();
    }
    if found.version.is_empty() {
        found = expected.group_version().with_kind(found.kind);
    }

    if found == *expected {
        return Ok(());
    }

    let is_review = found.group == expected.group
        && found.kind == expected.kind
        && VERSIONS.contains(&found.version.as_str());
    if is_review || found == GroupVersionKind::new("", "v1", "Status") {
        return Err(format!(
            "converting ({}.{}) to ({}.{}): unknown conversion",
            found.version, found.kind, expected.version, expected.kind
        ));
    }

    Err(format!(
        "no kind {} is registered for version {} in scheme \"pkg/util/webhook/client.go:71\"",
        go_quote(&found.kind),
        go_quote(&found.group_version().to_string())
    ))
}

fn unknown_kind(error: impl Display) -> String {
    format!("couldn't get version/kind; json parse error: {error}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undecodable_responses_have_the_errors_of_kube_apiserver() {
        let expected = GroupVersionKind::new("apiextensions.k8s.io", "v1", "ConversionReview");
        for (body, error) in [
            (r#"{"a":"#, "couldn't get version/kind; json parse error: unexpected end of JSON input"),
            (
                r#"{"apiVersion":"apiextensions.k8s.io/v1beta1"}"#,
                "converting (v1beta1.ConversionReview) to (v1.ConversionReview): unknown conversion",
            ),
            (
                "response: {uid: 3}",
                "json: cannot unmarshal number into Go struct field ConversionResponse.response.uid of type types.UID",
            ),
        ] {
            assert_eq!(decode(body.as_bytes(), &expected).unwrap_err(), error);
        }
    }
}
