//! A data directory behind a [`Gate`], with everything that is opened through it.

use super::data_dir::{DataDir, DataDirError};
use super::gate::{Closed, Gate, Gated};
use crate::disk::{Batch, Disk, DiskError, Visit, Volume};
use crate::files::{Expendable, File, Files, Inode, Room, RoomMade};
use crate::node::Part;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// The data directory of a member that can stop.
#[derive(Debug)]
pub(in crate::node) struct GatedDataDir {
    path: PathBuf,
    directory: Arc<Gated<dyn DataDir>>,
    files: Arc<Gated<dyn Files>>,
}

impl GatedDataDir {
    /// Puts a directory behind a gate that is open.
    pub(in crate::node) fn new(gate: &Arc<Gate>, directory: Arc<dyn DataDir>) -> GatedDataDir {
        let path = directory.path();
        let files = directory.files();
        GatedDataDir { path, directory: gate.keep(directory), files: gate.keep(files) }
    }
}

impl DataDir for GatedDataDir {
    fn path(&self) -> PathBuf {
        self.path.clone()
    }

    fn files(&self) -> Arc<dyn Files> {
        Arc::<Gated<dyn Files>>::clone(&self.files)
    }

    fn guard_against_etcd(&self) {
        let guarded = self.directory.with(|directory| {
            directory.guard_against_etcd();
            Ok::<(), Closed>(())
        });
        guarded.expect("only a start creates the guard, and the gate closes after it");
    }

    fn names(&self, part: Part) -> Result<Vec<String>, DataDirError> {
        self.directory.with(|directory| directory.names(part))
    }

    fn log_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(self.directory.open_with(DataDir::log_files)?)
    }

    fn snapshot_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        Ok(self.directory.open_with(DataDir::snapshot_files)?)
    }

    fn volume(&self, cache_bytes: u64) -> Result<Arc<dyn Volume>, DataDirError> {
        Ok(self.directory.open_with(|directory| directory.volume(cache_bytes))?)
    }

    fn free(&self) -> io::Result<Room> {
        self.directory.with(DataDir::free)
    }

    fn set_reserve(&self, bytes: u64) -> io::Result<u64> {
        self.directory.with(|directory| directory.set_reserve(bytes))
    }

    fn make_room(&self, wanted: Room, expendable: Expendable) -> io::Result<RoomMade> {
        self.directory.with(|directory| directory.make_room(wanted, expendable))
    }
}

impl Files for Gated<dyn Files> {
    fn list(&self) -> io::Result<Vec<String>> {
        self.with(Files::list)
    }

    fn create(&self, name: &str, size: u64) -> io::Result<Arc<dyn File>> {
        Ok(self.open_with(|files| files.create(name, size))?)
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        Ok(self.open_with(|files| files.open(name))?)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.with(|files| files.rename(from, to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.with(|files| files.remove(name))
    }

    fn sync(&self) -> io::Result<()> {
        self.with(Files::sync)
    }
}

impl File for Gated<dyn File> {
    fn inode(&self) -> Option<Inode> {
        self.with(|file| Ok::<_, Closed>(file.inode())).unwrap_or(None)
    }

    fn is_deleted(&self) -> io::Result<bool> {
        self.with(File::is_deleted)
    }

    fn size(&self) -> io::Result<u64> {
        self.with(File::size)
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.with(|file| file.read_at(buffer, offset))
    }

    fn read_uncached_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.with(|file| file.read_uncached_at(buffer, offset))
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.with(|file| file.write_at(bytes, offset))
    }

    fn rewrite_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.with(|file| file.rewrite_at(bytes, offset))
    }

    fn sync(&self) -> io::Result<()> {
        self.with(File::sync)
    }
}

impl Volume for Gated<dyn Volume> {
    fn open(&self, skipped: usize) -> Result<Option<Arc<dyn Disk>>, DiskError> {
        self.with(|volume| Ok(volume.open(skipped)?.map(|disk| self.gate().keep(disk) as Arc<dyn Disk>)))
    }

    fn create(&self) -> Result<Arc<dyn Disk>, DiskError> {
        Ok(self.open_with(Volume::create)?)
    }

    fn remove_newest(&self) -> Result<(), DiskError> {
        self.with(Volume::remove_newest)
    }

    fn free(&self) -> Result<Option<u64>, DiskError> {
        self.with(Volume::free)
    }

    fn retire(&self) -> Result<(), DiskError> {
        self.with(Volume::retire)
    }

    fn set_aside(&self) -> Result<String, DiskError> {
        self.with(Volume::set_aside)
    }
}

impl Disk for Gated<dyn Disk> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        self.with(|disk| disk.get(key))
    }

    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> Result<(), DiskError> {
        self.with(|disk| disk.scan(from, to, visit))
    }

    fn verify(&self, key: &[u8]) -> Result<(), DiskError> {
        self.with(|disk| disk.verify(key))
    }

    fn write(&self, batch: Batch) -> Result<(), DiskError> {
        self.with(|disk| disk.write(batch))
    }

    fn flush(&self) -> Result<(), DiskError> {
        self.with(Disk::flush)
    }

    fn sync(&self) -> Result<(), DiskError> {
        self.with(Disk::sync)
    }

    fn size(&self) -> Result<u64, DiskError> {
        self.with(Disk::size)
    }

    fn has_deleted_files(&self) -> io::Result<bool> {
        self.with(Disk::has_deleted_files)
    }

    fn is_temporary(&self) -> bool {
        self.with(|disk| Ok::<_, Closed>(disk.is_temporary())).unwrap_or(false)
    }
}

impl From<Closed> for DiskError {
    fn from(closed: Closed) -> DiskError {
        DiskError::system("is closed", closed.to_string())
    }
}

impl From<Closed> for DataDirError {
    fn from(Closed: Closed) -> DataDirError {
        DataDirError::Closed
    }
}
