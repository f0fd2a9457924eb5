//! Which URLs a member may serve without client certificates. Any client of such an *open* URL can read and change all data,
//! also through a peer URL.
//!
//! | open URL | without users | with users |
//! |---|---|---|
//! | on loopback | served | a peer URL needs `--allow-open-storage` |
//! | beyond loopback | needs `--allow-open-storage` | the same, and a peer URL is refused |

use super::{StorageArgs, permanent};
use pintle_command::failure::Failure;
use pintle_raftstore::node::Options;
use std::net::{IpAddr, SocketAddr};

const PEER_TLS: &str = "use https:// with --peer-cert-file, --peer-key-file and --peer-trusted-ca-file";
const CLIENT_TLS: &str = "use https:// with --cert-file, --key-file and --trusted-ca-file";

/// Why a member with [`PeerUrls::Closed`] stays alone.
pub(super) const NO_PEERS: &str = "this member does not listen on its peer URLs, because they are open to the network; to add \
     members, restart it with --peer-cert-file, --peer-key-file and --peer-trusted-ca-file, or with --allow-open-storage";

/// What a member does with `--listen-peer-urls`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PeerUrls {
    Served,
    /// They are open, but a cluster's only member does not need them. Gardener gives such a member TLS only for its clients.
    Closed,
}

impl StorageArgs {
    /// Checks the URLs as far as the flags tell.
    ///
    /// # Errors
    /// If one is open to the network without `--allow-open-storage`.
    pub(super) fn check_open_urls(&self, options: &Options) -> Result<PeerUrls, Failure> {
        if self.allow_open_storage {
            return Ok(PeerUrls::Served);
        }

        let has_client_ca = self.trusted_ca_file.is_some();
        if let Some(url) = open(&self.listen_client_urls, has_client_ca).find(|url| !is_loopback(url)) {
            return Err(refusal("--listen-client-urls", url, CLIENT_TLS));
        }

        let is_alone = options.members.len() == 1 && !options.existing;
        if is_alone && has_client_ca && self.peer_cert_file.is_none() && self.check_peer_urls().is_err() {
            return Ok(PeerUrls::Closed);
        }
        self.check_peer_urls().map(|()| PeerUrls::Served)
    }

    /// The check for a member that has peers.
    pub(super) fn check_peer_urls(&self) -> Result<(), Failure> {
        let url = self.open_peer_listeners().find(|url| !is_loopback(url));
        url.map_or(Ok(()), |url| Err(refusal("--listen-peer-urls", url, PEER_TLS)))
    }

    /// Why this member must not serve a cluster that has authentication enabled, with the way out.
    pub(super) fn refusal_with_users(&self, peer_urls: PeerUrls) -> Option<String> {
        if peer_urls == PeerUrls::Closed {
            return None;
        }

        let (url, alternative) = match self.open_peer_listeners().find(|url| !is_loopback(url)) {
            Some(url) => (url, "A cluster's only member can listen on loopback instead"),
            None if self.allow_open_storage => return None,
            None => (
                self.open_peer_listeners().next()?,
                "If you trust all processes of this machine, set --allow-open-storage",
            ),
        };
        Some(format!(
            "authentication needs closed peer URLs, but anybody who reaches {url} can act as a member, and so get around \
             all permissions\nhelp: for --listen-peer-urls, {PEER_TLS}. {alternative}"
        ))
    }

    fn open_peer_listeners(&self) -> impl Iterator<Item = &String> {
        open(&self.listen_peer_urls, self.peer_trusted_ca_file.is_some())
    }
}

/// The URLs that require no client certificate. A Unix socket has the mode 0600.
fn open(urls: &[String], has_ca: bool) -> impl Iterator<Item = &String> {
    urls.iter().filter(move |url| url.starts_with("http://") || (url.starts_with("https://") && !has_ca))
}

fn is_loopback(url: &str) -> bool {
    let authority = url.split_once("://").map_or(url, |(_, rest)| rest).trim_end_matches('/');
    // The listener reports a missing or invalid port.
    let host = authority.split(':').next().unwrap_or_default();
    let address =
        authority.parse::<SocketAddr>().map(|address| address.ip()).or_else(|_| host.parse::<IpAddr>());
    host == "localhost" || address.is_ok_and(|address| address.to_canonical().is_loopback())
}

fn refusal(flag: &str, url: &str, tls: &str) -> Failure {
    permanent(format!(
        "{flag}: {url} requires no client certificate, so anybody who reaches it could read and change all data\n\
         help: {tls}, or a loopback address. If you trust the whole network, set --allow-open-storage, or \
         PINTLE_ALLOW_OPEN_STORAGE=true"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT_CA: &str =
        "--listen-client-urls=https://0.0.0.0:1 --cert-file=a --key-file=a --trusted-ca-file=a";
    const PEER_CA: &str = "--peer-cert-file=a --peer-key-file=a --peer-trusted-ca-file=a";
    const OPEN_PEERS: &str = "--listen-peer-urls=http://0.0.0.0:2";

    fn check(line: &str) -> Result<PeerUrls, String> {
        let args = StorageArgs::of_line(line);
        args.check_open_urls(&args.options().unwrap()).map_err(|error| error.to_string())
    }

    #[test]
    fn open_url_beyond_loopback_needs_the_flag() {
        for line in [
            "--listen-client-urls=http://0.0.0.0:1",
            "--listen-client-urls=http://127.0.0.1:1,http://[::]:1",
            "--listen-client-urls=http://[::ffff:192.0.2.1]:1",
            "--listen-client-urls=http://localhost.example:1",
            "--listen-client-urls=https://192.0.2.1:1 --cert-file=a --key-file=a --peer-trusted-ca-file=a",
            "--listen-client-urls=http://192.0.2.1:1 --cert-file=a --key-file=a --trusted-ca-file=a",
            OPEN_PEERS,
            &format!("{OPEN_PEERS} {CLIENT_CA} {PEER_CA}"),
            &format!("{OPEN_PEERS} {CLIENT_CA} --initial-cluster-state=existing"),
            &format!("{OPEN_PEERS} {CLIENT_CA} --initial-cluster=default=http://localhost:2380,b=http://b:2"),
            &format!("--listen-peer-urls=https://0.0.0.0:2 {CLIENT_CA} --peer-cert-file=a --peer-key-file=a"),
        ] {
            assert!(check(line).unwrap_err().contains("set --allow-open-storage"), "{line}");
            assert_eq!(check(&format!("{line} --allow-open-storage")), Ok(PeerUrls::Served), "{line}");
        }
    }

    #[test]
    fn loopback_and_certificates_need_no_flag() {
        for line in [
            "--listen-peer-urls=http://localhost:0",
            "--listen-client-urls=http://127.0.0.2:1/,http://[::1]:1,https://127.0.0.1:2,unix://socket",
            &format!("--listen-peer-urls=https://0.0.0.0:2 {CLIENT_CA} {PEER_CA}"),
        ] {
            assert_eq!(check(line), Ok(PeerUrls::Served), "{line}");
        }
    }

    #[test]
    fn single_member_of_gardener_closes_its_peer_url() {
        assert_eq!(check(&format!("{OPEN_PEERS} {CLIENT_CA}")), Ok(PeerUrls::Closed));
    }

    #[test]
    fn users_need_closed_peer_urls() {
        for (line, is_refused) in [
            ("--listen-peer-urls=http://localhost:2", true),
            ("--listen-peer-urls=http://localhost:2 --allow-open-storage", false),
            (&format!("{OPEN_PEERS} --allow-open-storage"), true),
            ("--listen-peer-urls=unix://socket", false),
            (&format!("--listen-peer-urls=https://0.0.0.0:2 {PEER_CA}"), false),
        ] {
            let refusal = StorageArgs::of_line(line).refusal_with_users(PeerUrls::Served);
            assert_eq!(refusal.is_some(), is_refused, "{line}");
        }
    }
}
