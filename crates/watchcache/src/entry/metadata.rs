//! Parts of the metadata that decide about deletion, read from stored bytes. A reader of all changes can skip most
//! objects with them, instead of decoding each.

use super::{Entry, json, protobuf};
use pintle_meta::Str;

/// Members of ObjectMeta: the name in JSON and the field number in protobuf.
const UID: (&str, u32) = ("uid", 5);
const DELETION_TIMESTAMP: (&str, u32) = ("deletionTimestamp", 9);
const OWNER_REFERENCES: (&str, u32) = ("ownerReferences", 13);

impl Entry {
    /// UID of the object; "" if it can't be read.
    pub fn uid(&self) -> Str {
        let text = self.metadata_member(UID).and_then(|bytes| std::str::from_utf8(bytes).ok());
        text.unwrap_or_default().trim_matches('"').into()
    }

    /// Whether the object has a deletionTimestamp.
    pub fn is_terminating(&self) -> bool {
        self.metadata_member(DELETION_TIMESTAMP).is_some()
    }

    /// Whether the object has the member ownerReferences.
    pub fn has_owner_references(&self) -> bool {
        self.metadata_member(OWNER_REFERENCES).is_some()
    }

    fn metadata_member(&self, (name, number): (&str, u32)) -> Option<&[u8]> {
        let bytes = self.value().ok()?;
        if bytes.starts_with(protobuf::MAGIC) {
            return protobuf::find(protobuf::enveloped(bytes)?, &[1, number]);
        }
        json::find(bytes, &["metadata", name]).filter(|raw| *raw != b"null")
    }
}
