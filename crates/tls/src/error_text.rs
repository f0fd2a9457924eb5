//! TLS errors with Go's texts, for which operators search.

use crate::invalid_certificate::InvalidCertificate;
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};
use std::error::Error as StdError;
use std::io;

/// Names of alerts in Go's `crypto/tls`.
const ALERTS: [(AlertDescription, &str); 16] = [
    (AlertDescription::HandshakeFailure, "handshake failure"),
    (AlertDescription::BadCertificate, "bad certificate"),
    (AlertDescription::UnsupportedCertificate, "unsupported certificate"),
    (AlertDescription::CertificateRevoked, "revoked certificate"),
    (AlertDescription::CertificateExpired, "expired certificate"),
    (AlertDescription::CertificateUnknown, "unknown certificate"),
    (AlertDescription::IllegalParameter, "illegal parameter"),
    (AlertDescription::UnknownCA, "unknown certificate authority"),
    (AlertDescription::AccessDenied, "access denied"),
    (AlertDescription::DecryptError, "error decrypting message"),
    (AlertDescription::ProtocolVersion, "protocol version not supported"),
    (AlertDescription::InsufficientSecurity, "insufficient security level"),
    (AlertDescription::InternalError, "internal error"),
    (AlertDescription::UnrecognisedName, "unrecognized name"),
    (AlertDescription::CertificateRequired, "certificate required"),
    (AlertDescription::NoApplicationProtocol, "no application protocol"),
];

/// Why one side of a handshake does not trust the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrustError {
    /// The other side requires a client certificate.
    CertificateRequired,
    /// The other side does not know the CA of this side's certificate.
    UntrustedByPeer,
    /// This side does not know the CA of the other side's certificate.
    UntrustedPeer,
}

impl TrustError {
    /// The reason of a connection error; `None` if it has another one.
    pub fn of(error: &(dyn StdError + 'static)) -> Option<TrustError> {
        let error = find::<Error>(error).or_else(|| find::<WithGoText>(error).map(|wrapper| &wrapper.0))?;
        match error {
            Error::AlertReceived(AlertDescription::CertificateRequired) => {
                Some(TrustError::CertificateRequired)
            }
            Error::AlertReceived(AlertDescription::UnknownCA) => Some(TrustError::UntrustedByPeer),
            Error::InvalidCertificate(CertificateError::UnknownIssuer) => Some(TrustError::UntrustedPeer),
            Error::InvalidCertificate(CertificateError::Other(other))
                if matches!(
                    other.0.downcast_ref::<InvalidCertificate>(),
                    Some(InvalidCertificate::UnknownAuthority { .. })
                ) =>
            {
                Some(TrustError::UntrustedPeer)
            }
            _ => None,
        }
    }
}

/// It has no source, because callers that print the sources of an error would add the text of rustls.
#[derive(Debug, thiserror::Error)]
#[error("{}", go_text(.0))]
struct WithGoText(Error);

/// Gives a TLS error Go's text, and leaves other errors as they are.
pub(crate) fn with_go_text(error: io::Error) -> io::Error {
    let Some(tls) = find::<Error>(&error).cloned() else { return error };
    io::Error::new(error.kind(), WithGoText(tls))
}

/// Go's text for a connection error; `None` if it is not a TLS error.
pub fn tls_error_text(error: &(dyn StdError + 'static)) -> Option<String> {
    find::<Error>(error).map(go_text)
}

/// The first error of this type among `error` and its sources.
fn find<'a, E: StdError + 'static>(error: &'a (dyn StdError + 'static)) -> Option<&'a E> {
    let mut next = Some(error);
    while let Some(error) = next {
        // The source of an `io::Error` is the source of the error that it wraps, so check the wrapped one first.
        let wrapped = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        let found =
            error.downcast_ref::<E>().or_else(|| wrapped.and_then(|wrapped| wrapped.downcast_ref::<E>()));
        if found.is_some() {
            return found;
        }
        next = error.source();
    }
    None
}

fn go_text(error: &Error) -> String {
    let seconds = |time: &rustls::pki_types::UnixTime| i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
    let invalid = match error {
        Error::AlertReceived(alert) => {
            let known = ALERTS.iter().find(|(known, _)| known == alert);
            return known.map_or_else(|| error.to_string(), |(_, name)| format!("remote error: tls: {name}"));
        }
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            return "tls: first record does not look like a TLS handshake".to_owned();
        }
        Error::InvalidCertificate(CertificateError::ExpiredContext { time, not_after }) => {
            InvalidCertificate::Expired { now: seconds(time), not_after: seconds(not_after) }.to_string()
        }
        Error::InvalidCertificate(CertificateError::NotValidYetContext { time, not_before }) => {
            InvalidCertificate::NotYetValid { now: seconds(time), not_before: seconds(not_before) }
                .to_string()
        }
        Error::InvalidCertificate(CertificateError::UnknownIssuer) => {
            InvalidCertificate::UnknownAuthority { hint: None }.to_string()
        }
        Error::InvalidCertificate(CertificateError::Revoked) => InvalidCertificate::Revoked.to_string(),
        Error::InvalidCertificate(CertificateError::Other(other)) => other.0.to_string(),
        other => return format!("tls: {other}"),
    };
    format!("tls: failed to verify certificate: {invalid}")
}
