//! `/statusz` and `/flagz`: the version, start time and flags of this server, as text or as a document.
//!
//! Upstream: statusz.Install, flagz.Install

use super::version::GO_VERSION;
use super::{measure, not_found};
use crate::request::respond::{self, As, Clause, Format, Negotiated, accept_clauses, negotiate_kind};
use crate::server::Server;
use http::request::Parts;
use http::{HeaderValue, header};
use pintle_auth::Authorized;
use pintle_config::Gate;
use pintle_meta::time::Time;
use pintle_meta::{GroupVersionKind, Map, Status, Value};
use pintle_transport::{Response, response};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

const COMPONENT: &str = "apiserver";
const TEXT_WARNING: &str = "Warning: This endpoint is not meant to be machine parseable, has no formatting \
                            compatibility guarantees and is for debugging purposes only.";
const DEPRECATED_VERSION: &str = "v1alpha1";

/// One of the pages.
pub(super) struct Page {
    pub(super) path: &'static str,
    kind: &'static str,
    gate: Gate,
    /// Lines after the heading.
    text: fn(&Server) -> String,
    /// Adds the fields after the metadata.
    fields: fn(&Server, &mut Map),
}

pub(super) const STATUSZ: Page = Page {
    path: "/statusz",
    kind: "Statusz",
    gate: Gate::ComponentStatusz,
    text: status_text,
    fields: status_fields,
};
pub(super) const FLAGZ: Page = Page {
    path: "/flagz",
    kind: "Flagz",
    gate: Gate::ComponentFlagz,
    text: flags_text,
    fields: flags_fields,
};

/// Paths of the pages whose gates are on.
pub(super) fn paths(server: &Server) -> impl Iterator<Item = &'static str> {
    let gates = server.config.feature_gates;
    [FLAGZ, STATUSZ].into_iter().filter(move |page| gates.is_enabled(page.gate)).map(|page| page.path)
}

pub(super) async fn statusz(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    Ok(STATUSZ.respond(&server, &request))
}

pub(super) async fn flagz(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    Ok(FLAGZ.respond(&server, &request))
}

impl Page {
    fn name(&self) -> &'static str {
        self.path.trim_start_matches('/')
    }

    fn respond(&self, server: &Server, request: &Authorized) -> Response {
        if !server.config.feature_gates.is_enabled(self.gate) {
            return not_found();
        }

        let head = &request.received.head;
        let representation = negotiate(head, self.kind);
        let version = match &representation {
            Some(Representation::Document { version, .. }) => *version,
            _ => "",
        };
        measure::status_page(server, request, self.name(), version);

        match representation {
            Some(Representation::Document { version, negotiated }) => {
                self.document(server, version, &negotiated)
            }
            Some(Representation::Text) => {
                let text = format!("\n{COMPONENT} {}\n{TEXT_WARNING}\n{}", self.name(), (self.text)(server));
                response::bytes(200, "text/plain; charset=utf-8", text)
            }
            None => not_acceptable(head),
        }
    }

    fn document(&self, server: &Server, version: &str, negotiated: &Negotiated) -> Response {
        let mut document = Map::new();
        document.insert("kind", self.kind);
        document.insert("apiVersion", format!("{GROUP}/{version}"));
        document.insert("metadata", Value::from([("name", COMPONENT.into())]));
        (self.fields)(server, &mut document);

        let mut response = respond::document(200, negotiated, &Value::Map(document));
        let media_type = negotiated.format.content_type();
        let content_type = format!("{media_type};g={GROUP};v={version};as={}", self.kind);
        response.headers_mut().insert(header::CONTENT_TYPE, header_value(content_type));

        if version == DEPRECATED_VERSION {
            let name = self.name();
            let warning = format!(
                "299 - \"This version of the {name} endpoint is deprecated. Please use a newer version.\""
            );
            response.headers_mut().insert(header::WARNING, header_value(warning));
        }
        response
    }
}

fn header_value(text: String) -> HeaderValue {
    HeaderValue::try_from(text).expect("it is made of constants")
}

fn status_text(server: &Server) -> String {
    let uptime = server.lifecycle.started.elapsed().as_secs();
    let lines = [
        format!("Started: {}", unix_date(start_time(server))),
        format!("Up: {} hr {:02} min {:02} sec", uptime / 3600, uptime / 60 % 60, uptime % 60),
        format!("Go version: {GO_VERSION}"),
        format!("Binary version: {}", binary_version(server)),
        format!("Emulation version: {}", server.config.feature_gates.version()),
        format!("Paths: {}", debugging_paths(server).join(" ")),
    ];
    format!("\n{}\n", lines.join("\n"))
}

fn status_fields(server: &Server, document: &mut Map) {
    document.insert("startTime", Time::from_unix(seconds(start_time(server))).to_value());
    document.insert("uptimeSeconds", seconds(server.lifecycle.started.elapsed()));
    document.insert("goVersion", GO_VERSION);
    document.insert("binaryVersion", binary_version(server));
    document.insert("emulationVersion", server.config.feature_gates.version().to_string());
    document.insert("paths", debugging_paths(server).into_iter().map(Value::from).collect::<Value>());
}

fn flags_text(server: &Server) -> String {
    server.config.serving.flags.iter().map(|(name, value)| format!("{name}={value}\n")).collect()
}

fn flags_fields(server: &Server, document: &mut Map) {
    let flags = server.config.serving.flags.iter();
    let flags: Map = flags.map(|(name, value)| ((*name).into(), value.as_str().into())).collect();
    document.insert("flags", flags);
}

/// First segments of the paths at `/`, without those of the API.
fn debugging_paths(server: &Server) -> Vec<&'static str> {
    let mut all = vec!["/metrics", "/version"];
    all.extend(super::health::PATHS);
    all.extend(paths(server));
    all.sort_unstable();
    all
}

fn binary_version(server: &Server) -> String {
    server.config.feature_gates.version().release().trim_start_matches('v').to_owned()
}

/// Since the Unix epoch.
fn start_time(server: &Server) -> Duration {
    server.sources.since_epoch().saturating_sub(server.lifecycle.started.elapsed())
}

fn seconds(time: Duration) -> i64 {
    i64::try_from(time.as_secs()).unwrap_or(i64::MAX)
}

/// Go's `time.UnixDate`, in UTC.
fn unix_date(since_epoch: Duration) -> String {
    let date = httpdate::fmt_http_date(UNIX_EPOCH + since_epoch).replace(',', "");
    let words: Vec<&str> = date.split(' ').collect();
    let [weekday, day, month, year, time, _] = words[..] else { unreachable!("an HTTP date has six words") };
    format!("{weekday} {month} {:>2} {time} UTC {year}", day.trim_start_matches('0'))
}

/// API group of the documents.
const GROUP: &str = "config.k8s.io";
const VERSIONS: [&str; 2] = ["v1beta1", "v1alpha1"];
const MEDIA_TYPES: [&str; 3] = ["application/json", "application/yaml", "text/plain"];

/// Form of a page.
#[derive(Debug, PartialEq)]
enum Representation {
    Text,
    Document { version: &'static str, negotiated: Negotiated },
}

/// Returns the first form that the client accepts. That is text, unless the client names the kind of the document.
///
/// Upstream: negotiate.StatuszEndpointRestrictions
fn negotiate(head: &Parts, kind: &str) -> Option<Representation> {
    accept_clauses(&head.headers).iter().find_map(|clause| representation(head, clause, kind))
}

fn representation(head: &Parts, clause: &Clause, kind: &str) -> Option<Representation> {
    if clause.parameter("stream").is_some() || clause.parameter("sv").is_some() {
        return None;
    }
    if ["g", "v", "as"].iter().all(|name| clause.parameter(name).is_none()) {
        let is_text = matches!(clause.media_type.as_str(), "text/plain" | "text/*" | "*/*");
        return if is_text { Some(Representation::Text) } else { None };
    }

    let format = match clause.media_type.as_str() {
        "application/json" | "application/*" | "*/*" => Format::Json,
        "application/yaml" => Format::Yaml,
        _ => return None,
    };
    let version = VERSIONS.into_iter().find(|version| clause.parameter("v") == Some(*version))?;
    if clause.parameter("g") != Some(GROUP) || clause.parameter("as") != Some(kind) {
        return None;
    }

    let kind = GroupVersionKind { group: GROUP.into(), version: version.into(), kind: kind.into() };
    let pretty = negotiate_kind(head, &kind)?.pretty;
    Some(Representation::Document { version, negotiated: Negotiated { format, pretty, shape: As::Object } })
}

/// 406. These pages have no protobuf, not even for errors.
fn not_acceptable(head: &Parts) -> Response {
    let status = Status::not_acceptable(&MEDIA_TYPES);
    let negotiated = respond::negotiate_plain(head).ok().filter(|plain| plain.format != Format::Protobuf);
    let fallback = Negotiated { format: Format::Json, pretty: true, shape: As::Object };
    respond::status_document(status.code, &negotiated.unwrap_or(fallback), status)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_are_padded_with_a_space() {
        assert_eq!(unix_date(Duration::from_secs(61)), "Thu Jan  1 00:01:01 UTC 1970");
        assert_eq!(unix_date(Duration::from_secs(9 * 86_400)), "Sat Jan 10 00:00:00 UTC 1970");
    }

    #[test]
    fn documents_are_served_only_by_their_kind() {
        for (accept, expected) in [
            ("", "text"),
            ("text/*;q=0.5", "text"),
            ("application/json,text/plain", "text"),
            ("application/json;g=config.k8s.io;v=v1alpha1;as=Statusz", "Json v1alpha1"),
            ("application/yaml;as=Statusz;g=config.k8s.io;v=v1beta1", "Yaml v1beta1"),
            ("*/*;as=Statusz;g=config.k8s.io;v=v1beta1", "Json v1beta1"),
            ("application/json", "406"),
            ("application/json;g=config.k8s.io;v=v1beta1;as=Flagz", "406"),
            ("application/json;g=config.k8s.io;v=v1;as=Statusz", "406"),
            ("application/vnd.kubernetes.protobuf;as=Statusz;g=config.k8s.io;v=v1beta1", "406"),
            ("text/plain;as=Statusz;g=config.k8s.io;v=v1beta1", "406"),
        ] {
            let head = http::Request::get("/").header("accept", accept).body(()).unwrap().into_parts().0;
            let found = match negotiate(&head, "Statusz") {
                Some(Representation::Text) => "text".to_owned(),
                Some(Representation::Document { version, negotiated }) => {
                    format!("{:?} {version}", negotiated.format)
                }
                None => "406".to_owned(),
            };
            assert_eq!(found, expected, "{accept}");
        }
    }
}
