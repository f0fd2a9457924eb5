//! TLS for servers: certificates, and CA bundles for clients. Changed files apply to new connections.

use crate::client_trust::ClientTrust;
use crate::client_verifier::ClientAuth;
use crate::key_pair::load_key_pair;
use crate::reload::Reloaded;
use crate::revocable::TrackedClient;
use crate::server_config::{Loaded, LoadedFiles, NamedKeyPair, ServerOptions};
use crate::sni::NamedCertificate;
use crate::verify::CaBundle;
use crate::{AllowedClients, TlsError, TlsProtocol};
use parking_lot::Mutex;
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use rustls::sign::CertifiedKey;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Interval at which [`ServerTls::watch_files`] checks the files.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// Files and client authentication of a server.
#[derive(Clone, Debug, Default)]
pub struct ServerFiles {
    /// Certificate chain.
    pub certificate: PathBuf,
    /// Private key of the certificate.
    pub key: PathBuf,
    /// Certificates for single names of the server.
    pub named: Vec<NamedCertificate>,
    /// CA bundle that verifies client certificates.
    pub client_ca: Option<PathBuf>,
    /// CA bundle that verifies the client certificates of authenticating proxies. Requires [`ClientAuth::Request`].
    pub proxy_ca: Option<PathBuf>,
    /// File with revocation lists of these CAs and their intermediates. Requires `client_ca` or `proxy_ca`.
    pub crl: Option<PathBuf>,
    /// Whether clients must have a certificate. Requires `client_ca`.
    pub require_client: bool,
    /// Client certificates to accept. Requires `client_ca`.
    pub allowed: AllowedClients,
    /// When client certificates are verified.
    pub client_auth: ClientAuth,
}

/// TLS configuration of a server. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ServerTls(Arc<Source>);

#[derive(Debug)]
struct Source {
    key_pair: Arc<Reloaded<CertifiedKey>>,
    named: Vec<NamedKeyPair>,
    trust: ClientTrust,
    options: ServerOptions,
    loaded: Mutex<Loaded>,
}

impl ServerTls {
    /// Loads the files, which must be valid.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn load(files: ServerFiles) -> Result<ServerTls, TlsError> {
        ServerTls::load_with(files, TlsProtocol::default())
    }

    /// Like [`load`](Self::load), with TLS versions and cipher suites.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn load_with(files: ServerFiles, protocol: TlsProtocol) -> Result<ServerTls, TlsError> {
        let ServerFiles {
            certificate,
            key,
            named,
            client_ca,
            proxy_ca,
            crl,
            require_client,
            allowed,
            client_auth,
        } = files;
        if client_ca.is_none() && (require_client || allowed != AllowedClients::Any) {
            let why = "client certificates are required, but no CA is given that signs them";
            return Err(TlsError::Config(why.to_owned()));
        }
        if proxy_ca.is_some() && client_auth != ClientAuth::Request {
            let why = "certificates of authenticating proxies can't be verified during the handshake";
            return Err(TlsError::Config(why.to_owned()));
        }

        let provider = Arc::new(protocol.provider()?);
        let load_pair = |certificate: PathBuf, key: PathBuf| {
            let provider = Arc::clone(&provider);
            Reloaded::load(vec![certificate.clone().into(), key.clone().into()], move |pem| {
                load_key_pair((&certificate, &pem[0]), (&key, &pem[1]), &provider)
            })
        };
        let load_named =
            |named: NamedCertificate| load_pair(named.certificate, named.key).map(|pair| (named.names, pair));

        let key_pair = load_pair(certificate, key)?;
        let named = named.into_iter().map(load_named).collect::<Result<Vec<_>, _>>()?;
        let trust = ClientTrust::load(client_ca, proxy_ca, crl)?;

        let files = LoadedFiles {
            key_pair: key_pair.last(),
            named: named.iter().map(|(_, pair)| pair.last()).collect(),
            authorities: trust.authorities(),
        };
        let options = ServerOptions { allowed, client_auth, protocol, provider };
        let loaded = Mutex::new(options.load(files, &named)?);
        Ok(ServerTls(Arc::new(Source { key_pair, named, trust, options, loaded })))
    }

    /// Configuration for a new connection. Reloads changed files.
    pub async fn current(&self) -> Arc<ServerConfig> {
        self.reload().await;
        Arc::clone(&self.0.loaded.lock().config)
    }

    /// Like [`current`](Self::current), for a connection to this address of the server, which may have its own
    /// certificate.
    pub async fn current_at(&self, address: IpAddr) -> Arc<ServerConfig> {
        self.reload().await;
        let loaded = self.0.loaded.lock();
        Arc::clone(loaded.by_address.get(&address.to_canonical()).unwrap_or(&loaded.config))
    }

    async fn reload(&self) {
        let source = &self.0;
        let key_pair = source.key_pair.current().await;
        let mut named = Vec::with_capacity(source.named.len());
        for (_, pair) in &source.named {
            named.push(pair.current().await);
        }
        let authorities = source.trust.current().await;
        let files = LoadedFiles { key_pair, named, authorities };

        let mut loaded = source.loaded.lock();
        if !loaded.files.are_same(&files) {
            match source.options.load(files, &source.named) {
                Ok(new) => *loaded = new,
                Err(error) => {
                    tracing::warn!(%error, "TLS files can't be used together; keeping what was read before")
                }
            }
        }
    }

    /// CA bundle for clients; `None` if there is none. Does not reload it, unlike [`ServerTls::current`].
    pub fn authorities(&self) -> Option<Arc<CaBundle>> {
        self.0.trust.last.lock().authorities.clients.clone()
    }

    /// CA bundle for authenticating proxies; `None` if there is none. Does not reload it, unlike
    /// [`ServerTls::current`].
    pub fn proxy_authorities(&self) -> Option<Arc<CaBundle>> {
        self.0.trust.last.lock().authorities.proxies.clone()
    }

    /// Whether the server has a file with revocation lists.
    pub fn has_crl(&self) -> bool {
        self.0.trust.crl.is_some()
    }

    /// Registers a connection with the certificates of its handshake, so that their revocation closes it.
    pub fn track(&self, chain: &[CertificateDer<'_>]) -> TrackedClient {
        self.0.trust.track(chain, self.0.options.client_auth)
    }

    /// Reloads changed files, and never returns. New connections reload them too. This serves the open ones, whose
    /// client certificates may have been revoked, or be signed by a CA that was removed.
    pub async fn watch_files(self) {
        loop {
            if let Some(crl) = &self.0.trust.crl {
                crl.observe();
            }
            tokio::time::sleep(RELOAD_INTERVAL).await;
            self.reload().await;
        }
    }
}
