//! The files of an archive. Each is created once, if it does not exist yet, and never changed.
//!
//! ```text
//! segments/BLOCK/SEQUENCE            one chain for all timelines; the creator of the next number continues it
//! summaries/LEVEL/NUMBER             keys in 16, 256, 4,096 or 65,536 segments; only a shortcut
//! snapshots/SEQUENCE-UUID/PART       all keys at the end of that segment; valid once a manifest names it
//! snapshots/SEQUENCE-UUID/summary-N  keys in 16 of these parts
//! heartbeats/UUID                    shows that an archiver runs, while its storage is down
//! indexes/BLOCK                      the shortcut of release 0.2.0; it is no longer read, and retention deletes it
//! ```
//! Blocks keep listings short: the newest segment is found without listing all others.

use crate::bucket::{self, Bucket};
use crate::error::{Damage, Error, Result};
use crate::format::{Compressed, Record, Segment};
use crate::keys::{FORMAT, File, Keys};
use crate::manifest::Manifest;
use crate::member::{HistoryDirectory, MemberFiles, PackWriter};
use crate::summary::{LEVELS, Node, Summary};
use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use object_store::GetOptions;
use object_store::path::Path;
use parking_lot::RwLock;
use std::sync::Arc;
use std::{fmt, io};

pub(crate) const SEGMENTS: &str = "segments";
pub(crate) const INDEXES: &str = "indexes";
pub(crate) const HEARTBEATS: &str = "heartbeats";
pub(crate) const SNAPSHOTS: &str = "snapshots";
const SUMMARIES: &str = "summaries";
/// All directories at the top of an archive.
pub(crate) const DIRECTORIES: [&str; 5] = [SNAPSHOTS, SEGMENTS, SUMMARIES, HEARTBEATS, INDEXES];
/// Number of segments in a block. It is part of the format.
pub(crate) const BLOCK: u64 = 128;
/// Shows whether the bucket honors conditional writes.
pub(crate) const CONDITION_CHECK: &str = "condition-check";
/// Number of files that are fetched at once.
const READ_AHEAD: usize = 16;

/// An archive and its keys. Cheap to clone.
#[derive(Clone)]
pub struct Archive {
    pub(crate) location: Arc<Location>,
    keys: Arc<RwLock<Arc<Keys>>>,
    pub(crate) read_ahead: usize,
}

/// Where the files of an archive are.
pub(crate) enum Location {
    Bucket(Bucket),
    /// The history of the storage member in this process.
    OwnHistory(Arc<PackWriter>),
    /// The history of a storage member, read from its disk.
    History(Arc<HistoryDirectory>),
    /// The history of a storage member, read through storage.
    Member(MemberFiles),
}

pub(crate) fn block_directory(block: u64) -> String {
    format!("{SEGMENTS}/{block:012}")
}

pub(crate) fn segment_name(sequence: u64) -> String {
    format!("{}/{sequence:014}", block_directory(sequence / BLOCK))
}

pub(crate) fn block_index_name(block: u64) -> String {
    format!("{INDEXES}/{block:012}")
}

pub(crate) fn part_name(snapshot: &str, part: u64) -> String {
    format!("{SNAPSHOTS}/{snapshot}/{part:06}")
}

pub(crate) fn summary_directory(level: u32) -> String {
    format!("{SUMMARIES}/{level}")
}

pub(crate) fn summary_name(node: Node) -> String {
    format!("{}/{:012}", summary_directory(node.level), node.number)
}

pub(crate) fn snapshot_summary_name(snapshot: &str, group: u64) -> String {
    format!("{SNAPSHOTS}/{snapshot}/summary-{group}")
}

/// The number of the segment with which the name of a snapshot begins.
pub(crate) fn snapshot_sequence(snapshot: &str) -> Option<u64> {
    snapshot.split_once('-')?.0.parse().ok()
}

impl Archive {
    /// Opens a directory, `file:///DIRECTORY` or `s3://BUCKET/PREFIX`, without a request. S3 is configured by the
    /// variables `AWS_*`.
    ///
    /// # Errors
    /// If the URL is invalid, the directory is missing, or S3 lacks credentials.
    pub fn open(url: &str, keys: Keys) -> Result<Archive> {
        Ok(Archive::at(bucket::open(url, false)?, keys))
    }

    /// Like [`open`](Self::open), but creates a missing directory.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn open_or_create(url: &str, keys: Keys) -> Result<Archive> {
        Ok(Archive::at(bucket::open(url, true)?, keys))
    }

    #[cfg(test)]
    pub(crate) fn new(bucket: Bucket, keys: Keys) -> Archive {
        Archive::at(Location::Bucket(bucket), keys)
    }

    pub(crate) fn at(location: Location, keys: Keys) -> Archive {
        Archive {
            location: Arc::new(location),
            keys: Arc::new(RwLock::new(Arc::new(keys))),
            read_ahead: READ_AHEAD,
        }
    }

    fn writable_bucket(&self) -> Result<&Bucket> {
        match &*self.location {
            Location::Bucket(bucket) => Ok(bucket),
            Location::OwnHistory(_) | Location::History(_) | Location::Member(_) => Err(Error::ReadOnly),
        }
    }

    /// Whether it is the history of a member. That has only one archiver, and may lose its oldest files at any time.
    pub(crate) fn is_history(&self) -> bool {
        !matches!(*self.location, Location::Bucket(_))
    }

    /// Changes the packs on another thread, if this is the own history.
    pub(crate) async fn change_packs(
        &self,
        change: impl FnOnce(&PackWriter) -> Result<()> + Send + 'static,
    ) -> Result<()> {
        let Location::OwnHistory(writer) = &*self.location else { return Ok(()) };
        let writer = Arc::clone(writer);
        blocking(move || change(&writer)).await
    }

    /// Whether a snapshot can be taken at the segment `sequence`, after the one at `previous`. If not, it can at a later
    /// segment.
    pub(crate) async fn prepare_snapshot(&self, previous: u64, sequence: u64) -> Result<bool> {
        let Location::OwnHistory(writer) = &*self.location else { return Ok(true) };
        let writer = Arc::clone(writer);
        blocking(move || writer.rotate(previous, sequence)).await
    }

    /// Takes the snapshots that a member has deleted out of the manifest of its history. Returns whether one is left.
    pub(crate) async fn forget_deleted(&self, manifest: &mut Manifest) -> Result<bool> {
        if !self.is_history() {
            return Ok(true);
        }

        let existing = self.names(SNAPSHOTS).await?;
        let oldest = manifest.snapshots().into_iter().find(|snapshot| existing.contains(&snapshot.name));
        let Some(sequence) = oldest.map(|snapshot| snapshot.at.sequence) else { return Ok(false) };
        manifest.drop_before(sequence);
        Ok(true)
    }

    pub(crate) fn keys(&self) -> Arc<Keys> {
        Arc::clone(&self.keys.read())
    }

    /// Reads the file of keys again. Returns whether its keys have changed. After an error, the former keys stay.
    pub(crate) async fn reload_keys(&self) -> Result<bool> {
        let former = self.keys();
        let Some(path) = former.path.clone() else { return Ok(false) };
        let keys = blocking(move || Keys::read(&path)).await?;

        let has_changed = keys.ids() != former.ids();
        *self.keys.write() = Arc::new(keys);
        Ok(has_changed)
    }

    pub(crate) async fn check_conditional_put(&self) -> Result<()> {
        if let Location::OwnHistory(_) = *self.location {
            return Ok(());
        }

        self.writable_bucket()?.put_if_absent(CONDITION_CHECK, b"1".to_vec()).await?;
        if self.writable_bucket()?.put_if_absent(CONDITION_CHECK, b"2".to_vec()).await? {
            return Err(Error::NoConditionalPut);
        }
        Ok(())
    }

    /// Creates a file. `encode` runs on another thread.
    pub(crate) async fn create(
        &self,
        name: String,
        encode: impl FnOnce() -> io::Result<Vec<u8>> + Send + 'static,
    ) -> Result<Created> {
        self.create_in_format(name, FORMAT, encode).await
    }

    pub(crate) async fn create_in_format(
        &self,
        name: String,
        format: u32,
        encode: impl FnOnce() -> io::Result<Vec<u8>> + Send + 'static,
    ) -> Result<Created> {
        let keys = self.keys();
        let key_id = keys.ids().swap_remove(0);
        let own_name = name.clone();
        let (id, file) = blocking(move || Ok(keys.encrypt(&own_name, format, encode()?))).await?;

        let size = file.len() as u64;
        let is_new = if let Location::OwnHistory(writer) = &*self.location {
            let writer = Arc::clone(writer);
            blocking(move || writer.put_if_absent(&name, &file)).await?
        } else {
            self.writable_bucket()?.put_if_absent(&name, file).await?
        };
        Ok(Created { id, key_id, size, is_new })
    }

    /// It sends a GET, because the response to a HEAD has no body that explains an error.
    pub(crate) async fn exists(&self, name: &str) -> Result<bool> {
        Ok(self.get(name).await?.is_some())
    }

    async fn get(&self, name: &str) -> Result<Option<Bytes>> {
        let bucket = match &*self.location {
            Location::Bucket(bucket) => bucket,
            Location::OwnHistory(writer) => return get_local(&writer.directory, name).await,
            Location::History(history) => return get_local(history, name).await,
            Location::Member(files) => return files.get(name).await,
        };
        match bucket.store.get_opts(&Path::from(name), GetOptions::default()).await {
            Ok(response) => Ok(Some(response.bytes().await?)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// `None` if the file does not exist. `decode` runs on another thread.
    async fn read<T: Send + 'static>(
        &self,
        name: String,
        decode: fn(&str, File) -> Option<T>,
    ) -> Result<Option<T>> {
        let Some(bytes) = self.get(&name).await? else { return Ok(None) };

        let keys = self.keys();
        blocking(move || {
            let decoded = decode(&name, keys.decrypt(&name, &bytes)?);
            Ok(Some(decoded.ok_or_else(|| Damage::new(&name, "is malformed"))?))
        })
        .await
    }

    /// Reads files that must exist, in this order.
    fn read_all<T: Send + 'static>(
        &self,
        names: impl Iterator<Item = String> + Send + 'static,
        decode: fn(&str, File) -> Option<T>,
    ) -> BoxStream<'static, Result<T>> {
        let archive = self.clone();
        let read = move |name: String| archive.clone().read_existing(name, decode);
        stream::iter(names).map(read).buffered(self.read_ahead).boxed()
    }

    async fn read_existing<T: Send + 'static>(
        self,
        name: String,
        decode: fn(&str, File) -> Option<T>,
    ) -> Result<T> {
        let file = self.read(name.clone(), decode).await?;
        Ok(file.ok_or_else(|| Damage::new(&name, "is missing"))?)
    }

    pub(crate) async fn segment_if_exists(&self, sequence: u64) -> Result<Option<Segment>> {
        self.read(segment_name(sequence), Segment::decode).await
    }

    pub(crate) async fn segment(&self, sequence: u64) -> Result<Segment> {
        self.clone().read_existing(segment_name(sequence), Segment::decode).await
    }

    pub(crate) fn segments(
        &self,
        sequences: impl Iterator<Item = u64> + Send + 'static,
    ) -> BoxStream<'static, Result<Segment>> {
        self.read_all(sequences.map(segment_name), Segment::decode)
    }

    pub(crate) fn parts(
        &self,
        snapshot: &str,
        parts: impl Iterator<Item = u64> + Send + 'static,
    ) -> BoxStream<'static, Result<Compressed>> {
        let snapshot = snapshot.to_owned();
        self.read_all(parts.map(move |part| part_name(&snapshot, part)), decode_part)
    }

    /// `None` if the summary is missing or can't be read, so that its children are read instead.
    pub(crate) async fn summary(&self, name: String) -> Result<Option<Summary>> {
        match self.read(name, |_, file| Summary::decode(&file.content)).await {
            Err(Error::Damaged(_) | Error::WrongKey(_)) => Ok(None),
            other => other,
        }
    }

    /// Names of the files and directories in a directory.
    pub(crate) async fn names(&self, directory: &str) -> Result<Vec<String>> {
        let bucket = match &*self.location {
            Location::Bucket(bucket) => bucket,
            Location::OwnHistory(writer) => return list_local(&writer.directory, directory).await,
            Location::History(history) => return list_local(history, directory).await,
            Location::Member(files) => return files.names(directory).await,
        };
        let directory = Path::from(directory);
        let listed = bucket.store.list_with_delimiter(Some(&directory)).await?;

        let files = listed.objects.iter().map(|object| &object.location);
        Ok(files.chain(&listed.common_prefixes).filter_map(Path::filename).map(str::to_owned).collect())
    }

    /// The names that are numbers, sorted.
    pub(crate) async fn numbers(&self, directory: &str) -> Result<Vec<u64>> {
        let names = self.names(directory).await?;
        let mut numbers: Vec<u64> = names.iter().filter_map(|name| name.parse().ok()).collect();
        numbers.sort_unstable();
        Ok(numbers)
    }

    /// Another archiver may delete the same files.
    pub(crate) async fn delete(&self, names: Vec<String>) -> Result<()> {
        if let Location::OwnHistory(_) = *self.location {
            let delete =
                move |packs: &PackWriter| Ok(names.iter().try_for_each(|name| packs.delete_loose(name))?);
            return self.change_packs(delete).await;
        }

        let paths: Vec<object_store::Result<Path>> = names.into_iter().map(Path::from).map(Ok).collect();
        let mut deletions = self.writable_bucket()?.store.delete_stream(stream::iter(paths).boxed());
        loop {
            match deletions.try_next().await {
                Ok(None) => return Ok(()),
                Ok(Some(_)) | Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Deletes the files that the snapshot at the segment `first` does not need.
    pub(crate) async fn delete_before(&self, first: u64) -> Result<()> {
        self.change_packs(move |packs| Ok(packs.delete_packs_before(first)?)).await?;

        // Also those that were never completed, or lost against another archiver's.
        for name in self.names(SNAPSHOTS).await? {
            if snapshot_sequence(&name).is_some_and(|sequence| sequence < first) {
                self.delete_snapshot(&name).await?;
            }
        }

        for block in self.numbers(SEGMENTS).await? {
            if block > first / BLOCK {
                break;
            }
            let mut sequences = self.numbers(&block_directory(block)).await?;
            sequences.retain(|sequence| *sequence < first);
            self.delete(sequences.into_iter().map(segment_name).collect()).await?;
        }

        for level in 1..=LEVELS {
            let numbers = self.numbers(&summary_directory(level)).await?;
            let nodes = numbers.into_iter().map(|number| Node { level, number });
            let dropped = nodes.filter(|node| *node.sequences().end() < first);
            self.delete(dropped.map(summary_name).collect()).await?;
        }

        let mut blocks = self.numbers(INDEXES).await?;
        blocks.retain(|block| *block < first / BLOCK);
        self.delete(blocks.into_iter().map(block_index_name).collect()).await
    }

    pub(crate) async fn delete_snapshot(&self, snapshot: &str) -> Result<()> {
        let name = snapshot.to_owned();
        self.change_packs(move |packs| Ok(packs.delete_snapshot(&name)?)).await?;

        let directory = format!("{SNAPSHOTS}/{snapshot}");
        let files = self.names(&directory).await?;
        let names = files.iter().map(|file| format!("{directory}/{file}")).collect();
        self.delete(names).await
    }
}

impl fmt::Debug for Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.location {
            Location::Bucket(bucket) => write!(f, "Archive({})", bucket.store),
            Location::OwnHistory(_) | Location::History(_) => write!(f, "Archive(history)"),
            Location::Member(files) => write!(f, "Archive(member {})", files.member),
        }
    }
}

/// Outcome of a conditional creation.
pub(crate) struct Created {
    pub(crate) id: String,
    pub(crate) key_id: String,
    pub(crate) size: u64,
    /// False if the name was taken, possibly by an earlier attempt of the same request.
    pub(crate) is_new: bool,
}

async fn get_local(history: &Arc<HistoryDirectory>, name: &str) -> Result<Option<Bytes>> {
    let (history, name) = (Arc::clone(history), name.to_owned());
    blocking(move || Ok(history.chunk(&name, 0, u64::MAX)?.map(|chunk| chunk.data))).await
}

async fn list_local(history: &Arc<HistoryDirectory>, directory: &str) -> Result<Vec<String>> {
    let (history, directory) = (Arc::clone(history), directory.to_owned());
    blocking(move || Ok(history.names(&directory)?)).await
}

fn decode_part(name: &str, file: File) -> Option<Compressed> {
    Some(Compressed { file: name.to_owned(), bytes: file.content })
}

/// Decompresses records on another thread.
pub(crate) async fn records(compressed: Compressed) -> Result<Vec<Record>> {
    blocking(move || Ok(compressed.decode()?)).await
}

/// Megabytes are compressed and encrypted at once, possibly in the process of an API server.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}
