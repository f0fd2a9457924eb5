//! Configurations of rustls for the contents of a server's files.

use crate::client_verifier::{Authorities, ClientAuth, ClientVerifier};
use crate::reload::Reloaded;
use crate::sni::Certificates;
use crate::{AllowedClients, TlsError, TlsProtocol};
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::server::NoServerSessionStorage;
use rustls::sign::CertifiedKey;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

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
