//! What must hold across a restore, for objects that are created once and never changed.
//!
//! ```text
//! revisions:  kept | backup | lost ... | at least backup + BUMP | written after the restore
//! ```

use std::collections::BTreeMap;
use tokio::time::Instant;

/// Least increase by a restore. The new revision is the time in microseconds, and more than a second passes between the
/// start of a cluster and its replacement. A run writes far less.
const BUMP: u64 = 1_000_000;

/// The resourceVersion of each object, by its name.
pub(super) type Versions = BTreeMap<String, u64>;

/// What the clients have seen.
#[derive(Debug, Default)]
pub(super) struct Record {
    /// In the order of their acknowledgements.
    pub(super) creates: Vec<Create>,
    /// One for each server.
    pub(super) reflectors: Vec<Reflector>,
}

/// An acknowledged create.
#[derive(Debug)]
pub(super) struct Create {
    pub(super) server: usize,
    pub(super) name: String,
    pub(super) sent: Instant,
    pub(super) acknowledged: Instant,
    pub(super) version: u64,
}

/// A copy of the objects, from a list and the events after it.
#[derive(Clone, Debug, Default)]
pub(super) struct Reflector {
    objects: Versions,
    /// resourceVersion of the last list.
    listed_at: u64,
    /// resourceVersion of the last list, event or bookmark.
    pub(super) position: u64,
    /// The first position that a lower one has followed, and that one.
    went_back: Option<(u64, u64)>,
}

impl Reflector {
    pub(super) fn replace(&mut self, version: u64, objects: Versions) {
        self.advance(version);
        self.listed_at = version;
        self.objects = objects;
    }

    pub(super) fn apply(&mut self, event_type: &str, name: String, version: u64) {
        self.advance(version);

        if event_type == "DELETED" {
            self.objects.remove(&name);
        } else if event_type != "BOOKMARK" {
            self.objects.insert(name, version);
        }
    }

    fn advance(&mut self, version: u64) {
        if version < self.position {
            self.went_back.get_or_insert((self.position, version));
        }
        self.position = version;
    }

    fn check(&self, restored: u64, listed: &Versions) -> Result<(), String> {
        if let Some((from, to)) = self.went_back {
            return Err(format!("went back from resourceVersion {from} to {to}"));
        }
        if self.listed_at < restored {
            return Err(format!(
                "went on from its list at {} to {} without 410 Gone",
                self.listed_at, self.position
            ));
        }

        // The list is later than the reflector's end.
        let expected = |name: &String| listed.get(name).filter(|version| **version <= self.position);
        let mut names = listed.keys().chain(self.objects.keys());
        if let Some(name) = names.find(|name| self.objects.get(*name) != expected(name)) {
            return Err(format!("has {name} at {:?}, not at {:?}", self.objects.get(name), expected(name)));
        }
        Ok(())
    }
}

impl Record {
    /// The highest version among the first creates that were sent to each server after this time; `None` until all
    /// are acknowledged.
    pub(super) fn newest_of_first_creates(&self, since: Instant) -> Option<u64> {
        let mut newest = 0;
        for server in 0..self.reflectors.len() {
            let first = self.creates.iter().find(|create| create.server == server && create.sent > since)?;
            newest = first.version.max(newest);
        }
        Some(newest)
    }

    /// Whether all reflectors are at this version, or beyond.
    pub(super) fn has_reached(&self, version: u64) -> bool {
        self.reflectors.iter().all(|reflector| reflector.position >= version)
    }

    /// Compares the record with a later consistent list. `backup` is the revision of the backup. Returns the first
    /// violation.
    pub(super) fn check(&self, backup: u64, list_version: u64, listed: &Versions) -> Result<(), String> {
        let restored = backup + BUMP;
        let is_lost = |version: u64| backup < version && version < restored;

        if list_version < restored {
            return Err(format!(
                "the backup has revision {backup}, and a list after its restore only {list_version}"
            ));
        }
        if let Some((name, version)) = listed.iter().find(|(_, version)| is_lost(**version)) {
            return Err(format!("{name} is served at {version}, although the backup has revision {backup}"));
        }

        for Create { name, version, sent, .. } in &self.creates {
            if !is_lost(*version) && listed.get(name) != Some(version) {
                return Err(format!(
                    "{name} was acknowledged at {version}, and is lost; the backup has revision {backup}"
                ));
            }

            let mut earlier = self.creates.iter().filter(|earlier| earlier.acknowledged < *sent);
            if let Some(earlier) = earlier.find(|earlier| earlier.version >= *version) {
                return Err(format!(
                    "{name} got resourceVersion {version} after {} was acknowledged",
                    earlier.version
                ));
            }
        }

        for (server, reflector) in self.reflectors.iter().enumerate() {
            if let Err(violation) = reflector.check(restored, listed) {
                return Err(format!("the reflector of server {server} {violation}"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    const BACKUP: u64 = 10;
    const RESTORED: u64 = BACKUP + BUMP;

    fn objects(versions: &[u64]) -> Versions {
        versions.iter().map(|version| (format!("at-{version}"), *version)).collect()
    }

    /// Creates that follow each other, and a reflector that has listed again after the restore.
    fn record(versions: &[u64]) -> Record {
        let mut time = Instant::now();
        let mut creates = Vec::new();
        for version in versions.iter().copied() {
            time += Duration::from_secs(1);
            creates.push(Create {
                server: 0,
                name: format!("at-{version}"),
                sent: time,
                acknowledged: time,
                version,
            });
        }

        let mut reflector = Reflector::default();
        reflector.replace(11, objects(&[10, 11]));
        reflector.replace(RESTORED, objects(&[10]));
        Record { creates, reflectors: vec![reflector] }
    }

    fn check(record: &Record, listed: &[u64]) -> Result<(), String> {
        record.check(BACKUP, RESTORED + 5, &objects(listed))
    }

    #[test]
    fn exactly_the_writes_between_backup_and_restore_are_lost() {
        let record = record(&[10, 11, RESTORED + 1]);

        assert_eq!(check(&record, &[10, RESTORED + 1]), Ok(()));
        assert!(check(&record, &[10, 11, RESTORED + 1]).unwrap_err().contains("at-11 is served"));
        assert!(check(&record, &[RESTORED + 1]).unwrap_err().contains("at-10 was acknowledged"));
        assert!(check(&record, &[10]).unwrap_err().contains("and is lost"));
    }

    #[test]
    fn revisions_must_not_go_back() {
        assert!(check(&record(&[10, 12, 11]), &[10]).unwrap_err().contains("11 after 12"));
        assert!(record(&[10]).check(BACKUP, 12, &objects(&[10])).unwrap_err().contains("only 12"));

        let mut record = record(&[10]);
        record.reflectors[0].apply("BOOKMARK", String::new(), 12);
        assert!(check(&record, &[10]).unwrap_err().contains("went back"));
    }

    #[test]
    fn a_reflector_must_list_again_and_end_with_the_state() {
        let mut record = record(&[10]);
        record.reflectors[0].apply("BOOKMARK", String::new(), RESTORED + 2);
        assert_eq!(check(&record, &[10, RESTORED + 3]), Ok(()));
        assert!(check(&record, &[10, RESTORED + 1]).unwrap_err().contains("at None"));

        record.reflectors[0].listed_at = 11;
        assert!(check(&record, &[10]).unwrap_err().contains("without 410"));
    }
}
