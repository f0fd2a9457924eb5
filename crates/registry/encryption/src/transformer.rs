//! The providers of one resource: the first encrypts, and all decrypt.
//!
//! Upstream: value.prefixTransformers

use crate::error::{Cause, DecryptError, EncryptError};
use crate::key_name::KeyName;
use crate::measure::{FROM_STORAGE, TO_STORAGE, Transformation};
use crate::provider::{Output, Provider, is_encrypted};
use bytes::Bytes;
use pintle_meta::GroupResource;
use std::sync::Arc;
use tokio::time::Instant;

/// Characters of the hash of a key ID in the name of a key: `sha256:` and 12 digits.
const SHORT_HASH: usize = 19;

/// A plain value.
pub struct Decrypted {
    /// The value.
    pub value: Bytes,
    /// Whether new values of its resource are stored with another key.
    pub stale: bool,
    pub(crate) provider: Arc<Provider>,
    key_id_hash: Option<Arc<str>>,
}

impl Decrypted {
    /// The key that has decrypted it. That of a KMS provider has the beginning of the hash of its key ID.
    pub fn key(&self) -> KeyName {
        let mut key = self.provider.name.clone();
        if let Some(hash) = &self.key_id_hash {
            key.name = format!("{}/{}", key.name, &hash[..SHORT_HASH]);
        }
        key
    }
}

pub(crate) struct Transformer<'a> {
    /// Not empty.
    pub(crate) providers: &'a [Arc<Provider>],
    /// The resource for the metrics; `None` records nothing.
    pub(crate) measured_as: Option<GroupResource>,
}

impl Transformer<'_> {
    pub(crate) fn encrypt(&self, key: &[u8], value: &Bytes) -> Result<Bytes, EncryptError> {
        let provider = &self.providers[0];
        let begun = Instant::now();
        let encrypted = provider.encrypt(key, value);
        self.record(provider, TO_STORAGE, begun, &encrypted);

        match encrypted {
            Ok(output) => Ok(output.bytes),
            Err(cause) => Err(EncryptError { storage_key: String::from_utf8_lossy(key).into_owned(), cause }),
        }
    }

    /// Tries each provider that the value names: keys may have the same name, or begin with that of another.
    pub(crate) async fn decrypt(&self, key: &[u8], stored: &Bytes) -> Result<Decrypted, DecryptError> {
        let mut failure = None;
        for (index, provider) in self.providers.iter().enumerate() {
            if !provider.matches(stored) {
                continue;
            }

            let begun = Instant::now();
            let decrypted = provider.decrypt(key, stored).await;
            self.record(provider, FROM_STORAGE, begun, &decrypted);
            match decrypted {
                Ok(Output { bytes, key_id_hash, stale }) => {
                    let provider = Arc::clone(provider);
                    return Ok(Decrypted { value: bytes, stale: stale || index > 0, provider, key_id_hash });
                }
                Err(cause) => failure = Some(cause),
            }
        }

        let cause = failure.unwrap_or_else(|| self.unknown(stored));
        Err(DecryptError { storage_key: String::from_utf8_lossy(key).into_owned(), cause })
    }

    /// Failure of a value that names none of the providers.
    fn unknown(&self, stored: &[u8]) -> Cause {
        let cause =
            if is_encrypted(stored) { Cause::UnknownKey(KeyName::of_stored(stored)) } else { Cause::Plain };
        if let Some(resource) = &self.measured_as {
            let failure = Some(&cause);
            let transformation =
                Transformation { resource, direction: FROM_STORAGE, duration: Default::default(), failure };
            transformation.record(&Arc::from("unknown"));
        }
        cause
    }

    fn record(
        &self,
        provider: &Provider,
        direction: &'static str,
        begun: Instant,
        result: &Result<Output, Cause>,
    ) {
        let Some(resource) = &self.measured_as else { return };

        let failure = result.as_ref().err();
        let transformation = Transformation { resource, direction, duration: begun.elapsed(), failure };
        provider.record(&transformation, result.as_ref().ok());
    }
}
