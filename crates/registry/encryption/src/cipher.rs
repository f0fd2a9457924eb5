//! Ciphers, and the layout of what they store after the prefix of their provider. They zero their keys on
//! drop.
//!
//! ```text
//! AES-CBC    IV (16) | blocks with PKCS#7 padding
//! AES-GCM    nonce (12) | ciphertext | tag (16)      the storage key is the additional data
//! secretbox  nonce (24) | tag (16) | ciphertext
//! seed       info (32) | as AES-GCM, with the key HKDF-Expand(SHA-256, seed, info)
//! ```

use aws_lc_rs::aead::{self, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::cipher::{
    self as block, AES_CBC_IV_LEN, DecryptionContext, EncryptionContext, PaddedBlockDecryptingKey,
    PaddedBlockEncryptingKey, UnboundCipherKey,
};
use aws_lc_rs::error::Unspecified;
use aws_lc_rs::hkdf::{HKDF_SHA256, Prk};
use crypto_secretbox::aead::Aead;
use crypto_secretbox::{KeyInit, XSalsa20Poly1305};
use pintle_schema::protobuf::MAGIC;
use std::ops::RangeInclusive;
use zeroize::Zeroizing;

/// Length of a new seed, in bytes.
pub(crate) const SEED_LEN: usize = 32;
/// Lengths of seeds that are read. aws-lc takes no longer ones, and no API server makes them.
const SEED_LENS: RangeInclusive<usize> = SEED_LEN..=64;
const INFO_LEN: usize = 32;
const SECRETBOX_NONCE_LEN: usize = 24;

/// Cipher with its key. Constructors fail for a key of the wrong length.
pub(crate) enum Cipher {
    Cbc {
        encrypting: Box<PaddedBlockEncryptingKey>,
        decrypting: Box<PaddedBlockDecryptingKey>,
    },
    Gcm(LessSafeKey),
    Secretbox(XSalsa20Poly1305),
    /// Each value has a key of its own, so that random nonces never repeat.
    Seed(Prk),
}

impl Cipher {
    pub(crate) fn cbc(secret: &[u8]) -> Result<Cipher, Unspecified> {
        let algorithm = match secret.len() {
            16 => &block::AES_128,
            24 => &block::AES_192,
            _ => &block::AES_256,
        };
        let encrypting = PaddedBlockEncryptingKey::cbc_pkcs7(UnboundCipherKey::new(algorithm, secret)?)?;
        let decrypting = PaddedBlockDecryptingKey::cbc_pkcs7(UnboundCipherKey::new(algorithm, secret)?)?;

        Ok(Cipher::Cbc { encrypting: Box::new(encrypting), decrypting: Box::new(decrypting) })
    }

    pub(crate) fn gcm(secret: &[u8]) -> Result<Cipher, Unspecified> {
        let algorithm = match secret.len() {
            16 => &aead::AES_128_GCM,
            24 => &aead::AES_192_GCM,
            _ => &aead::AES_256_GCM,
        };
        Ok(Cipher::Gcm(LessSafeKey::new(UnboundKey::new(algorithm, secret)?)))
    }

    pub(crate) fn secretbox(secret: &[u8]) -> Result<Cipher, Unspecified> {
        XSalsa20Poly1305::new_from_slice(secret).map(Cipher::Secretbox).map_err(|_| Unspecified)
    }

    /// Upstream: aes.NewHKDFExtendedNonceGCMTransformer
    pub(crate) fn seed(seed: &[u8]) -> Result<Cipher, Unspecified> {
        if !SEED_LENS.contains(&seed.len()) {
            return Err(Unspecified);
        }
        Ok(Cipher::Seed(Prk::new_less_safe(HKDF_SHA256, seed)))
    }

    /// `prefix`, followed by the encrypted value of the storage key `key`.
    pub(crate) fn encrypt(&self, prefix: &[u8], key: &[u8], value: &[u8]) -> Result<Vec<u8>, Unspecified> {
        match self {
            Cipher::Cbc { encrypting, .. } => {
                let iv: [u8; AES_CBC_IV_LEN] = random()?;
                let mut blocks = Vec::with_capacity(value.len() + AES_CBC_IV_LEN);
                blocks.extend_from_slice(value);
                encrypting.less_safe_encrypt(&mut blocks, EncryptionContext::Iv128(iv.into()))?;
                Ok([prefix, iv.as_slice(), blocks.as_slice()].concat())
            }
            Cipher::Gcm(gcm) => {
                let nonce: [u8; NONCE_LEN] = random()?;
                let mut text = value.to_vec();
                let unique = Nonce::assume_unique_for_key(nonce);
                let tag = gcm.seal_in_place_separate_tag(unique, Aad::from(key), &mut text)?;
                Ok([prefix, nonce.as_slice(), text.as_slice(), tag.as_ref()].concat())
            }
            Cipher::Secretbox(secretbox) => {
                let nonce: [u8; SECRETBOX_NONCE_LEN] = random()?;
                let sealed = secretbox.encrypt(&nonce.into(), value).map_err(|_| Unspecified)?;
                Ok([prefix, nonce.as_slice(), sealed.as_slice()].concat())
            }
            Cipher::Seed(seed) => {
                let info: [u8; INFO_LEN] = random()?;
                derive(seed, &info)?.encrypt(&[prefix, info.as_slice()].concat(), key, value)
            }
        }
    }

    /// The value of the storage key `key`. Fails if another key has encrypted `data`, or if it is damaged.
    pub(crate) fn decrypt(&self, key: &[u8], data: &[u8]) -> Result<Vec<u8>, Unspecified> {
        match self {
            Cipher::Cbc { decrypting, .. } => decrypt_cbc(decrypting, data),
            Cipher::Gcm(gcm) => {
                let (nonce, sealed) = data.split_first_chunk::<NONCE_LEN>().ok_or(Unspecified)?;
                let nonce = Nonce::assume_unique_for_key(*nonce);
                let mut value = sealed.to_vec();
                let length = gcm.open_in_place(nonce, Aad::from(key), &mut value)?.len();
                value.truncate(length);
                Ok(value)
            }
            Cipher::Secretbox(secretbox) => {
                let (nonce, sealed) = data.split_first_chunk::<SECRETBOX_NONCE_LEN>().ok_or(Unspecified)?;
                secretbox.decrypt(&(*nonce).into(), sealed).map_err(|_| Unspecified)
            }
            Cipher::Seed(seed) => {
                let (info, sealed) = data.split_first_chunk::<INFO_LEN>().ok_or(Unspecified)?;
                derive(seed, info)?.decrypt(key, sealed)
            }
        }
    }
}

fn decrypt_cbc(cbc: &PaddedBlockDecryptingKey, data: &[u8]) -> Result<Vec<u8>, Unspecified> {
    let (iv, blocks) = data.split_first_chunk::<AES_CBC_IV_LEN>().ok_or(Unspecified)?;
    let mut value = blocks.to_vec();
    let length = cbc.decrypt(&mut value, DecryptionContext::Iv128((*iv).into()))?.len();
    value.truncate(length);

    // CBC authenticates nothing: with a wrong key, one value in 256 has a valid padding.
    if !looks_like_an_object(&value) {
        return Err(Unspecified);
    }
    Ok(value)
}

/// Whether a value has the form of one of kube-apiserver's storage encodings.
pub(crate) fn looks_like_an_object(value: &[u8]) -> bool {
    const SELF_DESCRIBED_CBOR: &[u8] = b"\xd9\xd9\xf7";

    let is_json = value.starts_with(b"{\"") && value.trim_ascii_end().ends_with(b"}");
    is_json || value.starts_with(MAGIC) || value.starts_with(SELF_DESCRIBED_CBOR)
}

fn derive(seed: &Prk, info: &[u8]) -> Result<Cipher, Unspecified> {
    let mut secret = Zeroizing::new([0; 32]);
    seed.expand(&[info], HKDF_SHA256)?.fill(secret.as_mut_slice())?;
    Cipher::gcm(secret.as_slice())
}

fn random<const N: usize>() -> Result<[u8; N], Unspecified> {
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &[u8] = b"/registry/secrets/default/a";
    /// One block, so that CBC pads it with another.
    const VALUE: &[u8] = br#"{"a":"12345678"}"#;

    fn ciphers(secret: [u8; 32]) -> [Cipher; 4] {
        [Cipher::cbc, Cipher::gcm, Cipher::secretbox, Cipher::seed].map(|new| new(&secret).unwrap())
    }

    #[test]
    fn value_is_encrypted_differently_each_time() {
        for cipher in ciphers([1; 32]) {
            let first = cipher.encrypt(b"", KEY, VALUE).unwrap();
            let second = cipher.encrypt(b"", KEY, VALUE).unwrap();

            assert_ne!(first, second);
            assert_eq!(cipher.decrypt(KEY, &first).unwrap(), VALUE);
        }
    }

    #[test]
    fn truncated_values_are_rejected() {
        for cipher in ciphers([1; 32]) {
            let data = cipher.encrypt(b"", KEY, VALUE).unwrap();
            for length in 0..data.len() {
                assert!(cipher.decrypt(KEY, &data[..length]).is_err(), "{length}");
            }
        }
    }

    #[test]
    fn wrong_key_is_noticed_although_the_padding_is_valid() {
        let cbc = Cipher::cbc(&[1; 32]).unwrap();
        let garbage = cbc.encrypt(b"", KEY, b"what a wrong key yields").unwrap();

        assert!(cbc.decrypt(KEY, &garbage).is_err());
    }

    #[test]
    fn gcm_value_belongs_to_its_storage_key() {
        let [_, gcm, _, seed] = ciphers([1; 32]);
        for cipher in [gcm, seed] {
            let data = cipher.encrypt(b"", KEY, VALUE).unwrap();
            assert!(cipher.decrypt(b"/registry/secrets/default/b", &data).is_err());
        }
    }

    #[test]
    fn keys_of_other_lengths_are_rejected() {
        for new in [Cipher::cbc, Cipher::gcm, Cipher::secretbox, Cipher::seed] {
            for length in [0, 20, 65] {
                assert!(new(&vec![1; length]).is_err(), "{length}");
            }
        }
    }
}
