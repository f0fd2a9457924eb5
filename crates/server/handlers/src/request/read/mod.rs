//! GET, LIST and WATCH. The watch cache serves them, never a full read of storage. Only ComponentStatus is
//! not in it.

mod component_statuses;
mod field_lookup;
mod get;
mod list;
mod list_options;
mod list_query;
mod selection_predicate;
mod watch;
mod watch_body;
mod watch_conversion;
mod watch_events;
mod watch_gzip;
mod watch_memory;
mod watch_metrics;
mod watch_source;

pub(crate) use get::{object, objects};
pub use list::all_objects;
pub(crate) use list_options::ListOptions;
pub(crate) use list_query::ListQuery;
pub(crate) use selection_predicate::SelectionPredicate;

use super::respond;
use crate::server::Server;
use pintle_auth::Authorized;
use pintle_meta::Status;
use pintle_resources::ResourceEndpoint;
use pintle_schema::resource::Verb;
use pintle_transport::Response;
use std::sync::Arc;

/// Handles a get, list or watch.
///
/// # Errors
/// 4xx for an invalid request, 404, 410 and 504, as kube-apiserver.
pub(crate) async fn read(
    server: Arc<Server>,
    request: Authorized,
    endpoint: ResourceEndpoint,
    verb: Verb,
) -> Result<Response, Status> {
    let head = &request.received.head;
    let negotiated = match verb {
        Verb::Watch => respond::negotiate_stream(head, endpoint.encodings())?,
        _ => respond::negotiate(head, verb == Verb::List, endpoint.encodings())?,
    };

    if endpoint.resource.storage.is_none() {
        return match verb {
            Verb::Get => Box::pin(component_statuses::get(&server, &request, &endpoint, negotiated)).await,
            _ => Box::pin(component_statuses::list(&server, &request, &endpoint, negotiated)).await,
        };
    }

    match verb {
        Verb::Get => get::get(&server, &request, &endpoint, negotiated).await,
        Verb::List => {
            let threads = server.flows.threads.of_current_request();
            threads
                .run(Box::pin(async move { list::list(&server, &request, &endpoint, negotiated).await }))
                .await
        }
        _ => Box::pin(watch::watch(server, &request, endpoint, negotiated)).await,
    }
}
