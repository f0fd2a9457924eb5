//! TLS for servers: certificates, and CA bundles for clients. Changed files apply to new connections. There is a
//! configuration of rustls for each content of the files.

use crate::certificate::Certificate;
use crate::client_trust::ClientTrust;
use crate::client_verifier::{Authorities, ClientAuth, ClientVerifier};
use crate::key_pair::load_key_pair;
use crate::names::verify_hostname;
use crate::reload::Reloaded;
use crate::revocable::TrackedClient;
use crate::verify::CaBundle;
use crate::{AllowedClients, TlsError, TlsProtocol};
use parking_lot::Mutex;
use pintle_retry::next_tick;
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::collections::HashMap;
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
    /// File in which the server keeps the newest lists of `crl`, so that an older one readmits nobody after a restart.
    pub crl_copy: Option<PathBuf>,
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
            crl_copy,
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
        let trust = ClientTrust::load(client_ca, proxy_ca, crl, crl_copy)?;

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

    /// The newest revocation list of each CA, for a server that keeps their copy elsewhere than in a file.
    pub fn newest_revocation_lists(&self) -> Option<Vec<u8>> {
        Some(self.0.trust.crl.as_ref()?.revoked.last().newest.clone())
    }

    /// Adds such a copy. Its lists are in force unless the file has newer ones.
    pub async fn recall_revocation_lists(&self, copy: &[u8]) {
        if let Some(crl) = &self.0.trust.crl {
            crl.recall(copy).await;
            self.reload().await;
        }
    }

    /// Registers a connection with the certificates of its handshake, so that their revocation closes it. It may be
    /// one that this process has opened, with the chain of the other server.
    pub fn track(&self, chain: &[CertificateDer<'_>]) -> TrackedClient {
        self.0.trust.track(chain, self.0.options.client_auth)
    }

    /// Reloads changed files, and never returns. New connections reload them too. This serves the open ones, whose
    /// client certificates may have been revoked, or be signed by a CA that was removed.
    pub async fn watch_files(self) {
        let mut has_failed = false;
        loop {
            if let Some(crl) = &self.0.trust.crl {
                crl.observe();
                // A revoked client may have nothing but watches.
                pintle_retry::note_activity();

                // A disk that hangs must not keep a new list from closing connections.
                let written = tokio::time::timeout(RELOAD_INTERVAL, crl.write_copy()).await;
                if let Ok(Err(error)) = &written
                    && !has_failed
                {
                    tracing::warn!(%error, "writing the copy of the revocation lists failed; trying again");
                }
                has_failed = !matches!(written, Ok(Ok(())));
            }
            next_tick(RELOAD_INTERVAL).await;
            self.reload().await;
        }
    }
}

/// Everything but the files.
#[derive(Debug)]
pub(crate) struct ServerOptions {
    pub(crate) allowed: AllowedClients,
    pub(crate) client_auth: ClientAuth,
    pub(crate) protocol: TlsProtocol,
    pub(crate) provider: Arc<CryptoProvider>,
}

/// Certificate for these names of the server.
pub(crate) type NamedKeyPair = (Vec<String>, Arc<Reloaded<CertifiedKey>>);

/// Contents of the files.
#[derive(Debug)]
pub(crate) struct LoadedFiles {
    pub(crate) key_pair: Arc<CertifiedKey>,
    pub(crate) named: Vec<Arc<CertifiedKey>>,
    pub(crate) authorities: Authorities,
}

/// Configurations, and the contents of the files from which they were created.
#[derive(Debug)]
pub(crate) struct Loaded {
    pub(crate) files: LoadedFiles,
    pub(crate) config: Arc<ServerConfig>,
    /// Configurations for clients that connect to these addresses of the server.
    pub(crate) by_address: HashMap<IpAddr, Arc<ServerConfig>>,
}

impl LoadedFiles {
    /// Whether no file was loaded again since `other`.
    pub(crate) fn are_same(&self, other: &LoadedFiles) -> bool {
        Arc::ptr_eq(&self.key_pair, &other.key_pair)
            && self.named.iter().zip(&other.named).all(|(first, other)| Arc::ptr_eq(first, other))
            && self.authorities.are_same(&other.authorities)
    }
}

impl ServerOptions {
    /// Creates the configurations.
    ///
    /// # Errors
    /// [`TlsError`] if the files can't be used together.
    pub(crate) fn load(&self, files: LoadedFiles, sources: &[NamedKeyPair]) -> Result<Loaded, TlsError> {
        let names = sources.iter().map(|(names, _)| names.as_slice());
        let named: Vec<_> = names.zip(files.named.iter().cloned()).collect();
        let certificates = Certificates::new(&files.key_pair, &named)?;
        let config = self.config(&files.authorities, certificates.clone())?;

        let config_at = |(address, certificates): (IpAddr, Certificates)| {
            let mut config = config.clone();
            config.cert_resolver = Arc::new(certificates);
            (address, Arc::new(config))
        };
        let by_address = certificates.by_address().map(config_at).collect();
        Ok(Loaded { files, by_address, config: Arc::new(config) })
    }

    fn config(
        &self,
        authorities: &Authorities,
        certificates: Certificates,
    ) -> Result<ServerConfig, TlsError> {
        let builder = ServerConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&self.protocol.versions())
            .map_err(|error| TlsError::Config(error.to_string()))?;
        let builder = if authorities.clients.is_none() && authorities.proxies.is_none() {
            builder.with_no_client_auth()
        } else {
            builder.with_client_cert_verifier(Arc::new(ClientVerifier {
                subjects: authorities.subjects(),
                authorities: authorities.clients.clone().unwrap_or_default(),
                allowed: self.allowed.clone(),
                client_auth: self.client_auth,
                schemes: self.provider.signature_verification_algorithms.supported_schemes(),
            }))
        };

        let mut config = builder.with_cert_resolver(Arc::new(certificates));
        config.alpn_protocols = self.protocol.application_protocols();
        // No session resumption, because it would accept a client certificate without verifying it again.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(config)
    }
}

/// Certificate that a server presents for some of its names. It is chosen by the name that a client asks for (SNI).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamedCertificate {
    /// Certificate chain.
    pub certificate: PathBuf,
    /// Private key of the certificate.
    pub key: PathBuf,
    /// DNS names, which may begin with `*.`, and IP addresses of the server. If empty, the DNS names of the certificate.
    pub names: Vec<String>,
}

/// Certificates of a server, by name.
#[derive(Clone, Debug)]
pub(crate) struct Certificates {
    /// Presented if no other one is for the requested name.
    default: Arc<CertifiedKey>,
    /// In the order of their precedence, the default one first.
    all: Vec<(Certificate, Arc<CertifiedKey>)>,
    by_name: HashMap<String, Arc<CertifiedKey>>,
}

impl Certificates {
    /// Indexes the certificates in `named`, of which earlier ones have precedence.
    ///
    /// Upstream: dynamiccertificates.DynamicServingCertificateController.BuildNamedCertificates
    ///
    /// # Errors
    /// [`TlsError`] for a certificate that can't be parsed.
    pub(crate) fn new(
        default: &Arc<CertifiedKey>,
        named: &[(&[String], Arc<CertifiedKey>)],
    ) -> Result<Certificates, TlsError> {
        let mut explicit = HashMap::new();
        let mut implicit = HashMap::new();
        let mut all = vec![(leaf(default)?, Arc::clone(default))];

        for (names, pair) in named {
            let leaf = leaf(pair)?;
            let (map, names) = if names.is_empty() {
                (&mut implicit, get_certificate_names(&leaf))
            } else {
                (&mut explicit, names.to_vec())
            };
            for name in names {
                map.entry(name.to_ascii_lowercase()).or_insert_with(|| Arc::clone(pair));
            }
            all.push((leaf, Arc::clone(pair)));
        }

        // A name that the operator has given wins over one that a certificate has.
        implicit.extend(explicit);
        Ok(Certificates { default: Arc::clone(default), all, by_name: implicit })
    }

    /// Certificates that were named by IP address, for clients that connect to it without a name.
    ///
    /// Upstream: dynamiccertificates.DynamicServingCertificateController.GetConfigForClient
    pub(crate) fn by_address(&self) -> impl Iterator<Item = (IpAddr, Certificates)> + '_ {
        self.by_name.iter().filter_map(|(name, pair)| {
            Some((name.parse().ok()?, Certificates { default: Arc::clone(pair), ..self.clone() }))
        })
    }

    /// Certificate for the name that the client asks for.
    ///
    /// Upstream: tls.Config.getCertificate
    fn choose(&self, name: Option<&str>) -> &Arc<CertifiedKey> {
        let Some(name) = name.map(str::to_ascii_lowercase) else { return &self.default };
        let wildcard = name.split_once('.').map(|(_, parent)| format!("*.{parent}"));
        if let Some(pair) = self.by_name.get(&name).or_else(|| self.by_name.get(&wildcard?)) {
            return pair;
        }

        let is_valid = |leaf: &Certificate| {
            verify_hostname(leaf.parsed.extensions.names.as_ref(), &leaf.subject().common_name, &name).is_ok()
        };
        self.all.iter().find(|(leaf, _)| is_valid(leaf)).map_or(&self.default, |(_, pair)| pair)
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, client: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(self.choose(client.server_name())))
    }
}

fn leaf(pair: &CertifiedKey) -> Result<Certificate, TlsError> {
    let der = pair.cert.first().ok_or_else(|| TlsError::Config("no certificate".to_owned()))?;
    let parsed = pintle_x509::Certificate::parse_tolerantly(der);
    parsed.map(Certificate::new).map_err(|error| TlsError::Config(error.to_string()))
}

/// DNS names of a certificate, and its common name if that is one.
///
/// Upstream: dynamiccertificates.getCertificateNames
fn get_certificate_names(leaf: &Certificate) -> Vec<String> {
    let common_name = &leaf.subject().common_name;
    let is_name = common_name == "*" || is_domain(common_name.strip_prefix("*.").unwrap_or(common_name));

    let mut names = Vec::new();
    if is_name && common_name.parse::<IpAddr>().is_err() {
        names.push(common_name.clone());
    }
    if let Some(alt_names) = &leaf.parsed.extensions.names {
        names.extend_from_slice(&alt_names.dns);
    }
    names
}

/// Whether the text is a DNS subdomain (RFC 1123) in lower case.
fn is_domain(text: &str) -> bool {
    let is_label = |label: &str| {
        let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        !label.is_empty() && !label.starts_with('-') && !label.ends_with('-') && label.bytes().all(allowed)
    };
    text.len() <= 253 && text.split('.').all(is_label)
}
