//! Entry of a watch in the list of open watches, by which traces name the clients that get an event.

use super::selection_predicate::SelectionPredicate;
use crate::server::Server;
use http::header::USER_AGENT;
use pintle_auth::Authorized;
use pintle_context::{ListedWatch, WatchClient};
use pintle_meta::{Object, Str, Value};
use pintle_storage::trace::shorten;

/// Lists a watch of the resource with this storage prefix. `namespace` is "" for all.
pub(super) fn add_to_open_watches(
    server: &Server,
    request: &Authorized,
    prefix: &Str,
    namespace: &str,
    selection: &SelectionPredicate,
) -> ListedWatch {
    let namespace = Str::from(namespace);
    let selection = selection.clone();
    let selects = move |object: &Value| {
        (namespace.is_empty() || namespace == object.namespace()) && selection.matches_object(object)
    };

    let user_agent = request.received.head.headers.get(USER_AGENT).and_then(|value| value.to_str().ok());
    let client = WatchClient {
        user: shorten(&request.user.name).into(),
        user_agent: shorten(user_agent.unwrap_or("no user agent")).into(),
        selects: Box::new(selects),
    };
    server.monitoring.open_watches.add(prefix, client)
}
