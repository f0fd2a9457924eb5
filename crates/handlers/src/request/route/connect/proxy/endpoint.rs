//! Endpoint selection for services: a random ready pod of the primary IP family, verified against its EndpointSlice.

use super::super::Connect;
use crate::request::read;
use pintle_meta::{Status, Value};
use pintle_resources::Query;
use pintle_transport::authority;

/// Returns `host:port` of a pod behind the service, for the service port with this name.
pub(super) async fn choose(connect: &Connect, service: &str, port: &str) -> Result<String, Status> {
    let server = &connect.server;
    let slice_endpoint = server.served().preferred("discovery.k8s.io", "endpointslices");
    let slice_endpoint = slice_endpoint.ok_or_else(Status::no_such_path)?;
    let label = format!("kubernetes.io/service-name={service}");
    let selector =
        form_urlencoded::Serializer::new(String::new()).append_pair("labelSelector", &label).finish();
    let query = Query::parse(&selector);
    let slices = read::objects(server, &slice_endpoint, &connect.info.namespace, &query).await?;
    if slices.is_empty() {
        return Err(Status::not_found(&connect.endpoint.group_resource(), service));
    }
    let family = match server.config.service_cidrs.first() {
        Some(range) if range.network.is_ipv6() => "IPv6",
        _ => "IPv4",
    };
    let mut ready: Vec<(&Value, i64)> = slices
        .iter()
        .filter(|slice| slice.text_at(&["addressType"]) == family)
        .filter_map(|slice| Some((slice, port_of(slice, port)?)))
        .flat_map(|(slice, port)| list(slice, "endpoints").map(move |endpoint| (endpoint, port)))
        .filter(|(endpoint, _)| endpoint.at(&["conditions", "ready"]).and_then(Value::as_bool) != Some(false))
        .collect();
    while !ready.is_empty() {
        let chosen = usize::try_from(server.sources.below(ready.len() as u64)).unwrap_or_default();
        let (endpoint, port) = ready.swap_remove(chosen);
        if let Some(address) = address_of_pod(connect, endpoint).await {
            return Ok(authority(&address, &port.to_string()));
        }
    }
    let service = pintle_meta::field::go_quote(service);
    Err(Status::service_unavailable(format!("no endpoints available for service {service}")))
}

fn list<'a>(object: &'a Value, member: &str) -> impl Iterator<Item = &'a Value> {
    object.get(member).and_then(Value::as_list).into_iter().flatten()
}

fn port_of(slice: &Value, name: &str) -> Option<i64> {
    list(slice, "ports").find(|port| port.text_at(&["name"]) == name)?.get("port")?.as_int()
}

/// Returns the address of the endpoint, if it belongs to a pod in the namespace of the request: a forged EndpointSlice
/// must not redirect the proxy.
async fn address_of_pod(connect: &Connect, endpoint: &Value) -> Option<String> {
    let address = list(endpoint, "addresses").next()?.as_str()?;
    let pod = endpoint.get("targetRef").filter(|pod| !pod.is_null())?;
    if pod.text_at(&["namespace"]) != connect.info.namespace.as_str() {
        return None;
    }
    let pod = connect.object("pods", pod.text_at(&["name"])).await.ok()?;
    let mut pod_ips = pod.at(&["status", "podIPs"])?.as_list()?.iter().map(|ip| ip.text_at(&["ip"]));
    pod_ips.any(|ip| ip == address).then(|| address.to_owned())
}
