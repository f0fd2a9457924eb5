//! Address of the kubelet of a node, from the status of the Node.

use super::Kubelets;
use crate::http_client::authority;
use pintle_meta::Value;
use std::net::IpAddr;

/// Declared feature of kubelets that serve exec, attach and port-forward over WebSockets.
const SPEAKS_WEBSOCKETS: &str = "ExtendWebSocketsToKubelet";

/// Where the API of a kubelet is, and what it can do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KubeletAddress {
    /// Host name or IP address.
    pub host: String,
    /// Port of the kubelet API.
    pub port: u16,
    /// Whether WebSocket connections can be proxied to it unchanged.
    pub speaks_websockets: bool,
}

impl Kubelets {
    /// Returns the address of the kubelet of `node`, of the first type in `--kubelet-preferred-address-types` that the
    /// node has.
    ///
    /// # Errors
    /// The message of kube-apiserver, when the node has no valid address of these types.
    pub fn address_of(&self, node: &Value) -> Result<KubeletAddress, String> {
        let addresses = node.items_at(&["status", "addresses"]);
        let of_type =
            |wanted: &String| addresses.iter().find(|address| address.text_at(&["type"]) == wanted.as_str());
        let Some(preferred) = self.address_types.iter().find_map(of_type) else {
            let describe = |address: &Value| {
                format!("{{{} {}}}", address.text_at(&["type"]), address.text_at(&["address"]))
            };
            let known: Vec<String> = addresses.iter().map(describe).collect();
            return Err(format!("no preferred addresses found; known addresses: [{}]", known.join(" ")));
        };

        let host = preferred.text_at(&["address"]);
        if !is_host(host) {
            return Err(format!("dial tcp: lookup {host}: no such host"));
        }

        let port = node.at(&["status", "daemonEndpoints", "kubeletEndpoint", "Port"]).and_then(Value::as_int);
        let port = port.and_then(|port| u16::try_from(port).ok()).filter(|port| *port != 0);
        let speaks_websockets =
            node.texts_at(&["status", "declaredFeatures"]).any(|feature| feature == SPEAKS_WEBSOCKETS);
        Ok(KubeletAddress { host: host.to_owned(), port: port.unwrap_or(self.port), speaks_websockets })
    }
}

impl KubeletAddress {
    /// Returns `host:port`, as in a URL.
    pub fn authority(&self) -> String {
        authority(&self.host, &self.port.to_string())
    }
}

/// Returns whether a text is only a host. Nodes report their own addresses: one with a path in it would make this
/// server send other requests with its client certificate.
fn is_host(text: &str) -> bool {
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_');
    text.parse::<IpAddr>().is_ok() || (!text.is_empty() && text.bytes().all(is_valid))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::KubeletClient;
    use pintle_meta::value::parse;

    #[test]
    fn kubelet_address_comes_from_the_node_status() {
        let types = ["Hostname", "InternalIP"].map(str::to_owned).into();
        let settings = KubeletClient { address_types: types, ..Default::default() };
        let kubelets = Kubelets::load(&settings, &Default::default()).unwrap();
        let address = |status: &str| {
            let node = Value::from([("status", parse(status.as_bytes()).unwrap())]);
            kubelets.address_of(&node).map(|address| (address.authority(), address.speaks_websockets))
        };

        let plain = r#"{"addresses":[{"type":"ExternalIP","address":"1.1.1.1"},
            {"type":"InternalIP","address":"fd00::1"}]}"#;
        assert_eq!(address(plain), Ok(("[fd00::1]:10250".to_owned(), false)));

        let with_port = r#"{"addresses":[{"type":"InternalIP","address":"fd00::1"}],
            "daemonEndpoints":{"kubeletEndpoint":{"Port":7}},"declaredFeatures":["ExtendWebSocketsToKubelet"]}"#;
        assert_eq!(address(with_port), Ok(("[fd00::1]:7".to_owned(), true)));

        assert_eq!(
            address(r#"{"addresses":[{"type":"ExternalIP","address":"1.1.1.1"}]}"#),
            Err("no preferred addresses found; known addresses: [{ExternalIP 1.1.1.1}]".to_owned())
        );

        for host in ["", "10.0.0.1/api/v1/secrets?", "a@10.0.0.1", "10.0.0.1:443", "a b"] {
            let rejected =
                address(&r#"{"addresses":[{"type":"Hostname","address":"HOST"}]}"#.replace("HOST", host));
            assert_eq!(rejected, Err(format!("dial tcp: lookup {host}: no such host")));
        }
    }
}
