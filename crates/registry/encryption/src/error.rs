//! Errors of single values. They name the storage key, the provider and its key, and say what to do.

use crate::key_name::KeyName;
use crate::kms::KmsError;

/// A stored value can't be decrypted.
#[derive(Clone, Debug, thiserror::Error)]
#[error("unable to decrypt the value of {storage_key}: {cause}")]
pub struct DecryptError {
    pub(crate) storage_key: String,
    pub(crate) cause: Cause,
}

/// A value can't be encrypted.
#[derive(Clone, Debug, thiserror::Error)]
#[error("unable to encrypt the value of {storage_key}: {cause}")]
pub(crate) struct EncryptError {
    pub(crate) storage_key: String,
    pub(crate) cause: Cause,
}

#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum Cause {
    #[error(
        "it is encrypted with {0}, which --encryption-provider-config does not list for this resource; add it \
         there"
    )]
    UnknownKey(KeyName),
    #[error(
        "it is not encrypted, and --encryption-provider-config does not list the provider identity for this \
         resource; add it as the last one"
    )]
    Plain,
    #[error(
        "{0} is not the key of that name that encrypted it, or the value is damaged or was moved to another \
         storage key; restore the earlier secret of the key"
    )]
    WrongKey(KeyName),
    #[error("{0} failed: {1}")]
    Kms(KeyName, KmsError),
    #[error("the cipher of {0} failed")]
    Cipher(KeyName),
}

impl DecryptError {
    /// Whether a KMS plugin is known to be down or overloaded.
    pub(crate) fn is_outage(&self) -> bool {
        matches!(&self.cause, Cause::Kms(_, error) if error.is_outage())
    }

    /// The key that has encrypted the value.
    pub fn key(&self) -> KeyName {
        match &self.cause {
            Cause::Plain => KeyName::identity(),
            Cause::UnknownKey(key) | Cause::WrongKey(key) | Cause::Kms(key, _) | Cause::Cipher(key) => {
                key.clone()
            }
        }
    }
}
