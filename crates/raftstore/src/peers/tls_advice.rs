//! Adds the responsible flags to TLS errors. The rejected member must log the cause, because the other one can't
//! identify it.

use super::PeerTls;
use pintle_storage::dial::error_chain;
use pintle_tls::TrustError;
use std::error::Error;

/// Explains TLS errors of this member's connections.
#[derive(Clone, Copy, Debug)]
pub(super) struct TlsAdvice {
    /// Whether the member uses TLS without a client certificate.
    lacks_certificate: bool,
}

impl TlsAdvice {
    pub(super) fn new(tls: &PeerTls) -> TlsAdvice {
        TlsAdvice { lacks_certificate: *tls != PeerTls::default() && tls.certificate.is_none() }
    }

    /// Returns the error of a lost connection with advice. In TLS 1.3 a server rejects a client only after the
    /// handshake, and the reason is lost if the client is sending at that time.
    pub(super) fn explain_broken(self, error: &(dyn Error + 'static)) -> String {
        let text = pintle_tls::tls_error_text(error).unwrap_or_else(|| error_chain(error));

        if self.lacks_certificate && TrustError::of(error).is_none() {
            return format!(
                "this member has no client certificate: set --peer-cert-file and --peer-key-file if others require \
                 one ({text})"
            );
        }
        with_advice(error, text)
    }
}

/// Adds advice to the `text` of a connection's error, if a certificate was not trusted.
pub(super) fn with_advice(error: &(dyn Error + 'static), text: String) -> String {
    let advice = match TrustError::of(error) {
        None => return text,
        Some(TrustError::CertificateRequired) => {
            "it requires a client certificate: set --peer-cert-file and --peer-key-file"
        }
        Some(TrustError::UntrustedByPeer) => {
            "it does not trust this member's certificate: both need the same CA (--peer-trusted-ca-file)"
        }
        Some(TrustError::UntrustedPeer) => {
            "its certificate was issued by another CA than --peer-trusted-ca-file"
        }
    };
    format!("{advice} ({text})")
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::AlertDescription;
    use std::io;

    #[test]
    fn names_the_flags_for_a_rejected_certificate() {
        let advice = |certificate: Option<&str>| {
            let file = |path: &str| pintle_tls::Pem::File(path.into());
            TlsAdvice::new(&PeerTls {
                ca: Some(file("ca.crt")),
                certificate: certificate.map(file),
                key: None,
            })
        };

        let alert = io::Error::other(rustls::Error::AlertReceived(AlertDescription::CertificateRequired));
        assert!(advice(None).explain_broken(&alert).contains("requires a client certificate"));

        let broken = io::Error::other("broken pipe");
        assert!(advice(None).explain_broken(&broken).contains("--peer-cert-file"));
        assert_eq!(advice(Some("member.crt")).explain_broken(&broken), "broken pipe");
        assert_eq!(TlsAdvice::new(&PeerTls::default()).explain_broken(&broken), "broken pipe");
    }
}
