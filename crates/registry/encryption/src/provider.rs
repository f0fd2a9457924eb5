//! A provider with one key, and the prefix by which its values are recognized.

use crate::cipher::Cipher;
use crate::configuration::KeySettings;
use crate::error::Cause;
use crate::key_name::{ENCRYPTED, KeyName};
use crate::kms::Kms;
use crate::measure::{FROM_STORAGE, Transformation};
use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::time::Instant;

pub(crate) struct Provider {
    pub(crate) name: KeyName,
    /// `k8s:enc:PROVIDER:VERSION:NAME:`; empty for `identity`.
    prefix: String,
    kind: Kind,
    /// Values of the label `transformer_prefix`. kube-apiserver counts a provider and its key separately.
    labels: Vec<Arc<str>>,
    last_encryption: Mutex<Option<Instant>>,
}

enum Kind {
    Identity,
    Key { cipher: Cipher, fingerprint: Vec<u8> },
    Kms(Arc<Kms>),
}

impl Provider {
    pub(crate) fn identity() -> Provider {
        Provider::new(KeyName::identity(), Kind::Identity, &[])
    }

    pub(crate) fn key(key: KeySettings) -> Provider {
        let KeySettings { name, cipher, fingerprint } = key;
        let prefixes = [format!("{ENCRYPTED}{}:v1:", name.provider), format!("{}:", name.name)];
        Provider::new(name, Kind::Key { cipher, fingerprint }, &prefixes)
    }

    pub(crate) fn kms(kms: Arc<Kms>) -> Provider {
        let name = KeyName::new("kms", &kms.settings().name);
        let prefix = format!("{ENCRYPTED}kms:v2:{}:", name.name);
        Provider::new(name, Kind::Kms(kms), &[prefix])
    }

    fn new(name: KeyName, kind: Kind, prefixes: &[String]) -> Provider {
        let labels = prefixes.iter().map(|prefix| Arc::from(prefix.as_str())).collect();
        Provider { name, prefix: prefixes.concat(), kind, labels, last_encryption: Mutex::new(None) }
    }

    /// Whether a stored value names this provider and key.
    pub(crate) fn matches(&self, stored: &[u8]) -> bool {
        match self.kind {
            Kind::Identity => !is_encrypted(stored),
            Kind::Key { .. } | Kind::Kms(_) => stored.starts_with(self.prefix.as_bytes()),
        }
    }

    /// Its plugin, if it is a KMS provider.
    pub(crate) fn plugin(&self) -> Option<&Kms> {
        match &self.kind {
            Kind::Kms(kms) => Some(kms),
            Kind::Identity | Kind::Key { .. } => None,
        }
    }

    /// KMS key ID of a stored value that [`matches`](Self::matches); empty for other providers. `None` if the
    /// value is too damaged to have one.
    pub(crate) fn key_id(&self, stored: &Bytes) -> Option<String> {
        match &self.kind {
            Kind::Kms(_) => Kms::key_id(stored.slice(self.prefix.len()..)),
            Kind::Identity | Kind::Key { .. } => Some(String::new()),
        }
    }

    /// Whether both are known to read the same values.
    pub(crate) fn is_same(&self, other: &Provider) -> bool {
        let has_same_key = match (&self.kind, &other.kind) {
            (Kind::Identity, Kind::Identity) => true,
            (Kind::Key { fingerprint: one, .. }, Kind::Key { fingerprint: other, .. }) => one == other,
            (Kind::Kms(one), Kind::Kms(other)) => Arc::ptr_eq(one, other),
            _ => false,
        };
        has_same_key && self.name == other.name
    }

    /// When it last made a value for storage.
    pub(crate) fn last_encryption(&self) -> Option<Instant> {
        *self.last_encryption.lock()
    }

    /// Counts the last encryption of the same key in an earlier keyring as its own.
    pub(crate) fn inherit_last_encryption(&self, earlier: &Provider) {
        let inherited = earlier.last_encryption();
        let mut last = self.last_encryption.lock();
        *last = inherited.max(*last);
    }

    pub(crate) fn encrypt(&self, key: &[u8], value: &Bytes) -> Result<Output, Cause> {
        let prefix = self.prefix.as_bytes();
        let output = match &self.kind {
            Kind::Identity => Output::new(value.clone()),
            Kind::Key { cipher, .. } => {
                Output::new(cipher.encrypt(prefix, key, value).map_err(|_| Cause::Cipher(self.name.clone()))?)
            }
            Kind::Kms(kms) => {
                kms.encrypt(prefix, key, value).map_err(|error| Cause::Kms(self.name.clone(), error))?
            }
        };

        *self.last_encryption.lock() = Some(Instant::now());
        Ok(output)
    }

    /// Decrypts a stored value that [`matches`](Self::matches).
    pub(crate) async fn decrypt(&self, key: &[u8], stored: &Bytes) -> Result<Output, Cause> {
        let data = stored.slice(self.prefix.len()..);
        match &self.kind {
            Kind::Identity => Ok(Output::new(data)),
            Kind::Key { cipher, .. } => {
                cipher.decrypt(key, &data).map(Output::new).map_err(|_| Cause::WrongKey(self.name.clone()))
            }
            Kind::Kms(kms) => {
                kms.decrypt(key, data).await.map_err(|error| Cause::Kms(self.name.clone(), error))
            }
        }
    }

    /// Records a transformation by this provider in the metrics.
    pub(crate) fn record(&self, transformation: &Transformation<'_>, output: Option<&Output>) {
        for label in &self.labels {
            transformation.record(label);
        }

        let key_id_hash = output.and_then(|output| output.key_id_hash.as_ref());
        match (&self.kind, key_id_hash) {
            (Kind::Identity, _) if transformation.direction == FROM_STORAGE => {
                transformation.record(&Arc::from("identity"));
            }
            (Kind::Identity, _) => transformation.record(&Arc::from("")),
            (Kind::Kms(kms), Some(hash)) => kms.metrics().key_id_used(transformation.direction, hash),
            _ => {}
        }
    }
}

pub(crate) fn is_encrypted(stored: &[u8]) -> bool {
    stored.starts_with(ENCRYPTED.as_bytes())
}

/// What a provider has made of a value.
pub(crate) struct Output {
    pub(crate) bytes: Bytes,
    /// Only KMS has keys beyond that of the provider.
    pub(crate) key_id_hash: Option<Arc<str>>,
    /// Whether the provider encrypts new values in another way.
    pub(crate) stale: bool,
}

impl Output {
    pub(crate) fn new(bytes: impl Into<Bytes>) -> Output {
        Output { bytes: bytes.into(), key_id_hash: None, stale: false }
    }
}
