//! Keys of the encodings cache.

use std::hash::{Hash, Hasher};

use pintle_meta::Str;
use pintle_storage::Revision;

use crate::entry::Entry;

/// Key of an encoded object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodingKey {
    pub(super) entry: u64,
    /// Zero if the object is shown with its own `resourceVersion`.
    pub(super) resource_version: Revision,
    pub(super) generation: u64,
    pub(super) version: Str,
    pub(super) media_type: u32,
}

/// The other members are the same for almost all encodings of an entry.
impl Hash for EncodingKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.entry);
        state.write_u32(self.media_type);
    }
}

impl EncodingKey {
    /// Key of `entry`, encoded in `version` as `media_type`, for `generation` of the resource's CRD. The
    /// caller assigns a number to each media type.
    /// `None` for an entry that was read for a single response.
    pub fn current(entry: &Entry, generation: u64, version: Str, media_type: u32) -> Option<EncodingKey> {
        let entry = entry.id()?;
        Some(EncodingKey { entry, resource_version: Revision::ZERO, generation, version, media_type })
    }

    /// Key of the same object with the `resourceVersion` of its deletion.
    #[must_use]
    pub fn with_resource_version(self, revision: Revision) -> EncodingKey {
        EncodingKey { resource_version: revision, ..self }
    }
}
