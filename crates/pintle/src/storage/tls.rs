//! TLS options of `pintle storage`.

use super::StorageArgs;
use crate::options::cipher_suites;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::peers::{GrpcTransport, PeerTls};
use pintle_raftstore::serve::{AllowedClients, ServerTls, TlsFiles, TlsProtocol, TlsVersions};
use std::path::PathBuf;

/// Files in the data directory with the newest revocation lists that the member has loaded.
pub(crate) const CLIENT_CRL_COPY: &str = "newest-client-lists.crl";
const PEER_CRL_COPY: &str = "newest-peer-lists.crl";

impl StorageArgs {
    /// TLS of the client URLs.
    pub(super) fn client_tls(&self, protocol: &TlsProtocol) -> Result<Option<ServerTls>, Failure> {
        let allowed = allowed_clients(&self.client_cert_allowed_cn, &self.client_cert_allowed_hostname);
        let ca = &self.trusted_ca_file;
        let crl = (&self.client_crl_file, self.data_dir.join(CLIENT_CRL_COPY));
        server(&self.cert_file, &self.key_file, ca, crl, self.client_cert_auth, allowed, protocol)
    }

    /// TLS of the peer URLs. `clients` is that of the client URLs.
    pub(super) fn peer_tls(
        &self,
        protocol: &TlsProtocol,
        clients: Option<&ServerTls>,
    ) -> Result<Option<ServerTls>, Failure> {
        let load = |allowed: AllowedClients| {
            let ca = &self.peer_trusted_ca_file;
            let crl = (&self.peer_crl_file, self.data_dir.join(PEER_CRL_COPY));
            server(
                &self.peer_cert_file,
                &self.peer_key_file,
                ca,
                crl,
                self.peer_client_cert_auth,
                allowed,
                protocol,
            )
        };
        let peers = load(allowed_clients(&self.peer_cert_allowed_cn, &self.peer_cert_allowed_hostname))?;

        // kubeadm and Kamaji have one CA, and list no names. The certificate of a member then names a host, because it also
        // serves the peer URLs, and those that they issue to clients name none.
        if self.peers_accept_clients(clients, peers.as_ref()) && self.peer_client_cert_file.is_none() {
            return load(AllowedClients::AnyHost);
        }
        Ok(peers)
    }

    /// Whether the flags let each certificate of a client pass as that of a member.
    fn peers_accept_clients(&self, clients: Option<&ServerTls>, peers: Option<&ServerTls>) -> bool {
        let authorities =
            clients.and_then(ServerTls::authorities).zip(peers.and_then(ServerTls::authorities));
        authorities.is_some_and(|(clients, peers)| clients.leads_to(&peers))
            && self.peer_cert_allowed_cn.is_empty()
            && self.peer_cert_allowed_hostname.is_empty()
    }

    /// Whether a URL of `--listen-metrics-urls` is served with the TLS settings of the client URLs.
    pub(super) fn is_secure_metrics_url(&self, url: &str) -> bool {
        url.starts_with("https://") && self.cert_file.is_some()
    }

    /// Why the holder of a client certificate could connect to a peer URL, where nobody's permissions are checked.
    pub(super) fn open_peer_urls(
        &self,
        clients: Option<&ServerTls>,
        peers: Option<&ServerTls>,
    ) -> Option<&'static str> {
        if self.listen_peer_urls.iter().any(|url| url.starts_with("http://")) {
            return Some("--listen-peer-urls has an http:// URL");
        }
        if peers.and_then(ServerTls::authorities).is_none() {
            return Some("--peer-trusted-ca-file is not set");
        }

        self.peers_accept_clients(clients, peers)
            .then_some("clients and peers have the same CA, or that of the peers has signed that of the clients, and --peer-cert-allowed-cn is not set")
    }

    /// Logs a warning for each `http://` URL, for which TLS flags are ignored.
    ///
    /// Upstream: embed.configureClientListeners, embed.configurePeerListeners
    pub(super) fn warn_of_open_urls(&self) {
        let is_open = |url: &&String| url.starts_with("http://");

        if self.client_cert_auth || self.cert_file.is_some() || self.trusted_ca_file.is_some() {
            for url in self.listen_client_urls.iter().filter(is_open) {
                tracing::warn!(
                    url,
                    "the scheme is http: --cert-file, --trusted-ca-file and --client-cert-auth are ignored for this \
                     URL, and anybody who can connect has full access"
                );
            }
        }

        if self.peer_client_cert_auth || self.peer_cert_file.is_some() || self.peer_trusted_ca_file.is_some()
        {
            for url in self.listen_peer_urls.iter().filter(is_open) {
                tracing::warn!(
                    url,
                    "the scheme is http: --peer-cert-file, --peer-trusted-ca-file and --peer-client-cert-auth are \
                     ignored for this URL, and anybody who can connect can act as a member"
                );
            }
        }
    }

    /// TLS versions and cipher suites of the client and peer URLs.
    pub(super) fn tls_protocol(&self) -> Result<TlsProtocol, Failure> {
        let mut warnings = Vec::new();
        let cipher_suites =
            cipher_suites("--cipher-suites", &self.cipher_suites, &mut warnings).map_err(failed)?;
        warnings.iter().for_each(|warning| tracing::warn!("{warning}"));

        // If only cipher suites of TLS 1.3 are listed, TLS 1.2 is disabled.
        let only_13 = cipher_suites.is_empty() && !self.cipher_suites.is_empty();
        let min = if only_13 { "TLS1.3" } else { self.tls_min_version.as_str() };
        let versions = match (min, self.tls_max_version.as_str()) {
            ("TLS1.3", "TLS1.2") => {
                return Err(failed(
                    "--tls-min-version and --cipher-suites exclude TLS 1.2, but --tls-max-version=TLS1.2\n\
                     help: remove --tls-max-version",
                ));
            }
            ("TLS1.3", _) => TlsVersions::Only13,
            (_, "TLS1.2") => TlsVersions::Only12,
            _ => TlsVersions::All,
        };
        Ok(TlsProtocol { versions, cipher_suites, ..TlsProtocol::default() })
    }

    /// TLS client of connections to peers, with the revocation lists of the peer URLs.
    pub(super) fn peers(&self, listener: Option<ServerTls>) -> Result<GrpcTransport, Failure> {
        let certificate = self.peer_client_cert_file.as_ref().or(self.peer_cert_file.as_ref());
        let key = self.peer_client_key_file.as_ref().or(self.peer_key_file.as_ref());
        let [ca, certificate, key] =
            [self.peer_trusted_ca_file.as_ref(), certificate, key].map(|path| path.cloned().map(Into::into));
        let transport =
            GrpcTransport::with_revocations(PeerTls { ca, certificate, key }, listener).map_err(failed)?;
        Ok(transport.with_moved_urls(self.moved_urls()?))
    }
}

fn allowed_clients(common_names: &[String], hosts: &[String]) -> AllowedClients {
    match (common_names, hosts) {
        ([], []) => AllowedClients::Any,
        ([], hosts) => AllowedClients::Hosts(hosts.to_vec()),
        (names, _) => AllowedClients::CommonNames(names.to_vec()),
    }
}

fn server(
    certificate: &Option<PathBuf>,
    key: &Option<PathBuf>,
    client_ca: &Option<PathBuf>,
    (crl, crl_copy): (&Option<PathBuf>, PathBuf),
    require_client: bool,
    allowed: AllowedClients,
    protocol: &TlsProtocol,
) -> Result<Option<ServerTls>, Failure> {
    match (certificate, key) {
        (None, None) => Ok(None),
        (Some(certificate), Some(key)) => {
            let certificate = certificate.clone();
            let key = key.clone();
            let client_ca = client_ca.clone();
            let crl = crl.clone();
            let crl_copy = Some(crl_copy);
            let files = TlsFiles {
                certificate,
                key,
                client_ca,
                crl,
                crl_copy,
                require_client,
                allowed,
                ..TlsFiles::default()
            };
            ServerTls::load_with(files, protocol.clone()).map(Some).map_err(failed)
        }
        _ => Err(failed("a certificate and its private key must be set together")),
    }
}
