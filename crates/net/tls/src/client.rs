//! TLS for clients. Changed files apply to new connections.

use crate::handshake::{PeerRules, verify_signature};
use crate::invalid_certificate::with_go_text;
use crate::key_pair::load_key_pair;
use crate::reload::Reloaded;
use crate::verify::CaBundle;
use crate::{Certificate, Pem, TlsError, certificate_file};
use parking_lot::Mutex;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use std::io;
use std::net::Ipv4Addr;
use std::path::Path;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// Client side of a TLS connection.
pub type Stream<S> = TlsStream<FirstBytes<S>>;

/// Certificates and key of a client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientFiles {
    /// CA bundle that verifies server certificates.
    pub ca: Option<Pem>,
    /// Client certificate chain. Requires `key`.
    pub certificate: Option<Pem>,
    /// Private key of the client certificate.
    pub key: Option<Pem>,
}

/// Verification of servers without a CA bundle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DefaultTrust {
    /// Trust the root certificates of the operating system.
    SystemRoots,
    /// Accept all server certificates, like `insecure-skip-tls-verify`.
    SkipVerify,
}

/// TLS configuration of a client. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ClientTls {
    config: Arc<Reloaded<Loaded>>,
    /// ALPN names in place of the one that it was loaded with.
    protocols: Option<&'static [&'static str]>,
    /// In place of the client certificate of the files.
    identity: Option<Arc<Identity>>,
}

/// What follows from the files.
struct Loaded {
    config: ClientConfig,
    verifier: Arc<ServerVerifier>,
}

/// Client certificate that does not come from files.
#[derive(Debug, Default)]
struct Identity(Mutex<IdentityState>);

#[derive(Debug, Default)]
struct IdentityState {
    key: Option<Arc<CertifiedKey>>,
    /// Number of times that it has changed.
    generation: u64,
}

impl ClientTls {
    /// Loads the files, which must be valid. `protocol` is the ALPN name of the protocol.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn load(
        files: ClientFiles,
        default_trust: DefaultTrust,
        protocol: &'static str,
    ) -> Result<ClientTls, TlsError> {
        ClientTls::load_with(files, default_trust, protocol, PeerRules::Go)
    }

    /// Like [`load`](Self::load), for gRPC to members of storage. Their certificates may have the flaws that
    /// are accepted in files.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn load_for_storage(files: ClientFiles) -> Result<ClientTls, TlsError> {
        ClientTls::load_with(files, DefaultTrust::SystemRoots, "h2", PeerRules::Tolerant)
    }

    fn load_with(
        files: ClientFiles,
        default_trust: DefaultTrust,
        protocol: &'static str,
        rules: PeerRules,
    ) -> Result<ClientTls, TlsError> {
        let ClientFiles { ca, certificate, key } = files;
        let pair = match (certificate, key) {
            (Some(certificate), Some(key)) => Some((certificate, key)),
            (None, None) => None,
            _ => return Err(TlsError::Config("certificate and key must be given together".to_owned())),
        };

        let pair_sources = pair.iter().flat_map(|(certificate, key)| [certificate, key]);
        let sources = ca.iter().chain(pair_sources).cloned().collect();
        let parse = move |contents: &[Vec<u8>]| {
            let (ca_text, pair_text) = contents.split_at(usize::from(ca.is_some()));
            let provider = Arc::new(aws_lc_rs::default_provider());
            let authorities = match (&ca, ca_text, default_trust) {
                (Some(source), [text], _) => Some(Arc::new(authorities(source, text)?)),
                (_, _, DefaultTrust::SystemRoots) => Some(system_roots()?),
                (_, _, DefaultTrust::SkipVerify) => None,
            };
            let schemes = provider.signature_verification_algorithms.supported_schemes();
            let verifier = Arc::new(ServerVerifier { authorities, rules, schemes, name: None });

            let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
                .with_safe_default_protocol_versions()
                .map_err(|error| TlsError::Config(error.to_string()))?
                .dangerous()
                .with_custom_certificate_verifier(Arc::<ServerVerifier>::clone(&verifier));
            let mut config = match (&pair, pair_text) {
                (Some((certificate, key)), [certificate_text, key_text]) => {
                    let key_pair = load_key_pair(
                        (certificate.path(), certificate_text),
                        (key.path(), key_text),
                        &provider,
                    )?;
                    builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key_pair)))
                }
                _ => builder.with_no_client_auth(),
            };

            config.alpn_protocols = vec![protocol.as_bytes().to_vec()];
            // As in Go. A resumed session has the certificates of the first connection, and some servers that
            // verify clients with OpenSSL abort the handshake.
            config.resumption = Resumption::disabled();
            Ok(Loaded { config, verifier })
        };

        Ok(ClientTls { config: Reloaded::load(sources, parse)?, protocols: None, identity: None })
    }

    /// Offers these ALPN names, the preferred one first.
    #[must_use]
    pub fn with_protocols(self, protocols: &'static [&'static str]) -> ClientTls {
        ClientTls { protocols: Some(protocols), ..self }
    }

    /// Sends no client certificate until [`set_identity`](Self::set_identity) is called on it or on a clone.
    #[must_use]
    pub fn without_identity(self) -> ClientTls {
        ClientTls { identity: Some(Arc::default()), ..self }
    }

    /// Sets or removes the client certificate and its key, both in PEM.
    ///
    /// # Errors
    /// If they are invalid, or this is no result of [`without_identity`](Self::without_identity).
    pub fn set_identity(&self, pair: Option<(&[u8], &[u8])>) -> Result<(), TlsError> {
        let fixed = || TlsError::Config("the client certificate can't be replaced".to_owned());
        let identity = self.identity.as_ref().ok_or_else(fixed)?;

        let load = |(certificate, key)| {
            let certificate = (Path::new("client certificate"), certificate);
            load_key_pair(certificate, (Path::new("client key"), key), &aws_lc_rs::default_provider())
        };
        let key = pair.map(load).transpose()?;

        let mut state = identity.0.lock();
        if state.key.as_ref().map(|old| &old.cert) != key.as_ref().map(|new| &new.cert) {
            state.key = key.map(Arc::new);
            state.generation += 1;
        }
        Ok(())
    }

    /// Number that grows when a certificate or key changes. Connections from before have the old ones.
    pub async fn generation(&self) -> u64 {
        self.config.current().await;
        self.config.generation() + self.identity.as_ref().map_or(0, |identity| identity.0.lock().generation)
    }

    fn config_of(&self, loaded: &Loaded) -> ClientConfig {
        let mut config = loaded.config.clone();
        if let Some(protocols) = self.protocols {
            config.alpn_protocols = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
        }
        if let Some(identity) = &self.identity {
            config.client_auth_cert_resolver = Arc::<Identity>::clone(identity);
        }
        config
    }

    /// Connects to the server with this name or IP address.
    ///
    /// # Errors
    /// TLS errors have Go's texts.
    pub async fn connect<S>(&self, host: &str, stream: S) -> io::Result<Stream<S>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let loaded = self.config.current().await;
        let mut config = self.config_of(&loaded);

        let name = if let Ok(name) = ServerName::try_from(host.to_owned()) {
            name
        } else {
            // Go takes any text, such as a name with a port. rustls gets an address, for which it sends no SNI.
            let verifier = ServerVerifier { name: Some(host.to_owned()), ..(*loaded.verifier).clone() };
            config.dangerous().set_certificate_verifier(Arc::new(verifier));
            ServerName::from(Ipv4Addr::UNSPECIFIED)
        };

        let connector = TlsConnector::from(Arc::new(config));
        match connector.connect(name, FirstBytes::new(stream)).into_fallible().await {
            Ok(stream) => Ok(stream),
            Err((_, stream)) if stream.is_http() => {
                Err(io::Error::other("http: server gave HTTP response to HTTPS client"))
            }
            Err((error, _)) => Err(with_go_text(error)),
        }
    }
}

impl ResolvesClientCert for Identity {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.0.lock().key.clone()
    }

    fn has_certs(&self) -> bool {
        self.0.lock().key.is_some()
    }
}

fn authorities(source: &Pem, text: &[u8]) -> Result<CaBundle, TlsError> {
    let certificates = match source {
        Pem::CaBundle(_) => {
            let roots =
                pintle_x509::root_certificates(text).map_err(|error| TlsError::Config(error.to_string()))?;
            roots.into_iter().map(Certificate::new).collect()
        }
        Pem::File(_) | Pem::Text { .. } => certificate_file::server_authorities(source.path(), text)?,
    };
    Ok(CaBundle::new(certificates))
}

/// Root certificates of the operating system. Those that cannot be parsed are skipped, as in other clients.
/// As in Go, they are read once: requests make the clients of webhooks, and there are hundreds of files.
fn system_roots() -> Result<Arc<CaBundle>, TlsError> {
    static ROOTS: OnceLock<Arc<CaBundle>> = OnceLock::new();
    if let Some(roots) = ROOTS.get() {
        return Ok(Arc::clone(roots));
    }

    let found = rustls_native_certs::load_native_certs().certs;
    let authorities =
        CaBundle::new(found.into_iter().filter_map(|der| Certificate::parse(der).ok()).collect());
    if authorities.is_empty() {
        return Err(TlsError::Config(
            "no CA file is given, and the operating system has no trusted certificates".to_owned(),
        ));
    }
    Ok(Arc::clone(ROOTS.get_or_init(|| Arc::new(authorities))))
}

#[derive(Clone, Debug)]
struct ServerVerifier {
    /// `None` accepts all server certificates.
    authorities: Option<Arc<CaBundle>>,
    /// Verified in place of the name that rustls has.
    name: Option<String>,
    rules: PeerRules,
    schemes: Vec<SignatureScheme>,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Some(authorities) = &self.authorities {
            let certificate = self.rules.parse(certificate)?;
            let now = Duration::from_secs(now.as_secs());
            let name = name.to_str();
            let name = self.name.as_deref().unwrap_or(&name);
            authorities.verify_server(&certificate, &self.rules.parse_all(intermediates)?, name, now)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_signature(&self.rules.parse(certificate)?, signed, false, message)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_signature(&self.rules.parse(certificate)?, signed, true, message)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes.clone()
    }
}

/// Start of a plain HTTP response.
const HTTP: [u8; 5] = *b"HTTP/";

/// Records the first bytes of a connection, to detect servers that respond to a TLS handshake with plain
/// HTTP.
#[derive(Debug)]
pub struct FirstBytes<S> {
    stream: S,
    first: [u8; HTTP.len()],
    kept: usize,
}

impl<S> FirstBytes<S> {
    pub(crate) fn new(stream: S) -> FirstBytes<S> {
        FirstBytes { stream, first: [0; HTTP.len()], kept: 0 }
    }

    /// Whether the server sent a plain HTTP response.
    pub(crate) fn is_http(&self) -> bool {
        self.first == HTTP
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for FirstBytes<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(cx, buffer);
        if self.kept < HTTP.len() {
            for byte in buffer.filled()[before..].iter().take(HTTP.len() - self.kept) {
                let at = self.kept;
                self.first[at] = *byte;
                self.kept += 1;
            }
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for FirstBytes<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
