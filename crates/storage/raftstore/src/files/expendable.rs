//! The files that a member can do without, and the one place that deletes them to make room.
//!
//! ```text
//! first  what was set aside: `damaged` and `*.damaged` in log/, snapshots/ and state/
//! then   history, oldest first, and only if that yields the wanted room
//! ```
//! The crate `archive` names the files of history so that what remains after each deletion is a valid history.

use super::Room;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Directory of the history, in the data directory.
pub(crate) const HISTORY: &str = "history";
/// Number of segments in one directory of the history of release 0.4.
const LOOSE_BLOCK: u64 = 128;

/// Which files may be deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expendable {
    /// Only history. Until a member is known to be whole, what it has set aside may be the last copy of some data.
    History,
    /// What was set aside, and history.
    All,
}

/// Outcome of an attempt to make room.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RoomMade {
    /// Whether the wanted room is free now.
    pub is_enough: bool,
    /// Size of the expendable files that are left, in bytes.
    pub expendable_bytes: u64,
}

/// The expendable files of one data directory.
#[derive(Debug)]
pub(crate) struct ExpendableFiles {
    data_dir: PathBuf,
    /// Locked while room is made, so that two callers don't both delete for the same shortage.
    sizes: Mutex<DirectorySizes>,
}

/// Sizes of directories with their times of modification. The history of release 0.4 has too many files to count them
/// ten times a second.
type DirectorySizes = HashMap<PathBuf, (SystemTime, Room)>;

/// A file or directory that is deleted as a whole.
struct Item {
    path: PathBuf,
    size: Room,
}

impl ExpendableFiles {
    pub(crate) fn of(data_dir: &Path) -> ExpendableFiles {
        ExpendableFiles { data_dir: data_dir.to_owned(), sizes: Mutex::default() }
    }

    /// Deletes as few files as are needed for `wanted` to be free. Blocks.
    pub(crate) fn make_room(&self, wanted: Room, expendable: Expendable) -> io::Result<RoomMade> {
        self.make_room_with(wanted, expendable, || Ok(Room::free_on(&rustix::fs::statvfs(&self.data_dir)?)))
    }

    fn make_room_with(
        &self,
        wanted: Room,
        expendable: Expendable,
        measure_free: impl FnOnce() -> io::Result<Room>,
    ) -> io::Result<RoomMade> {
        let mut sizes = self.sizes.lock();
        let set_aside = match expendable {
            Expendable::All => measure(self.set_aside()?, &mut sizes)?,
            Expendable::History => Vec::new(),
        };
        let history = measure(self.history()?, &mut sizes)?;

        // It is measured only once, because some file systems show freed space late.
        let mut free = measure_free()?;
        let expendable_size = total(&set_aside).plus(total(&history));
        // If the write fails either way, as while another program fills the disk for a moment, history stays.
        let history_helps = free.plus(expendable_size).covers(wanted);

        let mut expendable_bytes = expendable_size.bytes;
        for item in set_aside.iter().chain(history.iter().filter(|_| history_helps)) {
            if free.covers(wanted) {
                break;
            }
            remove(&item.path)?;
            tracing::warn!(
                path = %item.path.display(),
                bytes = item.size.bytes,
                "disk space or inodes are short; deleted old history, or a file that was set aside"
            );
            sizes.remove(&item.path);
            free = free.plus(item.size);
            expendable_bytes -= item.size.bytes;
        }
        Ok(RoomMade { is_enough: free.covers(wanted), expendable_bytes })
    }

    fn set_aside(&self) -> io::Result<Vec<PathBuf>> {
        let mut paths = Vec::new();
        for part in ["log", "snapshots", "state"] {
            let is_damaged = |path: &PathBuf| {
                path.ends_with("damaged") || path.extension().is_some_and(|end| end == "damaged")
            };
            paths.extend(self.entries(part)?.into_iter().filter(is_damaged));
        }
        Ok(paths)
    }

    /// Oldest first.
    fn history(&self) -> io::Result<Vec<PathBuf>> {
        let entries = |directory: &str| self.entries(&format!("{HISTORY}/{directory}"));

        // Release 0.4 wrote loose files. A snapshot is of use only with all later segments, so a block of those goes after
        // the snapshots up to its end.
        let snapshots = entries("snapshots")?.into_iter().map(|path| (leading_number(&path), path));
        let block_end = |path: &Path| leading_number(path).saturating_mul(LOOSE_BLOCK) | (LOOSE_BLOCK - 1);
        let blocks = entries("segments")?.into_iter().map(|path| (block_end(&path), path));
        let mut loose: Vec<(u64, PathBuf)> = snapshots.chain(blocks).collect();
        loose.sort_by_key(|(sequence, _)| *sequence);

        let mut paths: Vec<PathBuf> = loose.into_iter().map(|(_, path)| path).collect();
        paths.extend(entries("summaries")?);
        paths.extend(entries("packs")?);
        Ok(paths)
    }

    /// The content of a directory, by name. It has none if it is on another disk, where a deletion would not help.
    fn entries(&self, directory: &str) -> io::Result<Vec<PathBuf>> {
        let directory = self.data_dir.join(directory);
        let list = || {
            if fs::metadata(&directory)?.dev() != fs::metadata(&self.data_dir)?.dev() {
                return Ok(Vec::new());
            }
            fs::read_dir(&directory)?.map(|entry| Ok(entry?.path())).collect()
        };

        let mut paths = if_exists(list())?.unwrap_or_default();
        paths.sort_unstable();
        Ok(paths)
    }
}

fn leading_number(path: &Path) -> u64 {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.split('-').next().and_then(|number| number.parse().ok()).unwrap_or_default()
}

fn total(items: &[Item]) -> Room {
    items.iter().fold(Room::default(), |sum, item| sum.plus(item.size))
}

fn measure(paths: Vec<PathBuf>, sizes: &mut DirectorySizes) -> io::Result<Vec<Item>> {
    let mut items = Vec::new();
    for path in paths {
        // Retention deletes files, too.
        let Some(metadata) = if_exists(fs::symlink_metadata(&path))? else { continue };
        let modified = metadata.modified()?;
        let size = match sizes.get(&path) {
            Some((measured, size)) if *measured == modified => *size,
            _ => size_of(&path, &metadata)?,
        };

        if metadata.is_dir() {
            sizes.insert(path.clone(), (modified, size));
        }
        items.push(Item { path, size });
    }
    Ok(items)
}

fn size_of(path: &Path, metadata: &Metadata) -> io::Result<Room> {
    let mut size = Room { bytes: metadata.blocks() * 512, inodes: 1 };
    if metadata.is_dir() {
        for entry in if_exists(fs::read_dir(path))?.into_iter().flatten() {
            let entry = entry?;
            if let Some(metadata) = if_exists(entry.metadata())? {
                size = size.plus(size_of(&entry.path(), &metadata)?);
            }
        }
    }
    Ok(size)
}

fn remove(path: &Path) -> io::Result<()> {
    let remove = || {
        if fs::symlink_metadata(path)?.is_dir() {
            return fs::remove_dir_all(path);
        }

        // A damaged snapshot is open until it is replaced, so the removal alone would not free its space.
        let opened = File::options().write(true).open(path);
        fs::remove_file(path)?;
        match opened {
            Ok(file) if file.metadata()?.nlink() == 0 => file.set_len(0),
            Ok(_) | Err(_) => Ok(()),
        }
    };
    if_exists(remove()).map(drop)
}

fn if_exists<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    match outcome {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE_BYTES: u64 = 64 << 10;
    const NEEDED: [&str; 4] = ["history/key", "log/1.log", "snapshots/1", "state/state-1/db"];
    const SET_ASIDE: [&str; 4] =
        ["log/1.log.damaged", "snapshots/damaged", "state/damaged/db", "state/state-2.damaged/db"];
    const HISTORY: [&str; 10] = [
        "history/snapshots/00000000000001-a/000000",
        "history/segments/000000000000/00000000000001",
        "history/snapshots/00000000000255-b/000000",
        "history/segments/000000000001/00000000000255",
        "history/summaries/1/000000000000",
        "history/packs/00000000000256.segments",
        "history/packs/00000000000300-c.snapshot",
        "history/packs/00000000000300.segments",
        "history/packs/00000000001000-d.snapshot",
        "history/packs/00000000001000.segments",
    ];

    struct Disk {
        directory: tempfile::TempDir,
        files: ExpendableFiles,
    }

    impl Disk {
        fn new() -> Disk {
            let directory = tempfile::TempDir::new().unwrap();
            for name in NEEDED.iter().chain(&SET_ASIDE).chain(&HISTORY) {
                let path = directory.path().join(name);
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, vec![1; FILE_BYTES as usize]).unwrap();
            }
            Disk { files: ExpendableFiles::of(directory.path()), directory }
        }

        /// Whether `wanted` can be freed on a full disk.
        fn frees(&self, wanted: Room, expendable: Expendable) -> bool {
            self.files.make_room_with(wanted, expendable, || Ok(Room::default())).unwrap().is_enough
        }

        fn existing(&self, names: &[&'static str]) -> Vec<&'static str> {
            names.iter().copied().filter(|name| self.directory.path().join(name).exists()).collect()
        }
    }

    #[test]
    fn what_was_set_aside_goes_first_and_then_the_oldest_history() {
        for wanted in [Room { bytes: 1, inodes: 0 }, Room { bytes: 0, inodes: 1 }] {
            let disk = Disk::new();
            let all = [&SET_ASIDE[..], &HISTORY].concat();
            for deleted in 1..=all.len() {
                assert!(disk.frees(wanted, Expendable::All));
                assert_eq!(disk.existing(&all), all[deleted..]);
            }

            assert!(!disk.frees(wanted, Expendable::All));
            assert_eq!(disk.existing(&NEEDED), NEEDED);
        }
    }

    #[test]
    fn history_stays_if_its_deletion_would_not_be_enough() {
        for wanted in [Room { bytes: 100 * FILE_BYTES, inodes: 0 }, Room { bytes: 0, inodes: 100 }] {
            let disk = Disk::new();
            assert!(!disk.frees(wanted, Expendable::All));
            assert_eq!(disk.existing(&HISTORY), HISTORY);
        }
    }

    #[test]
    fn a_start_keeps_what_was_set_aside() {
        let disk = Disk::new();
        assert!(disk.frees(Room { bytes: 2 * FILE_BYTES, inodes: 0 }, Expendable::History));

        assert_eq!(disk.existing(&SET_ASIDE), SET_ASIDE);
        assert_eq!(disk.existing(&HISTORY), HISTORY[2..]);
    }
}
