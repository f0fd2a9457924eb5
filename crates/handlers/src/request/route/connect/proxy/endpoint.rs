//! Endpoint selection for services: a random ready address of the Endpoints, verified against its pod.
//!
//! Upstream: storage.REST.ResourceLocation

use super::super::Connect;
use pintle_meta::field::go_quote;
use pintle_meta::{Status, Value};
use pintle_transport::authority;

/// Returns `host:port` of a pod behind the service, for the service port with this name.
pub(super) async fn choose(connect: &Connect, service: &str, port: &str) -> Result<String, Status> {
    let unavailable = |name: &str| {
        Status::service_unavailable(format!("no endpoints available for service {}", go_quote(name)))
    };
    let endpoints = connect.object("endpoints", service).await?;
    let subsets = endpoints.items_at(&["subsets"]);
    if subsets.is_empty() {
        return Err(unavailable(service));
    }

    let mut ready: Vec<(&Value, i64)> = Vec::new();
    for subset in subsets {
        if let Some(number) = port_of(subset, port) {
            ready.extend(subset.items_at(&["addresses"]).iter().map(|address| (address, number)));
        }
    }

    while !ready.is_empty() {
        let chosen = usize::try_from(connect.server.sources.below(ready.len() as u64)).unwrap_or_default();
        let (address, number) = ready.swap_remove(chosen);
        if is_of_pod(connect, address).await {
            return Ok(authority(address.text_at(&["ip"]), &number.to_string()));
        }
    }
    Err(unavailable(&connect.info.name))
}

fn port_of(subset: &Value, name: &str) -> Option<i64> {
    let port = subset.items_at(&["ports"]).iter().find(|port| port.text_at(&["name"]) == name)?;
    port["port"].as_int()
}

/// Whether an address belongs to a pod in the namespace of the request: forged Endpoints must not redirect
/// the proxy.
///
/// Upstream: storage.isValidAddress
async fn is_of_pod(connect: &Connect, address: &Value) -> bool {
    let target = &address["targetRef"];
    if target.text_at(&["namespace"]) != connect.info.namespace.as_str() {
        return false;
    }

    let Ok(pod) = connect.object("pods", target.text_at(&["name"])).await else { return false };
    pod.items_at(&["status", "podIPs"]).iter().any(|own| own["ip"] == address["ip"])
}
