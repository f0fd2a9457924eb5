//! Parsed certificates. [`Certificate::parse`] rejects those that Go cannot parse.

use crate::invalid_certificate::InvalidCertificate;
use pintle_x509::Subject;
use rustls::pki_types::CertificateDer;
use std::time::Duration;

/// Object identifier of the extended key usage that allows all purposes.
const ANY_USAGE: &str = "2.5.29.37.0";

/// Extended key usage for which a certificate is verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Client certificate.
    ClientAuth,
    /// Server certificate.
    ServerAuth,
}

/// X.509 certificate.
#[derive(Clone, Debug)]
pub struct Certificate {
    pub(crate) der: CertificateDer<'static>,
    pub(crate) parsed: pintle_x509::Certificate,
}

impl Certificate {
    /// Parses a certificate.
    ///
    /// # Errors
    /// [`InvalidCertificate::Malformed`].
    pub fn parse(der: CertificateDer<'static>) -> Result<Certificate, InvalidCertificate> {
        let parsed = pintle_x509::Certificate::parse(&der);
        let parsed = parsed.map_err(|error| InvalidCertificate::Malformed(error.to_string()))?;
        Ok(Certificate { der, parsed })
    }

    pub(crate) fn new(parsed: pintle_x509::Certificate) -> Certificate {
        Certificate { der: parsed.der.clone().into(), parsed }
    }

    /// The certificate in DER.
    pub fn der(&self) -> &CertificateDer<'static> {
        &self.der
    }

    /// Subject of the certificate.
    pub fn subject(&self) -> &Subject {
        &self.parsed.subject
    }

    /// Unix time in seconds at which the certificate expires.
    pub fn not_after(&self) -> i64 {
        self.parsed.not_after
    }

    /// Checks that the certificate is valid at `now`, a Unix time.
    pub(crate) fn check_time(&self, now: Duration) -> Result<(), InvalidCertificate> {
        let pintle_x509::Certificate { not_before, not_after, .. } = self.parsed;
        let seconds = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        if seconds < not_before {
            return Err(InvalidCertificate::NotYetValid { now: seconds, not_before });
        }
        if seconds > not_after || (seconds == not_after && now.subsec_nanos() > 0) {
            return Err(InvalidCertificate::Expired { now: seconds, not_after });
        }
        Ok(())
    }

    /// Whether the extended key usage allows this purpose. Without the extension, all purposes are allowed.
    pub(crate) fn allows(&self, purpose: Purpose) -> bool {
        let wanted = match purpose {
            Purpose::ServerAuth => "1.3.6.1.5.5.7.3.1",
            Purpose::ClientAuth => "1.3.6.1.5.5.7.3.2",
        };
        let usages = &self.parsed.extensions.usages;
        usages.is_empty() || usages.iter().any(|usage| usage == wanted || usage == ANY_USAGE)
    }
}
