//! `/statusz` and `/flagz`: the version, start time and flags of this server, as text or as a document.
//!
//! Upstream: statusz.Install, flagz.Install

mod negotiate;

use super::version::GO_VERSION;
use super::{measure, not_found};
use crate::request::respond::{self, Negotiated};
use crate::server::Server;
use http::{HeaderValue, header};
use negotiate::{GROUP, Representation, negotiate};
use pintle_auth::Authorized;
use pintle_config::Gate;
use pintle_meta::time::Time;
use pintle_meta::{Map, Status, Value};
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
            None => negotiate::not_acceptable(head),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_are_padded_with_a_space() {
        assert_eq!(unix_date(Duration::from_secs(61)), "Thu Jan  1 00:01:01 UTC 1970");
        assert_eq!(unix_date(Duration::from_secs(9 * 86_400)), "Sat Jan 10 00:00:00 UTC 1970");
    }
}
