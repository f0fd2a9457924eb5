//! Contents of certificates, for people.

use pintle_x509::{Certificate, CertificateFile};
use std::net::IpAddr;
use x509_parser::prelude::FromDer;
use x509_parser::x509::X509Name;

/// Contents of one certificate.
#[derive(Debug)]
pub struct CertificateInfo {
    /// Subject: `O=system:masters, CN=kubernetes-admin`.
    pub subject: String,
    /// Common name of the subject.
    pub common_name: String,
    /// Subject of the CA that signed it.
    pub issuer: String,
    /// Whether it is a CA.
    pub is_authority: bool,
    /// Unix time in seconds from which on it is valid.
    pub not_before: i64,
    /// Unix time in seconds at which it expires.
    pub not_after: i64,
    /// IP addresses of a server.
    pub addresses: Vec<IpAddr>,
}

/// Certificates of a PEM file, in order. Private keys in it are skipped.
///
/// # Errors
/// If the file contains no certificate, or one that can't be parsed.
pub fn certificates(pem: &[u8]) -> Result<Vec<CertificateInfo>, String> {
    CertificateFile::whole(pem).map_err(|error| error.to_string())?.iter().map(info).collect()
}

/// Whether one of the CAs in `authorities` has signed the first certificate in `chain`. Both are in PEM.
pub fn is_signed_by(chain: &str, authorities: &str) -> bool {
    let Ok(chain) = CertificateFile::chain(chain.as_bytes()) else { return false };
    let Ok(authorities) = CertificateFile::bundle(authorities.as_bytes()) else { return false };
    authorities
        .certificates
        .iter()
        .any(|authority| chain.certificates[0].check_signature(&authority.key).is_ok())
}

fn info(certificate: &Certificate) -> Result<CertificateInfo, String> {
    let extensions = &certificate.extensions;
    Ok(CertificateInfo {
        subject: name(&certificate.subject_der)?,
        common_name: certificate.subject.common_name.clone(),
        issuer: name(&certificate.issuer_der)?,
        is_authority: extensions.basic_constraints.is_some_and(|constraints| constraints.is_ca),
        not_before: certificate.not_before,
        not_after: certificate.not_after,
        addresses: extensions.names.as_ref().map(|names| names.addresses.clone()).unwrap_or_default(),
    })
}

/// Text of a subject or an issuer, with the usual abbreviations.
fn name(der: &[u8]) -> Result<String, String> {
    let (_, name) = X509Name::from_der(der).map_err(|error| format!("invalid certificate: {error}"))?;
    Ok(printable(&name.to_string()))
}

/// A name may contain characters that control a terminal.
fn printable(name: &str) -> String {
    name.chars().map(|letter| if letter.is_control() { '?' } else { letter }).collect()
}
