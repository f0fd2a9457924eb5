//! Reads the directory of a member's history. It looks like any other archive, but its many small files are in few packs.
//!
//! ```text
//! key
//! packs/NUMBER-NAME.snapshot   the files of one snapshot, which is taken early in the pack after it
//! packs/NUMBER.segments        segments and their summaries. The numbers rise
//! segments/, snapshots/, ...   loose files of release 0.4. The packs continue them, and retention deletes them
//! ```
//! A snapshot needs only packs with later names. So the member, which knows no format, can delete packs in the order of
//! their names at any time. Nothing here keeps a pack open, because that would keep its space.

use super::frame::{self, Extent};
use super::handle::DirectoryHandle;
use super::{KEY_FILE, if_exists};
use crate::files::{SEGMENTS, SNAPSHOTS};
use parking_lot::Mutex;
use pintle_wire::pintle::history::read_response::Outcome;
use pintle_wire::pintle::history::{Chunk, Directory};
use rustix::fs::OFlags;
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

/// The directory of the packs.
pub(crate) const PACKS: &str = "packs";

/// The open directory of a member's history. All methods block.
#[derive(Debug)]
pub(crate) struct HistoryDirectory {
    pub(super) handle: DirectoryHandle,
    index: Mutex<Index>,
    /// Locked while a pack of segments is created or grows.
    pub(super) appending: Mutex<()>,
}

/// What is known of the packs. It is built from their headers, and never stored.
#[derive(Debug, Default)]
pub(super) struct Index {
    /// The end of the last complete file in each pack, by the pack's name.
    pub(super) packs: BTreeMap<Arc<str>, u64>,
    /// The pack of each file, by the file's name.
    pub(super) files: BTreeMap<String, (Arc<str>, Extent)>,
}

impl HistoryDirectory {
    pub(super) fn new(handle: DirectoryHandle) -> HistoryDirectory {
        HistoryDirectory { handle, index: Mutex::default(), appending: Mutex::default() }
    }

    /// Opens the directory at a path, for a reader other than its member.
    pub(crate) fn at(path: &Path) -> io::Result<HistoryDirectory> {
        Ok(HistoryDirectory::new(DirectoryHandle::new(File::open(path)?)))
    }

    /// A listing, or a chunk of a file. `None` if it does not exist or is an empty directory.
    pub(super) fn read(&self, name: &str, offset: u64, limit: u64) -> io::Result<Option<Outcome>> {
        if let Some(chunk) = self.chunk(name, offset, limit)? {
            return Ok(Some(Outcome::Chunk(chunk)));
        }
        let names = self.names(name)?;
        Ok(if names.is_empty() { None } else { Some(Outcome::Directory(Directory { names })) })
    }

    /// At most `limit` bytes of a file. `None` if it does not exist.
    pub(crate) fn chunk(&self, name: &str, offset: u64, limit: u64) -> io::Result<Option<Chunk>> {
        let Some((file, extent)) = self.open(name)? else { return Ok(None) };
        let offset = offset.min(extent.length);
        let length = limit.min(extent.length - offset);

        let data = frame::read(&file, extent.offset + offset, length)?;
        Ok(data.map(|data| Chunk { data: data.into(), is_last: offset + length == extent.length }))
    }

    /// Opens the pack that has a file, or the loose file.
    fn open(&self, name: &str) -> io::Result<Option<(File, Extent)>> {
        let packed = self.with_index(|index| index.files.get(name).cloned())?;
        if let Some((pack, extent)) = packed {
            return Ok(self.open_if_exists(&pack_path(&pack))?.map(|file| (file, extent)));
        }

        let Some(file) = self.open_if_exists(name)? else { return Ok(None) };
        let metadata = file.metadata()?;
        Ok(metadata.is_file().then_some((file, Extent { offset: 0, length: metadata.len() })))
    }

    /// Names of the files and directories in a directory of the archive.
    pub(crate) fn names(&self, directory: &str) -> io::Result<Vec<String>> {
        let mut names = self.handle.list(directory)?;
        names.extend(self.with_index(|index| index.names(directory))?);
        Ok(names.into_iter().collect())
    }

    /// A history has snapshots and segments. Files without those are left from its deletion.
    pub(super) fn has_history(&self) -> io::Result<bool> {
        Ok(!self.names(SNAPSHOTS)?.is_empty() && !self.names(SEGMENTS)?.is_empty())
    }

    /// The text of the key. `None` if its file is missing.
    pub(super) fn key(&self) -> io::Result<Option<String>> {
        self.open_if_exists(KEY_FILE)?.map(io::read_to_string).transpose()
    }

    fn open_if_exists(&self, name: &str) -> io::Result<Option<File>> {
        if_exists(self.handle.open(name, OFlags::RDONLY))
    }

    /// Brings the index up to date, and reads it. Packs grow and disappear without notice: the archiver may be another
    /// process, and the member deletes them when it needs their space.
    pub(super) fn with_index<T>(&self, read: impl FnOnce(&Index) -> T) -> io::Result<T> {
        let mut index = self.index.lock();
        let mut sizes = BTreeMap::new();
        for pack in self.handle.list(PACKS)? {
            let size = self.handle.size(pack_path(&pack))?;
            sizes.extend(size.map(|size| (pack, size)));
        }

        index.forget_deleted(&sizes);
        for (pack, size) in sizes {
            let is_current = index.packs.get(pack.as_str()) == Some(&size);
            if !is_current && let Some(file) = self.open_if_exists(&pack_path(&pack))? {
                index.add_files(&pack.into(), &file, size)?;
            }
        }
        Ok(read(&index))
    }
}

impl Index {
    /// `sizes` has the existing packs. One that has shrunk is another one with the same name.
    fn forget_deleted(&mut self, sizes: &BTreeMap<String, u64>) {
        let before = self.packs.len();
        self.packs.retain(|pack, end| sizes.get(&**pack).is_some_and(|size| *size >= *end));
        if self.packs.len() < before {
            self.files.retain(|_, (pack, _)| self.packs.contains_key(pack));
        }
    }

    /// Adds the files that a pack of `size` bytes has got since the last call.
    fn add_files(&mut self, pack: &Arc<str>, file: &File, size: u64) -> io::Result<()> {
        let end = self.packs.entry(Arc::clone(pack)).or_default();
        while let Some((name, extent)) = frame::find(file, *end, size)? {
            *end = extent.end();
            self.files.insert(name, (Arc::clone(pack), extent));
        }
        Ok(())
    }

    fn names(&self, directory: &str) -> Vec<String> {
        let prefix = format!("{directory}/");
        let mut names = Vec::new();
        let mut after = prefix.clone();

        while let Some((file, _)) = self.files.range((Bound::Excluded(after), Bound::Unbounded)).next()
            && let Some(rest) = file.strip_prefix(&prefix)
        {
            let name = rest.split('/').next().unwrap_or(rest);
            // A directory may have tens of thousands of files, so the search goes on behind them.
            after = if name == rest { file.clone() } else { format!("{prefix}{name}/{}", char::MAX) };
            names.push(name.to_owned());
        }
        names
    }
}

/// The name of a pack, relative to the directory of the history.
pub(super) fn pack_path(pack: &str) -> String {
    format!("{PACKS}/{pack}")
}
