//! Checks whether stored certificates can still be used. If in doubt, they are generated again.

use super::certificate_spec::CertificateSpec;
use rcgen::{KeyPair, PublicKeyData};
use std::net::IpAddr;
use time::{Duration, OffsetDateTime};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

/// Certificates are renewed when they expire within this time.
const RENEW_WITHIN: Duration = Duration::days(30);

/// Whether a CA certificate matches its key and is valid until `until` or longer.
pub(super) fn is_reusable_ca(certificate: &str, key: &str, until: OffsetDateTime) -> bool {
    let verified = read(certificate, |certificate| {
        certificate.is_ca()
            && is_valid_until(certificate, until)
            && certificate.verify_signature(None).is_ok()
            && matches_key(key, certificate)
    });
    verified.unwrap_or(false)
}

/// Whether a certificate is that of a CA with this key. Another CA may have signed it.
pub(super) fn is_ca_with_key(certificate: &str, key: &str) -> bool {
    read(certificate, |certificate| certificate.is_ca() && matches_key(key, certificate)).unwrap_or(false)
}

/// Whether a certificate matches `spec` and its key, is signed by the CA, and does not expire soon.
pub(super) fn is_reusable_certificate(
    certificate: &str,
    key: &str,
    spec: &CertificateSpec,
    authority: &str,
    now: OffsetDateTime,
) -> bool {
    let signed = |certificate: &X509Certificate<'_>| {
        read(authority, |authority| certificate.verify_signature(Some(authority.public_key())).is_ok())
    };
    let verified = read(certificate, |certificate| {
        is_valid_until(certificate, now + RENEW_WITHIN)
            && matches_key(key, certificate)
            && has_subject(certificate, spec)
            && signed(certificate).unwrap_or(false)
    });
    verified.unwrap_or(false)
}

fn read<T>(pem: &str, check: impl FnOnce(&X509Certificate<'_>) -> T) -> Option<T> {
    let block = pintle_x509::pem::blocks(pem.as_bytes()).next()?;
    let (_, certificate) = x509_parser::parse_x509_certificate(&block.bytes).ok()?;
    Some(check(&certificate))
}

fn is_valid_until(certificate: &X509Certificate<'_>, until: OffsetDateTime) -> bool {
    certificate.validity().not_after.timestamp() >= until.unix_timestamp()
}

fn matches_key(key: &str, certificate: &X509Certificate<'_>) -> bool {
    KeyPair::from_pem(key).is_ok_and(|key| key.subject_public_key_info() == certificate.public_key().raw)
}

/// Whether the certificate has the subject and all alternative names of `spec`.
fn has_subject(certificate: &X509Certificate<'_>, spec: &CertificateSpec) -> bool {
    let subject = certificate.subject();
    let name = subject.iter_common_name().next().and_then(|name| name.as_str().ok());
    let organization = subject.iter_organization().next().and_then(|name| name.as_str().ok());

    let alternatives = certificate.subject_alternative_name().ok().flatten();
    let alternatives = alternatives.map_or(&[][..], |found| found.value.general_names.as_slice());
    let has_name = |name: &&'static str| alternatives.contains(&GeneralName::DNSName(name));
    let has_address = |address: &IpAddr| match address {
        IpAddr::V4(address) => alternatives.contains(&GeneralName::IPAddress(&address.octets())),
        IpAddr::V6(address) => alternatives.contains(&GeneralName::IPAddress(&address.octets())),
    };

    name == Some(spec.common_name.as_str())
        && organization == spec.organization
        && spec.names.iter().all(has_name)
        && spec.addresses.iter().all(has_address)
}
