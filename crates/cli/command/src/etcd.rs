//! Client of etcd or of a `pintle storage` cluster.

use crate::failure::Failure;
use pintle_storage::etcd::{Etcd, Options, TlsFiles};
use std::path::PathBuf;

/// Largest request, in bytes. Members reject what exceeds their own `--max-request-bytes`, which may be above
/// the default.
///
/// Upstream: clientv3.defaultMaxCallSendMsgSize
const REQUEST_BYTES: usize = 2 << 20;

/// Options of the etcd client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdServers {
    /// Client URLs of the members of one cluster; at least one.
    pub servers: Vec<String>,
    /// CA bundle that verifies server certificates.
    pub ca: Option<PathBuf>,
    /// Client certificate and its private key.
    pub certificate: Option<(PathBuf, PathBuf)>,
}

impl EtcdServers {
    /// The CA bundle, certificate and key, as the client takes them.
    pub fn tls_files(&self) -> TlsFiles {
        let (certificate, key) = self.certificate.clone().unzip();
        TlsFiles {
            ca: self.ca.clone().map(Into::into),
            certificate: certificate.map(Into::into),
            key: key.map(Into::into),
        }
    }
}

/// Creates the client, which connects in the background.
///
/// # Errors
/// If a URL or a TLS file is invalid.
pub fn client(servers: &EtcdServers, prefix: &str) -> Result<Etcd, Failure> {
    let help = "check --etcd-servers, --etcd-cafile, --etcd-certfile and --etcd-keyfile";
    Etcd::new(options(servers, prefix)).map_err(|error| Failure::with_help(error, help))
}

/// Options of a client for the objects below `prefix`.
pub fn options(servers: &EtcdServers, prefix: &str) -> Options {
    let has_tls = servers.ca.is_some() || servers.certificate.is_some();
    let mut options = Options::new(servers.servers.iter().map(|server| url(server, has_tls)));
    options.tls = servers.tls_files();
    options.verify_continuity = true;
    options.limits.request_bytes = REQUEST_BYTES;

    // The key of kube-apiserver's health check. With etcd's authentication, a user may be confined to the
    // prefix.
    options.probe_key = format!("{prefix}health").into();

    // etcd sends progress notifications only if all watches of a stream are synced: a watch that replays history, or a
    // large revision in one key range, must not delay the others.
    options.watches_per_stream = 1;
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

/// Normalizes the key prefix to `/a/b/`.
pub fn storage_prefix(text: &str) -> String {
    let parts = text.split('/').filter(|part| !part.is_empty());
    parts.fold("/".to_owned(), |prefix, part| format!("{prefix}{part}/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_prefix_begins_and_ends_with_a_slash() {
        let cases = [("/registry", "/registry/"), ("a//b/", "/a/b/"), ("", "/")];
        cases.iter().for_each(|(text, expected)| assert_eq!(storage_prefix(text), *expected));
    }
}
