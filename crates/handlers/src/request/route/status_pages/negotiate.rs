//! Content negotiation of the status pages: text, unless the client names the kind of the document.
//!
//! Upstream: negotiate.StatuszEndpointRestrictions

use crate::request::respond::{self, As, Clause, Format, Negotiated, accept_clauses, negotiate_kind};
use http::request::Parts;
use pintle_meta::{GroupVersionKind, Status};
use pintle_transport::Response;

/// API group of the documents.
pub(super) const GROUP: &str = "config.k8s.io";
const VERSIONS: [&str; 2] = ["v1beta1", "v1alpha1"];
const MEDIA_TYPES: [&str; 3] = ["application/json", "application/yaml", "text/plain"];

/// Form of a page.
#[derive(Debug, PartialEq)]
pub(super) enum Representation {
    Text,
    Document { version: &'static str, negotiated: Negotiated },
}

/// Returns the first form that the client accepts.
pub(super) fn negotiate(head: &Parts, kind: &str) -> Option<Representation> {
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
pub(super) fn not_acceptable(head: &Parts) -> Response {
    let status = Status::not_acceptable(&MEDIA_TYPES);
    let negotiated = respond::negotiate_plain(head).ok().filter(|plain| plain.format != Format::Protobuf);
    let fallback = Negotiated { format: Format::Json, pretty: true, shape: As::Object };
    respond::status_document(status.code, &negotiated.unwrap_or(fallback), status)
}

#[cfg(test)]
mod tests {
    use super::*;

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
