//! Keeps the ConfigMap `kube-root-ca.crt` in every namespace. Pods verify the API server with it.
//!
//! Upstream: rootcacertpublisher.Publisher

use super::lister::Lister;
use super::queue::Synced;
use pintle_handlers::loopback::named;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Status, Str, Value};
use pintle_watchcache::Freshness;
use pintle_x509::CertificateFile;
use std::sync::Arc;
use std::time::Duration;

const NAME: &str = "kube-root-ca.crt";
const DESCRIPTION_PATH: &[&str] = &["metadata", "annotations", "kubernetes.io/description"];
const DESCRIPTION: &str = "Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints such as \
    the internal service IP or kubernetes.default.svc. No other usage is guaranteed across distributions of Kubernetes clusters.";
/// Interval at which a renewed file is noticed.
pub(super) const INTERVAL: Duration = Duration::from_secs(600);

pub(super) async fn run(server: Arc<Server>) {
    let client = ControllerClient { server: &server, name: "root-ca-cert-publisher" };
    let config_maps = Lister::built_in(&server, "", "configmaps");
    let publish = |namespace| sync(client, &config_maps, namespace);
    config_maps.sync_in_namespaces(&server, "root_ca_cert_publisher", NAME, publish).await;
}

/// The certificates with which Pods verify the API server, in PEM.
pub(super) async fn bundle(server: &Server) -> Result<String, Status> {
    let config = &server.config;
    let root_ca = config.controllers.as_ref().and_then(|controllers| controllers.root_ca.as_ref());
    let path = root_ca.unwrap_or(&config.tls.certificate);
    let unusable = |reason: String| Status::internal(format!("{}: {reason}", path.display()));

    let text = pintle_input::file::read_text_or_bytes(path).map_err(|error| unusable(error.to_string()))?;
    // The file may also have a private key.
    let certificates = CertificateFile::chain(&text).map_err(|error| unusable(error.to_string()))?;
    Ok(certificates.to_pem())
}

async fn sync(client: ControllerClient<'_>, config_maps: &Lister, namespace: Str) -> Synced {
    let data = Value::from([("ca.crt", bundle(client.server).await?.into())]);
    let fill = |config_map: &mut Value| {
        if let Some(slot) = config_map.entry_at(DESCRIPTION_PATH) {
            *slot = DESCRIPTION.into();
        }
        if let Some(slot) = config_map.entry_at(&["data"]) {
            *slot = data.clone();
        }
    };

    match config_maps.get(&namespace, NAME, Freshness::Any).await? {
        // Any description will do.
        Some(found) if found["data"] == data && !found.text_at(DESCRIPTION_PATH).is_empty() => {}
        Some(found) => client.change(&config_maps.endpoint, &found, fill).await?,
        None => {
            let mut new = named(&namespace, NAME);
            fill(&mut new);
            client.create(&config_maps.endpoint, new).await?;
        }
    }
    Ok(Some(INTERVAL))
}
