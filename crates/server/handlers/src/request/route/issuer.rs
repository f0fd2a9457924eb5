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
    if server.access.authentication.issuer_discovery.is_none() {
        return Vec::new();
    }
    vec![OPENID_CONFIGURATION_PATH.to_owned(), OPENID_KEYS_PATH.to_owned()]
}

/// Responds with the OpenID configuration or the key set.
///
/// # Errors
/// 404 below the paths, 405 for methods other than GET, 406 if the client does not accept the media type.
pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    let documents =
        server.access.authentication.issuer_discovery.as_ref().and_then(IssuerDiscovery::documents);
    let Some(documents) = documents else { return Ok(super::not_found()) };

    let path = request.received.info.path.as_str();
    let (document, media_type) = match path.strip_suffix('/').unwrap_or(path) {
        OPENID_CONFIGURATION_PATH => (documents.configuration, "application/json"),
        OPENID_KEYS_PATH => (documents.keys, "application/jwk-set+json"),
        _ => return Err(Status::no_such_path()),
    };

    let head = &request.received.head;
    super::only_get(head)?;
    Route { consumes: None, produces: &[media_type] }.check(head)?;

    let caching = format!("public, max-age={}", documents.max_age.as_secs());
    let caching = HeaderValue::try_from(caching).expect("the text is ASCII");
    let mut response = response::bytes(200, media_type, document);
    response.headers_mut().insert(header::CACHE_CONTROL, caching);
    Ok(response)
}
