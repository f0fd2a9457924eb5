//! TLS for servers: certificates, and CA bundles for clients. Changed files apply to new connections.

use crate::client_verifier::{Authorities, ClientAuth};
use crate::key_pair::load_key_pair;
use crate::reload::Reloaded;
use crate::server_config::{Loaded, LoadedFiles, NamedKeyPair, ServerOptions};
use crate::sni::NamedCertificate;
use crate::verify::CaBundle;
use crate::{AllowedClients, TlsError, TlsProtocol, certificate_file};
use parking_lot::Mutex;
use rustls::ServerConfig;
use rustls::sign::CertifiedKey;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;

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
    authorities: Option<Arc<Reloaded<CaBundle>>>,
    proxy_authorities: Option<Arc<Reloaded<CaBundle>>>,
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
        let load_bundle = |path: PathBuf| {
            Reloaded::load(vec![path.clone().into()], move |pem| {
                certificate_file::client_authorities(&path, &pem[0]).map(CaBundle::new)
            })
        };

        let key_pair = load_pair(certificate, key)?;
        let named = named.into_iter().map(load_named).collect::<Result<Vec<_>, _>>()?;
        let authorities = client_ca.map(load_bundle).transpose()?;
        let proxy_authorities = proxy_ca.map(load_bundle).transpose()?;

        let files = LoadedFiles {
            key_pair: key_pair.last(),
            named: named.iter().map(|(_, pair)| pair.last()).collect(),
            authorities: Authorities {
                clients: authorities.as_ref().map(|authorities| authorities.last()),
                proxies: proxy_authorities.as_ref().map(|authorities| authorities.last()),
            },
        };
        let options = ServerOptions { allowed, client_auth, protocol, provider };
        let loaded = Mutex::new(options.load(files, &named)?);
        Ok(ServerTls(Arc::new(Source { key_pair, named, authorities, proxy_authorities, options, loaded })))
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
        let authorities = Authorities {
            clients: current(source.authorities.as_ref()).await,
            proxies: current(source.proxy_authorities.as_ref()).await,
        };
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
        self.0.authorities.as_ref().map(|authorities| authorities.last())
    }

    /// CA bundle for authenticating proxies; `None` if there is none. Does not reload it, unlike
    /// [`ServerTls::current`].
    pub fn proxy_authorities(&self) -> Option<Arc<CaBundle>> {
        self.0.proxy_authorities.as_ref().map(|authorities| authorities.last())
    }
}

async fn current(authorities: Option<&Arc<Reloaded<CaBundle>>>) -> Option<Arc<CaBundle>> {
    match authorities {
        Some(authorities) => Some(authorities.current().await),
        None => None,
    }
}
