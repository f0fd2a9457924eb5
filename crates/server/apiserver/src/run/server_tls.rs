//! TLS configuration of the listener, from flags. Certificates and keys are reloaded when their files change.

use pintle_config::{ServingConfig, TlsFiles, TlsVersion};
use pintle_tls::{ClientAuth, ServerFiles, ServerTls, TlsError, TlsProtocol, TlsVersions};
use std::path::Path;

/// Loads the serving certificate, its key, the CA bundles of clients and the front proxy, and the revocation lists.
///
/// # Errors
/// [`TlsError`] naming the file and the reason.
pub(super) fn server_tls(
    files: &TlsFiles,
    serving: &ServingConfig,
    proxy_ca: Option<&Path>,
) -> Result<ServerTls, TlsError> {
    let versions = match files.min_version {
        TlsVersion::Tls12 => TlsVersions::All,
        TlsVersion::Tls13 => TlsVersions::Only13,
    };
    let protocol = TlsProtocol {
        versions,
        cipher_suites: files.cipher_suites.clone(),
        key_exchanges: serving.key_exchanges.clone(),
        disable_http2: serving.disable_http2,
    };
    let files = ServerFiles {
        certificate: files.certificate.clone(),
        key: files.key.clone(),
        named: files.named.clone(),
        client_ca: files.client_ca.clone(),
        proxy_ca: proxy_ca.map(Path::to_owned),
        crl: files.client_crl.clone(),
        // An API server has no disk of its own, and keeps the copy in storage.
        crl_copy: None,
        // A client with an unknown certificate may still authenticate with a token.
        client_auth: ClientAuth::Request,
        ..ServerFiles::default()
    };

    ServerTls::load_with(files, protocol)
}
