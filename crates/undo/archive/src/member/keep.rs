//! Runs the archiver of a member. The member works without its history, so no failure here ends the process.
//!
//! It deletes a history only if the member needs the space.

use super::KEY_FILE;
use crate::archiver::{Host, Settings, run_on};
use crate::error::{Error, Result};
use crate::files::{Archive, DIRECTORIES, SNAPSHOTS, blocking};
use crate::keys::Keys;
use pintle_retry::LogLimit;
use pintle_storage::Storage;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Time between two segments, and between two checks of the key.
const INTERVAL: Duration = Duration::from_secs(2);
/// Time between two looks at the spare space. Writes must not use up the member's margin meanwhile.
const SPACE_INTERVAL: Duration = Duration::from_millis(250);
/// Pause after a failure or a lack of space. Each new history begins with a snapshot of all data.
const RETRY_AFTER: Duration = Duration::from_secs(60);
/// Retention drops whole snapshots. With this many, a history of a day keeps a change for at most 28 hours.
const SNAPSHOTS_PER_RETENTION: u32 = 12;

/// Returns the free disk space that a member does not need, if that is known.
pub type SpareBytes = Arc<dyn Fn() -> Option<u64> + Send + Sync>;

/// Bounds of a member's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryLimits {
    /// How far back it reaches.
    pub retention: Duration,
    /// Size for which the retention is shortened; 0 if only the disk limits it.
    pub max_bytes: u64,
}

/// Why an archiver has ended.
enum End {
    Stopped,
    NoSpace,
    KeyChanged,
}

/// Archives `storage` into `directory` until `stop`.
pub async fn keep_history(
    directory: PathBuf,
    storage: Arc<dyn Storage>,
    limits: HistoryLimits,
    spare_bytes: SpareBytes,
    stop: CancellationToken,
) {
    let shown = directory.display();
    loop {
        let archiving = archive_with_retries(&directory, &storage, limits, &spare_bytes, &stop);
        let end = tokio::select! {
            biased;
            () = lack_of_space(&spare_bytes) => End::NoSpace,
            end = archiving => end,
        };

        let pause = match end {
            End::Stopped => return,
            End::KeyChanged => {
                tracing::warn!(directory = %shown, "the history was deleted or replaced; opening it again");
                // A file with the former key may still be on its way to the disk.
                INTERVAL
            }
            End::NoSpace => {
                tracing::warn!(
                    "disk space is short, so this member deletes its history, and keeps none for now"
                );
                let directory = directory.clone();
                if let Err(error) = blocking(move || Ok(clear(&directory)?)).await {
                    tracing::error!(%error, directory = %shown, "deleting the history failed");
                }
                RETRY_AFTER
            }
        };
        if stop.run_until_cancelled(sleep(pause)).await.is_none() {
            return;
        }
    }
}

async fn archive_with_retries(
    directory: &Path,
    storage: &Arc<dyn Storage>,
    limits: HistoryLimits,
    spare_bytes: &SpareBytes,
    stop: &CancellationToken,
) -> End {
    let errors = LogLimit::new(RETRY_AFTER);
    loop {
        let own_directory = directory.to_owned();
        let (error, pause) = match blocking(move || open(&own_directory)).await {
            // Opening is cheap, and a compaction during the pause would leave a gap.
            Err(error) => (error, INTERVAL),
            Ok(opened) => match archive(opened, directory, storage, limits, spare_bytes, stop).await {
                Ok(end) => return end,
                Err(error) => (error, RETRY_AFTER),
            },
        };

        if errors.is_due(()) {
            tracing::error!(
                %error,
                directory = %directory.display(),
                "the history can't be continued; trying again. `pintle ctl defrag --purge-history` deletes it, and begins a \
                 new one"
            );
        }
        if stop.run_until_cancelled(sleep(pause)).await.is_none() {
            return End::Stopped;
        }
    }
}

async fn archive(
    (archive, key): (Archive, String),
    directory: &Path,
    storage: &Arc<dyn Storage>,
    limits: HistoryLimits,
    spare_bytes: &SpareBytes,
    stop: &CancellationToken,
) -> Result<End> {
    tracing::info!(retention = ?limits.retention, max_bytes = limits.max_bytes, "keeping history for undo");

    let settings = Settings {
        interval: INTERVAL,
        snapshot_interval: limits.retention / SNAPSHOTS_PER_RETENTION,
        retention: limits.retention,
        max_bytes: if limits.max_bytes == 0 { None } else { Some(limits.max_bytes) },
    };

    let host = Host::Member(Arc::clone(spare_bytes));
    let archiving = run_on(host, archive, Arc::clone(storage), settings, stop.clone());
    tokio::select! {
        outcome = archiving => outcome.map(|()| End::Stopped),
        outcome = change_of_key(directory, &key) => outcome.map(|()| End::KeyChanged),
    }
}

async fn lack_of_space(spare_bytes: &SpareBytes) {
    while spare_bytes() != Some(0) {
        sleep(SPACE_INTERVAL).await;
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
fn open(directory: &Path) -> Result<(Archive, String)> {
    let key = match read_key(directory)? {
        Some(key) => key,
        None if has_snapshots(directory)? => {
            return Err(io::Error::other(format!("the file `{KEY_FILE}` is missing; put it back")).into());
        }
        None => create(directory)?,
    };

    let keys = Keys::parse(&key).ok_or_else(|| io::Error::other("the file with its key is damaged"))?;
    let url = format!("file://{}", std::path::absolute(directory)?.to_str().ok_or(Error::InvalidUrl)?);
    Ok((Archive::open(&url, keys)?, key))
}

fn read_key(directory: &Path) -> io::Result<Option<String>> {
    if_exists(fs::read_to_string(directory.join(KEY_FILE)))
}

/// A history begins with a snapshot. Files without one are what the archiver still wrote while its history was deleted.
fn has_snapshots(directory: &Path) -> io::Result<bool> {
    let entries = if_exists(fs::read_dir(directory.join(SNAPSHOTS)))?;
    Ok(entries.is_some_and(|mut entries| entries.next().is_some()))
}

/// Begins an empty history, and returns its key.
fn create(directory: &Path) -> io::Result<String> {
    clear(directory)?;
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
    File::open(directory)?.sync_all()?;
    Ok(key)
}

/// The snapshots and the key go first, so that a crash leaves no history with holes.
fn clear(directory: &Path) -> io::Result<()> {
    if_exists(fs::remove_dir_all(directory.join(SNAPSHOTS)))?;
    if_exists(fs::remove_file(directory.join(KEY_FILE)))?;
    for name in DIRECTORIES {
        if_exists(fs::remove_dir_all(directory.join(name)))?;
    }
    Ok(())
}

fn if_exists<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    match outcome {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}
