//! What the webhook responds. The path of a call chooses it. The recordings depend on these exact responses, so they
//! are templates, and not built with `json!`, which sorts keys and drops spaces.

use crate::{Fallible, json};
use base64::prelude::{BASE64_STANDARD, Engine};
use http::request::Parts;
use pintle_meta::Value;
use pintle_meta::value::Map;

/// Status code and body for a call with this AdmissionReview or ConversionReview.
pub(super) async fn reply(head: &Parts, review: &Value) -> Fallible<(u16, String)> {
    let object = json::at(review, "/request/object");
    let parts: Vec<&str> = head.uri.path().trim_matches('/').split('/').collect();

    let fields = match parts[..] {
        ["allow", ..] => r#""allowed": true"#.to_owned(),
        ["warn", ..] => r#""allowed": true, "warnings": ["be careful", "second warning"]"#.to_owned(),
        ["annotate", ..] => r#""allowed": true, "auditAnnotations": {"seen": "yes"}"#.to_owned(),
        ["deny", ..] => denial(r#""message": "denied by the test webhook", "code": 403"#),
        ["deny-custom", ..] => denial(r#""message": "custom", "code": 418, "reason": "Teapot""#),
        ["label", key, value, ..] => add_label(&object, key, value),
        ["sidecar", ..] => add_sidecar(&object),
        ["badtype", ..] => patch(r#"{"op": "replace", "path": "/spec/replicas", "value": "three"}"#),
        ["badpatch", ..] => patch(r#"{"op": "remove", "path": "/no/such/path"}"#),
        ["convert", ..] => convert(review),
        ["convert-fail", ..] => {
            r#""convertedObjects": [], "result": {"status": "Failed", "message": "no way"}"#.to_owned()
        }
        ["wronguid", ..] => return Ok((200, review_response(review, "nope", r#""allowed": true"#))),
        ["garbage", ..] => return Ok((200, "this is not json".to_owned())),
        ["status", code, ..] => return Ok((code.parse()?, status("test webhook failure"))),
        ["hang", ..] => std::future::pending().await,
        ["apis", group, "v1"] => return Ok((200, resource_list(group))),
        ["apis", group, "v1", .., name] => return Ok((200, gauge(head, group, name))),
        _ => return Ok((404, status("no such hook"))),
    };
    Ok((200, review_response(review, review.text_at(&["request", "uid"]), &fields)))
}

fn review_response(review: &Value, uid: &str, fields: &str) -> String {
    r#"{"apiVersion": "$version", "kind": "$kind", "response": {"uid": "$uid", $fields}}"#
        .replace("$version", review.text_at(&["apiVersion"]))
        .replace("$kind", review.text_at(&["kind"]))
        .replace("$uid", uid)
        .replace("$fields", fields)
}

fn status(message: &str) -> String {
    r#"{"kind": "Status", "message": "$message"}"#.replace("$message", message)
}

fn denial(status: &str) -> String {
    format!(r#""allowed": false, "status": {{{status}}}"#)
}

fn patch(operations: &str) -> String {
    let encoded = BASE64_STANDARD.encode(format!("[{operations}]"));
    format!(r#""allowed": true, "patchType": "JSONPatch", "patch": "{encoded}""#)
}

fn add_label(object: &Value, key: &str, value: &str) -> String {
    let label = r#"{"op": "add", "path": "/metadata/labels/$key", "value": "$value"}"#;
    let label = label.replace("$key", key).replace("$value", value);
    if json::at(object, "/metadata/labels").is_empty() {
        let labels = r#"{"op": "add", "path": "/metadata/labels", "value": {}}"#;
        return patch(&format!("{labels}, {label}"));
    }
    patch(&label)
}

fn add_sidecar(pod: &Value) -> String {
    let containers = pod.items_at(&["spec", "containers"]);
    if containers.iter().any(|container| container.text_at(&["name"]) == "sidecar") {
        return r#""allowed": true"#.to_owned();
    }
    patch(
        r#"{"op": "add", "path": "/spec/containers/-", "value": {"name": "sidecar", "image": "sidecar:1"}}"#,
    )
}

/// `spec.a` of v1 is `spec.b` of v2.
fn convert(review: &Value) -> String {
    let version = review.text_at(&["request", "desiredAPIVersion"]);
    let renamed = match version.rsplit('/').next() {
        Some("v1") => Some(("b", "a")),
        Some("v2") => Some(("a", "b")),
        _ => None,
    };

    let mut objects = review.items_at(&["request", "objects"]).to_vec();
    for object in objects.iter_mut().filter_map(Value::as_map_mut) {
        object.insert("apiVersion", version);
        if let Some((old, new)) = renamed
            && let Some(Value::Map(spec)) = object.get_mut("spec")
            && let Some(value) = spec.remove(old)
        {
            spec.insert(new, value);
        }
    }

    let objects = json::line(&Value::from_iter(objects));
    r#""convertedObjects": $objects, "result": {"status": "Success"}"#.replace("$objects", &objects)
}

fn resource_list(group: &str) -> String {
    let list = concat!(
        r#"{"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "$group/v1", "resources": ["#,
        r#"{"name": "gauges", "singularName": "gauge", "namespaced": false, "kind": "Gauge", "#,
        r#""verbs": ["get", "list"]}]}"#,
    );
    list.replace("$group", group)
}

/// Object of the extension API server, which shows the request that it has got.
fn gauge(head: &Parts, group: &str, name: &str) -> String {
    let mut remote = Map::new();
    for header in head.headers.keys().filter(|header| header.as_str().starts_with("x-remote")) {
        // Of several values, the recordings have the last in alphabetical order.
        let value =
            head.headers.get_all(header).iter().max().map(|value| value.as_bytes()).unwrap_or_default();
        remote.insert(capitalized(header.as_str()), String::from_utf8_lossy(value).into_owned());
    }

    json::line(&Value::from([
        ("kind", "Gauge".into()),
        ("apiVersion", format!("{group}/v1").into()),
        ("metadata", Value::from([("name", name.into())])),
        ("path", head.uri.to_string().into()),
        ("method", head.method.as_str().into()),
        ("remote", remote.into()),
    ]))
}

/// Name of a header as Go writes it.
fn capitalized(header: &str) -> String {
    let words = header.split_inclusive('-').map(|word| word[..1].to_ascii_uppercase() + &word[1..]);
    words.collect()
}
