//! Discovery documents of the service account issuer, with which others verify its tokens.
//!
//! Upstream: routes.OpenIDMetadataServer

use crate::request::respond::Route;
use crate::server::Server;
use http::{HeaderValue, header};
use pintle_auth::{Authorized, IssuerDiscovery, OPENID_CONFIGURATION_PATH, OPENID_KEYS_PATH};
use pintle_meta::Status;
use pintle_transport::{Response, response};
use std::sync::Arc;

/// Paths of the documents, for the index.
pub(super) fn paths(server: &Server) -> Vec<String> {
    if server.authentication.issuer_discovery.is_none() {
        return Vec::new();
    }
    vec![OPENID_CONFIGURATION_PATH.to_owned(), OPENID_KEYS_PATH.to_owned()]
}

/// Responds with a document.
///
/// # Errors
/// 404 below the paths, 405 for methods other than GET, 406 if the client does not accept the media type.
pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    let documents = server.authentication.issuer_discovery.as_ref().and_then(IssuerDiscovery::documents);
    let Some(documents) = documents else { return Ok(super::not_found()) };
    let head = &request.received.head;
    let path = request.received.info.path.as_str();
    const JSON: &[&str] = &["application/json"];
    const KEY_SET: &[&str] = &["application/jwk-set+json"];
    let (document, media_type) = match path.strip_suffix('/').unwrap_or(path) {
        OPENID_CONFIGURATION_PATH => (documents.configuration, JSON),
        OPENID_KEYS_PATH => (documents.keys, KEY_SET),
        _ => return Err(Status::no_such_path()),
    };
    super::only_get(head)?;
    Route { consumes: None, produces: media_type }.check(head)?;
    let mut response = response::bytes(200, media_type[0], document);
    let caching = format!("public, max-age={}", documents.max_age.as_secs());
    response
        .headers_mut()
        .insert(header::CACHE_CONTROL, HeaderValue::try_from(caching).expect("the text is ASCII"));
    Ok(response)
}
