//! Content negotiation by the `Accept` header, as in kube-apiserver.
//!
//! Two checks with different error messages: first the media types of the route (an exact match or `*/*`),
//! then those of the serializer (with `as=`, `g=`, `v=` for tables and partial metadata).

use super::accept::{Clause, accept_clauses, accept_header};
use http::header::HeaderName;
use http::request::Parts;
use pintle_meta::{GroupVersionKind, Reason, Status, Str};
use pintle_resources::Encodings;

/// Encoding of a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Format {
    /// application/json
    Json,
    /// application/yaml
    Yaml,
    /// application/vnd.kubernetes.protobuf
    Protobuf,
}

/// Requested representation of an object.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum As {
    /// The whole object.
    Object,
    /// A Table of this version of meta.k8s.io.
    Table(Str),
    /// PartialObjectMetadata of this version of meta.k8s.io.
    Partial(Str),
    /// PartialObjectMetadataList of this version of meta.k8s.io.
    PartialList(Str),
}

/// Result of content negotiation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Negotiated {
    /// Encoding of the response.
    pub format: Format,
    /// Indented JSON.
    pub pretty: bool,
    /// Representation of the object.
    pub shape: As,
}

/// Media types of resources, in kube-apiserver's order.
pub(super) const MEDIA_TYPES: [&str; 3] =
    ["application/json", "application/yaml", "application/vnd.kubernetes.protobuf"];
const STREAM_TYPES: [&str; 2] =
    ["application/json;stream=watch", "application/vnd.kubernetes.protobuf;stream=watch"];

/// Media types that a resource's route can respond with. Lists and watches share a route.
pub(crate) fn media_types(with_streams: bool) -> Vec<&'static str> {
    let streams = if with_streams { &STREAM_TYPES[..] } else { &[] };
    MEDIA_TYPES.iter().chain(streams).copied().collect()
}

impl Format {
    /// All formats, in order of preference.
    const ALL: [Format; 3] = [Format::Json, Format::Yaml, Format::Protobuf];

    /// Whether watches can use this format.
    fn streams(self) -> bool {
        self != Format::Yaml
    }

    /// `Content-Type` of a response.
    pub(crate) fn content_type(self) -> &'static str {
        match self {
            Format::Json => "application/json",
            Format::Yaml => "application/yaml",
            Format::Protobuf => "application/vnd.kubernetes.protobuf",
        }
    }

    /// `Content-Type` of a watch.
    pub(crate) fn stream_type(self) -> &'static str {
        match self {
            Format::Json | Format::Yaml => "application/json",
            Format::Protobuf => "application/vnd.kubernetes.protobuf;stream=watch",
        }
    }
}

/// Media types of a route. Requests that don't match them never reach the handler.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Route<'a> {
    /// Media types of request bodies; `None` if the handler checks them.
    pub consumes: Option<&'a [&'a str]>,
    /// Media types of responses.
    pub produces: &'a [&'a str],
}

/// Route of `/api` and of the resource list of an API version.
pub(crate) const DISCOVERY: Route<'static> = Route { consumes: Some(&MEDIA_TYPES), produces: &MEDIA_TYPES };

impl Route<'_> {
    /// Compares the request's media types with the route's. Upstream: go-restful's RouterJSR311.detectRoute.
    ///
    /// # Errors
    /// 406 and 415 with the router's messages.
    pub(crate) fn check(&self, head: &Parts) -> Result<(), Status> {
        let sent = header_text(head, http::header::CONTENT_TYPE);
        if self.consumes.is_some_and(|types| !sent.is_empty() && !contains_any(sent, types)) {
            let message = "415: Unsupported Media Type".to_owned();
            return Err(route_error(415, Reason::UnsupportedMediaType, message));
        }

        let accept = accept_header(&head.headers);
        if contains_any(accept, &["*/*"]) || contains_any(accept, self.produces) {
            return Ok(());
        }

        let available = self.produces.join(", ");
        let message = format!("406: Not Acceptable\n\nAvailable representations: {available}");
        Err(route_error(406, Reason::NotAcceptable, message))
    }
}

fn route_error(code: u16, reason: Reason, message: String) -> Status {
    Status { details: Some(Box::default()), ..Status::failure(code, reason, message) }
}

fn header_text(head: &Parts, name: HeaderName) -> &str {
    head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Whether a list of media types has one of `types`. Parameters are ignored; `application/*` matches nothing.
fn contains_any(list: &str, types: &[&str]) -> bool {
    list.split(',').any(|sent| {
        let media_type = sent.split(';').next().unwrap_or_default();
        types.contains(&media_type.trim_matches(' '))
    })
}

/// Negotiates the response for a resource.
///
/// # Errors
/// 406 with the message of the route or of the serializer.
pub(crate) fn negotiate(
    head: &Parts,
    with_streams: bool,
    encodings: Encodings,
) -> Result<Negotiated, Status> {
    if let Some(format) = leading_format(accept_header(&head.headers))
        && Shapes::All(encodings).allow(format, &As::Object)
    {
        return Ok(Negotiated { format, pretty: is_pretty(head), shape: As::Object });
    }
    negotiate_by_clauses(head, with_streams, encodings)
}

/// Whether a request plainly asks for a whole object in protobuf or compact JSON, as client libraries do. Indentation can
/// make an object a hundred times as large.
pub(crate) fn asks_for_plain_object(head: &Parts) -> bool {
    let accept = accept_header(&head.headers);
    let format = if matches!(accept, "" | "*/*") { Some(Format::Json) } else { leading_format(accept) };
    match format {
        Some(Format::Protobuf) => true,
        Some(Format::Json) => !is_pretty(head),
        Some(Format::Yaml) | None => false,
    }
}

/// Format that `Accept` names first, if it has no parameters and no other clause can come before it. That is
/// what client libraries send for whole objects.
fn leading_format(accept: &str) -> Option<Format> {
    Format::ALL.into_iter().find(|format| {
        let Some(rest) = accept.strip_prefix(format.content_type()) else { return false };
        let may_have_quality = rest.contains('q');
        rest.is_empty() || (rest.starts_with(',') && !may_have_quality)
    })
}

fn negotiate_by_clauses(
    head: &Parts,
    with_streams: bool,
    encodings: Encodings,
) -> Result<Negotiated, Status> {
    if encodings.has_route {
        Route { consumes: None, produces: &media_types(with_streams) }.check(head)?;
    }
    negotiate_shape(head, Shapes::All(encodings)).ok_or_else(|| Status::not_acceptable(&MEDIA_TYPES))
}

/// Negotiates the response for a watch.
///
/// # Errors
/// 406 as in [`negotiate`], and for a format that watches can't use.
pub(crate) fn negotiate_stream(head: &Parts, encodings: Encodings) -> Result<Negotiated, Status> {
    let negotiated = negotiate(head, true, encodings)?;
    if negotiated.format.streams() { Ok(negotiated) } else { Err(Status::not_acceptable(&STREAM_TYPES)) }
}

/// Negotiates the response for a document that is not an API object: discovery.
///
/// # Errors
/// 406 if the client accepts no format of this server.
pub(crate) fn negotiate_plain(head: &Parts) -> Result<Negotiated, Status> {
    negotiate_error(head).ok_or_else(|| Status::not_acceptable(&MEDIA_TYPES))
}

/// Negotiates the response for a document that clients must request by its kind; `None` if `Accept` does not
/// name it.
pub(crate) fn negotiate_kind(head: &Parts, kind: &GroupVersionKind) -> Option<Negotiated> {
    let is_requested = |clause: &Clause| {
        [("g", &kind.group), ("v", &kind.version), ("as", &kind.kind)]
            .iter()
            .all(|(name, wanted)| clause.parameter(name) == Some(wanted.as_str()))
    };
    first_match(head, |clause, format| {
        if fits(clause, format, false) && is_requested(clause) { Some(As::Object) } else { None }
    })
}

/// Negotiates the response for a Status or another document without a table; `None` if the client accepts no
/// format.
pub(crate) fn negotiate_error(head: &Parts) -> Option<Negotiated> {
    negotiate_shape(head, Shapes::Whole)
}

/// Representations that a response can have.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shapes {
    /// Only the whole document.
    Whole,
    /// Also partial metadata, and a table if the resource has one.
    All(Encodings),
}

impl Shapes {
    /// Tables have no protobuf encoding, partial metadata always has one.
    fn allow(self, format: Format, shape: &As) -> bool {
        match (self, shape) {
            (Shapes::Whole, shape) => *shape == As::Object,
            (Shapes::All(encodings), As::Object) => format != Format::Protobuf || encodings.protobuf,
            (Shapes::All(encodings), As::Table(_)) => format != Format::Protobuf && encodings.table,
            (Shapes::All(_), As::Partial(_) | As::PartialList(_)) => true,
        }
    }
}

fn negotiate_shape(head: &Parts, shapes: Shapes) -> Option<Negotiated> {
    first_match(head, |clause, format| {
        if !fits(clause, format, shapes != Shapes::Whole) {
            return None;
        }
        shape(clause).filter(|shape| shapes.allow(format, shape))
    })
}

/// First clause of `Accept`, with its first format, for which `choose` returns a representation.
fn first_match(head: &Parts, choose: impl Fn(&Clause, Format) -> Option<As>) -> Option<Negotiated> {
    let wants_pretty = is_pretty(head);

    for clause in accept_clauses(&head.headers) {
        for format in Format::ALL {
            if let Some(shape) = choose(&clause, format) {
                let pretty = wants_pretty || clause.parameter("pretty") == Some("1");
                return Some(Negotiated { format, pretty, shape });
            }
        }
    }
    None
}

/// Whether a clause accepts the format and requests no unsupported stream (`stream=`) or server version
/// (`sv=`).
fn fits(clause: &Clause, format: Format, has_server_version: bool) -> bool {
    let fits_stream = match clause.parameter("stream") {
        None | Some("") => true,
        Some(stream) => stream == "watch" && format.streams(),
    };
    let fits_version = match clause.parameter("sv") {
        None | Some("") => true,
        Some(version) => version == "v1" && has_server_version,
    };

    let types = [format.content_type(), "application/*", "*/*"];
    types.contains(&clause.media_type.as_str()) && fits_stream && fits_version
}

/// Representation that `as=KIND;g=GROUP;v=VERSION` requests; `None` for an unsupported one.
fn shape(clause: &Clause) -> Option<As> {
    if ["as", "g", "v"].iter().all(|name| clause.parameter(name).is_none()) {
        return Some(As::Object);
    }

    let version = clause.parameter("v").filter(|version| matches!(*version, "v1" | "v1beta1"))?;
    if clause.parameter("g") != Some("meta.k8s.io") {
        return None;
    }
    match clause.parameter("as")? {
        "Table" => Some(As::Table(version.into())),
        "PartialObjectMetadata" => Some(As::Partial(version.into())),
        "PartialObjectMetadataList" => Some(As::PartialList(version.into())),
        _ => None,
    }
}

/// Value of `?pretty=` if set, else whether the user agent is a browser, curl or Wget.
fn is_pretty(head: &Parts) -> bool {
    let query = pintle_context::Query::of(head);
    if let Some(pretty) = query.first("pretty").filter(|text| !text.is_empty()) {
        return matches!(pretty, "1" | "t" | "T" | "true" | "TRUE" | "True");
    }

    let Some(agent) = head.headers.get(http::header::USER_AGENT) else { return false };
    let is_known =
        ["curl", "Wget", "Mozilla/5.0"].iter().any(|name| agent.as_bytes().starts_with(name.as_bytes()));
    is_known && agent.to_str().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: Encodings = Encodings { protobuf: true, table: true, has_route: true };

    fn head(uri: &str, accept: &str) -> Parts {
        http::Request::get(uri).header("accept", accept).body(()).unwrap().into_parts().0
    }

    #[test]
    fn only_protobuf_and_compact_json_are_plain() {
        for (uri, accept, is_plain) in [
            ("/", "application/json, */*", true),
            ("/", "application/vnd.kubernetes.protobuf,application/json", true),
            ("/?pretty=true", "application/json", false),
            ("/", "application/yaml", false),
            ("/", "application/json;as=Table;v=v1;g=meta.k8s.io,application/json", false),
        ] {
            assert_eq!(asks_for_plain_object(&head(uri, accept)), is_plain, "{uri} {accept}");
        }
    }

    #[test]
    fn clauses_with_unsupported_parameters_are_skipped() {
        const TABLE: &str = "application/json;as=Table;g=meta.k8s.io;v=v1";
        for (accept, want) in [
            ("application/json;stream=watch", Some((Format::Json, As::Object))),
            ("application/json;stream=other", None),
            ("application/yaml;stream=watch, application/json", Some((Format::Json, As::Object))),
            ("application/json;g=meta.k8s.io, application/yaml", Some((Format::Yaml, As::Object))),
            ("application/json;sv=v1", Some((Format::Json, As::Object))),
            ("application/json;sv=v2", None),
            ("application/JSON", None),
            ("*/*;q=1, application/yaml;q=0.1", Some((Format::Yaml, As::Object))),
            (TABLE, Some((Format::Json, As::Table("v1".into())))),
        ] {
            let got = negotiate(&head("/", accept), false, ALL).ok();
            assert_eq!(got.map(|got| (got.format, got.shape)), want, "{accept}");
        }
        assert_eq!(negotiate_error(&head("/", TABLE)), None);
    }

    #[test]
    fn leading_format_is_the_one_that_the_clauses_give() {
        let clauses = [
            "application/json",
            "application/yaml",
            "application/vnd.kubernetes.protobuf",
            "application/jsonl",
            "application/json;pretty=1",
            "application/json;as=Table;g=meta.k8s.io;v=v1",
            "application/yaml;q=2",
            "application/json; q =0.5",
            " application/yaml ",
            "application/*",
            "*/*",
            "",
        ];
        let custom = Encodings { protobuf: false, table: true, has_route: false };

        for first in clauses {
            let longer =
                clauses.iter().flat_map(|second| clauses.map(|third| format!("{first},{second},{third}")));
            for accept in longer.chain([first.to_owned()]) {
                let head = head("/", &accept);
                for encodings in [ALL, custom] {
                    let by_clauses = negotiate_by_clauses(&head, false, encodings);
                    assert_eq!(negotiate(&head, false, encodings), by_clauses, "{accept}");
                }
            }
        }
    }

    #[test]
    fn watch_does_not_support_yaml() {
        assert!(negotiate_stream(&head("/", "*/*"), ALL).is_ok());
        let message = "only the following media types are accepted: application/json;stream=watch, application/vnd.kubernetes.protobuf;stream=watch";
        assert_eq!(negotiate_stream(&head("/", "application/yaml"), ALL).unwrap_err().message, message);
    }

    #[test]
    fn protobuf_is_negotiated_only_if_the_resource_supports_it() {
        const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
        let shape = |accept: &str, protobuf: bool| {
            let got = negotiate(&head("/", accept), false, Encodings { protobuf, ..ALL }).ok()?;
            Some((got.format, got.shape))
        };

        assert_eq!(shape(PROTOBUF, true), Some((Format::Protobuf, As::Object)));
        assert_eq!(shape(PROTOBUF, false), None);
        let both = format!("{PROTOBUF},application/json");
        assert_eq!(shape(&both, false), Some((Format::Json, As::Object)));
        let partial = format!("{PROTOBUF};as=PartialObjectMetadata;g=meta.k8s.io;v=v1");
        assert_eq!(shape(&partial, false), Some((Format::Protobuf, As::Partial("v1".into()))));
        assert_eq!(shape(&format!("{PROTOBUF};as=Table;g=meta.k8s.io;v=v1"), true), None);
    }

    #[test]
    fn route_matches_only_complete_media_types() {
        let rejection = |headers: &[(&str, &str)]| {
            let mut request = http::Request::get("/");
            for (name, value) in headers {
                request = request.header(*name, *value);
            }
            let head = request.body(()).unwrap().into_parts().0;
            DISCOVERY.check(&head).err().map(|status| (status.code, status.message))
        };
        let not_acceptable = "406: Not Acceptable\n\nAvailable representations: \
                              application/json, application/yaml, application/vnd.kubernetes.protobuf";
        let unsupported = "415: Unsupported Media Type";

        for (headers, want) in [
            (&[][..], None),
            (&[("accept", "text/html, application/yaml;q=0")], None),
            (&[("accept", "text/html, */*")], None),
            (&[("accept", "application/*")], Some((406, not_acceptable))),
            (&[("content-type", "application/json; charset=utf-8")], None),
            (&[("content-type", "text/plain")], Some((415, unsupported))),
            (&[("content-type", "*/*")], Some((415, unsupported))),
        ] {
            assert_eq!(rejection(headers), want.map(|(code, text)| (code, text.to_owned())), "{headers:?}");
        }
    }

    #[test]
    fn custom_resources_have_the_message_of_the_serializer() {
        let message = |has_route| {
            negotiate(&head("/", "text/csv"), false, Encodings { has_route, ..ALL }).unwrap_err().message
        };
        assert!(message(true).starts_with("406: Not Acceptable"));
        assert!(message(false).starts_with("only the following media types are accepted: application/json"));
    }

    #[test]
    fn table_is_negotiated_only_if_the_resource_has_one() {
        const TABLE: &str = "application/json;as=Table;g=meta.k8s.io;v=v1";
        let shape = |accept: &str| {
            let got = negotiate(&head("/", accept), false, Encodings { table: false, ..ALL }).ok()?;
            Some(got.shape)
        };
        assert_eq!(shape(TABLE), None);
        assert_eq!(shape(&format!("{TABLE},application/json")), Some(As::Object));
    }

    #[test]
    fn pretty_parameters_indent_the_response() {
        let pretty = |uri: &str, accept: &str| negotiate(&head(uri, accept), false, ALL).unwrap().pretty;
        assert!(pretty("/?pretty=T", "*/*") && pretty("/", "application/json;pretty=1"));
        assert!(!pretty("/?pretty=yes", "*/*") && !pretty("/", "application/json;pretty=true"));
    }
}
