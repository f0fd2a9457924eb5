//! The writer thread: combines queued commands into one record, syncs once, and calls all callbacks. Many or large
//! entries become several records. In a simulation a task does this, after a delay in virtual time.

use super::format::{RecordBuilder, RecordKind};
use super::index::{EntryLocation, Index};
use super::segment::Segments;
use super::{Backlog, Callback, Entry, HardState, LogError, LogSize, Options, Purged};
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

/// A command that changes the log.
#[derive(Debug)]
pub(super) enum Command {
    /// Entries, and the number of the first in the index.
    Append {
        entries: Vec<Entry>,
        numbered: u64,
    },
    Vote(Bytes),
    Committed(Bytes),
    Truncate(u64),
    Purge(Purged),
}

/// A queued command and its callback.
type Waiting = (Command, Option<Callback>);

/// Handle of the writer. When dropped, it writes the queued commands and stops.
pub(super) struct Writer {
    commands: Option<SyncSender<Waiting>>,
    driver: Driver,
    size: Arc<AtomicU64>,
    backlog: Arc<Backlog>,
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
        let work = WriterState {
            files,
            options,
            index,
            segments,
            durable,
            committed: None,
            failed: None,
            backlog: Arc::clone(&backlog),
        };
        let driver = if executor::is_simulated() {
            SimulatedWriter { work, waiting }.start()
        } else {
            let run = move || work.run(&waiting);
            let thread = std::thread::Builder::new().name("log".to_owned()).spawn(run);
            let thread = thread.expect("a process that can't start its log's thread can't do anything");
            Driver::Thread(Some(thread))
        };
        Writer { commands: Some(commands), driver, size, backlog }
    }

    /// Queues a command; blocks while the queue is full.
    pub(super) fn send(&self, command: Command, callback: Option<Callback>) {
        self.backlog.add();
        let unsent = match &self.commands {
            Some(commands) => commands.send((command, callback)).err().map(|unsent| unsent.0),
            None => Some((command, callback)),
        };
        if let Some((_, callback)) = unsent {
            self.backlog.complete(1);
            if let Some(done) = callback {
                done(Err(LogError::Closed));
            }
        }
        if let Driver::Task { notifier, .. } = &self.driver {
            notifier.notify_one();
        }
    }

    pub(super) fn backlog(&self) -> &Arc<Backlog> {
        &self.backlog
    }

    pub(super) fn size(&self) -> LogSize {
        LogSize(Arc::clone(&self.size))
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.commands = None;
        match &mut self.driver {
            Driver::Thread(thread) => {
                if thread.take().is_some_and(|thread| thread.join().is_err()) {
                    tracing::error!("log writer panicked");
                }
            }
            Driver::Task { writer, .. } => writer.lock().take_all(),
        }
    }
}

impl std::fmt::Debug for Writer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Writer").finish_non_exhaustive()
    }
}

/// The writer of a simulation.
struct SimulatedWriter {
    work: WriterState,
    waiting: Receiver<Waiting>,
}

impl SimulatedWriter {
    fn start(self) -> Driver {
        let (writer, notifier) = (Arc::new(Mutex::new(self)), Arc::new(Notify::new()));
        let (writing, rung) = (Arc::clone(&writer), Arc::clone(&notifier));
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                rung.notified().await;
                tokio::time::sleep(executor::latency()).await;
                executor::wait_for(Device::Log).await;
                writing.lock().take_all();
            }
        });
        Driver::Task { writer, notifier, _task: task }
    }

    fn take_all(&mut self) {
        while let Ok(first) = self.waiting.try_recv() {
            self.work.record(first, &self.waiting);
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
    backlog: Arc<Backlog>,
}

/// A record that is being filled, up to [`Options::batch_bytes`] unless a single entry is larger.
struct Batch {
    record: RecordBuilder,
    /// Index, number, payload's offset in the record and checksum of each entry.
    entries: Vec<(u64, u64, usize, u32)>,
    /// The hard state after this record.
    after: HardState,
    /// Callbacks of the commands that end in this record.
    callbacks: Vec<Callback>,
    is_needed: bool,
}

impl WriterState {
    fn run(mut self, waiting: &Receiver<Waiting>) {
        while let Ok(first) = waiting.recv() {
            self.record(first, waiting);
        }
    }

    /// Writes queued commands in order until a record is full or the queue is empty.
    fn record(&mut self, first: Waiting, waiting: &Receiver<Waiting>) {
        let mut batch = Batch::new(&self.durable);
        let mut next = Some(first);
        let mut commands = 0;
        while let Some((command, done)) = next {
            commands += 1;
            batch = self.add(batch, command);
            batch.callbacks.extend(done);
            next = (batch.record.len() < self.options.batch_bytes).then(|| waiting.try_recv().ok()).flatten();
        }
        if batch.is_needed {
            self.finish(batch);
        }
        self.backlog.complete(commands);
    }

    /// Adds a command to `batch`. Returns the batch that the command ends in.
    fn add(&mut self, mut batch: Batch, command: Command) -> Batch {
        batch.is_needed |= !matches!(command, Command::Committed(_));
        match command {
            Command::Append { entries, numbered } => return self.append(batch, &entries, numbered),
            Command::Vote(vote) => {
                batch.record.vote(&vote);
                batch.after.vote = Some(vote);
            }
            Command::Committed(known) => self.committed = Some(known),
            Command::Truncate(from) => batch.record.truncate(from),
            Command::Purge(purged) => {
                batch.record.purge(&purged);
                if batch.after.purged.as_ref().is_none_or(|before| before.index < purged.index) {
                    batch.after.purged = Some(purged);
                }
            }
        }
        batch
    }

    /// Adds entries, in as many records as they need. Each full record is synced before the next one is written,
    /// because recovery takes an invalid record before a valid one for damage.
    fn append(&mut self, mut batch: Batch, entries: &[Entry], numbered: u64) -> Batch {
        for (number, entry) in (numbered..).zip(entries) {
            if !batch.has_space(entry, self.options.batch_bytes) {
                self.finish(batch);
                batch = Batch::new(&self.durable);
                batch.is_needed = true;
            }
            let (offset, crc) = batch.record.entry(entry);
            batch.entries.push((entry.index, number, offset, crc));
        }
        batch
    }

    fn finish(&mut self, mut batch: Batch) {
        let callbacks = std::mem::take(&mut batch.callbacks);
        let first = batch.entries.first().map(|(index, ..)| *index);
        let outcome = match &self.failed {
            Some(error) => Err(LogError::Failed(Arc::clone(error))),
            None => self.write(batch).map_err(|error| {
                tracing::error!(%error, ?first, "log write failed; no further writes are acknowledged");
                let error = Arc::new(error);
                self.failed = Some(Arc::clone(&error));
                LogError::Failed(error)
            }),
        };
        for done in callbacks {
            done(outcome.clone());
        }
    }

    fn write(&mut self, mut batch: Batch) -> io::Result<()> {
        if let Some(committed) = self.committed.take() {
            batch.record.committed(&committed);
            batch.after.committed = Some(committed);
        }
        let last = batch.entries.iter().map(|(index, ..)| *index).max().unwrap_or_default();
        let written = self.segments.write(
            &*self.files,
            &self.options,
            batch.record,
            last,
            &self.durable,
            &self.backlog,
        )?;
        let mut index = self.index.write();
        for (entry, number, offset, crc) in batch.entries {
            let offset = written.offset + offset as u64;
            let location =
                EntryLocation { file: Arc::clone(&written.file), segment: written.segment, offset, crc };
            index.set_location(entry, number, location);
        }
        index.trim();
        drop(index);
        if self.durable.purged != batch.after.purged {
            CrashPoint::LogPurgeRecorded.reach();
        }
        self.durable = batch.after;
        match &self.durable.purged {
            Some(purged) => self.segments.remove_up_to(&*self.files, purged.index, &self.backlog),
            None => Ok(()),
        }
    }
}

impl Batch {
    /// An empty batch after the hard state `durable`.
    fn new(durable: &HardState) -> Batch {
        Batch {
            record: RecordBuilder::new(RecordKind::Batch),
            entries: Vec::new(),
            after: durable.clone(),
            callbacks: Vec::new(),
            is_needed: false,
        }
    }

    /// Whether the record stays within `bytes_max` bytes with this entry. An empty record takes any entry.
    fn has_space(&self, entry: &Entry, bytes_max: usize) -> bool {
        self.record.is_empty() || self.record.len() + RecordBuilder::entry_len(entry) <= bytes_max
    }
}
