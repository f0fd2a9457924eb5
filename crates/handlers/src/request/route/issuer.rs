//! Discovery documents of the service account issuer, with which others verify its tokens.
//!
//! Upstream: routes.OpenIDMetadataServer

use crate::request::respond::Route;
use crate::server::Server;
use http::request::Parts;
use http::{HeaderValue, Method, header};
use pintle_auth::{OPENID_CONFIGURATION_PATH, OPENID_KEYS_PATH};
use pintle_meta::Status;
use pintle_transport::{Response, response};

/// Other servers may cache the documents for an hour.
const CACHE_CONTROL: HeaderValue = HeaderValue::from_static("public, max-age=3600");

/// Whether the server has a document at `path`, or below it.
pub(super) fn has(server: &Server, path: &str) -> bool {
    let is_below =
        |base| path.strip_prefix(base).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    server.authentication.issuer_discovery.is_some()
        && (is_below(OPENID_CONFIGURATION_PATH) || is_below(OPENID_KEYS_PATH))
}

/// Paths of the documents, for the index.
pub(super) fn paths(server: &Server) -> impl Iterator<Item = String> {
    [OPENID_CONFIGURATION_PATH, OPENID_KEYS_PATH]
        .into_iter()
        .filter(|path| has(server, path))
        .map(str::to_owned)
}

/// Responds with a document.
///
/// # Errors
/// 404 below the paths, 405 for methods other than GET, 406 if the client does not accept the media type.
pub(super) fn respond(server: &Server, head: &Parts, path: &str) -> Result<Response, Status> {
    let discovery = server.authentication.issuer_discovery.as_ref().ok_or_else(Status::no_such_path)?;
    const JSON: &[&str] = &["application/json"];
    const KEY_SET: &[&str] = &["application/jwk-set+json"];
    let (document, media_type) = match path.strip_suffix('/').unwrap_or(path) {
        OPENID_CONFIGURATION_PATH => (&discovery.configuration, JSON),
        OPENID_KEYS_PATH => (&discovery.keys, KEY_SET),
        _ => return Err(Status::no_such_path()),
    };
    if head.method != Method::GET {
        return Err(Status::method_not_allowed());
    }
    Route { consumes: None, produces: media_type }.check(head)?;
    let mut response = response::bytes(200, media_type[0], document.clone());
    response.headers_mut().insert(header::CACHE_CONTROL, CACHE_CONTROL);
    Ok(response)
}
