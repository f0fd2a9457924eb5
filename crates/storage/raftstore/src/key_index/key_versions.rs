//! The versions of one key, oldest first. Most keys have one version, which needs no allocation.

use super::{ChangeId, SizedChange};

/// One version of a key: a value or a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Version {
    /// The change that created the version.
    pub at: ChangeId,
    /// Create revision: the revision at which the key was created last; 0 for a deletion.
    pub created: u64,
    /// Number of puts since the creation, from 1; 0 for a deletion.
    pub version: u64,
    /// Id of the lease; 0 for none.
    pub lease: i64,
}

impl Version {
    /// Creates the version of a deletion.
    pub fn deletion(at: ChangeId) -> Version {
        Version { at, created: 0, version: 0, lease: 0 }
    }

    /// Whether this version deletes the key.
    pub fn is_deletion(&self) -> bool {
        self.version == 0
    }

    /// Whether a read or watch at `revision` can see this version, given that it is the newest one at or below
    /// `revision`.
    fn is_seen_at(&self, revision: u64) -> bool {
        !self.is_deletion() || self.at.revision == revision
    }
}

/// A version, and the length of its encoded record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SizedVersion {
    version: Version,
    bytes: u32,
}

impl SizedVersion {
    fn revision(&self) -> u64 {
        self.version.at.revision
    }

    fn change(&self) -> SizedChange {
        SizedChange { at: self.version.at, bytes: self.bytes }
    }
}

/// All versions of a key since the last compaction, and the one that was current at the compaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyVersions {
    latest: SizedVersion,
    /// Versions before `latest`, oldest first. Boxed, because most keys have none.
    #[expect(clippy::box_collection, reason = "a pointer is 16 bytes shorter than a vector")]
    older: Option<Box<Vec<SizedVersion>>>,
}

impl KeyVersions {
    /// Versions of a key that was written for the first time, with a record of `bytes`.
    pub fn new(version: Version, bytes: u32) -> KeyVersions {
        KeyVersions { latest: SizedVersion { version, bytes }, older: None }
    }

    /// The newest version.
    pub fn latest(&self) -> &Version {
        &self.latest.version
    }

    /// The newest version, unless it is a deletion.
    pub fn live(&self) -> Option<&Version> {
        Some(self.latest()).filter(|version| !version.is_deletion())
    }

    /// The version at `revision`, unless the key did not exist then.
    pub fn live_at(&self, revision: u64) -> Option<&Version> {
        self.at(revision).filter(|version| !version.is_deletion())
    }

    /// The version at `revision`, or the newest, with the length of its record; `None` if the key did not exist then.
    pub(super) fn live_with_size(&self, revision: Option<u64>) -> Option<(Version, u32)> {
        let sized = match revision {
            None => &self.latest,
            Some(revision) => self.find(revision)?.1,
        };
        if sized.version.is_deletion() { None } else { Some((sized.version, sized.bytes)) }
    }

    /// Adds a version with a record of `bytes`.
    ///
    /// # Panics
    /// When the version is not newer than all others.
    pub fn push(&mut self, version: Version, bytes: u32) {
        assert!(self.latest.revision() < version.at.revision, "a key changes at most once in a revision");

        let before = std::mem::replace(&mut self.latest, SizedVersion { version, bytes });
        match &mut self.older {
            Some(older) => older.push(before),
            // A push would allocate room for four, and many keys change only once between two compactions.
            None => self.older = Some(Box::new(vec![before])),
        }
    }

    /// Removes the versions that neither a read nor a watch at `revision` or later can see, and calls `on_removed` for
    /// each. Returns whether no version is left.
    pub fn compact(&mut self, revision: u64, on_removed: impl FnMut(SizedChange)) -> bool {
        self.compacted(revision).for_each(on_removed);

        let count = self.compacted_count(revision);
        if count > self.older().len() {
            return true;
        }

        if let Some(older) = &mut self.older {
            older.drain(..count);
            if older.is_empty() {
                self.older = None;
            } else if older.capacity() > 4 * older.len() {
                older.shrink_to_fit();
            }
        }
        false
    }

    /// All versions, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Version> {
        self.sized().map(|sized| &sized.version)
    }

    /// The versions that a read or watch at `compacted` or later can see: those that [`KeyVersions::compact`] keeps.
    pub fn visible_changes(&self, compacted: u64) -> impl Iterator<Item = SizedChange> {
        self.sized().skip(self.compacted_count(compacted)).map(SizedVersion::change)
    }

    /// The versions that [`KeyVersions::compact`] removes.
    pub fn compacted(&self, revision: u64) -> impl Iterator<Item = SizedChange> {
        self.sized().take(self.compacted_count(revision)).map(SizedVersion::change)
    }

    /// Number of the oldest versions that are invisible at `revision` and later. A deletion at `revision` itself is
    /// visible, because a watch may start there.
    fn compacted_count(&self, revision: u64) -> usize {
        let Some((position, current)) = self.find(revision) else { return 0 };
        if current.version.is_seen_at(revision) { position } else { position + 1 }
    }

    /// The version that a change at `revision` replaced.
    pub fn before(&self, revision: u64) -> Option<&Version> {
        self.live_at(revision.checked_sub(1)?)
    }

    fn at(&self, revision: u64) -> Option<&Version> {
        self.find(revision).map(|(_, sized)| &sized.version)
    }

    /// The newest version at or below `revision`, and the number of versions before it.
    fn find(&self, revision: u64) -> Option<(usize, &SizedVersion)> {
        let older = self.older();
        if self.latest.revision() <= revision {
            return Some((older.len(), &self.latest));
        }

        let position = older.partition_point(|sized| sized.revision() <= revision).checked_sub(1)?;
        Some((position, &older[position]))
    }

    fn sized(&self) -> impl Iterator<Item = &SizedVersion> {
        self.older().iter().chain(std::iter::once(&self.latest))
    }

    fn older(&self) -> &[SizedVersion] {
        self.older.as_ref().map_or(&[], |older| older.as_slice())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(revision: u64) -> Version {
        Version { at: ChangeId { revision, sub: 0 }, created: 2, version: revision, lease: 0 }
    }

    fn deleted(revision: u64) -> Version {
        Version::deletion(ChangeId { revision, sub: 0 })
    }

    fn chain(versions: &[Version]) -> KeyVersions {
        let mut chain = KeyVersions::new(versions[0], 1);
        for version in &versions[1..] {
            chain.push(*version, 1);
        }
        chain
    }

    #[test]
    fn reads_return_the_version_at_their_revision() {
        let chain = chain(&[put(2), put(4), deleted(6), put(8)]);
        let seen: Vec<Option<u64>> =
            (1..=9).map(|revision| chain.live_at(revision).map(|version| version.at.revision)).collect();
        assert_eq!(seen, [None, Some(2), Some(2), Some(4), Some(4), None, None, Some(8), Some(8)]);
    }

    #[test]
    fn compaction_keeps_exactly_the_visible_versions() {
        for revision in 1..=10 {
            let whole = chain(&[put(2), put(4), deleted(6), put(8), deleted(9)]);
            let mut compacted = whole.clone();
            let mut removed = Vec::new();

            let is_empty = compacted.compact(revision, |change| removed.push(change.at.revision));
            assert_eq!(is_empty, revision > 9, "{revision}");

            for at in revision..12 {
                let remaining = if is_empty { None } else { compacted.live_at(at) };
                assert_eq!(remaining, whole.live_at(at), "compacted at {revision}, read at {at}");
            }

            let kept: Vec<Version> = if is_empty { Vec::new() } else { compacted.iter().copied().collect() };
            assert_eq!(removed.len() + kept.len(), 5);
            let visible = whole.visible_changes(revision).map(|change| change.at);
            assert!(visible.eq(kept.iter().map(|version| version.at)), "{revision}");

            // A change at the compacted revision itself can still be watched.
            let changed = whole.iter().find(|version| version.at.revision == revision);
            assert!(changed.is_none_or(|version| kept.contains(version)), "{revision}");
        }
    }
}
