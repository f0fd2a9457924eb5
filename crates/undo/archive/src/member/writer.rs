//! Writes the packs of a member's history. It asks the member for room before each write, and never measures the disk.

use super::directory::{HistoryDirectory, PACKS, pack_path};
use super::{frame, if_exists};
use crate::error::{Error, Result};
use crate::files::{CONDITION_CHECK, DIRECTORIES, SNAPSHOTS, segment_name};
use rustix::fs::OFlags;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Ends of the names of packs.
const SNAPSHOT_PACK: &str = ".snapshot";
const SEGMENTS_PACK: &str = ".segments";
/// Bytes of an expired pack that are freed at once, and the pause after them. Freeing hundreds of megabytes in one step
/// would delay the syncs of the member's log.
const FREE_STEP: u64 = 2 << 20;
const FREE_PAUSE: Duration = Duration::from_millis(4);

/// Makes room on the member's disk for a number of bytes, or fails. It may delete packs for that. Blocks.
pub type MakeRoom = Arc<dyn Fn(u64) -> io::Result<()> + Send + Sync>;

/// The only writer of a history. All methods block.
pub(crate) struct PackWriter {
    pub(crate) directory: Arc<HistoryDirectory>,
    make_room: MakeRoom,
}

impl PackWriter {
    pub(super) fn new(directory: Arc<HistoryDirectory>, make_room: MakeRoom) -> PackWriter {
        PackWriter { directory, make_room }
    }

    /// Fails unless the member has room for a few small files.
    fn check_room(&self) -> io::Result<()> {
        (self.make_room)(0)
    }

    /// Prepares the directory for new packs.
    pub(super) fn take_over(&self) -> io::Result<()> {
        let handle = &self.directory.handle;
        // Release 0.4 has written last, and has used the numbers of any packs again.
        if handle.has(CONDITION_CHECK)? {
            handle.remove_all(PACKS)?;
            handle.sync()?;
            handle.remove_file(CONDITION_CHECK)?;
        }

        if !handle.has(PACKS)? {
            handle.create_directory(PACKS)?;
        }
        handle.sync()
    }

    /// Deletes all files but the key. Snapshots go first, so that a crash leaves no history with holes.
    pub(super) fn clear(&self) -> io::Result<()> {
        for name in DIRECTORIES {
            self.directory.handle.remove_all(name)?;
        }
        self.delete_packs_below(u64::MAX)
    }

    /// Whether the segment `sequence` is in a pack that was begun after the snapshot at `previous`. If not, it begins
    /// one. A snapshot waits for that, so that all segments before it can be deleted with the previous snapshot.
    pub(crate) fn rotate(&self, previous: u64, sequence: u64) -> Result<bool> {
        let _appending = self.directory.appending.lock();
        if self.pack_number_of(sequence)?.is_some_and(|number| number > previous) {
            return Ok(true);
        }
        if self.newest_pack()?.is_none_or(|pack| number_of(&pack) <= previous) {
            self.create_pack(&segments_pack(sequence + 1))?;
        }
        Ok(false)
    }

    /// Creates the pack for the snapshot at a segment. Its name comes just before that of the segment's pack.
    pub(crate) fn begin_snapshot(&self, snapshot: &str, sequence: u64) -> Result<()> {
        let _appending = self.directory.appending.lock();
        // The snapshot that begins a span is written before its segment.
        let number = self.pack_number_of(sequence)?.unwrap_or(sequence);
        self.create_pack(&segments_pack(number))?;
        self.create_pack(&format!("{number:014}-{snapshot}{SNAPSHOT_PACK}"))
    }

    /// Returns false if the file exists.
    pub(crate) fn put_if_absent(&self, name: &str, content: &[u8]) -> Result<bool> {
        if let Some((snapshot, _)) = name.strip_prefix(SNAPSHOTS).and_then(|rest| rest[1..].split_once('/')) {
            // Its name is random, and one task writes it.
            self.append(&self.pack_of_snapshot(snapshot)?.ok_or(Error::Deleted)?, name, content)?;
            return Ok(true);
        }

        let _appending = self.directory.appending.lock();
        if self.directory.chunk(name, 0, 0)?.is_some() {
            return Ok(false);
        }

        if let Some(pack) = self.newest_pack()? {
            self.append(&pack, name, content)?;
        } else {
            // The history of release 0.4 is continued without a new snapshot.
            let pack = segments_pack(0);
            self.create_pack(&pack)?;
            self.append(&pack, name, content)?;
        }
        Ok(true)
    }

    /// The pack that gets new segments.
    fn newest_pack(&self) -> io::Result<Option<Arc<str>>> {
        self.directory
            .with_index(|index| index.packs.keys().rfind(|pack| pack.ends_with(SEGMENTS_PACK)).cloned())
    }

    fn pack_of_snapshot(&self, snapshot: &str) -> io::Result<Option<Arc<str>>> {
        let end = format!("-{snapshot}{SNAPSHOT_PACK}");
        self.directory.with_index(|index| index.packs.keys().find(|pack| pack.ends_with(&end)).cloned())
    }

    /// The number of the pack that has a segment.
    fn pack_number_of(&self, sequence: u64) -> io::Result<Option<u64>> {
        self.directory.with_index(|index| Some(number_of(&index.files.get(&segment_name(sequence))?.0)))
    }

    fn create_pack(&self, pack: &str) -> Result<()> {
        self.check_room()?;
        let packs = if_exists(self.directory.handle.subdirectory(PACKS))?.ok_or(Error::Deleted)?;
        if_exists(packs.open(pack, OFlags::WRONLY | OFlags::CREATE))?.ok_or(Error::Deleted)?;
        Ok(packs.sync()?)
    }

    fn append(&self, pack: &str, name: &str, content: &[u8]) -> Result<()> {
        let frame = frame::encode(name, content);
        (self.make_room)(frame.len() as u64)?;

        let end = self.directory.with_index(|index| index.packs.get(pack).copied())?;
        let file = if_exists(self.directory.handle.open(pack_path(pack), OFlags::WRONLY))?;
        let (end, file) = end.zip(file).ok_or(Error::Deleted)?;

        // A crash or a full disk may have left a part of a file.
        if file.metadata()?.len() > end {
            file.set_len(end)?;
        }
        file.write_all_at(&frame, end)?;
        Ok(file.sync_data()?)
    }

    /// Deletes the pack of a snapshot, if it has one.
    pub(crate) fn delete_snapshot(&self, snapshot: &str) -> io::Result<()> {
        self.pack_of_snapshot(snapshot)?.map_or(Ok(()), |pack| self.remove_in_steps(&pack))
    }

    /// Deletes the packs that the snapshot at a segment does not need.
    pub(crate) fn delete_packs_before(&self, sequence: u64) -> io::Result<()> {
        self.pack_number_of(sequence)?.map_or(Ok(()), |number| self.delete_packs_below(number))
    }

    fn delete_packs_below(&self, number: u64) -> io::Result<()> {
        let packs = self.directory.handle.list(PACKS)?;
        let mut below = packs.iter().filter(|pack| number_of(pack) < number);
        below.try_for_each(|pack| self.remove_in_steps(pack))
    }

    fn remove_in_steps(&self, pack: &str) -> io::Result<()> {
        let handle = &self.directory.handle;
        let Some(file) = if_exists(handle.open(pack_path(pack), OFlags::WRONLY))? else { return Ok(()) };
        handle.remove_file(pack_path(pack))?;

        // A copy with hard links must keep its content.
        let metadata = file.metadata()?;
        let mut size = if metadata.nlink() == 0 { metadata.len() } else { 0 };
        while size > FREE_STEP {
            size -= FREE_STEP;
            file.set_len(size)?;
            std::thread::sleep(FREE_PAUSE);
        }
        Ok(())
    }

    /// Deletes a loose file of release 0.4, and the directories that become empty. A packed file goes with its pack.
    pub(crate) fn delete_loose(&self, name: &str) -> io::Result<()> {
        self.directory.handle.remove_file(name)?;

        for parent in Path::new(name).ancestors().skip(1).filter(|parent| *parent != Path::new("")) {
            match self.directory.handle.remove_directory(parent) {
                Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => break,
                removed => removed?,
            }
        }
        Ok(())
    }
}

fn segments_pack(number: u64) -> String {
    format!("{number:014}{SEGMENTS_PACK}")
}

fn number_of(pack: &str) -> u64 {
    pack.split(['-', '.']).next().and_then(|number| number.parse().ok()).unwrap_or_default()
}
