//! Deletes the files of a history that is off: at once, or by the retention that wrote them.
//!
//! No archiver records its uptime meanwhile, and a member may restart more often than its retention. So the wall clock
//! decides here. A clock that is ahead can only cost files that the member does not serve.

use super::keep::open_with_key;
use super::{HistoryDirectory, KEY_FILE, MemberHistory, PACKS, PackWriter};
use crate::error::{Error, Result};
use crate::files::blocking;
use crate::manifest::Manifest;
use crate::time::Timestamp;
use pintle_retry::Outage;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The retention with which all installations of release 0.4 turn history on.
const USUAL_RETENTION: Duration = Duration::from_secs(24 * 3600);
/// Longest time between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// Deletes a history. After a failure, it tries again.
pub async fn delete_history(history: &Arc<MemberHistory>) {
    let directory = &history.path;
    let mut outage = Outage::default();
    loop {
        let history = Arc::clone(history);
        match blocking(move || Ok(delete_all(&history)?)).await {
            Ok(()) => {
                return tracing::info!(directory = %directory.display(), "history is off; its files are deleted");
            }
            Err(error) if outage.begin() => {
                tracing::error!(%error, directory = %directory.display(), "deleting the history failed; trying again");
            }
            Err(_) => {}
        }
        sleep(CHECK_INTERVAL).await;
    }
}

/// Deletes the files of a history as they expire. Returns when none is left. Files that can't be read stay, because
/// their retention is unknown.
pub async fn expire_history(history: &Arc<MemberHistory>) {
    let directory = &history.path;
    let mut outage = Outage::default();
    loop {
        match expire_snapshots(history).await {
            Ok(()) | Err(Error::Empty) => return delete_history(history).await,
            Err(error) if outage.begin() => tracing::error!(
                %error,
                directory = %directory.display(),
                "history is off, and its files can't expire; trying again. A history retention of 0 deletes them"
            ),
            Err(_) => {}
        }
        sleep(CHECK_INTERVAL).await;
    }
}

fn writer_of(directory: Arc<HistoryDirectory>) -> Arc<PackWriter> {
    // It only deletes, and so needs no room.
    Arc::new(PackWriter::new(directory, Arc::new(|_| Ok(()))))
}

/// Deletes one snapshot after the other, each with its segments. Returns when the last one has expired, too.
async fn expire_snapshots(history: &Arc<MemberHistory>) -> Result<()> {
    let opener = Arc::clone(history);
    let open = move || match opener.open()? {
        Some(directory) if directory.has_history()? => open_with_key(&writer_of(directory)),
        _ => Err(Error::Empty),
    };
    let archive = blocking(open).await?.archive;
    let manifest = archive.quick_reader().await?.manifest;

    let retention = retention_of(&manifest);
    let end = manifest.span().end();
    tracing::warn!(
        directory = %history.path.display(),
        ?retention,
        last_change = %end,
        "history is off, and its files expire by the retention that wrote them; a history retention of 0 deletes them now"
    );

    // A clock that is behind must not keep them for ever.
    let began = Instant::now();
    let wait_for_expiry = async |time: Timestamp| loop {
        let age = Timestamp::now().since(time).max(end.since(time) + began.elapsed());
        if age >= retention {
            return;
        }
        sleep(retention.saturating_sub(age).min(CHECK_INTERVAL)).await;
    };

    for snapshot in manifest.snapshots().into_iter().skip(1) {
        wait_for_expiry(snapshot.taken).await;
        archive.delete_before(snapshot.at.sequence).await?;
    }
    wait_for_expiry(end).await;
    Ok(())
}

/// Release 0.4 did not record it. A history that reaches back further than usual must have had a longer one.
fn retention_of(manifest: &Manifest) -> Duration {
    let reach = manifest.uptime.saturating_sub(manifest.snapshots()[0].uptime);
    manifest.retention.map_or(reach.max(USUAL_RETENTION), |retention| retention.period)
}

fn delete_all(history: &MemberHistory) -> io::Result<()> {
    if let Some(directory) = history.open()? {
        let writer = writer_of(directory);
        writer.clear()?;
        // The directory may be a link, whose removal would leave its content.
        writer.directory.handle.remove_all(PACKS)?;
        writer.directory.handle.remove_file(KEY_FILE)?;
    }
    history.remove()
}
