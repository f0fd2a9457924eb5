//! Runs the archiver of a member. The member works without its history, so no failure here ends the process.

use super::writer::sync_directory;
use super::{HistoryDirectory, KEY_FILE, MakeRoom, PackWriter, if_exists};
use crate::archiver::{Settings, run};
use crate::error::{Error, Result};
use crate::files::{Archive, Location, blocking};
use crate::keys::Keys;
use pintle_retry::{Backoff, LogLimit};
use pintle_storage::Storage;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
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

/// Archives `storage` into `directory` until `stop`.
pub async fn keep_history(
    directory: Arc<HistoryDirectory>,
    storage: Arc<dyn Storage>,
    limits: HistoryLimits,
    make_room: MakeRoom,
    stop: CancellationToken,
) {
    let writer = Arc::new(PackWriter::new(Arc::clone(&directory), make_room));
    let errors = LogLimit::new(RETRY_AFTER);
    let mut backoff = Backoff::new(INTERVAL, RETRY_AFTER);

    loop {
        let began = Instant::now();
        let (error, pause) = match open(&writer).await {
            // Opening is cheap, and a compaction during the pause would leave a gap.
            Err(error) => (error, INTERVAL),
            Ok(opened) => {
                let Err(error) = archive(opened, &directory.path, &storage, limits, &stop).await else {
                    return;
                };
                if began.elapsed() > RETRY_AFTER {
                    backoff.reset();
                }
                // A file of the former archiver may still be on its way to the disk.
                (error, backoff.next_delay().max(INTERVAL))
            }
        };

        report(&error, &directory.path, &errors);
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
    (archive, key): (Archive, String),
    directory: &Path,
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
        outcome = change_of_key(directory, &key) => outcome.and(Err(Error::Deleted)),
    }
}

async fn change_of_key(directory: &Path, key: &str) -> Result<()> {
    loop {
        sleep(INTERVAL).await;
        let directory = directory.to_owned();
        if blocking(move || Ok(read_key(&directory)?)).await?.as_deref() != Some(key) {
            return Ok(());
        }
    }
}

/// Returns the archive, and the text of its key.
pub(super) async fn open(writer: &Arc<PackWriter>) -> Result<(Archive, String)> {
    let writer = Arc::clone(writer);
    let (archive, key) = blocking(move || open_directory(&writer)).await?;

    // The member may have deleted all snapshots but one that was not complete. The archiver deals with other errors.
    if matches!(archive.quick_reader().await, Err(Error::Empty)) {
        archive.change_packs(|packs| Ok(packs.clear()?)).await?;
    }
    Ok((archive, key))
}

fn open_directory(writer: &Arc<PackWriter>) -> Result<(Archive, String)> {
    let directory = &writer.directory.path;
    writer.check_room()?;

    if !writer.directory.has_history()? {
        writer.clear()?;
        if read_key(directory)?.is_none() {
            create_key(directory)?;
        }
    }
    let opened = open_with_key(writer)?;

    writer.take_over()?;
    Ok(opened)
}

/// Returns the archive, and the text of its key. It changes no file.
pub(super) fn open_with_key(writer: &Arc<PackWriter>) -> Result<(Archive, String)> {
    let key = read_key(&writer.directory.path)?;
    let key =
        key.ok_or_else(|| io::Error::other(format!("the file `{KEY_FILE}` is missing; put it back")))?;
    let keys = Keys::parse(&key).ok_or_else(|| io::Error::other("the file with its key is damaged"))?;
    Ok((Archive::at(Location::OwnHistory(Arc::clone(writer)), keys), key))
}

fn read_key(directory: &Path) -> io::Result<Option<String>> {
    if_exists(fs::read_to_string(directory.join(KEY_FILE)))
}

fn create_key(directory: &Path) -> io::Result<()> {
    // It creates no parents, because a data directory that was removed must stay away.
    if !directory.exists() {
        DirBuilder::new().mode(0o700).create(directory)?;
    }

    let key = Keys::generate();
    let unfinished = directory.join("key.new");
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&unfinished)?;
    file.write_all(key.as_bytes())?;
    file.sync_all()?;
    fs::rename(unfinished, directory.join(KEY_FILE))?;
    sync_directory(directory)
}
