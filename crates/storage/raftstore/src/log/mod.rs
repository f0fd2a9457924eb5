//! The Raft log on disk (etcd's WAL): segments of checksummed records, written by one thread that syncs once for all
//! waiting commands.
//!
//! ```text
//! Log (one writer) --commands--> Writer thread: takes all queued commands, one record, one fdatasync, callbacks
//!   |                                |
//!   v                                v
//! Index (in memory: location of     segments  0000000000000001.log, 0000000000000002.log, ..
//! each entry, newest payloads)      header | batch | batch | .. | seal      end marker
//! ```
//!
//! Invariants:
//! - an entry can be read as soon as [`Log::append`] returns, and is durable when its callback succeeds;
//! - after a crash a record is complete or absent; entries that need several records may be present in part;
//! - records that were synced can't vanish unnoticed: the end marker and the witness say where the log has to end;
//! - a log with damage does not open before its damaged segments are set aside;
//! - after the first failed write or sync nothing is acknowledged any more.
//!
//! Entries, votes and IDs are opaque bytes here.

mod end;
mod format;
mod index;
mod inspect;
mod marker;
mod reader;
mod recover;
mod scrub;
mod search;
mod segment;
mod synced;
mod witness;
mod writer;

pub use inspect::{FoundLog, WitnessLocation};
pub use reader::LogReader;
pub(crate) use recover::{is_segment, set_log_aside};
pub use scrub::{ScrubPosition, Scrubbed, Scrubber};
pub use synced::SyncedEntries;
pub use witness::WITNESS_FILE;

use crate::files::{File, Files, Inode};
use bytes::Bytes;
use index::Index;
use parking_lot::RwLock;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use tokio::sync::Notify;
use writer::{Command, Writer};

/// Limits of a log.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Size of a segment in bytes; a larger record gets a segment of its own size.
    pub segment_bytes: u64,
    /// Bytes of payloads cached in memory, in addition to those that are not durable yet.
    pub cached_bytes: usize,
    /// Maximum bytes of a record before compression, unless a single entry is larger.
    pub batch_bytes: usize,
    /// Maximum number of queued commands.
    pub queue: usize,
}

impl Default for Options {
    fn default() -> Options {
        Options { segment_bytes: 16 << 20, cached_bytes: 16 << 20, batch_bytes: 8 << 20, queue: 1024 }
    }
}

/// An entry of the Raft log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Log index; indexes have no gaps.
    pub index: u64,
    /// Encoded content.
    pub payload: Bytes,
}

/// Identifies an entry of the Raft log. Ordered as Raft compares logs: by term, then by index.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize,
)]
pub struct EntryId {
    /// Term of the leader that proposed the entry.
    pub term: u64,
    /// Index of the entry in the log.
    pub index: u64,
}

impl std::fmt::Display for EntryId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of term {}", self.index, self.term)
    }
}

/// The last purged entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Purged {
    /// Its log index; all entries up to it are removed.
    pub index: u64,
    /// Its id as the caller encodes it.
    pub id: Bytes,
}

/// Raft's hard state, and where the log begins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HardState {
    /// The vote that was saved last.
    pub vote: Option<Bytes>,
    /// The last entry known to be committed. Saved lazily, so it may be outdated.
    pub committed: Option<Bytes>,
    /// The last purged entry: the log begins after it.
    pub purged: Option<Purged>,
}

/// Errors of opening a log.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// An I/O error.
    #[error("{file}: {source}")]
    Io {
        /// The file.
        file: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The content is damaged.
    #[error(transparent)]
    Damaged(Damage),
}

impl OpenError {
    /// Returns a function that converts an I/O error of this file.
    fn io(file: &str) -> impl FnOnce(io::Error) -> OpenError {
        move |source| OpenError::Io { file: file.to_owned(), source }
    }
}

/// A damaged place in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{} is damaged at byte {offset}: {reason}", self.file())]
pub struct Damage {
    /// Number of the segment.
    pub segment: u64,
    /// Byte offset of the damage.
    pub offset: u64,
    /// What is wrong.
    pub reason: &'static str,
}

impl Damage {
    /// Path of the segment in the data directory.
    pub fn file(&self) -> String {
        format!("log/{}", segment::name(self.segment))
    }
}

/// Why a command did not become durable.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LogError {
    /// A write or sync failed. All later commands fail, too.
    #[error("the log can't be written: {0}")]
    Failed(Arc<io::Error>),
    /// The log was closed.
    #[error("the log is closed")]
    Closed,
}

/// Size of a log on disk, kept up to date.
#[derive(Clone, Debug)]
pub struct LogSize(Arc<AtomicU64>);

impl LogSize {
    /// Current size of all segments, in bytes.
    pub fn bytes(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Called once a command is durable or has failed.
pub type Callback = Box<dyn FnOnce(Result<(), LogError>) + Send>;

/// The writer of a log. Any number of [`LogReader`]s can read at the same time.
#[derive(Debug)]
pub struct Log {
    index: Arc<RwLock<Index>>,
    reader: LogReader,
    rotation: Arc<Rotation>,
    scrubber: Scrubber,
    writer: Writer,
}

impl Log {
    /// Opens the log in `files`, or creates it, and starts the writer. It has no witness. A member opens its log
    /// with [`FoundLog`].
    ///
    /// # Errors
    /// [`OpenError`]; no intact record was changed.
    pub fn open(files: Arc<dyn Files>, options: Options) -> Result<Log, OpenError> {
        FoundLog::read(files, None, options)?.open(None)
    }

    /// Verifies the files of this log.
    pub fn scrubber(&self) -> Scrubber {
        self.scrubber.clone()
    }

    /// A reader of this log.
    pub fn reader(&self) -> LogReader {
        self.reader.clone()
    }

    /// The hard state as it was saved last, whether it is durable or not.
    pub fn state(&self) -> HardState {
        self.index.read().state().clone()
    }

    /// Index of the first and of the last entry; `None` when there are none.
    pub fn range(&self) -> Option<(u64, u64)> {
        self.index.read().range()
    }

    /// Whether nothing was ever written to it.
    pub fn is_new(&self) -> bool {
        self.size() == 0
    }

    /// Size of all segments in bytes.
    pub fn size(&self) -> u64 {
        self.writer.size().bytes()
    }

    /// The size as it changes.
    pub fn gauge(&self) -> LogSize {
        self.writer.size()
    }

    /// Ends the open segment on request.
    pub fn rotation(&self) -> &Arc<Rotation> {
        &self.rotation
    }

    /// How far the log is synced, as it changes.
    pub fn synced(&self) -> Arc<SyncedEntries> {
        self.writer.synced()
    }

    /// The commands that are not completed yet.
    pub fn backlog(&self) -> &Arc<Backlog> {
        self.writer.backlog()
    }

    /// Appends entries, which must follow the last one. They can be read when this returns.
    ///
    /// # Panics
    /// When the entries leave a gap: the caller's state is inconsistent then, and must not be written.
    pub fn append(&mut self, entries: Vec<Entry>, callback: Callback) {
        let first_number = self.index.write().append(&entries);
        self.writer.send(Command::Append { entries, first_number }, callback);
    }

    /// Saves a vote.
    pub fn save_vote(&mut self, vote: Bytes, callback: Callback) {
        self.index.write().state_mut().vote = Some(vote.clone());
        self.writer.send(Command::Vote(vote), callback);
    }

    /// Saves the committed entry id with the next record that is written. It gets no sync of its own: if it is lost,
    /// consensus finds out again what is committed.
    pub fn save_committed(&mut self, committed: Bytes) {
        self.index.write().state_mut().committed = Some(committed.clone());
        self.writer.save_committed(committed);
    }

    /// Removes the entries from index `from` on.
    pub fn truncate(&mut self, from: u64, callback: Callback) {
        self.index.write().truncate(from);
        self.writer.send(Command::Truncate(from), callback);
    }

    /// Removes the entries up to `purged`. The entry after it must exist, unless the log becomes empty.
    pub fn purge(&mut self, purged: Purged, callback: Callback) {
        self.index.write().purge(purged.clone());
        self.writer.send(Command::Purge(purged), callback);
    }
}

/// Progress of the writer of a log, and the commands that it has not completed. Tasks wait here while the queue is
/// full, because a blocked thread could not even report that the disk hangs.
#[derive(Debug)]
pub struct Backlog {
    capacity: usize,
    commands: AtomicUsize,
    steps: AtomicU64,
    completed: Notify,
}

impl Backlog {
    fn new(capacity: usize) -> Backlog {
        Backlog {
            capacity,
            commands: AtomicUsize::new(0),
            steps: AtomicU64::new(0),
            completed: Notify::new(),
        }
    }

    /// Number of the step that the writer works on; `None` while it is idle. A step has at most one sync.
    pub fn current_step(&self) -> Option<u64> {
        if self.commands.load(Ordering::SeqCst) == 0 {
            return None;
        }
        Some(self.steps.load(Ordering::SeqCst))
    }

    /// Waits until another command can be queued without blocking.
    pub async fn wait_for_capacity(&self) {
        loop {
            // Created before the check, so that a command that completes in between ends the wait.
            let completed = self.completed.notified();
            if self.commands.load(Ordering::SeqCst) < self.capacity {
                return;
            }
            completed.await;
        }
    }

    /// Counts a command that is about to be queued.
    fn add(&self) {
        self.commands.fetch_add(1, Ordering::SeqCst);
    }

    /// Ends a step within a command.
    fn note_sync(&self) {
        self.steps.fetch_add(1, Ordering::SeqCst);
    }

    /// Ends a step that has completed this many commands.
    fn complete(&self, commands: usize) {
        self.steps.fetch_add(1, Ordering::SeqCst);
        self.commands.fetch_sub(commands, Ordering::SeqCst);
        self.completed.notify_waiters();
    }
}

/// Segment numbers that the writer shares with those who wait for the removal of segments. They end the open segment on
/// request. Only sealed segments are removed, so purged entries would otherwise stay on disk until the open one is
/// full.
#[derive(Debug, Default)]
pub struct Rotation {
    /// The oldest segment whose removal has not begun.
    oldest: AtomicU64,
    newest: AtomicU64,
    /// Segments up to this one get no further record.
    ended: AtomicU64,
    /// Segments up to this one are removed.
    removed: AtomicU64,
    /// The number and the inode of the open segment.
    open_file: RwLock<Option<(u64, Option<Inode>)>>,
    /// Unused bytes of the open segment.
    unused: AtomicU64,
}

impl Rotation {
    fn new(oldest: u64, newest: u64) -> Rotation {
        Rotation { oldest: AtomicU64::new(oldest), newest: AtomicU64::new(newest), ..Rotation::default() }
    }

    /// Makes the next record begin a new segment. Returns the number of the last segment before it.
    pub fn request(&self) -> u64 {
        let newest = self.newest.load(Ordering::SeqCst);
        self.ended.fetch_max(newest, Ordering::SeqCst);
        newest
    }

    /// Whether the segment that [`request`](Self::request) has returned is removed, and so all before it.
    pub fn is_removed(&self, segment: u64) -> bool {
        segment <= self.removed.load(Ordering::SeqCst)
    }

    /// Bytes of records that can be written before the log needs a new file.
    pub fn unused_bytes(&self) -> u64 {
        self.unused.load(Ordering::Relaxed)
    }

    fn note_unused(&self, open: &segment::OpenSegment) {
        self.unused.store(marker::offset(open.size).saturating_sub(open.at), Ordering::Relaxed);
    }

    fn is_ended(&self, segment: u64) -> bool {
        segment <= self.ended.load(Ordering::SeqCst)
    }

    fn oldest(&self) -> u64 {
        self.oldest.load(Ordering::SeqCst)
    }

    fn note_oldest(&self, segment: u64) {
        self.oldest.store(segment, Ordering::SeqCst);
    }

    fn note_created(&self, segment: u64, file: &dyn File) {
        *self.open_file.write() = Some((segment, file.inode()));
        self.newest.store(segment, Ordering::SeqCst);
    }

    fn note_removed(&self, segment: u64) {
        self.removed.store(segment, Ordering::SeqCst);
    }
}
