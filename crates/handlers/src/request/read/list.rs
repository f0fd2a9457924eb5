//! LIST: reads one page at one revision and encodes it.

use super::list_options::ListOptions;
use super::list_query::ListQuery;
use crate::request::respond::{Negotiated, ResponseEncoder};
use crate::server::Server;
use pintle_auth::Authorized;
use pintle_meta::Status;
use pintle_resources::ResourceEndpoint;
use pintle_transport::Response;
use std::sync::Arc;

pub(super) async fn list(
    server: &Arc<Server>,
    request: &Authorized,
    endpoint: &ResourceEndpoint,
    negotiated: Negotiated,
) -> Result<Response, Status> {
    let (info, query) = (&request.received.info, &request.received.query);
    let options = ListOptions::read(query, endpoint, false)?;
    let prefix = endpoint.storage_prefix().ok_or_else(Status::method_not_allowed)?;
    let view = server.cache.resource(prefix);
    let listing = ListQuery::new(&view, endpoint, endpoint.namespace_of(info), &options)?;
    let encoder = ResponseEncoder::new(server, endpoint, negotiated, query)?;
    let stages = &request.received.stages;
    let page = stages.run("cacher.GetList", async { listing.page(listing.read().await?).await }).await?;
    stages.run("SerializeObject", encoder.list(page)).await
}
