//! Certificate requests (PKCS #10): syntax and signature.

use pintle_meta::field::go_quote;
use pintle_meta::url::Url;
use pintle_x509::{AltNames, Certificate, CertificateRequest, is_domain, pem};

/// Parses a request in PEM, as signers do. The signature is not verified.
///
/// See upstream: certificates.ParseCSR
///
/// # Errors
/// kube-apiserver's words.
pub fn parse_certificate_request(text: &[u8]) -> Result<CertificateRequest, String> {
    let block = pem::blocks(text).next().filter(|block| block.label == "CERTIFICATE REQUEST");
    let block = block.ok_or("PEM block type must be CERTIFICATE REQUEST")?;

    let request = CertificateRequest::parse(&block.bytes).map_err(|error| error.to_string())?;
    check_uris(&request.names)?;
    Ok(request)
}

/// Validates a request in PEM.
///
/// # Errors
/// kube-apiserver's words.
pub(super) fn check(text: &[u8]) -> Result<(), String> {
    parse_certificate_request(text)?.check_signature().map_err(|error| error.to_string())
}

/// Parses a request in DER; `None` if Go rejects it. The signature is not verified.
pub(super) fn parse_request_der(der: &[u8]) -> Option<CertificateRequest> {
    let request = CertificateRequest::parse(der).ok()?;
    check_uris(&request.names).ok()?;
    Some(request)
}

/// Parses a certificate in DER; `None` if Go rejects it.
pub(super) fn parse_certificate_der(der: &[u8]) -> Option<Certificate> {
    let certificate = Certificate::parse(der).ok()?;
    if let Some(names) = &certificate.extensions.names {
        check_uris(names).ok()?;
    }
    Some(certificate)
}

/// Checks the URIs of a request or a certificate.
///
/// See upstream: x509.parseSANExtension
pub(super) fn check_uris(names: &AltNames) -> Result<(), String> {
    for uri in &names.uris {
        let invalid = |reason: &str| format!("x509: cannot parse URI {}: {reason}", go_quote(uri));
        let url = Url::parse(uri).map_err(|error| invalid(&error))?;
        if !is_domain(&url.host) {
            return Err(invalid("invalid domain"));
        }
    }
    Ok(())
}
