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
    let query = &request.received.query;
    let options = ListOptions::read(query, endpoint, false, server.config.feature_gates)?;
    let prefix = endpoint.storage_prefix().ok_or_else(Status::method_not_allowed)?;
    let view = server.storage.cache.resource(prefix);

    let namespace = endpoint.namespace_of(&request.received.info);
    let list_query = ListQuery::new(server, &view, endpoint, namespace, &options)?;
    let encoder = ResponseEncoder::new(server, endpoint, negotiated, query)?;
    let list_query = list_query.for_read(&encoder);

    let stages = &request.received.stages;
    let read_page = async {
        let objects = list_query.read().await?;
        list_query.page(objects).await
    };
    let page = stages.run("cacher.GetList", read_page).await?;
    stages.run("SerializeObject", encoder.list(page)).await
}
