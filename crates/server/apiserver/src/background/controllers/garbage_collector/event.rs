//! The Event about an owner reference that crosses namespaces.

use super::super::lister::Lister;
use pintle_handlers::ControllerClient;
use pintle_handlers::loopback::named;
use pintle_meta::{GroupVersionKind, Map, Object, Value, names};

const COMPONENT: &str = "garbage-collector-controller";

/// Records that `dependent` names an owner in another namespace. A failure is only logged.
///
/// Upstream: GraphBuilder.reportInvalidNamespaceOwnerRef
pub(super) async fn invalid_namespace(
    client: ControllerClient<'_>,
    kind: &GroupVersionKind,
    dependent: &Value,
    reference: &Value,
) {
    let namespace = dependent.namespace();
    let api_version = reference.text_at(&["apiVersion"]);
    let owner_kind = reference.text_at(&["kind"]);
    let name = reference.text_at(&["name"]);
    let uid = reference.text_at(&["uid"]);
    let message = format!(
        "ownerRef [{api_version}/{owner_kind}, namespace: {namespace}, name: {name}, uid: {uid}] does not \
         exist in namespace \"{namespace}\""
    );

    let involved = Value::from([
        ("kind", kind.kind.clone().into()),
        ("namespace", namespace.into()),
        ("name", dependent.name().into()),
        ("uid", dependent.uid().into()),
        ("apiVersion", kind.group_version().to_string().into()),
    ]);

    // Upstream: util.GenerateEventName
    let sources = &client.server.sources;
    let mut event_name = format!("{}.{:x}", dependent.name(), sources.since_epoch().as_nanos());
    if !names::name_is_dns_subdomain(&event_name, false).is_empty() {
        event_name = sources.uuid();
    }

    let event_namespace = if namespace.is_empty() { "default" } else { namespace };
    let head = named(event_namespace, &event_name);

    let mut event = Map::new();
    event.insert("metadata", head["metadata"].clone());
    event.insert("involvedObject", involved);
    event.insert("reason", "OwnerRefInvalidNamespace");
    event.insert("message", message);
    event.insert("source", Value::from([("component", COMPONENT.into())]));
    event.insert("firstTimestamp", sources.timestamp());
    event.insert("lastTimestamp", sources.timestamp());
    event.insert("count", Value::Int(1));
    event.insert("type", "Warning");
    event.insert("reportingComponent", COMPONENT);

    let events = Lister::built_in(client.server, "", "events");
    if let Err(status) = client.create(&events.endpoint, event.into()).await {
        tracing::warn!(%status, "Event OwnerRefInvalidNamespace not recorded");
    }
}
