//! Encoding of audit events: one line of JSON each, with the fields in kube-apiserver's order.
//!
//! Upstream: audit.k8s.io/v1, Event

use super::policy::{Level, Stage};
use super::record::{AuditRecord, AuditedRequest};
use bytes::Bytes;
use http::header::USER_AGENT;
use http::{HeaderMap, HeaderName};
use pintle_context::{AuditContent, RequestInfo, header_text};
use pintle_identity::User;
use pintle_meta::net::parse_ip;
use pintle_meta::time::MicroTime;
use pintle_meta::value::{DEPTH_MAX, check_depth, write_json, write_json_string};
use pintle_meta::{Status, Str};
use pintle_sources::micro_time;
use std::borrow::Cow;
use std::io::Write;
use std::net::IpAddr;

/// Beginning of every event. The items of an EventList don't have it.
pub(super) const TYPE: &[u8] = br#"{"kind":"Event","apiVersion":"audit.k8s.io/v1","#;
/// Maximum length of a recorded user agent, in bytes, and the text after a longer one.
///
/// Upstream: audit.maybeTruncateUserAgent
const USER_AGENT_MAX: usize = 1024;
const TRUNCATED: &str = "...TRUNCATED";
/// Size that the common fields of most requests fit in, in bytes.
const COMMON_SIZE: usize = 1024;
/// Size that the other fields of most events fit in, without objects, in bytes.
const OTHERS_SIZE: usize = 768;

/// Fields that are the same in all events of a request, encoded once.
#[derive(Debug)]
pub(super) struct CommonFields {
    json: Vec<u8>,
    /// Position of the stage.
    stage_at: usize,
    /// Position of the impersonated user.
    impersonated_at: usize,
    /// Position of the time of arrival, which comes last.
    arrived_at: usize,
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
        let mut json = Vec::with_capacity(COMMON_SIZE);
        json.extend_from_slice(TYPE);
        // The prefix ends with a comma.
        json.extend_from_slice(b"\"level\":\"");
        json.extend_from_slice(level.as_str().as_bytes());
        json.push(b'"');
        write_key(&mut json, "auditID");
        write_json_string(request.audit_id, &mut json);

        write_key(&mut json, "stage");
        let stage_at = json.len();

        write_key(&mut json, "requestURI");
        write_json_string(&request.target, &mut json);
        write_key(&mut json, "verb");
        write_json_string(&request.info.verb, &mut json);
        write_key(&mut json, "user");
        write_user(&mut json, user);
        let impersonated_at = json.len();

        write_key(&mut json, "sourceIPs");
        json.push(b'[');
        for (index, address) in source_ips(request.headers, request.peer).iter().enumerate() {
            if index > 0 {
                json.push(b',');
            }
            print(&mut json, format_args!("\"{address}\""));
        }
        json.push(b']');
        write_text(&mut json, "userAgent", &user_agent(request.headers));

        let arrived_at = json.len();
        write_time(&mut json, micro_time(request.arrived));

        // A server keeps those of all its watches.
        if request.info.is_long_running() {
            json.shrink_to_fit();
        }

        CommonFields { json, stage_at, impersonated_at, arrived_at }
    }

    /// Time of arrival, as a JSON string.
    fn arrived(&self) -> &[u8] {
        &self.json[self.arrived_at..]
    }

    /// Appends the fields, with the stage and the impersonated user in their places.
    fn write(&self, out: &mut Vec<u8>, stage: Stage, content: &AuditContent) {
        out.extend_from_slice(&self.json[..self.stage_at]);
        out.push(b'"');
        out.extend_from_slice(stage.as_str().as_bytes());
        out.push(b'"');
        out.extend_from_slice(&self.json[self.stage_at..self.impersonated_at]);

        if let Some(impersonated) = &content.impersonated {
            write_key(out, "impersonatedUser");
            write_user(out, Some(&impersonated.user));

            if !impersonated.constraint.is_empty() {
                write_key(out, "authenticationMetadata");
                out.push(b'{');
                write_text(out, "impersonationConstraint", &impersonated.constraint);
                out.push(b'}');
            }
        }

        out.extend_from_slice(&self.json[self.impersonated_at..self.arrived_at]);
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
        let namespace = if self.namespace.is_empty() { &object.namespace } else { &self.namespace };
        let name = if self.name.is_empty() { &object.name } else { &self.name };

        write_key(out, "objectRef");
        out.push(b'{');
        write_text(out, "resource", &self.resource);
        write_text(out, "namespace", namespace);
        write_text(out, "name", name);
        write_text(out, "uid", &object.uid);
        write_text(out, "apiGroup", &self.group);
        write_text(out, "apiVersion", &self.version);
        write_text(out, "resourceVersion", &object.resource_version);
        write_text(out, "subresource", &self.subresource);
        out.push(b'}');
    }
}

impl RecordedResponse {
    /// Response that is only a Status.
    pub(super) fn of(status: Status) -> RecordedResponse {
        RecordedResponse { code: status.code, status: Some(status), object: None }
    }

    fn write_status(&self, out: &mut Vec<u8>) {
        write_key(out, "responseStatus");
        out.extend_from_slice(b"{\"metadata\":{}");

        if let Some(status) = &self.status {
            let document = status.to_value();
            for name in ["status", "message", "reason", "details"] {
                if let Some(value) = document.get(name) {
                    write_key(out, name);
                    write_json(value, out);
                }
            }
        }

        write_key(out, "code");
        print(out, format_args!("{}", self.code));
        out.push(b'}');
    }
}

/// Encodes the event of a stage, with a line end. That of RequestReceived has the time of arrival.
pub(super) fn encode(record: &AuditRecord, stage: Stage) -> Bytes {
    let content = record.context.content();
    let response = record.response.as_ref();
    let request_object = content.request_object.as_ref();
    let response_object = response.and_then(|response| response.object.as_ref());

    let objects_size = request_object.map_or(0, Bytes::len) + response_object.map_or(0, Bytes::len);
    let mut out = Vec::with_capacity(record.common.json.len() + OTHERS_SIZE + objects_size);

    record.common.write(&mut out, stage, &content);
    if let Some(reference) = &record.reference {
        reference.write(&mut out, &content);
    }
    if let Some(response) = response {
        response.write_status(&mut out);
    }

    if let Some(object) = request_object {
        write_key(&mut out, "requestObject");
        write_object(&mut out, object);
    }
    if let Some(object) = response_object {
        write_key(&mut out, "responseObject");
        write_object(&mut out, object);
    }
    drop(content);

    write_key(&mut out, "requestReceivedTimestamp");
    out.extend_from_slice(record.common.arrived());
    write_key(&mut out, "stageTimestamp");
    if stage == Stage::RequestReceived {
        out.extend_from_slice(record.common.arrived());
    } else {
        write_time(&mut out, micro_time(record.sources.since_epoch()));
    }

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

    write_key(out, "annotations");
    out.push(b'{');
    for (name, value) in annotations {
        write_escaped_key(out, name);
        write_json_string(value, out);
    }
    out.push(b'}');
}

/// Upstream: authentication.k8s.io/v1, UserInfo
fn write_user(out: &mut Vec<u8>, user: Option<&User>) {
    let Some(user) = user else {
        out.extend_from_slice(b"{}");
        return;
    };

    out.push(b'{');
    write_text(out, "username", &user.name);
    write_text(out, "uid", &user.uid);
    if !user.groups.is_empty() {
        write_key(out, "groups");
        write_list(out, &user.groups);
    }
    if !user.extra.is_empty() {
        write_key(out, "extra");
        write_extra(out, &user.extra);
    }
    out.push(b'}');
}

/// Sorted by key, as Go encodes a map.
fn write_extra(out: &mut Vec<u8>, extra: &[(String, Vec<String>)]) {
    let mut sorted: Vec<_> = extra.iter().collect();
    sorted.sort_unstable();

    out.push(b'{');
    for (name, values) in sorted {
        write_escaped_key(out, name);
        write_list(out, values);
    }
    out.push(b'}');
}

fn write_list(out: &mut Vec<u8>, items: &[String]) {
    out.push(b'[');
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        write_json_string(item, out);
    }
    out.push(b']');
}

fn user_agent(headers: &HeaderMap) -> Cow<'_, str> {
    let sent = headers.get(USER_AGENT).map(|value| value.as_bytes()).unwrap_or_default();
    if sent.len() <= USER_AGENT_MAX {
        return header_text(sent);
    }

    header_text(&sent[..USER_AGENT_MAX]) + TRUNCATED
}

fn write_time(out: &mut Vec<u8>, time: MicroTime) {
    print(out, format_args!("\"{time}\""));
}

/// Appends a text field, unless it is empty.
#[inline(always)]
fn write_text(out: &mut Vec<u8>, name: &str, text: &str) {
    if !text.is_empty() {
        write_key(out, name);
        write_json_string(text, out);
    }
}

/// Appends the name of a field that needs no escapes, after a comma if it is not the first one. Inlined, the
/// copy of a constant name needs no call.
#[inline(always)]
fn write_key(out: &mut Vec<u8>, name: &str) {
    separate(out);
    out.push(b'"');
    out.extend_from_slice(name.as_bytes());
    out.extend_from_slice(b"\":");
}

/// Appends any text as the name of a field, as [`write_key`].
fn write_escaped_key(out: &mut Vec<u8>, name: &str) {
    separate(out);
    write_json_string(name, out);
    out.push(b':');
}

#[inline]
fn separate(out: &mut Vec<u8>) {
    if !out.ends_with(b"{") {
        out.push(b',');
    }
}

fn print(out: &mut Vec<u8>, text: std::fmt::Arguments<'_>) {
    out.write_fmt(text).expect("writing to a Vec can't fail");
}

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const REAL_IP: HeaderName = HeaderName::from_static("x-real-ip");

/// Addresses in `X-Forwarded-For` and `X-Real-Ip`, which a client can choose, and that of the connection at
/// the end.
///
/// Upstream: net.SourceIPs
fn source_ips(headers: &HeaderMap, peer: IpAddr) -> Vec<IpAddr> {
    let text = |name: &HeaderName| headers.get(name)?.to_str().ok();
    let parse = |text: &str| parse_ip(text).map(|address| address.to_canonical());

    let mut found = Vec::new();
    if let Some(forwarded) = text(&FORWARDED_FOR) {
        found.extend(forwarded.split(',').filter_map(|part| parse(part.trim())));
    }
    if let Some(address) = text(&REAL_IP).and_then(parse)
        && !found.contains(&address)
    {
        found.push(address);
    }

    let peer = peer.to_canonical();
    if found.last() != Some(&peer) {
        found.push(peer);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_of_the_connection_is_the_last_one() {
        let seen = |headers: &[(&'static str, &str)]| {
            let headers = headers.iter().map(|(name, value)| {
                (http::HeaderName::from_static(name), http::HeaderValue::from_str(value).unwrap())
            });
            let seen = source_ips(&headers.collect(), "10.0.0.1".parse().unwrap());
            seen.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
        };

        assert_eq!(seen(&[]), "10.0.0.1");
        assert_eq!(
            seen(&[("x-forwarded-for", "1.2.3.4, x, 5.6.7.8"), ("x-real-ip", "9.9.9.9")]),
            "1.2.3.4 5.6.7.8 9.9.9.9 10.0.0.1"
        );
        assert_eq!(seen(&[("x-forwarded-for", "1.2.3.4"), ("x-real-ip", "1.2.3.4")]), "1.2.3.4 10.0.0.1");
        assert_eq!(seen(&[("x-forwarded-for", "::ffff:10.0.0.1")]), "10.0.0.1");
    }
}
