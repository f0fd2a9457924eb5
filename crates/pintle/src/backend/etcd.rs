//! Client of etcd or of a `pintle storage` cluster.

use crate::failure::Failure;
use crate::options::EtcdServers;
use pintle_storage::etcd::{Etcd, Options, TlsFiles};
use std::time::Duration;

/// Error for endpoints that lead to kine.
pub(crate) const KINE: &str = "the storage is kine, on which Pintle can't run: it lacks transactions and leases that Pintle needs\n\
    help: move the cluster to etcd first, or keep kube-apiserver";

/// Delay before storage that has not responded is asked again whether it is kine.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Largest request, in bytes. Members reject what exceeds their own `--max-request-bytes`, which may be above
/// the default.
///
/// Upstream: clientv3.defaultMaxCallSendMsgSize
const REQUEST_BYTES: usize = 2 << 20;

/// Creates the client, which connects in the background.
///
/// # Errors
/// If a URL or a TLS file is invalid.
pub(crate) fn client(servers: &EtcdServers, prefix: &str) -> Result<Etcd, Failure> {
    let help = "check --etcd-servers, --etcd-cafile, --etcd-certfile and --etcd-keyfile";
    Etcd::new(options(servers, prefix)).map_err(|error| Failure::with_help(error, help))
}

/// Returns if the storage turns out to be kine, and never otherwise. Storage may start after the server.
pub(super) async fn reject_kine(client: &Etcd, endpoints: &[String]) -> Failure {
    loop {
        match client.is_kine().await {
            Ok(true) => return Failure::Permanent(format!("{}: {KINE}", endpoints.join(","))),
            Ok(false) => return std::future::pending().await,
            // The client logs why it can't connect.
            Err(_) => tokio::time::sleep(RETRY_DELAY).await,
        }
    }
}

/// Options of a client for the objects below `prefix`.
pub(crate) fn options(servers: &EtcdServers, prefix: &str) -> Options {
    let has_tls = servers.ca.is_some() || servers.certificate.is_some();
    let mut options = Options::new(servers.servers.iter().map(|server| url(server, has_tls)));
    options.verify_continuity = true;
    options.limits.request_bytes = REQUEST_BYTES;
    // The key of kube-apiserver's health check. With etcd's authentication, a user may be confined to the
    // prefix.
    options.probe_key = format!("{prefix}health").into();
    // etcd sends progress notifications only if all watches of a stream are synced: a watch that replays history, or a
    // large revision in one key range, must not delay the others.
    options.watches_per_stream = 1;
    let (certificate, key) = servers.certificate.clone().unzip();
    options.tls = TlsFiles {
        ca: servers.ca.clone().map(Into::into),
        certificate: certificate.map(Into::into),
        key: key.map(Into::into),
    };
    options
}

/// URL of an entry of `--etcd-servers`. One without a scheme uses TLS if TLS files are configured.
///
/// Upstream: endpoint.translateEndpoint
fn url(server: &str, has_tls: bool) -> String {
    if server.contains("://") {
        return server.to_owned();
    }
    match server.split_once(':') {
        Some((scheme @ ("unix" | "unixs"), path)) => format!("{scheme}://{path}"),
        _ if has_tls => format!("https://{server}"),
        _ => format!("http://{server}"),
    }
}
