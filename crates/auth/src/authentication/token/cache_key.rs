//! Keys of cached tokens: message authentication codes with a random secret, so that tokens are not kept in
//! memory, and a client can't choose tokens whose keys collide.
//!
//! It must be a hash such as HMAC-SHA256. With the faster tag of a cipher, whoever reads the secret from
//! memory could forge a token with the key of another user's.
//!
//! Upstream: cache.keyFunc

use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;

/// Key of a token for certain audiences.
pub(in crate::authentication) type CacheKey = pintle_identity::TokenHash;

/// Secret of one cache. `Debug` prints only its algorithm.
#[derive(Debug)]
pub(in crate::authentication) struct CacheSecret(hmac::Key);

impl Default for CacheSecret {
    fn default() -> CacheSecret {
        let secret = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new());
        CacheSecret(secret.expect("the system has random numbers"))
    }
}

impl CacheSecret {
    /// Key of a token. Lengths separate the texts, so that different ones never give the same input.
    pub(in crate::authentication) fn key(&self, token: &str, audiences: &[String]) -> CacheKey {
        let mut context = hmac::Context::with_key(&self.0);
        for text in std::iter::once(token).chain(audiences.iter().map(String::as_str)) {
            context.update(&text.len().to_be_bytes());
            context.update(text.as_bytes());
        }

        context.sign().as_ref().try_into().expect("HMAC-SHA256 has 32 bytes")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn key_depends_on_token_and_audiences() {
        let secret = CacheSecret::default();
        let key = |token: &str, audiences: &[&str]| {
            secret.key(token, &audiences.iter().map(ToString::to_string).collect::<Vec<_>>())
        };
        let inputs: [(&str, &[&str]); 6] = [
            ("ab", &[]),
            ("a", &["b"]),
            ("a", &["b", "c"]),
            ("a", &["bc"]),
            ("a", &["c", "b"]),
            ("", &["ab"]),
        ];

        let keys: BTreeSet<CacheKey> =
            inputs.iter().map(|(token, audiences)| key(token, audiences)).collect();
        assert_eq!(keys.len(), inputs.len());
        assert_ne!(key("a", &[]), CacheSecret::default().key("a", &[]));
    }

    #[test]
    fn key_depends_on_each_byte_and_on_the_length_of_a_token() {
        let secret = CacheSecret::default();
        let token = "a".repeat(300);

        let mut tokens = vec![token.clone(), format!("{token}\0")];
        for at in 0..token.len() {
            tokens.push(format!("{}b{}", &token[..at], &token[at + 1..]));
            tokens.push(token[..at].to_owned());
        }

        let keys: BTreeSet<CacheKey> = tokens.iter().map(|token| secret.key(token, &[])).collect();
        assert_eq!(keys.len(), tokens.len());
        assert_eq!(secret.key(&token, &[]), secret.key(&token, &[]));
    }
}
