//! The writer thread: combines queued commands into one record, syncs once, and calls all callbacks. Many or large
//! entries become several records. In a simulation a task does this, after a delay in virtual time.

use super::format::{RecordBuilder, RecordKind};
use super::index::{Index, Position};
use super::segment::Segments;
use super::{Backlog, Callback, Entry, HardState, LogError, LogSize, Options, Purged, SyncedEntries};
use crate::compression::Compressor;
use crate::crash_point::CrashPoint;
use crate::executor::{self, Device};
use crate::files::Files;
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use tokio::sync::Notify;
use tokio::task::JoinSet;

/// Bytes of a record that are allocated for the committed entry id.
const COMMITTED_BYTES: usize = 32;
/// Entries are compressed together until they have this many bytes. To read one of them, all are decompressed.
const GROUP_BYTES: usize = 128 << 10;
/// Smaller groups stay plain. A sync writes a whole page anyway, and zstd would be a seventh of a lone write's work.
const GROUP_BYTES_MIN: usize = 4 << 10;

/// A command that changes the log.
#[derive(Debug)]
pub(super) enum Command {
    /// Entries, and the number of the first in the index.
    Append {
        entries: Vec<Entry>,
        first_number: u64,
    },
    Vote(Bytes),
    Truncate(u64),
    Purge(Purged),
}

/// A queued command.
struct Waiting {
    /// Committed entry id that was saved since the previous command.
    committed: Option<Bytes>,
    command: Command,
    callback: Callback,
}

/// Handle of the writer. When dropped, it writes the queued commands and stops.
pub(super) struct Writer {
    commands: Option<SyncSender<Waiting>>,
    /// Goes with the next command, because it is not worth a wake-up of the thread.
    committed: Option<Bytes>,
    driver: Driver,
    size: Arc<AtomicU64>,
    backlog: Arc<Backlog>,
    synced: Arc<SyncedEntries>,
}

enum Driver {
    Thread(Option<JoinHandle<()>>),
    /// Simulated: a task that is notified of commands.
    Task {
        writer: Arc<Mutex<SimulatedWriter>>,
        notifier: Arc<Notify>,
        _task: JoinSet<()>,
    },
}

impl Writer {
    pub(super) fn start(
        files: Arc<dyn Files>,
        options: Options,
        index: Arc<RwLock<Index>>,
        segments: Segments,
    ) -> Writer {
        let (commands, waiting) = sync_channel(options.queue);
        let size = Arc::clone(&segments.size);
        let durable = index.read().state().clone();
        let backlog = Arc::new(Backlog::new(options.queue));
        let synced = Arc::new(SyncedEntries::new(synced_end(&index.read(), &durable)));

        let state = WriterState {
            files,
            options,
            index,
            segments,
            durable,
            committed: None,
            failed: None,
            compressor: Compressor::default(),
            backlog: Arc::clone(&backlog),
            synced: Arc::clone(&synced),
        };

        let driver = if executor::is_simulated() {
            SimulatedWriter { state, waiting }.start()
        } else {
            let run = move || state.run(&waiting);
            let thread = std::thread::Builder::new().name("log".to_owned()).spawn(run);
            let thread = thread.expect("a process that can't start its log's thread can't do anything");
            Driver::Thread(Some(thread))
        };

        Writer { commands: Some(commands), committed: None, driver, size, backlog, synced }
    }

    /// Queues a command; blocks while the queue is full.
    pub(super) fn send(&mut self, command: Command, callback: Callback) {
        // Counted first: the writer may complete the command as soon as it is queued.
        self.backlog.add();
        let waiting = Waiting { committed: self.committed.take(), command, callback };
        let unsent = match &self.commands {
            Some(commands) => commands.send(waiting).err().map(|unsent| unsent.0),
            None => Some(waiting),
        };

        if let Some(unsent) = unsent {
            self.backlog.complete(1);
            (unsent.callback)(Err(LogError::Closed));
        }

        if let Driver::Task { notifier, .. } = &self.driver {
            notifier.notify_one();
        }
    }

    /// Saves the committed entry id with the next command.
    pub(super) fn save_committed(&mut self, committed: Bytes) {
        self.committed = Some(committed);
    }

    pub(super) fn backlog(&self) -> &Arc<Backlog> {
        &self.backlog
    }

    pub(super) fn synced(&self) -> Arc<SyncedEntries> {
        Arc::clone(&self.synced)
    }

    pub(super) fn size(&self) -> LogSize {
        LogSize(Arc::clone(&self.size))
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        // This closes the channel. The thread ends when it has written what is in it.
        self.commands = None;

        match &mut self.driver {
            Driver::Thread(thread) => {
                if thread.take().is_some_and(|thread| thread.join().is_err()) {
                    tracing::error!("log writer panicked");
                }
            }
            Driver::Task { writer, .. } => {
                let mut writer = writer.lock();
                writer.take_all();
                writer.state.close();
            }
        }
        self.synced.stop(LogError::Closed);
    }
}

impl std::fmt::Debug for Writer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Writer").finish_non_exhaustive()
    }
}

/// The writer of a simulation.
struct SimulatedWriter {
    state: WriterState,
    waiting: Receiver<Waiting>,
}

impl SimulatedWriter {
    fn start(self) -> Driver {
        let synced = Arc::clone(&self.state.synced);
        let writer = Arc::new(Mutex::new(self));
        let notifier = Arc::new(Notify::new());

        let waited_for = Arc::downgrade(&writer);
        let write_queued = move || waited_for.upgrade().iter().for_each(|writer| writer.lock().take_all());
        synced.write_queued.get_or_init(|| Box::new(write_queued));

        let task_writer = Arc::clone(&writer);
        let task_notifier = Arc::clone(&notifier);
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                task_notifier.notified().await;
                tokio::time::sleep(executor::latency()).await;
                executor::wait_for(Device::Log).await;
                task_writer.lock().take_all();
            }
        });
        Driver::Task { writer, notifier, _task: task }
    }

    fn take_all(&mut self) {
        while let Ok(first) = self.waiting.try_recv() {
            self.state.write_queued(first, &self.waiting);
        }
    }
}

struct WriterState {
    files: Arc<dyn Files>,
    options: Options,
    index: Arc<RwLock<Index>>,
    segments: Segments,
    /// The hard state on disk.
    durable: HardState,
    /// Committed entry id that is written with the next record.
    committed: Option<Bytes>,
    failed: Option<Arc<io::Error>>,
    compressor: Compressor,
    backlog: Arc<Backlog>,
    synced: Arc<SyncedEntries>,
}

/// A record that is being filled, up to [`Options::batch_bytes`] unless a single entry is larger.
struct Batch {
    record: RecordBuilder,
    entries: Vec<BatchEntry>,
    /// Begin of the entries at the end of the record that may still be compressed together.
    group: Option<GroupStart>,
    /// The hard state after this record.
    after: HardState,
    /// The index at which the log ends after this record.
    last: u64,
    /// Callbacks of the commands that end in this record.
    callbacks: Vec<Callback>,
}

struct GroupStart {
    /// Offset in the record.
    offset: usize,
    /// Number of the batch's entries before it.
    entries: usize,
}

struct BatchEntry {
    index: u64,
    number: u64,
    /// Relative to the record.
    position: Position,
}

impl WriterState {
    fn run(mut self, waiting: &Receiver<Waiting>) {
        while let Ok(first) = waiting.recv() {
            self.write_queued(first, waiting);
        }
        self.close();
    }

    /// Records that the log ends here. The next start then knows exactly what damage has destroyed.
    fn close(&self) {
        // After most errors, a part of a record may follow. A deleted directory fails only between two records.
        if self.failed.as_ref().is_some_and(|error| error.kind() != io::ErrorKind::NotFound) {
            return;
        }

        if let Err(error) = self.segments.witness.close() {
            tracing::warn!(%error, "can't record the end of the log; the next start treats it like a crash");
        }
    }

    /// Writes queued commands in order until a record is full or the queue is empty.
    fn write_queued(&mut self, first: Waiting, waiting: &Receiver<Waiting>) {
        let mut batch = Batch::new(&self.durable, self.segments.last);
        let mut next = Some(first);
        let mut commands = 0;

        while let Some(Waiting { committed, command, callback }) = next {
            commands += 1;
            if committed.is_some() {
                self.committed = committed;
            }
            batch = self.add(batch, command);
            batch.callbacks.push(callback);

            if batch.record.plain_len() >= self.options.batch_bytes {
                break;
            }
            next = waiting.try_recv().ok();
        }

        self.finish(batch);
        self.backlog.complete(commands);
    }

    /// Adds a command to `batch`. Returns the batch that the command ends in.
    fn add(&mut self, mut batch: Batch, command: Command) -> Batch {
        if !matches!(command, Command::Append { .. }) {
            self.end_group(&mut batch);
        }

        match command {
            Command::Append { entries, first_number } => return self.append(batch, &entries, first_number),
            Command::Vote(vote) => {
                batch.record.vote(&vote);
                batch.after.vote = Some(vote);
            }
            Command::Truncate(from) => {
                batch.record.truncate(from);
                let purged = batch.after.purged.as_ref().map_or(0, |purged| purged.index);
                batch.last = batch.last.min(from.saturating_sub(1)).max(purged);
            }
            Command::Purge(purged) => {
                batch.record.purge(&purged);
                batch.last = batch.last.max(purged.index);
                if batch.after.purged.as_ref().is_none_or(|before| before.index < purged.index) {
                    batch.after.purged = Some(purged);
                }
            }
        }
        batch
    }

    /// Adds entries, in as many records as they need. Each full record is synced before the next one is written,
    /// because recovery takes an invalid record before a valid one for damage.
    fn append(&mut self, mut batch: Batch, entries: &[Entry], first_number: u64) -> Batch {
        let bytes: usize = entries.iter().map(RecordBuilder::entry_len).sum();
        batch.record.reserve(bytes.min(self.options.batch_bytes) + COMMITTED_BYTES);
        batch.entries.reserve(entries.len());

        for (number, entry) in (first_number..).zip(entries) {
            if !batch.has_space(entry, self.options.batch_bytes) {
                self.finish(batch);
                batch = Batch::new(&self.durable, self.segments.last);
            }

            let start = GroupStart { offset: batch.record.len(), entries: batch.entries.len() };
            let group_offset = batch.group.get_or_insert(start).offset;
            let position = batch.record.entry(entry);
            batch.entries.push(BatchEntry { index: entry.index, number, position });
            batch.last = entry.index;

            if batch.record.len() - group_offset >= GROUP_BYTES {
                self.end_group(&mut batch);
            }
        }
        batch
    }

    /// Compresses the entries at the end of the record.
    fn end_group(&mut self, batch: &mut Batch) {
        if let Some(start) = batch.group.take()
            && batch.record.len() - start.offset >= GROUP_BYTES_MIN
            && let Some(offset) = batch.record.compress(start.offset, &mut self.compressor)
        {
            for entry in &mut batch.entries[start.entries..] {
                entry.position = entry.position.in_group(offset);
            }
        }
    }

    /// Writes and syncs a batch, then calls its callbacks.
    fn finish(&mut self, mut batch: Batch) {
        self.end_group(&mut batch);

        let callbacks = std::mem::take(&mut batch.callbacks);
        let first = batch.entries.first().map(|entry| entry.index);

        // A failure is final. After a failed sync Linux may have dropped the bytes, and would report success for the
        // next one: a later entry would be acknowledged although an earlier one is lost.
        let outcome = match &self.failed {
            Some(error) => Err(LogError::Failed(Arc::clone(error))),
            None => self.write(batch).map_err(|error| {
                tracing::error!(%error, ?first, "log write failed; no further writes are acknowledged");
                let error = Arc::new(error);
                self.failed = Some(Arc::clone(&error));
                self.synced.stop(LogError::Failed(Arc::clone(&error)));
                LogError::Failed(error)
            }),
        };

        for callback in callbacks {
            callback(outcome.clone());
        }
    }

    fn write(&mut self, mut batch: Batch) -> io::Result<()> {
        if let Some(committed) = self.committed.take() {
            batch.record.committed(&committed);
            batch.after.committed = Some(committed);
        }

        let written = self.segments.write(
            &*self.files,
            &self.options,
            batch.record,
            batch.last,
            &self.durable,
            &self.backlog,
        )?;

        // A vote is kept twice, because a member that has lost it could vote twice in a term.
        if batch.after.vote != self.durable.vote {
            self.segments.witness.save(|witness| witness.vote.clone_from(&batch.after.vote))?;
            self.backlog.note_sync();
        }

        // Only now may the cache drop these payloads: until the sync, readers have no other copy.
        let mut index = self.index.write();
        for entry in batch.entries {
            let position = entry.position.after(written.offset);
            index.set_position(entry.index, entry.number, &written.segment, position);
        }
        index.trim();
        // The index may already know of a purge that comes with a later record.
        self.synced.set_end(synced_end(&index, &batch.after).min(batch.last + 1));
        drop(index);

        if self.durable.purged != batch.after.purged {
            CrashPoint::LogPurgeRecorded.reach();
        }
        self.durable = batch.after;

        // Segments are removed only after their purge is durable. Otherwise recovery would miss their entries, and
        // take that for damage. Those that a crash leaves behind are removed after the next write.
        match &self.durable.purged {
            Some(purged) => self.segments.remove_up_to(&*self.files, purged.index, &self.backlog),
            None => Ok(()),
        }
    }
}

/// The index after the last entry that is synced, or whose purge is.
fn synced_end(index: &Index, durable: &HardState) -> u64 {
    index.durable_end().max(durable.purged.as_ref().map_or(0, |purged| purged.index + 1))
}

impl Batch {
    /// An empty batch after the hard state `durable` and the entry `last`.
    fn new(durable: &HardState, last: u64) -> Batch {
        Batch {
            record: RecordBuilder::new(RecordKind::Batch),
            entries: Vec::new(),
            group: None,
            after: durable.clone(),
            last,
            callbacks: Vec::new(),
        }
    }

    /// Whether the record stays within `bytes_max` bytes with this entry. An empty record takes any entry.
    fn has_space(&self, entry: &Entry, bytes_max: usize) -> bool {
        self.record.is_empty() || self.record.plain_len() + RecordBuilder::entry_len(entry) <= bytes_max
    }
}
