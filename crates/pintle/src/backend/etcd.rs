//! Client of etcd or of a `pintle storage` cluster.

use crate::failure::Failure;
use crate::options::EtcdServers;
use pintle_storage::etcd::{Etcd, Options, TlsFiles};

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
    Etcd::new(options(servers, prefix)).map_err(Failure::Etcd)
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
    match server.strip_prefix("unix:") {
        Some(path) => format!("unix://{path}"),
        None if has_tls => format!("https://{server}"),
        None => format!("http://{server}"),
    }
}
