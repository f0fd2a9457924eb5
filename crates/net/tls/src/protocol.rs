//! TLS versions, cipher suites and key exchanges.

use crate::TlsError;
use rustls::SupportedProtocolVersion;
use rustls::crypto::{CryptoProvider, SupportedKxGroup, aws_lc_rs};
use rustls::version::{TLS12, TLS13};

/// TLS versions, cipher suites and key exchanges of a server.
#[derive(Clone, Debug, Default)]
pub struct TlsProtocol {
    /// TLS versions.
    pub versions: TlsVersions,
    /// Cipher suites for TLS 1.2, by IANA name. All if empty. Those for TLS 1.3 cannot be configured.
    pub cipher_suites: Vec<String>,
    /// Key exchanges by IANA number, in any order. The default ones if empty.
    pub key_exchanges: Vec<u16>,
    /// Whether only HTTP/1.1 is offered to clients (ALPN).
    pub disable_http2: bool,
}

/// TLS versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TlsVersions {
    /// TLS 1.2 and 1.3.
    #[default]
    All,
    /// Only TLS 1.2.
    Only12,
    /// Only TLS 1.3.
    Only13,
}

impl TlsProtocol {
    pub(crate) fn versions(&self) -> Vec<&'static SupportedProtocolVersion> {
        match self.versions {
            TlsVersions::All => vec![&TLS13, &TLS12],
            TlsVersions::Only12 => vec![&TLS12],
            TlsVersions::Only13 => vec![&TLS13],
        }
    }

    /// ALPN names, the preferred one first.
    pub(crate) fn application_protocols(&self) -> Vec<Vec<u8>> {
        if self.disable_http2 {
            vec![b"http/1.1".to_vec()]
        } else {
            vec![b"h2".to_vec(), b"http/1.1".to_vec()]
        }
    }

    /// Crypto provider with the configured cipher suites and key exchanges.
    ///
    /// # Errors
    /// If one of them is not supported.
    pub(crate) fn provider(&self) -> Result<CryptoProvider, TlsError> {
        let mut provider = aws_lc_rs::default_provider();
        if !self.key_exchanges.is_empty() {
            let groups = self.key_exchanges.iter().copied().map(key_exchange);
            provider.kx_groups = groups.collect::<Result<_, _>>()?;
        }

        if self.cipher_suites.is_empty() {
            return Ok(provider);
        }

        let (tls13, tls12): (Vec<_>, Vec<_>) =
            provider.cipher_suites.into_iter().partition(|suite| suite.tls13().is_some());
        provider.cipher_suites = tls13;
        for name in &self.cipher_suites {
            let suite = tls12.iter().find(|suite| suite.suite().as_str() == Some(name));
            let suite = suite.ok_or_else(|| {
                let known: Vec<_> = tls12.iter().filter_map(|suite| suite.suite().as_str()).collect();
                TlsError::Config(format!(
                    "cipher suite {name} is not supported; supported are {}",
                    known.join(", ")
                ))
            })?;
            provider.cipher_suites.push(*suite);
        }
        Ok(provider)
    }
}

fn key_exchange(number: u16) -> Result<&'static dyn SupportedKxGroup, TlsError> {
    let found = aws_lc_rs::ALL_KX_GROUPS.iter().find(|group| u16::from(group.name()) == number);
    found.copied().ok_or_else(|| TlsError::Config(format!("key exchange {number} is not supported")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_named_cipher_suites_are_offered_for_tls_12() {
        let offered = |names: &[&str]| {
            let cipher_suites = names.iter().map(ToString::to_string).collect();
            let provider = TlsProtocol { cipher_suites, ..TlsProtocol::default() }.provider();
            provider.map(|provider| {
                let old = provider.cipher_suites.iter().filter(|suite| suite.tls13().is_none());
                old.filter_map(|suite| suite.suite().as_str()).collect::<Vec<_>>()
            })
        };

        let name = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";
        assert!(offered(&[]).unwrap().len() > 1);
        assert_eq!(offered(&[name]).unwrap(), [name]);

        let error = offered(&[name, "TLS_RSA_WITH_RC4_128_SHA"]).unwrap_err().to_string();
        assert!(error.contains("TLS_RSA_WITH_RC4_128_SHA is not supported"), "{error}");
    }
}
