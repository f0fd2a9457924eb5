//! Finds the API servers of a cluster as pods do, for `pintle top` and `pintle preflight`.

use crate::api_client::{ApiClient, ApiError};
use http::StatusCode;
use pintle_command::failure::{Failure, failed};
use pintle_meta::value::parse;
use pintle_meta::{KubernetesVersion, Value};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

const ENDPOINT_SLICE: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes";

/// The name that the certificate of an endpoint must have. Its address proves too little: the same CA may sign
/// the certificates of kubelets, and any address can be written into an EndpointSlice.
pub(crate) const SERVICE_NAME: &str = "kubernetes.default.svc";

/// Maximum number of endpoints that are asked.
const PEERS_MAX: usize = 100;

/// One API server of a cluster, with the credentials of a kubeconfig.
#[derive(Debug)]
pub struct Apiserver(ApiClient);

impl Apiserver {
    /// The servers with the `named` URLs, or else the endpoints of the Service `kubernetes`.
    ///
    /// # Errors
    /// If the kubeconfig is invalid or verifies no certificates, or if no server is found.
    pub async fn all(kubeconfig: &Path, named: &[String]) -> Result<Vec<Apiserver>, Failure> {
        Apiserver::behind(&ApiClient::of_kubeconfig(kubeconfig).map_err(failed)?, named).await
    }

    /// The server of the current context of a kubeconfig.
    ///
    /// # Errors
    /// If the kubeconfig is invalid.
    pub fn of_kubeconfig(kubeconfig: &Path) -> Result<Apiserver, Failure> {
        ApiClient::of_kubeconfig(kubeconfig).map(Apiserver).map_err(failed)
    }

    /// Like [`all`](Self::all), with the credentials of a client.
    pub(crate) async fn behind(entry: &ApiClient, named: &[String]) -> Result<Vec<Apiserver>, Failure> {
        let mut urls = named.to_vec();
        let mut certificate_name = None;
        if urls.is_empty() {
            urls = endpoints(entry).await.map_err(failed)?;
            certificate_name = Some(SERVICE_NAME);
        }
        urls.iter().map(|url| entry.of_peer(url, certificate_name).map(Apiserver).map_err(failed)).collect()
    }

    /// URL of the server.
    pub fn url(&self) -> &str {
        self.0.url()
    }

    /// Body of the response to a GET.
    ///
    /// # Errors
    /// Without a complete response with status 200.
    pub async fn get(&self, path: &str) -> Result<String, Failure> {
        let body = self.0.get(path).await.map_err(failed)?;
        Ok(String::from_utf8_lossy(&body).into_owned())
    }

    /// The Kubernetes version that the server is or emulates.
    ///
    /// # Errors
    /// If `/version` does not tell it.
    pub async fn version(&self) -> Result<KubernetesVersion, Failure> {
        version_in(&self.get("/version").await?).ok_or_else(|| failed("/version has no minor version"))
    }
}

/// In upstream's emulation, `minor` is that of the program. Vendors append a `+` to it.
fn version_in(text: &str) -> Option<KubernetesVersion> {
    let document = parse(text.as_bytes()).ok()?;
    let minors = ["emulationMinor", "minor"].map(|field| document.text_at(&[field]));
    let minor = minors.into_iter().find(|minor| !minor.is_empty())?;
    minor.trim_end_matches('+').parse().ok().map(KubernetesVersion::new)
}

/// URLs of the endpoints of the Service `kubernetes`; at least one.
pub(crate) async fn endpoints(entry: &ApiClient) -> Result<Vec<String>, ApiError> {
    let urls = match entry.get(ENDPOINT_SLICE).await {
        Ok(body) => urls_of(&parse(&body).map_err(|error| entry.failed(error))?),
        Err(ApiError::Status { code: StatusCode::NOT_FOUND, .. }) => Vec::new(),
        Err(error) => return Err(error),
    };

    if urls.is_empty() {
        return Err(entry.failed("the Service kubernetes has no endpoints"));
    }
    Ok(urls)
}

/// URLs of the endpoints of an EndpointSlice. Anything but an IP address is ignored.
fn urls_of(slice: &Value) -> Vec<String> {
    let port = slice.items_at(&["ports"]).first().and_then(|port| port["port"].as_int());
    let Some(port) = port.and_then(|port| u16::try_from(port).ok()) else { return Vec::new() };

    let addresses =
        slice.items_at(&["endpoints"]).iter().flat_map(|endpoint| endpoint.texts_at(&["addresses"]));
    let addresses: BTreeSet<IpAddr> = addresses.filter_map(|address| address.parse().ok()).collect();
    addresses.into_iter().take(PEERS_MAX).map(|ip| format!("https://{}", SocketAddr::new(ip, port))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_ip_address_of_a_slice_is_one_server() {
        let slice = br#"{"ports": [{"name": "https", "port": 6443}], "endpoints": [
            {"addresses": ["10.0.0.2"]}, {"addresses": ["fd00::1", "10.0.0.2", "example.com/path"]}]}"#;

        assert_eq!(urls_of(&parse(slice).unwrap()), ["https://10.0.0.2:6443", "https://[fd00::1]:6443"]);
        assert!(urls_of(&parse(br#"{"ports": null, "endpoints": null}"#).unwrap()).is_empty());
    }

    #[test]
    fn emulated_version_wins() {
        let cases = [
            (r#"{"minor": "36", "emulationMinor": "35"}"#, Some(35)),
            (r#"{"minor": "32+"}"#, Some(32)),
            (r#"{"minor": ""}"#, None),
            ("<html>", None),
        ];
        for (text, expected) in cases {
            assert_eq!(version_in(text).map(KubernetesVersion::minor), expected, "{text}");
        }
    }
}
