//! Encryption of the archive's files. Each has its own AES-256-GCM key, derived from a random salt.
//!
//! ```text
//! "PINTLEAR" | format u32 | key ID [8] | salt [32] | CRC-32C of these u32 | encrypted content | tag [16]
//! ```
//! Later formats keep this preamble. Its checksum tells damage from a wrong key or a later format. The tag also
//! covers the name of the file, so a file can't stand in for another.

use crate::error::{Damage, Error, Result};
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::{Buf, Bytes};
use std::path::{Path, PathBuf};

const MAGIC: &[u8] = b"PINTLEAR";
/// Version of the files. Add one for each change that an earlier release must not ignore.
pub(crate) const FORMAT: u32 = 1;
/// Version of the segments whose manifest has users. An earlier release would restore them as storage that is open.
pub(crate) const FORMAT_WITH_USERS: u32 = 2;
const KEY_BYTES: usize = 32;
const KEY_ID_BYTES: usize = 8;
const SALT_BYTES: usize = 32;
const PREAMBLE_BYTES: usize = MAGIC.len() + 4 + KEY_ID_BYTES + SALT_BYTES + 4;

/// Keys of an archive. The first encrypts new files, and all decrypt.
pub struct Keys {
    keys: Vec<hmac::Key>,
    /// The file that has them.
    pub(crate) path: Option<PathBuf>,
}

/// Decrypted file.
pub(crate) struct File {
    /// Its salt, which no other file has.
    pub(crate) id: String,
    /// ID of the key that has decrypted it.
    pub(crate) key_id: String,
    /// Size in the bucket, in bytes.
    pub(crate) size: u64,
    pub(crate) content: Bytes,
}

impl Keys {
    /// Text of a file with one new key.
    pub fn generate() -> String {
        STANDARD.encode(random::<KEY_BYTES>()) + "\n"
    }

    /// Reads a file with one key per line: 32 bytes in base64.
    ///
    /// # Errors
    /// [`Error::KeyFile`].
    pub fn read(path: &Path) -> Result<Keys> {
        let unusable = |reason: String| Error::KeyFile { path: path.to_owned(), reason };
        let text = pintle_input::file::read(path).map_err(|error| unusable(error.to_string()))?;
        let keys =
            Keys::parse(&text).ok_or_else(|| unusable("expected keys of 32 bytes in base64".to_owned()))?;
        Ok(Keys { path: Some(path.to_owned()), ..keys })
    }

    /// IDs of the keys, in their order. An ID reveals nothing of its key.
    pub(crate) fn ids(&self) -> Vec<String> {
        self.keys.iter().map(|key| STANDARD.encode(key_id(key))).collect()
    }

    pub(crate) fn parse(text: &str) -> Option<Keys> {
        let mut keys = Vec::new();
        for line in text.split_whitespace() {
            let secret = STANDARD.decode(line).ok().filter(|secret| secret.len() == KEY_BYTES)?;
            keys.push(hmac::Key::new(hmac::HMAC_SHA256, &secret));
        }
        if keys.is_empty() { None } else { Some(Keys { keys, path: None }) }
    }

    /// Returns the ID and the bytes of a new file.
    pub(crate) fn encrypt(&self, name: &str, format: u32, mut content: Vec<u8>) -> (String, Vec<u8>) {
        let key = &self.keys[0];
        let salt = random::<SALT_BYTES>();
        let mut file = [MAGIC, &format.to_le_bytes()[..], &key_id(key)[..], &salt[..]].concat();
        let checksum = crc32c::crc32c(&file);
        file.extend_from_slice(&checksum.to_le_bytes());

        let associated = Aad::from([&file[..], name.as_bytes()].concat());
        let sealed = file_key(key, &salt).seal_in_place_append_tag(nonce(), associated, &mut content);
        sealed.expect("AES-GCM takes 64 GiB, more than any file has");

        file.extend_from_slice(&content);
        (STANDARD.encode(salt), file)
    }

    pub(crate) fn decrypt(&self, name: &str, file: &[u8]) -> Result<File> {
        let Some((preamble, encrypted)) = file.split_at_checked(PREAMBLE_BYTES) else {
            return Err(Damage::new(name, "is cut off").into());
        };
        let (fields, mut checksum) = preamble.split_at(PREAMBLE_BYTES - 4);
        if !fields.starts_with(MAGIC) || crc32c::crc32c(fields) != checksum.get_u32_le() {
            return Err(Damage::new(name, "has a damaged preamble").into());
        }

        let mut fields = &fields[MAGIC.len()..];
        let format = fields.get_u32_le();
        if !(FORMAT..=FORMAT_WITH_USERS).contains(&format) {
            return Err(Error::UnknownFormat { file: name.to_owned(), format });
        }

        let (id, salt) = fields.split_at(KEY_ID_BYTES);
        let key = self.keys.iter().find(|key| key_id(key) == id);
        let key = key.ok_or_else(|| Error::WrongKey(name.to_owned()))?;

        let mut content = encrypted.to_vec();
        let associated = Aad::from([preamble, name.as_bytes()].concat());
        let opened = file_key(key, salt).open_in_place(nonce(), associated, &mut content);
        let length = opened.map_err(|_| Damage::new(name, "is damaged"))?.len();
        content.truncate(length);

        let key_id = STANDARD.encode(id);
        Ok(File { id: STANDARD.encode(salt), key_id, size: file.len() as u64, content: content.into() })
    }
}

/// The text has another length than a salt, so the ID is no part of a file's key.
fn key_id(key: &hmac::Key) -> Vec<u8> {
    hmac::sign(key, b"key ID").as_ref()[..KEY_ID_BYTES].to_vec()
}

fn file_key(key: &hmac::Key, salt: &[u8]) -> LessSafeKey {
    let derived = UnboundKey::new(&AES_256_GCM, hmac::sign(key, salt).as_ref());
    LessSafeKey::new(derived.expect("SHA-256 has the length of an AES-256 key"))
}

/// Constant, because each key encrypts once.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes).expect("aws-lc aborts rather than fails");
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_opens_only_unchanged_under_its_name_and_with_its_key() {
        let old = Keys::generate();
        let new = Keys::generate();
        let (_, file) = Keys::parse(&old).unwrap().encrypt("a", FORMAT, b"secret".to_vec());
        let both = Keys::parse(&format!("{new}{old}")).unwrap();

        assert_eq!(both.decrypt("a", &file).unwrap().content, "secret");
        assert!(matches!(both.decrypt("b", &file), Err(Error::Damaged(_))));
        assert!(matches!(Keys::parse(&new).unwrap().decrypt("a", &file), Err(Error::WrongKey(_))));

        for at in 0..file.len() {
            let mut changed = file.clone();
            changed[at] ^= 1;
            assert!(matches!(both.decrypt("a", &changed), Err(Error::Damaged(_))), "byte {at}");
            assert!(matches!(both.decrypt("a", &file[..at]), Err(Error::Damaged(_))), "length {at}");
        }
    }

    #[test]
    fn later_format_is_not_taken_for_damage() {
        let keys = Keys::parse(&Keys::generate()).unwrap();
        let (_, file) = keys.encrypt("a", 3, Vec::new());

        assert!(matches!(keys.decrypt("a", &file), Err(Error::UnknownFormat { format: 3, .. })));
    }
}
