//! Keys of cached tokens: message authentication codes with a random secret, so that tokens are not kept in
//! memory, and a client can't choose tokens whose keys collide.
//!
//! The code is the tag of AES-GCM-SIV (RFC 8452), which costs a fraction of HMAC-SHA256. Unlike that of
//! AES-GCM, it is a pseudorandom function of the input also if the nonce is always the same. It is no
//! one-way hash: an attacker who has the secret can make keys collide, so it is as sensitive as a signing key.
//!
//! Upstream: cache.keyFunc

use aws_lc_rs::aead::{AES_256_GCM_SIV, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::rand;

/// Key of a token for certain audiences.
pub(in crate::authentication) type CacheKey = [u8; 16];

/// Secret of one cache. `Debug` prints only its algorithm.
#[derive(Debug)]
pub(in crate::authentication) struct CacheSecret(LessSafeKey);

impl Default for CacheSecret {
    fn default() -> CacheSecret {
        let mut secret = [0; 32];
        rand::fill(&mut secret).expect("the system has random numbers");

        let key = UnboundKey::new(&AES_256_GCM_SIV, &secret).expect("the secret has 256 bits");
        CacheSecret(LessSafeKey::new(key))
    }
}

impl CacheSecret {
    /// Key of a token. Lengths separate the audiences, so that different ones never give the same input.
    pub(in crate::authentication) fn key(&self, token: &str, audiences: &[String]) -> CacheKey {
        let length = audiences.iter().map(|audience| size_of::<usize>() + audience.len()).sum();
        let mut message = Vec::with_capacity(length);
        for audience in audiences {
            message.extend_from_slice(&audience.len().to_be_bytes());
            message.extend_from_slice(audience.as_bytes());
        }

        let nonce = Nonce::assume_unique_for_key([0; NONCE_LEN]);
        let tag = self.0.seal_in_place_separate_tag(nonce, Aad::from(token), &mut message);
        let tag = tag.expect("requests are far smaller than the limit of 64 GiB");
        tag.as_ref().try_into().expect("the tag has 16 bytes")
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
