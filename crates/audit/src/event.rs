//! Encoding of audit events: one line of JSON each, with the fields in kube-apiserver's order.
//!
//! Upstream: audit.k8s.io/v1, Event

use super::policy::{Level, Stage};
use super::record::AuditRecord;
use super::request::AuditedRequest;
use super::source_ips::source_ips;
use bytes::Bytes;
use http::HeaderMap;
use http::header::USER_AGENT;
use pintle_config::User;
use pintle_meta::time::MicroTime;
use pintle_meta::value::{DEPTH_MAX, check_depth, write_json, write_json_string};
use pintle_meta::{Status, Str};
use pintle_resources::{AuditContent, RequestInfo};
use std::io::Write;

/// Beginning of every event. The items of an EventList don't have it.
pub(super) const TYPE: &[u8] = br#"{"kind":"Event","apiVersion":"audit.k8s.io/v1","#;
/// Maximum length of a recorded user agent, in bytes, and the text after a longer one.
///
/// Upstream: audit.maybeTruncateUserAgent
const USER_AGENT_MAX: usize = 1024;
const TRUNCATED: &str = "...TRUNCATED";
/// Usual size of an event without objects, in bytes.
const USUAL_SIZE: usize = 1024;

/// Fields that are the same in all events of a request, encoded once.
#[derive(Debug)]
pub(super) struct CommonFields {
    json: Vec<u8>,
    /// Position of the stage.
    stage_at: usize,
    /// Position of the impersonated user.
    impersonated_at: usize,
}

/// Resource that a request is about, from its URL.
#[derive(Debug)]
pub(super) struct ObjectReference {
    resource: Str,
    namespace: Str,
    name: Str,
    group: Str,
    version: Str,
    subresource: Str,
}

/// Response in an event.
#[derive(Debug)]
pub(super) struct RecordedResponse {
    /// HTTP status code.
    pub(super) code: u16,
    /// The Status that the client got, if it got one.
    pub(super) status: Option<Status>,
    /// Document in the body, as JSON; only if the audit level includes it.
    pub(super) object: Option<Bytes>,
}

impl CommonFields {
    /// Encodes the fields of a request. `user` is `None` if authentication failed.
    pub(super) fn new(level: Level, request: &AuditedRequest<'_>, user: Option<&User>) -> CommonFields {
        let mut json = Vec::with_capacity(USUAL_SIZE);
        json.extend_from_slice(TYPE);
        // The prefix ends with a comma.
        json.extend_from_slice(b"\"level\":\"");
        json.extend_from_slice(level.as_str().as_bytes());
        json.push(b'"');
        key(&mut json, "auditID");
        write_json_string(request.audit_id, &mut json);
        key(&mut json, "stage");
        let stage_at = json.len();
        key(&mut json, "requestURI");
        write_json_string(&request.target, &mut json);
        key(&mut json, "verb");
        write_json_string(&request.info.verb, &mut json);
        key(&mut json, "user");
        write_user(&mut json, user);
        let impersonated_at = json.len();

        key(&mut json, "sourceIPs");
        json.push(b'[');
        for (at, address) in source_ips(request.headers, request.peer).iter().enumerate() {
            let comma = if at == 0 { "" } else { "," };
            print(&mut json, format_args!("{comma}\"{address}\""));
        }
        json.push(b']');
        text(&mut json, "userAgent", &user_agent(request.headers));
        CommonFields { json, stage_at, impersonated_at }
    }
}

impl ObjectReference {
    /// Reference to the resource of a request; `None` for other paths.
    pub(super) fn of(info: &RequestInfo) -> Option<ObjectReference> {
        if !info.is_resource {
            return None;
        }
        Some(ObjectReference {
            resource: info.resource.clone(),
            namespace: info.namespace.clone(),
            name: info.name.clone(),
            group: info.group.clone(),
            version: info.version.clone(),
            subresource: info.subresource.clone(),
        })
    }

    /// What the URL lacks comes from the object in the body.
    fn write(&self, out: &mut Vec<u8>, content: &AuditContent) {
        let object = &content.object;
        let first = |one: &Str, other: &Str| if one.is_empty() { other.clone() } else { one.clone() };
        key(out, "objectRef");
        out.push(b'{');
        text(out, "resource", &self.resource);
        text(out, "namespace", &first(&self.namespace, &object.namespace));
        text(out, "name", &first(&self.name, &object.name));
        text(out, "uid", &object.uid);
        text(out, "apiGroup", &self.group);
        text(out, "apiVersion", &self.version);
        text(out, "resourceVersion", &object.resource_version);
        text(out, "subresource", &self.subresource);
        out.push(b'}');
    }
}

impl RecordedResponse {
    /// Response that is only a Status.
    pub(super) fn of(status: Status) -> RecordedResponse {
        RecordedResponse { code: status.code, status: Some(status), object: None }
    }

    fn write_status(&self, out: &mut Vec<u8>) {
        key(out, "responseStatus");
        out.extend_from_slice(b"{\"metadata\":{}");
        if let Some(status) = &self.status {
            let document = status.to_value();
            for name in ["status", "message", "reason", "details"] {
                if let Some(value) = document.get(name) {
                    key(out, name);
                    write_json(value, out);
                }
            }
        }
        print(out, format_args!(",\"code\":{}}}", self.code));
    }
}

/// Encodes the event of a stage, with a line end.
pub(super) fn encode(record: &AuditRecord, stage: Stage, now: MicroTime) -> Bytes {
    let content = record.context.content();
    let response = record.response.as_ref();
    let objects = [content.request_object.as_ref(), response.and_then(|response| response.object.as_ref())];
    let size: usize = objects.iter().flatten().map(|object| object.len()).sum();
    let mut out = Vec::with_capacity(USUAL_SIZE + size);

    let common = &record.common;
    out.extend_from_slice(&common.json[..common.stage_at]);
    print(&mut out, format_args!("\"{}\"", stage.as_str()));
    out.extend_from_slice(&common.json[common.stage_at..common.impersonated_at]);
    if let Some(impersonated) = &content.impersonated {
        key(&mut out, "impersonatedUser");
        write_user(&mut out, Some(&impersonated.user));
        if !impersonated.constraint.is_empty() {
            key(&mut out, "authenticationMetadata");
            out.push(b'{');
            text(&mut out, "impersonationConstraint", &impersonated.constraint);
            out.push(b'}');
        }
    }
    out.extend_from_slice(&common.json[common.impersonated_at..]);

    if let Some(reference) = &record.reference {
        reference.write(&mut out, &content);
    }
    if let Some(response) = response {
        response.write_status(&mut out);
    }
    for (name, object) in ["requestObject", "responseObject"].into_iter().zip(objects) {
        if let Some(object) = object {
            key(&mut out, name);
            write_object(&mut out, object);
        }
    }
    drop(content);

    let arrived = record.arrived;
    print(&mut out, format_args!(",\"requestReceivedTimestamp\":\"{arrived}\",\"stageTimestamp\":\"{now}\""));
    record.annotations.read(|all| write_annotations(&mut out, all));
    out.extend_from_slice(b"}\n");
    out.into()
}

/// Appends the object of a request or response. One that would make an EventList too deep to parse is written
/// as text: a receiver would reject the events of other requests with it.
pub(super) fn write_object(out: &mut Vec<u8>, object: &[u8]) {
    // EventList, its items, and the event.
    const ENCLOSING: &[u8] = b"{[{";
    if object.len() > DEPTH_MAX && check_depth(&[ENCLOSING, object].concat()).is_err() {
        write_json_string(&String::from_utf8_lossy(object), out);
    } else {
        out.extend_from_slice(object);
    }
}

fn write_annotations(out: &mut Vec<u8>, annotations: &[(String, String)]) {
    if annotations.is_empty() {
        return;
    }
    key(out, "annotations");
    out.push(b'{');
    for (name, value) in annotations {
        string_key(out, name);
        write_json_string(value, out);
    }
    out.push(b'}');
}

/// Upstream: authentication.k8s.io/v1, UserInfo
fn write_user(out: &mut Vec<u8>, user: Option<&User>) {
    out.push(b'{');
    if let Some(user) = user {
        text(out, "username", &user.name);
        text(out, "uid", &user.uid);
        if !user.groups.is_empty() {
            key(out, "groups");
            write_list(out, &user.groups);
        }
        if !user.extra.is_empty() {
            let mut extra: Vec<_> = user.extra.iter().collect();
            extra.sort_unstable();
            key(out, "extra");
            out.push(b'{');
            for (name, values) in extra {
                string_key(out, name);
                write_list(out, values);
            }
            out.push(b'}');
        }
    }
    out.push(b'}');
}

fn write_list(out: &mut Vec<u8>, items: &[String]) {
    out.push(b'[');
    for (at, item) in items.iter().enumerate() {
        if at > 0 {
            out.push(b',');
        }
        write_json_string(item, out);
    }
    out.push(b']');
}

fn user_agent(headers: &HeaderMap) -> String {
    let sent = headers.get(USER_AGENT).map(|value| value.as_bytes()).unwrap_or_default();
    if sent.len() <= USER_AGENT_MAX {
        return String::from_utf8_lossy(sent).into_owned();
    }
    String::from_utf8_lossy(&sent[..USER_AGENT_MAX]).into_owned() + TRUNCATED
}

/// Appends a text field, unless it is empty.
fn text(out: &mut Vec<u8>, name: &str, text: &str) {
    if !text.is_empty() {
        key(out, name);
        write_json_string(text, out);
    }
}

/// Appends the name of a field that needs no escapes, after a comma if it is not the first one.
fn key(out: &mut Vec<u8>, name: &str) {
    separate(out);
    out.push(b'"');
    out.extend_from_slice(name.as_bytes());
    out.extend_from_slice(b"\":");
}

/// Appends any text as the name of a field, as [`key`].
fn string_key(out: &mut Vec<u8>, name: &str) {
    separate(out);
    write_json_string(name, out);
    out.push(b':');
}

fn separate(out: &mut Vec<u8>) {
    if !out.ends_with(b"{") {
        out.push(b',');
    }
}

fn print(out: &mut Vec<u8>, text: std::fmt::Arguments<'_>) {
    out.write_fmt(text).expect("writing to a Vec can't fail");
}
