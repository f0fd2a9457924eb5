//! The proxy subresource: any HTTP request, to a port of a node, a pod, or one of the pods behind a service.

mod forward;
mod links;

use super::{Connect, headers};
use pintle_meta::field::go_quote;
use pintle_meta::{Status, UngatedChange, Value};
use pintle_resources::ServicePort;
use pintle_socket::lookup_host;
use pintle_transport::{Backend, Incoming, Response, authority, is_proxyable};
use std::net::IpAddr;

/// Backend of a proxy request.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Location {
    peer: Backend,
    /// `http` or `https`.
    scheme: &'static str,
    /// Host, and port if there is one.
    authority: String,
}

/// Object name in a proxy URL: `name`, `name:port` or `scheme:name:port`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SchemeNamePort<'a> {
    scheme: &'static str,
    name: &'a str,
    port: &'a str,
}

impl<'a> SchemeNamePort<'a> {
    fn read(text: &'a str) -> Option<SchemeNamePort<'a>> {
        let parts: Vec<&str> = text.split(':').collect();
        let (scheme, name, port) = match parts[..] {
            [name] => ("", name, ""),
            [name, port] => ("", name, port),
            [scheme, name, port] => (scheme, name, port),
            _ => return None,
        };

        let scheme = match scheme {
            "" | "http" => "http",
            "https" => "https",
            _ => return None,
        };

        if name.is_empty() { None } else { Some(SchemeNamePort { scheme, name, port }) }
    }
}

impl Connect {
    pub(super) async fn proxy(&self, body: Incoming) -> Result<Response, Status> {
        let location = match self.info.resource.as_str() {
            "nodes" => self.node().await?,
            "services" => self.service().await?,
            _ => self.pod().await?,
        };

        let path = forward::Path::new(self.options.text_at(&["path"]), &self.head.uri, &self.info.path);
        if headers::asks_upgrade(&self.head.headers) {
            return self.proxy_upgrade(location.peer, path.url(&location)?).await;
        }
        self.forward(&location, &path, body).await
    }

    fn scheme_name_port(&self, kind: &str) -> Result<SchemeNamePort<'_>, Status> {
        let text = self.info.name.as_str();
        let invalid = || {
            let text = pintle_meta::field::go_quote(text);
            Status::bad_request(format!("invalid {kind} request {text}"))
        };
        SchemeNamePort::read(text).ok_or_else(invalid)
    }

    /// Returns the backend on a node: its kubelet, unless the request names another port.
    async fn node(&self) -> Result<Location, Status> {
        let parts = self.scheme_name_port("node")?;
        let kubelet = self.kubelet(parts.name).await?;

        let egress = self.server.config.egress.to(pintle_config::Network::Cluster);
        egress
            .permit(&kubelet.host, kubelet.port)
            .map_err(|error| Status::service_unavailable(error.to_string()))?;
        let addresses = lookup_host(&kubelet.host, kubelet.port).await;
        let addresses =
            addresses.map_err(|_| Status::bad_request(format!("lookup {}: no such host", kubelet.host)))?;
        for address in addresses {
            check_proxyable(address.ip())?;
        }

        if parts.port.is_empty() || parts.port == kubelet.port.to_string() {
            return Ok(Location {
                peer: Backend::ProxiedKubelet,
                scheme: "https",
                authority: kubelet.authority(),
            });
        }
        Ok(Location {
            peer: Backend::Pod,
            scheme: parts.scheme,
            authority: at_port(&kubelet.host, parts.port)?,
        })
    }

    /// Returns the backend in a pod: the first container port, unless the request names another.
    async fn pod(&self) -> Result<Location, Status> {
        let parts = self.scheme_name_port("pod")?;
        let pod = self.object("pods", parts.name).await?;
        let port = if parts.port.is_empty() { first_port(&pod) } else { parts.port.to_owned() };

        let address = first_address(&pod);
        let ip = address.parse().map_err(|_| not_allowed())?;
        check_proxyable(ip)?;

        let authority = match port.as_str() {
            "" if address.contains(':') => format!("[{address}]"),
            "" => address.to_owned(),
            port => at_port(address, port)?,
        };
        Ok(Location { peer: Backend::Pod, scheme: parts.scheme, authority })
    }

    /// Returns the backend of a service: one of its pods.
    async fn service(&self) -> Result<Location, Status> {
        let parts = self.scheme_name_port("service")?;
        let mut port = parts.port.to_owned();
        if let Ok(number) = port.parse::<i64>() {
            let service = self.object("services", parts.name).await?;
            let ports = service.items_at(&["spec", "ports"]);
            let Some(found) = ports.iter().find(|port| port["port"].as_int() == Some(number)) else {
                let name = pintle_meta::field::go_quote(parts.name);
                let message = format!("no service port {number} found for service {name}");
                return Err(Status::service_unavailable(message));
            };
            port = found.text_at(&["name"]).to_owned();
        }

        let authority = choose_endpoint(self, parts.name, &port).await?;
        Ok(Location { peer: Backend::Pod, scheme: parts.scheme, authority })
    }
}

/// Returns `host:port`. The port must be a number: any other text after it could change the host
/// (`10.0.0.1:80@elsewhere`).
fn at_port(host: &str, port: &str) -> Result<String, Status> {
    let whole = authority(host, port);
    let is_number = port.bytes().all(|byte| byte.is_ascii_digit());
    if is_number && port.parse::<u16>().is_ok() {
        return Ok(whole);
    }

    let why = if is_number {
        format!("address {port}: invalid port")
    } else {
        format!("lookup {whole}: no such host")
    };
    Err(Status::service_unavailable(format!("error trying to reach service: dial tcp: {why}")))
}

/// Returns the first port of the containers of a pod; "" if they have none.
fn first_port(pod: &Value) -> String {
    let containers = pod.items_at(&["spec", "containers"]).iter();
    let ports = containers.filter_map(|container| container.get("ports")?.as_list()?.first());
    let mut numbers = ports.filter_map(|port| port.get("containerPort")?.as_int());
    numbers.next().map(|port| port.to_string()).unwrap_or_default()
}

fn first_address(pod: &Value) -> &str {
    pod.items_at(&["status", "podIPs"]).first().map_or("", |address| address.text_at(&["ip"]))
}

fn not_allowed() -> Status {
    Status::bad_request("address not allowed")
}

/// Checks the address before connecting, so that the client gets 400.
fn check_proxyable(address: IpAddr) -> Result<(), Status> {
    if is_proxyable(address) { Ok(()) } else { Err(not_allowed()) }
}

/// Ready address of a service.
struct Address<'a> {
    ip: &'a str,
    port: i64,
    /// Its `targetRef`.
    target: &'a Value,
}

/// Returns `host:port` of a pod behind the service, for the service port with this name. It is a random ready address,
/// verified against its pod. Since Kubernetes 1.37, only EndpointSlices count. Earlier versions know only Endpoints;
/// here EndpointSlices follow if those lead to no pod.
///
/// Upstream: storage.REST.ResourceLocation
async fn choose_endpoint(connect: &Connect, service: &str, port: &str) -> Result<String, Status> {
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

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn scheme_and_port_are_parsed_from_the_name() {
        let read = |text| SchemeNamePort::read(text).map(|parts| (parts.scheme, parts.name, parts.port));
        assert_eq!(read("s"), Some(("http", "s", "")));
        assert_eq!(read("s:web"), Some(("http", "s", "web")));
        assert_eq!(read("https:s:"), Some(("https", "s", "")));
        assert_eq!([read("ftp:s:web"), read("a:b:c:d"), read(":80"), read("")], [None; 4]);
    }

    #[test]
    fn port_must_be_a_number() {
        assert_eq!(at_port("10.0.0.1", "80").unwrap(), "10.0.0.1:80");
        assert_eq!(at_port("fd00::1", "80").unwrap(), "[fd00::1]:80");

        for (port, why) in [
            ("80@169.254.169.254", "lookup 10.0.0.1:80@169.254.169.254: no such host"),
            ("80?x", "lookup 10.0.0.1:80?x: no such host"),
            ("+80", "lookup 10.0.0.1:+80: no such host"),
            ("99999", "address 99999: invalid port"),
        ] {
            let rejected = at_port("10.0.0.1", port).unwrap_err();
            assert_eq!(rejected.code, 503);
            assert!(rejected.message.ends_with(why), "{}", rejected.message);
        }
    }

    #[test]
    fn pod_backend_is_its_first_port_and_address() {
        let pod = parse(
            br#"{"spec":{"containers":[{"name":"a"},{"ports":[{"containerPort":8080},{"containerPort":1}]}]},
                 "status":{"podIPs":[{"ip":"10.0.0.1"}]}}"#,
        );
        let pod = pod.unwrap();
        assert_eq!((first_port(&pod).as_str(), first_address(&pod)), ("8080", "10.0.0.1"));
        assert_eq!((first_port(&Value::map()).as_str(), first_address(&Value::map())), ("", ""));
    }
}
