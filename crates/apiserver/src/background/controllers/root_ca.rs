//! Keeps the ConfigMap `kube-root-ca.crt` in every namespace. Pods verify the API server with it.
//!
//! Upstream: rootcacertpublisher.Publisher

use super::lister::Lister;
use super::queue::{Queue, Synced};
use pintle_handlers::loopback::named;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Status, Str, Value};
use pintle_watchcache::Freshness;
use pintle_x509::CertificateFile;
use std::sync::Arc;
use std::time::Duration;

const NAME: &str = "kube-root-ca.crt";
const DESCRIPTION: &str = "Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints such as \
    the internal service IP or kubernetes.default.svc. No other usage is guaranteed across distributions of Kubernetes clusters.";
/// Interval at which a renewed file is noticed.
const INTERVAL: Duration = Duration::from_secs(600);

pub(super) async fn run(server: Arc<Server>) {
    let client = ControllerClient { server: &server, name: "root-ca-cert-publisher" };
    let [namespaces, config_maps] =
        ["namespaces", "configmaps"].map(|plural| Lister::built_in(&server, "", plural));
    let queue = Queue::new("root_ca_cert_publisher");
    tokio::join!(
        namespaces.watch_events(|event| queue.add(Str::from(event.entry.name()))),
        config_maps.watch_events(|event| {
            if event.entry.name() == NAME {
                queue.add(event.entry.namespace().into());
            }
        }),
        queue.run(|namespace| sync(client, &namespaces, &config_maps, namespace)),
    );
}

async fn sync(
    client: ControllerClient<'_>,
    namespaces: &Lister,
    config_maps: &Lister,
    namespace: Str,
) -> Synced {
    if namespaces.entry("", &namespace, Freshness::Any).await?.0.is_none_or(|entry| entry.is_terminating()) {
        return Ok(None);
    }
    let config = &client.server.config;
    let path =
        config.controllers.as_ref().and_then(|own| own.root_ca.as_ref()).unwrap_or(&config.tls.certificate);
    let unusable = |reason: String| Status::internal(format!("{}: {reason}", path.display()));
    let text = tokio::fs::read(path).await.map_err(|error| unusable(error.to_string()))?;
    // The file may also have a private key.
    let bundle = CertificateFile::chain(&text).map_err(|error| unusable(error.to_string()))?.to_pem();
    let fill = |config_map: &mut Value| {
        let data = Value::from([("ca.crt", bundle.as_str().into())]);
        for (path, value) in [
            (&["metadata", "annotations", "kubernetes.io/description"][..], DESCRIPTION.into()),
            (&["data"], data),
        ] {
            if let Some(slot) = config_map.entry_at(path) {
                *slot = value;
            }
        }
    };
    match config_maps.get(&namespace, NAME, Freshness::Any).await? {
        Some(found) => client.change(&config_maps.endpoint, &found, fill).await?,
        None => {
            let mut new = named(&namespace, NAME);
            fill(&mut new);
            client.create(&config_maps.endpoint, new).await?;
        }
    }
    Ok(Some(INTERVAL))
}
