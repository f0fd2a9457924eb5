//! The revisions before a tenant was added, restored or removed. Their values may be those of another owner, so only the
//! role `root` may read them. The rule belongs to the keys, so it holds for each user who gets access to those keys.

use super::life_cycle::removed_key;
use crate::key_index::{Span, first_segment};
use crate::state_machine::State;
use crate::state_machine::auth::keys_of_tenant;
use bytes::Bytes;

impl State {
    /// The revision below which a range in the form of etcd's requests is hidden. It is the highest one of the tenants
    /// that have or had keys in the range.
    pub(in crate::node) fn oldest_revision(&self, key: &Bytes, range_end: &Bytes) -> u64 {
        // Almost all ranges are below one prefix, and must not cost more with each further tenant.
        let name = first_segment(key);
        if range_end.is_empty() || name.is_some_and(|name| ends_in_prefix(range_end, name)) {
            return name.map_or(0, |name| self.oldest_revision_of(name));
        }

        let range = Span::of(key, range_end);
        let overlapped = self.tenant_names().into_iter().filter(|name| keys_of_tenant(name).overlaps(&range));
        overlapped.map(|name| self.oldest_revision_of(&name)).max().unwrap_or_default()
    }

    /// The record of a removal is written after its last deletion, so the revision of that record hides all its values.
    fn oldest_revision_of(&self, name: &[u8]) -> u64 {
        if let Some(tenant) = self.rights.tenant(name) {
            return tenant.oldest_revision;
        }
        let record = Span::Key(removed_key(&String::from_utf8_lossy(name)));
        self.index.range(&record, None).next().map_or(0, |record| record.version.at.revision)
    }

    /// The names of all current and removed tenants.
    fn tenant_names(&self) -> Vec<Bytes> {
        let removed = self.names_below(removed_key(""));
        let current = self.rights.state().tenants.iter().map(|tenant| Bytes::from(tenant.name.clone()));
        current.chain(removed).collect()
    }
}

/// Whether `range_end` is a key below `/name/`, or the first one after those.
fn ends_in_prefix(range_end: &[u8], name: &[u8]) -> bool {
    let rest = range_end.strip_prefix(b"/").and_then(|end| end.strip_prefix(name));
    matches!(rest, Some([b'/', ..] | [b'0']))
}
