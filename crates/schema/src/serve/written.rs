//! Serves the message that a write has just encoded. The write still has the object, so its bytes need no check.

use super::ServedMessage;
use crate::form;
use crate::resource::{Resource, Version};
use bytes::Bytes;
use pintle_meta::Value;

/// Whether a read in `version` adds nothing but the resourceVersion to an object from [`form::to_stored`].
pub fn is_unchanged_by_read(resource: &Resource, version: &Version, stored: &Value) -> bool {
    let is_storage_version = resource.storage.as_ref().is_some_and(|storage| storage.kind == version.kind);
    if !is_storage_version {
        return false;
    }

    // The comparison skips what both still share.
    let mut served = stored.clone();
    form::default(resource, version, &mut served);
    resource.strategy.default_on_read(&mut served);
    if served != *stored {
        return false;
    }

    resource.strategy.hide_fields(&mut served);
    served == *stored
}

/// Copy of an envelope from [`form::stored_bytes`], with the resourceVersion `revision`. `None` for JSON.
pub fn with_revision(version: &Version, bytes: &[u8], revision: u64) -> Option<Bytes> {
    Some(ServedMessage::unchecked(version, bytes, revision)?.enveloped())
}
