//! Endpoint selection for services: a random ready address, verified against its pod. Since Kubernetes 1.37, only
//! EndpointSlices count. Earlier versions know only Endpoints; here EndpointSlices follow if those lead to no pod.
//!
//! Upstream: storage.REST.ResourceLocation

use super::super::Connect;
use pintle_catalog::UngatedChange;
use pintle_meta::field::go_quote;
use pintle_meta::{Status, Value};
use pintle_resources::ServicePort;
use pintle_transport::authority;

/// Ready address of a service.
struct Address<'a> {
    ip: &'a str,
    port: i64,
    /// Its `targetRef`.
    target: &'a Value,
}

/// Returns `host:port` of a pod behind the service, for the service port with this name.
pub(super) async fn choose_endpoint(connect: &Connect, service: &str, port: &str) -> Result<String, Status> {
    let is_ipv6 = connect.server.config.service_cidrs.first().is_some_and(|range| range.network.is_ipv6());
    let families = if is_ipv6 { ["IPv6", "IPv4"] } else { ["IPv4", "IPv6"] };
    if UngatedChange::ServiceProxyUsesOnlySlices.applies(connect.server.config.feature_gates) {
        return in_slices(connect, service, port, &families).await?.ok_or_else(|| unavailable(service));
    }

    match in_endpoints(connect, service, port).await {
        // Only the primary IP family counts, because the server may not reach the other one.
        Err(status) if matches!(status.code, 404 | 503) => {
            in_slices(connect, service, port, &families[..1]).await?.ok_or(status)
        }
        outcome => outcome,
    }
}

fn unavailable(name: &str) -> Status {
    Status::service_unavailable(format!("no endpoints available for service {}", go_quote(name)))
}

async fn in_endpoints(connect: &Connect, service: &str, port: &str) -> Result<String, Status> {
    let endpoints = connect.object("endpoints", service).await?;
    let subsets = endpoints.items_at(&["subsets"]);
    if subsets.is_empty() {
        return Err(unavailable(service));
    }

    let mut ready = Vec::new();
    for subset in subsets {
        let Some(port) = port_of(subset, port) else { continue };
        for address in subset.items_at(&["addresses"]) {
            ready.push(Address { ip: address.text_at(&["ip"]), port, target: &address["targetRef"] });
        }
    }
    any_of_a_pod(connect, ready).await.ok_or_else(|| unavailable(&connect.info.name))
}

/// An address of the first of `families` that has one.
///
/// Upstream: proxy.RandomEndpoint
async fn in_slices(
    connect: &Connect,
    service: &str,
    port: &str,
    families: &[&str],
) -> Result<Option<String>, Status> {
    // All ports of a service have the same slices.
    let any_port = ServicePort { namespace: connect.info.namespace.clone(), name: service.into(), port: 0 };
    let slices = connect.server.apis.aggregation.services().slices(&any_port).await?;

    for family in families {
        let mut ready = Vec::new();
        for slice in slices.iter().filter(|slice| slice.text_at(&["addressType"]) == *family) {
            add_ready(slice, port, &mut ready);
        }

        if let Some(address) = any_of_a_pod(connect, ready).await {
            return Ok(Some(address));
        }
    }
    Ok(None)
}

/// Adds the ready addresses of an EndpointSlice that has the port with this name.
fn add_ready<'a>(slice: &'a Value, port: &str, ready: &mut Vec<Address<'a>>) {
    let Some(port) = port_of(slice, port) else { return };
    for endpoint in slice.items_at(&["endpoints"]) {
        if endpoint["conditions"]["ready"].as_bool() != Some(false)
            && let Some(ip) = endpoint.texts_at(&["addresses"]).next()
        {
            ready.push(Address { ip, port, target: &endpoint["targetRef"] });
        }
    }
}

/// Number of a port in a subset of Endpoints, or in an EndpointSlice.
fn port_of(subset: &Value, name: &str) -> Option<i64> {
    let port = subset.items_at(&["ports"]).iter().find(|port| port.text_at(&["name"]) == name)?;
    port["port"].as_int()
}

async fn any_of_a_pod(connect: &Connect, mut ready: Vec<Address<'_>>) -> Option<String> {
    while !ready.is_empty() {
        let chosen = usize::try_from(connect.server.sources.below(ready.len() as u64)).unwrap_or_default();
        let address = ready.swap_remove(chosen);
        if is_of_pod(connect, &address).await {
            return Some(authority(address.ip, &address.port.to_string()));
        }
    }
    None
}

/// Whether an address belongs to a pod in the namespace of the request: forged endpoints must not redirect
/// the proxy.
///
/// Upstream: storage.isValidAddress
async fn is_of_pod(connect: &Connect, address: &Address<'_>) -> bool {
    let target = address.target;
    if target.text_at(&["namespace"]) != connect.info.namespace.as_str() {
        return false;
    }

    let Ok(pod) = connect.object("pods", target.text_at(&["name"])).await else { return false };
    pod.items_at(&["status", "podIPs"]).iter().any(|own| own.text_at(&["ip"]) == address.ip)
}
