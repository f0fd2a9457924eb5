//! Reasons to reject a certificate and other TLS errors, with the texts of Go's `crypto/x509` and `crypto/tls`, for
//! which operators search.

use pintle_x509::SignatureError;
use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage, OtherError};
use std::error::Error as StdError;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Why a certificate was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidCertificate {
    /// It cannot be parsed.
    #[error("{0}")]
    Malformed(String),
    /// It has expired. Times are Unix times in seconds.
    #[error("x509: certificate has expired or is not yet valid: current time {} is after {}", Time(*.now), Time(*.not_after))]
    Expired {
        /// Time of the verification.
        now: i64,
        /// End of the validity.
        not_after: i64,
    },
    /// It is not valid yet. Times are Unix times in seconds.
    #[error("x509: certificate has expired or is not yet valid: current time {} is before {}", Time(*.now), Time(*.not_before))]
    NotYetValid {
        /// Time of the verification.
        now: i64,
        /// Start of the validity.
        not_before: i64,
    },
    /// It or one of its issuers is on a revocation list.
    #[error("x509: certificate is revoked")]
    Revoked,
    /// No chain leads to a trusted CA.
    #[error("x509: certificate signed by unknown authority{}", Hint(.hint))]
    UnknownAuthority {
        /// Why the issuer was rejected, if there is one, and its common name.
        hint: Option<(Box<InvalidCertificate>, String)>,
    },
    /// The issuer is not a CA.
    #[error("x509: invalid signature: parent certificate cannot sign this kind of certificate")]
    NotAnAuthority,
    /// An intermediate certificate is not a CA.
    #[error("x509: certificate is not authorized to sign other certificates")]
    NotAuthorizedToSign,
    /// The signature is wrong.
    #[error("x509: signature verification failure")]
    BadSignature,
    /// The signature algorithm is insecure or not supported, such as MD5 and SHA-1.
    #[error("x509: cannot verify signature: insecure or unsupported algorithm")]
    Algorithm,
    /// The chain is longer than a CA allows.
    #[error("x509: too many intermediates for path length constraint")]
    TooManyIntermediates,
    /// The extended key usage does not match.
    #[error("x509: certificate specifies an incompatible key usage")]
    IncompatibleUsage,
    /// It has an unknown critical extension.
    #[error("x509: unhandled critical extension")]
    UnhandledCriticalExtension,
    /// The name constraints of a CA exclude one of its names.
    #[error("x509: a root or intermediate certificate is not authorized to sign for this name: {0}")]
    Constrained(String),
    /// A CA requires certificate policies.
    #[error("x509: no valid chains built: certificate policies are required, which is not supported")]
    Policies,
    /// Too many signatures would have to be verified.
    #[error("x509: signature check attempts limit reached while verifying certificate chain")]
    SignatureLimit,
    /// It is valid for other names or IP addresses.
    #[error("{0}")]
    Name(String),
}

/// Unix time in seconds, formatted as RFC 3339.
struct Time(i64);

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text =
            OffsetDateTime::from_unix_timestamp(self.0).ok().and_then(|time| time.format(&Rfc3339).ok());
        match text {
            Some(text) => f.write_str(&text),
            None => write!(f, "{} s since 1970", self.0),
        }
    }
}

struct Hint<'a>(&'a Option<(Box<InvalidCertificate>, String)>);

impl fmt::Display for Hint<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some((reason, authority)) = self.0 else { return Ok(()) };
        let reason = reason.to_string();
        write!(
            f,
            " (possibly because of {reason:?} while trying to verify candidate authority certificate {authority:?})"
        )
    }
}

impl From<SignatureError> for InvalidCertificate {
    fn from(error: SignatureError) -> InvalidCertificate {
        match error {
            SignatureError::Wrong(_) => InvalidCertificate::BadSignature,
            _ => InvalidCertificate::Algorithm,
        }
    }
}

/// Selects the matching TLS alert for the other side. [`crate::tls_error_text`] restores the text.
impl From<InvalidCertificate> for rustls::Error {
    fn from(invalid: InvalidCertificate) -> rustls::Error {
        use rustls::CertificateError as Error;
        let at = |seconds: i64| {
            UnixTime::since_unix_epoch(Duration::from_secs(seconds.try_into().unwrap_or_default()))
        };

        rustls::Error::InvalidCertificate(match invalid {
            InvalidCertificate::Expired { now, not_after } => {
                Error::ExpiredContext { time: at(now), not_after: at(not_after) }
            }
            InvalidCertificate::NotYetValid { now, not_before } => {
                Error::NotValidYetContext { time: at(now), not_before: at(not_before) }
            }
            InvalidCertificate::UnknownAuthority { hint: None } => Error::UnknownIssuer,
            InvalidCertificate::Revoked => Error::Revoked,
            other => Error::Other(OtherError(Arc::new(other))),
        })
    }
}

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
