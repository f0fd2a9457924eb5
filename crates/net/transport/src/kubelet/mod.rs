//! Client connections to kubelets and pods: TLS configuration, timeouts, and a pool of idle connections.
//!
//! This module does not depend on the content or the user of a request.

mod address;

pub use address::KubeletAddress;

use crate::http_client::{AllowedAddresses, Dialer, HttpClient, HttpOptions, SendError};
use crate::server::Body;
use crate::{Egress, EgressSelector, KubeletClient, Network};
use hyper::body::Incoming;
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust, TlsError};

/// Maximum number of idle connections to one address.
const IDLE_CONNECTIONS_MAX: usize = 8;

/// Type of the server to connect to, which determines the certificates and the allowed addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    /// Kubelet, verified with `--kubelet-certificate-authority` if that is set.
    Kubelet,
    /// Kubelet that is not verified, because the request sets `insecureSkipTLSVerifyBackend`.
    AnyKubelet,
    /// Kubelet as the target of a proxy request.
    ProxiedKubelet,
    /// Server in a pod or on another port of a node. It gets no client certificate and is not verified.
    Pod,
    /// Controller manager or scheduler on this machine. It gets no client certificate and is not verified.
    Component,
}

/// Clients for all kubelets, pods and components of the control plane.
#[derive(Debug)]
pub struct Kubelets {
    address_types: Vec<String>,
    port: u16,
    kubelet: HttpClient,
    any_kubelet: HttpClient,
    /// Separate from `kubelet`, whose open connections may lead to addresses that a proxy must not reach.
    proxied_kubelet: HttpClient,
    pod: HttpClient,
    component: HttpClient,
}

/// Connection or request failure. The text is returned to the client.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct Unreachable(SendError);

impl Kubelets {
    /// Loads the client certificate, its key and the CA bundle.
    ///
    /// # Errors
    /// [`TlsError`] naming the file and the reason.
    pub fn load(settings: &KubeletClient, egress: &EgressSelector) -> Result<Kubelets, TlsError> {
        let with_identity = || {
            let mut files = ClientFiles::default();
            if let Some((certificate, key)) = settings.identity.clone() {
                files.certificate = Some(certificate.into());
                files.key = Some(key.into());
            }
            files
        };
        let with_identity_and_ca =
            || ClientFiles { ca: settings.ca.clone().map(Into::into), ..with_identity() };

        let client = |files: ClientFiles, allowed: AllowedAddresses, egress: &Egress| {
            // Upgraded streams need a connection of their own, which only HTTP/1.1 provides.
            let tls = ClientTls::load(files, DefaultTrust::SkipVerify, "http/1.1")?;
            let dialer = Dialer::new(tls, settings.timeout, allowed).with_egress(egress.clone());
            let options =
                HttpOptions { idle_connections_max: Some(IDLE_CONNECTIONS_MAX), ..HttpOptions::default() };
            Ok(HttpClient::new(dialer, options))
        };
        let cluster = egress.to(Network::Cluster);
        // A copy may run on a machine of the original control plane.
        let local = if matches!(cluster, Egress::Only(_)) { &cluster } else { &Egress::Direct };

        Ok(Kubelets {
            address_types: settings.address_types.clone(),
            port: settings.port,
            kubelet: client(with_identity_and_ca(), AllowedAddresses::Anywhere, &cluster)?,
            any_kubelet: client(with_identity(), AllowedAddresses::Anywhere, &cluster)?,
            proxied_kubelet: client(with_identity_and_ca(), AllowedAddresses::Proxyable, &cluster)?,
            pod: client(ClientFiles::default(), AllowedAddresses::Proxyable, &cluster)?,
            component: client(ClientFiles::default(), AllowedAddresses::Anywhere, local)?,
        })
    }

    /// Sends a request to the host in its URL. Returns when the response headers have arrived.
    ///
    /// # Errors
    /// [`Unreachable`], when there is no response.
    pub async fn send(
        &self,
        backend: Backend,
        request: http::Request<Body>,
    ) -> Result<http::Response<Incoming>, Unreachable> {
        let client = match backend {
            Backend::Kubelet => &self.kubelet,
            Backend::AnyKubelet => &self.any_kubelet,
            Backend::ProxiedKubelet => &self.proxied_kubelet,
            Backend::Pod => &self.pod,
            Backend::Component => &self.component,
        };
        client.send(request).await.map_err(Unreachable)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::response::whole;
    use bytes::Bytes;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn components_are_on_this_machine_and_pods_are_not() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/healthz", listener.local_addr().unwrap());
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let read = stream.read(&mut [0; 1024]).await.unwrap();
            assert_ne!(read, 0);
            stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.unwrap();
        };

        let kubelets = Kubelets::load(&KubeletClient::default(), &EgressSelector::default()).unwrap();
        let send =
            |backend| kubelets.send(backend, http::Request::get(&url).body(whole(Bytes::new())).unwrap());

        assert_eq!(send(Backend::Pod).await.unwrap_err().to_string(), "address not allowed");
        let (response, ()) = tokio::join!(send(Backend::Component), serve);
        assert_eq!(response.unwrap().status(), 204);
    }
}
