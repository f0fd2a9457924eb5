//! What an archive still has of values that are plain, or encrypted at rest with some key.
//!
//! The manifest names the keys. Only an API server knows which resources should be encrypted, so plain values are
//! searched for.

use super::{Reader, Scan};
use crate::error::Result;
use crate::format::Record;
use crate::manifest::{KeyUse, Retention, Span};
use crate::summary::Selection;
use crate::time::Timestamp;
use bytes::Bytes;
use pintle_encryption::KeyName;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::ControlFlow;

/// Number of segments that are fetched at once.
const READ_AHEAD: usize = 4;

/// The resource of a key or a directory, if new values of it are encrypted.
type EncryptedResource<'a> = &'a (dyn Fn(&[u8]) -> Option<String> + Sync);

/// How values are stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Protection {
    /// They are encrypted with this key.
    Key(KeyName),
    /// They belong to this resource, and are not encrypted.
    Plain(String),
}

/// Archived values that are stored in the same way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldValues {
    /// How they are stored.
    pub protection: Protection,
    /// When the last one is deleted, if storage has none left and the archiver keeps running. `None` if the retention is
    /// unknown or unlimited.
    pub expiry: Option<Timestamp>,
}

/// The old values of several archives. It is the response to `/debug/encryption?history=true`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct OldValuesReport {
    /// One item for each way of storing values, with its last expiry.
    pub values: Vec<OldValues>,
    /// Why there may be further values.
    pub problems: Vec<String>,
}

impl OldValuesReport {
    /// Adds the values of one archive.
    pub fn add(&mut self, values: impl IntoIterator<Item = OldValues>) {
        for new in values {
            match self.values.iter_mut().find(|known| known.protection == new.protection) {
                Some(known) => known.expiry = known.expiry.zip(new.expiry).map(|(one, other)| one.max(other)),
                None => self.values.push(new),
            }
        }
    }
}

impl Reader {
    /// An item for each of the [`encryption_keys`](Self::encryption_keys). It reads no file.
    pub fn encrypted_values(&self) -> impl Iterator<Item = OldValues> {
        self.encryption_keys().iter().map(|KeyUse { key, last }| OldValues {
            protection: Protection::Key(key.clone()),
            expiry: self.expiry_of(last.time),
        })
    }

    /// An item for each encrypted resource that has plain values. It reads all changes of the encrypted resources.
    ///
    /// # Errors
    /// If a file that may have such a value can't be read.
    pub async fn plain_values(&self, encrypted: EncryptedResource<'_>) -> Result<Vec<OldValues>> {
        let mut last_times = BTreeMap::new();
        for span in self.spans() {
            last_times.extend(self.last_plain_times(span, encrypted).await?);
        }

        let item = |(resource, last)| OldValues {
            protection: Protection::Plain(resource),
            expiry: self.expiry_of(last),
        };
        Ok(last_times.into_iter().map(item).collect())
    }

    /// The last time in a span at which each resource had a plain value.
    async fn last_plain_times(
        &self,
        span: &Span,
        encrypted: EncryptedResource<'_>,
    ) -> Result<BTreeMap<String, Timestamp>> {
        let is_wanted = |directory: &[u8]| encrypted(directory).is_some();
        let no_keys = BTreeSet::new();
        let selection = Selection::Directories(&is_wanted, &no_keys);

        let mut plain_keys: HashSet<Bytes> = HashSet::new();
        let mut last_times = BTreeMap::new();
        let mut visit = |record: Record| {
            if !record.is_deletion() && KeyName::of_encrypted(&record.value).is_none() {
                plain_keys.insert(Bytes::copy_from_slice(&record.key));
            } else if plain_keys.remove(&record.key) {
                last_times.extend(encrypted(&record.key).map(|resource| (resource, record.time)));
            }
        };

        let mut visit_first = |record| {
            visit(record);
            Ok(())
        };
        self.state(&span.moment(span.first()), selection, &mut visit_first, &mut |_, _| {}).await?;

        let (after, last) = (span.first().revision, span.last.revision);
        let scan = Scan { selection, after, last, read_ahead: READ_AHEAD, pauses: &|_| false };
        let mut visit_change = |record| {
            visit(record);
            ControlFlow::Continue(())
        };
        self.changes(span, scan, &mut visit_change).await?;

        last_times.extend(plain_keys.iter().filter_map(|key| Some((encrypted(key)?, span.end()))));
        Ok(last_times)
    }

    /// A state is deleted once the snapshot after it is older than the retention, and only when a snapshot is taken.
    fn expiry_of(&self, time: Timestamp) -> Option<Timestamp> {
        let Retention { period, snapshot_interval } = self.manifest.retention?;
        let kept = period.checked_add(snapshot_interval.checked_mul(2)?)?;
        time.0.checked_add(i64::try_from(kept.as_millis()).ok()?).map(Timestamp)
    }
}
