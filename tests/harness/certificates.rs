//! Issues certificates for members and clients, and serves TLS with them.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, ExtendedKeyUsagePurpose,
    IsCa, KeyPair,
};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::path::Path;
use std::sync::Arc;
use tokio_rustls::TlsAcceptor;

/// Writes a new CA certificate (`ca.crt`) and, signed by it, a certificate with its key for each of these
/// hosts.
pub fn issue(directory: &Path, hosts: &[&str]) {
    let authority = authority(directory);
    for host in hosts {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned(), format!("{host}.local")]).unwrap();
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        write(directory, host, &params, &authority);
    }
}

/// Server side of TLS, with the certificate that [`issue`] has written for this host.
pub fn acceptor(directory: &Path, host: &str) -> TlsAcceptor {
    let certificate = CertificateDer::from_pem_file(directory.join(format!("{host}.crt"))).unwrap();
    let key = PrivateKeyDer::from_pem_file(directory.join(format!("{host}.key"))).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = builder.unwrap().with_no_client_auth().with_single_cert(vec![certificate], key).unwrap();
    TlsAcceptor::from(Arc::new(config))
}

/// Writes a new CA certificate (`ca.crt`) and, signed by it, client certificates with their keys: file name,
/// user and group.
pub fn issue_clients(directory: &Path, clients: &[(&str, &str, &str)]) {
    let authority = authority(directory);
    for (name, user, group) in clients {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::OrganizationName, *group);
        params.distinguished_name.push(DnType::CommonName, *user);
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        write(directory, name, &params, &authority);
    }
}

fn authority(directory: &Path) -> CertifiedIssuer<'static, KeyPair> {
    let mut params = CertificateParams::new([]).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    std::fs::write(directory.join("ca.crt"), authority.pem()).unwrap();
    authority
}

fn write(
    directory: &Path,
    name: &str,
    params: &CertificateParams,
    authority: &CertifiedIssuer<'static, KeyPair>,
) {
    let key = KeyPair::generate().unwrap();
    let certificate = params.signed_by(&key, authority).unwrap();
    std::fs::write(directory.join(format!("{name}.crt")), certificate.pem()).unwrap();
    std::fs::write(directory.join(format!("{name}.key")), key.serialize_pem()).unwrap();
}
