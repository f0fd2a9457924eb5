//! Runs the archiver of a member. The member works without its history, so no failure here ends the process.

use super::handle::DirectoryHandle;
use super::{HistoryDirectory, KEY_FILE, MakeRoom, MemberHistory, PackWriter};
use crate::archiver::{Settings, run};
use crate::error::{Error, Result};
use crate::files::{Archive, Location, blocking};
use crate::keys::Keys;
use pintle_retry::{Backoff, LogLimit};
use pintle_storage::Storage;
use rustix::fs::OFlags;
use std::io::{self, ErrorKind, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// Time between two segments, and between two checks of the key.
const INTERVAL: Duration = Duration::from_secs(2);
/// Longest pause after failures. Each new history begins with a snapshot of all data.
const RETRY_AFTER: Duration = Duration::from_secs(60);
/// Retention drops whole snapshots. With this many, a history of a day keeps a change for at most 28 hours.
const SNAPSHOTS_PER_RETENTION: u32 = 12;

/// Bounds of a member's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryLimits {
    /// How far back it reaches.
    pub retention: Duration,
    /// Size for which the retention is shortened; 0 if only the disk limits it.
    pub max_bytes: u64,
}

/// A history that an archiver can continue.
pub(super) struct Opened {
    pub(super) archive: Archive,
    directory: Arc<HistoryDirectory>,
    /// The text of its key.
    key: String,
}

/// Archives `storage` into `history` until `stop`.
pub async fn keep_history(
    history: Arc<MemberHistory>,
    storage: Arc<dyn Storage>,
    limits: HistoryLimits,
    make_room: MakeRoom,
    stop: CancellationToken,
) {
    let errors = LogLimit::new(RETRY_AFTER);
    let mut backoff = Backoff::new(INTERVAL, RETRY_AFTER);

    loop {
        let began = Instant::now();
        let (error, pause) = match open(&history, &make_room).await {
            // Opening is cheap, and a compaction during the pause would leave a gap.
            Err(error) => (error, INTERVAL),
            Ok(opened) => {
                let Err(error) = archive(opened, &history, &storage, limits, &stop).await else {
                    return;
                };
                if began.elapsed() > RETRY_AFTER {
                    backoff.reset();
                }
                // A file of the former archiver may still be on its way to the disk.
                (error, backoff.next_delay().max(INTERVAL))
            }
        };

        report(&error, &history.path, &errors);
        if stop.run_until_cancelled(sleep(pause)).await.is_none() {
            return;
        }
    }
}

fn report(error: &Error, directory: &Path, errors: &LogLimit) {
    let directory = directory.display();
    match error {
        Error::Deleted => tracing::warn!(%directory, "the history was deleted or replaced; opening it again"),
        _ if !errors.is_due(()) => {}
        Error::Io(cause) if cause.kind() == ErrorKind::StorageFull => {
            tracing::warn!(%error, %directory, "the history waits for disk space");
        }
        _ => tracing::error!(
            %error,
            %directory,
            "the history can't be continued; trying again. `pintle ctl defrag --purge-history` deletes it, and begins a \
             new one"
        ),
    }
}

/// Succeeds only when the archiver is stopped.
async fn archive(
    Opened { archive, directory, key }: Opened,
    history: &Arc<MemberHistory>,
    storage: &Arc<dyn Storage>,
    limits: HistoryLimits,
    stop: &CancellationToken,
) -> Result<()> {
    tracing::info!(retention = ?limits.retention, max_bytes = limits.max_bytes, "keeping history for undo");

    let settings = Settings {
        interval: INTERVAL,
        snapshot_interval: limits.retention / SNAPSHOTS_PER_RETENTION,
        retention: limits.retention,
        max_bytes: if limits.max_bytes == 0 { None } else { Some(limits.max_bytes) },
    };

    tokio::select! {
        outcome = run(archive, Arc::clone(storage), settings, stop.clone()) => outcome,
        outcome = replacement(history, &directory, &key) => outcome.and(Err(Error::Deleted)),
    }
}

/// Waits until the history has another directory or another key.
async fn replacement(
    history: &Arc<MemberHistory>,
    directory: &Arc<HistoryDirectory>,
    key: &str,
) -> Result<()> {
    loop {
        sleep(INTERVAL).await;
        let history = Arc::clone(history);
        let directory = Arc::clone(directory);
        let read_key = move || match history.open()? {
            Some(current) if Arc::ptr_eq(&current, &directory) => Ok(current.key()?),
            _ => Ok(None),
        };
        if blocking(read_key).await?.as_deref() != Some(key) {
            return Ok(());
        }
    }
}

/// Opens the history, or begins one.
pub(super) async fn open(history: &Arc<MemberHistory>, make_room: &MakeRoom) -> Result<Opened> {
    let history = Arc::clone(history);
    let make_room = Arc::clone(make_room);
    let opened = blocking(move || open_directory(&history, make_room)).await?;

    // The member may have deleted all snapshots but one that was not complete. The archiver deals with other errors.
    if matches!(opened.archive.quick_reader().await, Err(Error::Empty)) {
        opened.archive.change_packs(|packs| Ok(packs.clear()?)).await?;
    }
    Ok(opened)
}

fn open_directory(history: &MemberHistory, make_room: MakeRoom) -> Result<Opened> {
    // The directory and the key need a little room, too.
    make_room(0)?;
    let writer = Arc::new(PackWriter::new(history.open_or_create()?, make_room));

    if !writer.directory.has_history()? {
        writer.clear()?;
        if writer.directory.key()?.is_none() {
            create_key(&writer.directory.handle)?;
        }
    }
    let opened = open_with_key(&writer)?;

    writer.take_over()?;
    Ok(opened)
}

/// It changes no file.
pub(super) fn open_with_key(writer: &Arc<PackWriter>) -> Result<Opened> {
    let directory = Arc::clone(&writer.directory);
    let key = directory.key()?;
    let key =
        key.ok_or_else(|| io::Error::other(format!("the file `{KEY_FILE}` is missing; put it back")))?;
    let keys = Keys::parse(&key).ok_or_else(|| io::Error::other("the file with its key is damaged"))?;
    Ok(Opened { archive: Archive::at(Location::OwnHistory(Arc::clone(writer)), keys), directory, key })
}

fn create_key(directory: &DirectoryHandle) -> io::Result<()> {
    const UNFINISHED: &str = "key.new";

    let mut file = directory.open(UNFINISHED, OFlags::WRONLY | OFlags::CREATE | OFlags::TRUNC)?;
    file.write_all(Keys::generate().as_bytes())?;
    file.sync_all()?;
    directory.rename(UNFINISHED, KEY_FILE)?;
    directory.sync()
}
