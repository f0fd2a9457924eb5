//! Headers that only HTTP/1.1 may have (RFC 9113, section 8.2.2).

use http::header::TE;
use http::{HeaderMap, HeaderName};

/// Spelled as in Go's messages.
const CONNECTION_SPECIFIC: [&str; 5] =
    ["Connection", "Keep-Alive", "Proxy-Connection", "Transfer-Encoding", "Upgrade"];

/// Header for which a request gets 400. The messages are those of Go's server.
#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
pub enum ForbiddenHeader {
    /// One that describes a connection, by its name.
    #[error("request header {0:?} is not valid in HTTP/2")]
    ConnectionSpecific(&'static str),
    /// TE that is repeated, or names a transfer coding.
    #[error("request header \"TE\" may only be \"trailers\" in HTTP/2")]
    Te,
}

impl ForbiddenHeader {
    /// Of several, it returns the same one as Go, which checks them in alphabetical order.
    ///
    /// Upstream: http2.checkValidHTTP2RequestHeaders
    pub(super) fn find(headers: &HeaderMap) -> Option<ForbiddenHeader> {
        if let Some(name) = headers.keys().filter_map(connection_specific).min() {
            return Some(ForbiddenHeader::ConnectionSpecific(name));
        }

        let mut values = headers.get_all(TE).iter();
        let first = values.next()?;
        let is_repeated = values.next().is_some();
        let is_allowed = first == "trailers" || first.is_empty();
        if is_repeated || !is_allowed { Some(ForbiddenHeader::Te) } else { None }
    }
}

/// Returns whether no response may have this header.
pub(super) fn is_forbidden_in_response(name: &HeaderName) -> bool {
    name == TE || connection_specific(name).is_some()
}

fn connection_specific(name: &HeaderName) -> Option<&'static str> {
    let name = name.as_str();
    CONNECTION_SPECIFIC.into_iter().find(|specific| specific.eq_ignore_ascii_case(name))
}
