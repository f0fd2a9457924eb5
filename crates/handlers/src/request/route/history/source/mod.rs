//! The history of one storage cluster as records, whose values may be encrypted at rest: the spans of the archive's
//! last timeline, and then what storage has not compacted. If the archive can't be opened, only storage is read.

mod read;

pub(super) use read::storage_failure;

use super::coverage::{Coverage, Period, Point};
use crate::server::Server;
use pintle_archive::{Error, Moment, Reader, Record, Span, Target, Timestamp};
use pintle_meta::Status;
use pintle_storage::{ClusterIndex, Storage};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Time for the bucket to return the newest segment.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// Receives records until it breaks. It keeps one only [detached](Record::detached).
pub(super) type Visitor<'a> = &'a mut (dyn FnMut(Record) -> ControlFlow<()> + Send);

pub(super) struct Source<'a> {
    server: &'a Server,
    pub(super) cluster: ClusterIndex,
    /// Without the layer of encryption, so that only what is shown gets decrypted.
    storage: Arc<dyn Storage>,
    reader: Option<Reader>,
    /// What is read from storage.
    stored: Period,
    pub(super) coverage: Coverage,
}

/// Why the archive is not read.
#[derive(Debug, thiserror::Error)]
enum NoArchive {
    #[error("the API server has no --archive-url")]
    NotConfigured,
    #[error("the archive is that of the main storage cluster")]
    OtherCluster,
    #[error("the archive is that of another storage cluster, or from before a restore")]
    Foreign,
    #[error("the archive does not respond")]
    TimedOut,
    #[error("{}", .0.message)]
    Failed(Status),
}

impl<'a> Source<'a> {
    pub(super) async fn open(server: &'a Server, cluster: ClusterIndex) -> Result<Source<'a>, Status> {
        let unwrapped = server.storage.encryption.unwrapped(cluster);
        let storage = unwrapped.unwrap_or_else(|| Arc::clone(server.storage.clusters.get(cluster)));

        let opened = timeout(OPEN_TIMEOUT, open_reader(server, cluster, &*storage)).await;
        let opened = opened.unwrap_or(Err(NoArchive::TimedOut));
        let reason = match &opened {
            Ok(reader) if spans_of(reader).len() < reader.spans().len() => "Storage was restored.".to_owned(),
            Ok(_) => "The archive begins there.".to_owned(),
            Err(why) => format!("Storage has compacted them, and {why}."),
        };
        let reader = opened.ok();

        let archived: Vec<Period> = reader.iter().flat_map(spans_of).map(period_of).collect();
        let wanted = archived.last().map_or(1, |period| period.last.revision);
        let oldest = read::oldest_revision(&*storage, wanted).await?;
        let current = storage.revision().await.map_err(storage_failure)?.get();

        let (_, time) = server.storage.history.times_of(cluster, oldest);
        let stored = Period {
            first: Point { revision: oldest, time },
            last: Point { revision: current, time: Timestamp::now() },
        };
        Ok(Source {
            server,
            cluster,
            storage,
            reader,
            stored,
            coverage: Coverage::new(archived, stored, reason),
        })
    }

    /// The revision of storage when the source was opened. Nothing later is read.
    pub(super) fn current(&self) -> u64 {
        self.stored.last.revision
    }

    /// The last revision that was certainly committed at this time; 0 if none is known.
    pub(super) async fn revision_at(&self, time: Timestamp) -> Result<u64, Status> {
        let marked = self.server.storage.history.revision_at(self.cluster, time).min(self.current());
        let Some((reader, span)) = self.last_span(|span| span.first().time <= time) else {
            return Ok(marked);
        };
        if time > span.end() {
            return Ok(marked.max(span.last.revision));
        }

        let moment = reader.locate(Target::Time(time), Some(span.timeline)).await.map_err(archive_failure)?;
        Ok(moment.position.revision)
    }

    /// A time at or before which a known revision was committed.
    pub(super) async fn time_of(&self, revision: u64) -> Result<Timestamp, Status> {
        match self.archived(revision).await? {
            Some((_, _, moment)) => Ok(moment.position.time),
            None => Ok(self.server.storage.history.times_of(self.cluster, revision).1),
        }
    }

    /// Where the archive has a revision.
    async fn archived(&self, revision: u64) -> Result<Option<(&Reader, &Span, Moment)>, Status> {
        let found = self.last_span(|span| (span.first().revision..=span.last.revision).contains(&revision));
        let Some((reader, span)) = found else { return Ok(None) };

        let moment = reader.locate(Target::Revision(revision), Some(span.timeline)).await;
        Ok(Some((reader, span, moment.map_err(archive_failure)?)))
    }

    fn last_span(&self, condition: impl Fn(&Span) -> bool) -> Option<(&Reader, &Span)> {
        let reader = self.reader.as_ref()?;
        Some((reader, spans_of(reader).iter().rfind(|span| condition(span))?))
    }
}

async fn open_reader(
    server: &Server,
    cluster: ClusterIndex,
    storage: &dyn Storage,
) -> Result<Reader, NoArchive> {
    let config = server.config.archive.as_ref().ok_or(NoArchive::NotConfigured)?;
    if cluster != ClusterIndex::MAIN {
        return Err(NoArchive::OtherCluster);
    }

    let unreadable = |error: Error| NoArchive::Failed(archive_failure(error));
    let archive = server.storage.history.open_archive(config).await.map_err(unreadable)?;
    let reader = archive.reader().await.map_err(unreadable)?;

    // The rights of this cluster must not open the history of another one.
    let unreachable = |error: pintle_storage::Error| NoArchive::Failed(storage_failure(error));
    let id = storage.status().await.map_err(unreachable)?.cluster;
    let current = storage.revision().await.map_err(unreachable)?.get();
    if reader.spans().last().is_none_or(|span| span.cluster != id || span.last.revision > current) {
        return Err(NoArchive::Foreign);
    }
    Ok(reader)
}

/// The spans of the last timeline. The revisions of earlier ones say nothing about today's namespaces.
fn spans_of(reader: &Reader) -> &[Span] {
    let spans = reader.spans();
    let timeline = spans.last().map_or(0, |span| span.timeline);
    &spans[spans.partition_point(|span| span.timeline < timeline)..]
}

fn period_of(span: &Span) -> Period {
    let first = span.first();
    Period {
        first: Point { revision: first.revision, time: first.time },
        last: Point { revision: span.last.revision, time: span.end() },
    }
}

/// The error of a bucket may quote its credentials, so only the log has it.
fn archive_failure(error: Error) -> Status {
    tracing::warn!(%error, "reading the archive for a request failed");

    let text = match error {
        Error::Bucket(_) => "see the log of the API server".to_owned(),
        other => other.to_string(),
    };
    let problem = text.lines().next().unwrap_or_default();
    Status::service_unavailable(format!("the archive can't be read: {problem}"))
}
