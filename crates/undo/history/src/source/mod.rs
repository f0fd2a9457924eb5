//! The history of one storage cluster as records, whose values may be encrypted at rest: the spans of the archive's
//! last timeline, and then what storage has not compacted. Either of the two may be absent.

mod authors;
mod read;
mod recent;

pub use recent::{Recent, storage_failure};

use crate::coverage::{Coverage, Period, Point, describe};
use pintle_archive::{Error, Moment, Reader, Record, Span, Target, Timestamp};
use pintle_meta::Status;
use pintle_reports::history::{Author, When};
use pintle_storage::ClusterIndex;
use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;

/// Receives records until it breaks. It keeps one only [detached](Record::detached).
pub(crate) type Visitor<'a> = &'a mut (dyn FnMut(Record) -> ControlFlow<()> + Send);

/// The records of one storage cluster, up to the revision at which it was opened.
#[expect(missing_debug_implementations, reason = "it has a client of storage")]
pub struct Source<'a> {
    pub(crate) cluster: ClusterIndex,
    storage_prefix: &'a str,
    reader: Option<Arc<Reader>>,
    /// Storage, and the first revision that is read from it.
    recent: Option<(Recent<'a>, Point)>,
    /// Users that this server had not stored yet.
    pending_authors: HashMap<u64, Author>,
    pub(crate) coverage: Coverage,
}

/// Why an API server does not read the archive.
#[derive(Debug, thiserror::Error)]
pub enum NoArchive {
    /// It has none.
    #[error("the API server has no --archive-url")]
    NotConfigured,
    /// The resource is in another storage cluster.
    #[error("the archive is that of the main storage cluster")]
    OtherCluster,
    /// The archive does not end in this storage.
    #[error("the archive is that of another storage cluster, or from before a restore")]
    Foreign,
    /// The bucket hangs.
    #[error("the archive does not respond")]
    TimedOut,
    /// The bucket or the file of keys has failed.
    #[error("{}", .0.message)]
    Failed(Status),
}

impl From<Error> for NoArchive {
    fn from(error: Error) -> NoArchive {
        NoArchive::Failed(archive_failure(error))
    }
}

/// How a time is read that the clock of the archiver has shown twice, or never.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ambiguity {
    /// A list only gets longer by that.
    TakeEarliest,
    Refuse,
}

impl<'a> Source<'a> {
    /// The source of an API server.
    ///
    /// # Errors
    /// Those of storage.
    pub async fn of_server(
        storage_prefix: &'a str,
        cluster: ClusterIndex,
        recent: Recent<'a>,
        archive: Result<Reader, NoArchive>,
    ) -> Result<Source<'a>, Status> {
        // First, so that each user is either among these, or in storage at the current revision.
        let pending_authors = recent.authors.pending();
        let current = recent.storage.revision().await.map_err(storage_failure)?.get();

        let archive = match archive {
            Ok(reader) if !ends_in(&reader, &recent, current).await? => Err(NoArchive::Foreign),
            other => other,
        };
        let reason = match &archive {
            Ok(reader) => reason_for_start(reader),
            Err(why) => format!("Storage has compacted them, and {why}."),
        };
        let reader = archive.ok().map(Arc::new);

        let mut periods: Vec<Period> = reader.as_deref().map(periods_of).unwrap_or_default();
        let wanted = periods.last().map_or(1, |period| period.last.revision);
        let oldest = recent.oldest_revision(wanted).await?;
        let first = Point { revision: oldest, time: recent.marks.times_of(oldest).1 };
        periods.push(Period { first, last: Point { revision: current, time: Timestamp::now() } });

        let coverage = Coverage::new(periods, reason);
        Ok(Source {
            cluster,
            storage_prefix,
            reader,
            recent: Some((recent, first)),
            pending_authors,
            coverage,
        })
    }

    pub(crate) fn of_archive(storage_prefix: &'a str, reader: Arc<Reader>) -> Source<'a> {
        Source {
            cluster: ClusterIndex::MAIN,
            storage_prefix,
            coverage: Coverage::new(periods_of(&reader), reason_for_start(&reader)),
            reader: Some(reader),
            recent: None,
            pending_authors: HashMap::new(),
        }
    }

    /// How far back it reaches, as a sentence.
    pub(crate) fn reach(&self) -> String {
        let start = describe(self.coverage.start());
        match self.reader {
            Some(_) => format!("History reaches back to {start}."),
            None => format!(
                "History reaches back to {start}. No archive is read, so a change expires when storage compacts it, by \
                 default after 5 to 10 minutes."
            ),
        }
    }

    /// The last revision that is read.
    pub(crate) fn current(&self) -> u64 {
        self.coverage.end().revision
    }

    /// The last revision that was certainly committed at a moment; 0 if none is known.
    pub(crate) async fn revision_at(&self, when: When, ambiguity: Ambiguity) -> Result<u64, Status> {
        let time = match when {
            When::Revision(revision) => return Ok(revision.min(self.current())),
            When::Time(time) => time,
        };
        let marked = self.recent.as_ref().map_or(0, |(recent, _)| recent.marks.revision_at(time));
        let marked = marked.min(self.current());
        let Some((reader, newest)) = self.last_span(|_| true) else { return Ok(marked) };

        let ended_before = self.last_span(|span| span.end() < time);
        let otherwise = ended_before.map_or(marked, |(_, span)| marked.max(span.last.revision));
        if time > newest.end() && newest.clock_jumps.is_empty() {
            return Ok(otherwise);
        }

        match reader.locate(Target::Time(time), Some(newest.timeline)).await {
            Ok(moment) => Ok(moment.position.revision),
            Err(Error::NotArchived(_)) => Ok(otherwise),
            Err(Error::AmbiguousTime(moments)) => {
                let revisions = moments.iter().map(|moment| moment.position.revision);
                if ambiguity == Ambiguity::TakeEarliest {
                    return Ok(revisions.min().unwrap_or_default());
                }

                let choice = |moment: &Moment| {
                    format!(
                        "{} (labelled {})",
                        When::Revision(moment.position.revision),
                        moment.position.time
                    )
                };
                let choices: Vec<String> = moments.iter().map(choice).collect();
                Err(Status::bad_request(format!(
                    "the time is ambiguous, because the clock of the archiver has jumped; name a revision in its \
                     place, such as {}",
                    choices.join(" or ")
                )))
            }
            Err(error) => Err(archive_failure(error)),
        }
    }

    /// A time at or before which a known revision was committed.
    pub(crate) async fn time_of(&self, revision: u64) -> Result<Timestamp, Status> {
        match (self.archived(revision).await?, &self.recent) {
            (Some((_, moment)), _) => Ok(moment.position.time),
            (None, Some((recent, _))) => Ok(recent.marks.times_of(revision).1),
            (None, None) => Ok(self.coverage.end().time),
        }
    }

    /// A time whose state does not have a change yet, and that is as close to it as is known. People paste it into a
    /// command that undoes the change.
    pub(crate) fn just_before(&self, change: &Record) -> Timestamp {
        // Once the archive has the change, its own label decides, and that lies between the two times of the marks.
        let is_archived = self.span_with(change.revision).is_some();
        let bound =
            if is_archived || change.earliest == Timestamp(0) { change.time } else { change.earliest };
        Timestamp(bound.0 - 1)
    }

    /// Where the archive has a revision.
    async fn archived(&self, revision: u64) -> Result<Option<(&Reader, Moment)>, Status> {
        let Some((reader, span)) = self.span_with(revision) else { return Ok(None) };
        let moment = reader.locate(Target::Revision(revision), Some(span.timeline)).await;
        Ok(Some((reader, moment.map_err(archive_failure)?)))
    }

    fn span_with(&self, revision: u64) -> Option<(&Reader, &Span)> {
        self.last_span(|span| (span.first().revision..=span.last.revision).contains(&revision))
    }

    fn last_span(&self, condition: impl Fn(&Span) -> bool) -> Option<(&Reader, &Span)> {
        let reader = self.reader.as_deref()?;
        Some((reader, spans_of(reader).iter().rfind(|span| condition(span))?))
    }
}

/// The rights of this cluster must not open the history of another one.
async fn ends_in(reader: &Reader, recent: &Recent<'_>, current: u64) -> Result<bool, Status> {
    let id = recent.storage.status().await.map_err(storage_failure)?.cluster;
    Ok(reader.spans().last().is_some_and(|span| span.cluster == id && span.last.revision <= current))
}

fn reason_for_start(reader: &Reader) -> String {
    let is_restored = spans_of(reader).len() < reader.spans().len();
    if is_restored { "Storage was restored." } else { "The archive begins there." }.to_owned()
}

/// The spans of the last timeline. The revisions of earlier ones say nothing about today's namespaces.
fn spans_of(reader: &Reader) -> &[Span] {
    let spans = reader.spans();
    let timeline = spans.last().map_or(0, |span| span.timeline);
    &spans[spans.partition_point(|span| span.timeline < timeline)..]
}

fn periods_of(reader: &Reader) -> Vec<Period> {
    spans_of(reader).iter().map(period_of).collect()
}

fn period_of(span: &Span) -> Period {
    let first = span.first();
    Period {
        first: Point { revision: first.revision, time: first.time },
        last: Point { revision: span.last.revision, time: span.end() },
    }
}

/// The error of a bucket may quote its credentials, so only the log has it.
pub(crate) fn archive_failure(error: Error) -> Status {
    tracing::warn!(%error, "reading the archive for a request failed");

    let text = match error {
        Error::Bucket(_) | Error::Refused(_) => "a request to the bucket has failed".to_owned(),
        other => other.to_string(),
    };
    let problem = text.lines().next().unwrap_or_default();
    Status::service_unavailable(format!("the archive can't be read: {problem}"))
}
