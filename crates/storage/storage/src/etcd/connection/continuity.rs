//! Notices storage that went back in time or is another cluster, as after a restore.
//!
//! Before a connection is used, its member must have the known cluster ID, a revision that is not below the
//! highest one seen, and the last changes that watches delivered: restored storage may keep its ID, and grow
//! past that revision. Only linearizable responses count, so a member that lags is never taken for one that
//! went back. Nor may it be ahead of the members in use.
//!
//! A member that fails is not used. If most endpoints fail, storage was replaced, and the client ends.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use pintle_wire::etcdserverpb as wire;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::first_history::{Candidates, Choice, MAJORITY_TIMEOUT, needs_majority};
use super::session::Session;
use crate::dial::Endpoint;
use crate::etcd::call::new_request;
use crate::etcd::call_error::Effect;
use crate::etcd::client::Options;
use crate::etcd::messages::{header_revision, range_request, range_response};
use crate::{Error, Event, KeyRange, RangeRequest, Reason, Result, Revision};

/// Interval at which members are read until a history is chosen.
const CANDIDATE_INTERVAL: Duration = Duration::from_millis(20);

/// Why a member is not used yet.
const EMPTY_MINORITY: &str = "the member is empty, and no majority of the endpoints confirms that; start the other members, or \
    remove their endpoints if this is meant to be a new cluster";

/// How long a new member waits for the revision of those in use. It may be needed because they hang.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(1);

/// What a client has seen of the history of storage.
#[derive(Debug)]
pub(in crate::etcd) struct Continuity {
    is_enabled: bool,
    probe_key: Bytes,
    /// Cluster ID; 0 until a history is chosen.
    cluster: AtomicU64,
    /// Highest revision seen.
    revision: AtomicU64,
    last_changes: Mutex<LastChanges>,
    /// `None` when a history is chosen.
    candidates: Mutex<Option<Candidates>>,
    /// One for each endpoint.
    verdicts: Mutex<Vec<Verdict>>,
    is_broken: watch::Sender<bool>,
    /// Set when it breaks.
    next: OnceLock<Expected>,
}

/// Result of the last verification of a member.
#[derive(Clone, Debug)]
enum Verdict {
    Unknown,
    Accepted(Weak<Session>),
    Diverged,
}

/// What a new client expects of the members.
#[derive(Clone, Copy, Debug, Default)]
struct Expected {
    cluster: u64,
    revision: Revision,
}

/// Latest changes that watches have delivered. The put is kept beside a later delete, because a missing key
/// says little.
#[derive(Clone, Debug, Default)]
struct LastChanges {
    put: Option<Event>,
    delete: Option<Event>,
}

/// How a member differs from what the client has seen.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum Divergence {
    #[error("the cluster ID is {found:x} instead of {known:x}")]
    OtherCluster { known: u64, found: u64 },
    #[error("the revision went back from {seen} to {found}")]
    WentBack { seen: Revision, found: Revision },
    #[error("the revision is {found}, but the members in use are at {in_use}")]
    Ahead { in_use: Revision, found: Revision },
    #[error("revision {0} has other changes than before")]
    OtherHistory(Revision),
}

impl Continuity {
    pub(super) fn new(options: &Options) -> Continuity {
        Continuity {
            is_enabled: options.verify_continuity,
            probe_key: options.probe_key.clone(),
            cluster: AtomicU64::new(0),
            revision: AtomicU64::new(0),
            last_changes: Mutex::default(),
            candidates: Mutex::new(Some(Candidates::new(options.endpoints.len()))),
            verdicts: Mutex::new(vec![Verdict::Unknown; options.endpoints.len()]),
            is_broken: watch::Sender::new(false),
            next: OnceLock::new(),
        }
    }

    /// Starts again after a break.
    pub(super) fn successor(&self) -> Continuity {
        let expected = self.next.get().copied().unwrap_or_default();
        let endpoints = self.verdicts.lock().len();
        Continuity {
            is_enabled: self.is_enabled,
            probe_key: self.probe_key.clone(),
            cluster: AtomicU64::new(expected.cluster),
            revision: AtomicU64::new(expected.revision.get()),
            last_changes: Mutex::default(),
            candidates: Mutex::new(Some(Candidates::new(endpoints))),
            verdicts: Mutex::new(vec![Verdict::Unknown; endpoints]),
            is_broken: watch::Sender::new(false),
            next: OnceLock::new(),
        }
    }

    /// Fails if storage was replaced.
    pub(in crate::etcd) fn check(&self) -> std::result::Result<(), Reason> {
        if *self.is_broken.borrow() {
            return Err(Reason::Unavailable("storage was restored or replaced".into()));
        }
        Ok(())
    }

    /// Waits until storage is replaced.
    pub(in crate::etcd) async fn broken(&self) {
        // The sender lives as long as `self`.
        let _ = self.is_broken.subscribe().wait_for(|is_broken| *is_broken).await.is_ok();
    }

    /// Highest revision seen. A linearizable request that starts later gets at least this one.
    pub(in crate::etcd) fn revision(&self) -> Revision {
        Revision::new(self.revision.load(Ordering::SeqCst))
    }

    /// Records the events of a watch.
    pub(in crate::etcd) fn observe_events(&self, events: &[Event]) {
        let Some(last) = events.last() else { return };
        // The revision is raised first; `compare_member` reads the two in the opposite order.
        self.revision.fetch_max(last.revision().get(), Ordering::SeqCst);

        let mut last_changes = self.last_changes.lock();
        let last_put = events.iter().rfind(|event| matches!(event, Event::Put { .. }));
        keep_later(&mut last_changes.put, last_put);
        let last_delete = events.iter().rfind(|event| matches!(event, Event::Delete { .. }));
        keep_later(&mut last_changes.delete, last_delete);
    }

    /// Records the response to a linearizable request that started when the highest revision was `seen`.
    /// Behind a proxy, storage can be replaced while the connection stays open.
    ///
    /// # Errors
    /// If storage was replaced.
    pub(in crate::etcd) fn observe_response(
        &self,
        header: Option<&wire::ResponseHeader>,
        seen: Revision,
    ) -> std::result::Result<(), Reason> {
        if self.is_enabled
            && let Some(header) = header
        {
            match self.compare_header(header, seen) {
                Some(divergence) => self.mark_broken(self.expected_after_response(header), divergence),
                None => self.advance(header),
            }
        }
        self.check()
    }

    /// One response does not speak for several endpoints. The next client verifies them against what is
    /// known, or else it could accept the same member, and break on it again.
    fn expected_after_response(&self, header: &wire::ResponseHeader) -> Expected {
        if self.verdicts.lock().len() == 1 {
            return Expected { cluster: header.cluster_id, revision: Revision::ZERO };
        }
        Expected { cluster: self.cluster.load(Ordering::SeqCst), revision: self.revision() }
    }

    /// Verifies the member of a new connection. The first ones wait until a history is chosen.
    ///
    /// # Errors
    /// Why the member can't be used: it has another history, or can't serve a linearizable read now.
    pub(super) async fn verify_member(
        &self,
        endpoint: &Endpoint,
        session: &Arc<Session>,
    ) -> std::result::Result<(), Box<str>> {
        if !self.is_enabled {
            return Ok(());
        }

        let begun = Instant::now();
        loop {
            // Read first: a comparison that began before the choice says nothing.
            let is_chosen = self.candidates.lock().is_none();
            let (header, divergence) =
                self.compare_member(session).await.map_err(|error| error.to_string())?;

            if let Some(divergence) = divergence {
                self.reject(endpoint, session, &header, divergence);
                return Err(divergence.to_string().into());
            }
            if is_chosen {
                self.accept(session, &header);
                return Ok(());
            }
            if self.try_choose(endpoint, session, &header) {
                return Ok(());
            }
            if needs_majority(revision_of(&header)) && begun.elapsed() >= MAJORITY_TIMEOUT {
                return Err(EMPTY_MINORITY.into());
            }
            sleep(CANDIDATE_INTERVAL).await;
        }
    }

    /// Returns whether the client starts with the history of this member.
    fn try_choose(&self, endpoint: &Endpoint, session: &Arc<Session>, header: &wire::ResponseHeader) -> bool {
        let mut undecided = self.candidates.lock();
        let Some(candidates) = undecided.as_mut() else { return false };
        let Some(choice) =
            candidates.report(session.member(), (header.cluster_id, header.member_id), revision_of(header))
        else {
            return false;
        };

        if choice == Choice::BestAvailable {
            tracing::warn!(%endpoint, "no majority of the etcd endpoints has confirmed the data of this member; using it");
        }

        // The choice is published last, so a member that sees it is compared with this cluster ID and revision.
        self.cluster.store(header.cluster_id, Ordering::SeqCst);
        self.accept(session, header);
        *undecided = None;
        true
    }

    fn accept(&self, session: &Arc<Session>, header: &wire::ResponseHeader) {
        self.verdicts.lock()[session.member()] = Verdict::Accepted(Arc::downgrade(session));
        self.advance(header);
    }

    /// Records a member with another history, and ends the client if that history wins.
    fn reject(
        &self,
        endpoint: &Endpoint,
        session: &Session,
        header: &wire::ResponseHeader,
        divergence: Divergence,
    ) {
        let mut verdicts = self.verdicts.lock();
        let previous = std::mem::replace(&mut verdicts[session.member()], Verdict::Diverged);
        let diverged = verdicts.iter().filter(|verdict| matches!(verdict, Verdict::Diverged)).count();
        let accepted = verdicts.iter().filter(|verdict| matches!(verdict, Verdict::Accepted(_))).count();
        let is_majority = 2 * diverged > verdicts.len();
        drop(verdicts);

        // It would have been chosen at the start, if it had responded in time.
        let revision = revision_of(header);
        let is_same_cluster = !matches!(divergence, Divergence::OtherCluster { .. });
        let is_better = is_same_cluster && diverged >= accepted && revision > self.revision();

        if is_majority || is_better {
            // With the revision, so that the next client can't return to an empty member.
            self.mark_broken(Expected { cluster: header.cluster_id, revision }, divergence);
        } else if !matches!(previous, Verdict::Diverged) {
            tracing::error!(
                %endpoint, %divergence,
                "etcd member has other data than seen before; it is not used unless most endpoints have changed, too"
            );
        }
    }

    /// Returns the member's current header, and how it differs.
    async fn compare_member(&self, session: &Session) -> Result<(wire::ResponseHeader, Option<Divergence>)> {
        // In this order, so that the changes are not above the revision.
        let last_changes = self.last_changes.lock().clone();
        let seen = self.revision();

        let header = self.probe(session).await?;
        if let Some(divergence) = self.compare_header(&header, seen) {
            return Ok((header, Some(divergence)));
        }

        for change in [last_changes.put, last_changes.delete].into_iter().flatten() {
            if contradicts(session, &change).await? {
                return Ok((header, Some(Divergence::OtherHistory(change.revision()))));
            }
        }

        // The members in use are read later, so in one history they have reached this revision.
        let found = revision_of(&header);
        if found > self.revision()
            && let Ok(Some(in_use)) =
                timeout(COMPARISON_TIMEOUT, self.revision_in_use(session.member())).await
            && (seen..found).contains(&in_use)
        {
            return Ok((header, Some(Divergence::Ahead { in_use, found })));
        }
        Ok((header, None))
    }

    /// Current revision of the first accepted member that responds, except for `new_member`.
    async fn revision_in_use(&self, new_member: usize) -> Option<Revision> {
        let verdicts = self.verdicts.lock().clone();
        let mut probes = FuturesUnordered::new();
        for verdict in verdicts {
            if let Verdict::Accepted(session) = verdict
                && let Some(session) = session.upgrade()
                && session.member() != new_member
            {
                probes.push(async move { self.probe(&session).await });
            }
        }

        while let Some(probed) = probes.next().await {
            if let Ok(header) = probed {
                return Some(revision_of(&header));
            }
        }
        None
    }

    /// Header of a linearizable read.
    async fn probe(&self, session: &Session) -> Result<wire::ResponseHeader> {
        let request = RangeRequest::new(KeyRange::Key(self.probe_key.clone())).count_only();
        Ok(read(session, request).await?.header.unwrap_or_default())
    }

    fn compare_header(&self, header: &wire::ResponseHeader, seen: Revision) -> Option<Divergence> {
        let known = self.cluster.load(Ordering::SeqCst);
        if known != 0 && known != header.cluster_id {
            return Some(Divergence::OtherCluster { known, found: header.cluster_id });
        }

        let found = revision_of(header);
        if found < seen { Some(Divergence::WentBack { seen, found }) } else { None }
    }

    fn advance(&self, header: &wire::ResponseHeader) {
        self.revision.fetch_max(revision_of(header).get(), Ordering::SeqCst);
    }

    fn mark_broken(&self, next: Expected, divergence: Divergence) {
        // `successor` reads this as soon as the break is published.
        self.next.get_or_init(|| next);

        let was_broken = self.is_broken.send_replace(true);
        if !was_broken {
            tracing::error!(%divergence, "storage was restored or replaced; nothing that was read from it is valid");
        }
    }
}

fn revision_of(header: &wire::ResponseHeader) -> Revision {
    header_revision(Some(header)).unwrap_or_default()
}

fn keep_later(latest: &mut Option<Event>, event: Option<&Event>) {
    if event.map(Event::revision) > latest.as_ref().map(Event::revision) {
        *latest = event.cloned();
    }
}

/// Whether the member has something else for the key at the revision of the change.
async fn contradicts(session: &Session, change: &Event) -> Result<bool> {
    let request = RangeRequest::new(KeyRange::Key(change.key().clone())).at(change.revision());
    let response = match read(session, request).await {
        Ok(response) => range_response(response).map_err(|malformed| Effect::Read.malformed(malformed))?,
        // Nothing is left to compare. Watches from before the compaction end, and their readers list again.
        Err(Error::Compacted { .. }) => return Ok(false),
        Err(error) => return Err(error),
    };

    Ok(match (change, response.kvs.first()) {
        (Event::Put { kv, .. }, Some(found)) => {
            found.mod_revision != kv.mod_revision || found.payload != kv.payload
        }
        (Event::Put { .. }, None) => true,
        (Event::Delete { .. }, found) => found.is_some(),
    })
}

/// Reads from the member of this session, without retries.
async fn read(session: &Session, request: RangeRequest) -> Result<wire::RangeResponse> {
    let mut kv = session.kv.clone();
    match kv.range(new_request(range_request(request), true)).await {
        Ok(response) => Ok(response.into_inner()),
        Err(status) => Err(Effect::Read.call_error(&status).error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(revision: i64) -> wire::ResponseHeader {
        wire::ResponseHeader { cluster_id: 7, revision, ..wire::ResponseHeader::default() }
    }

    /// Whether the client that follows a response from revision 5, after one from 100, accepts revision 5.
    fn successor_accepts_lower_revision(endpoints: &[&str]) -> bool {
        let mut options = Options::new(endpoints.iter().copied());
        options.verify_continuity = true;
        let continuity = Continuity::new(&options);
        continuity.observe_response(Some(&header(100)), continuity.revision()).unwrap();
        continuity.observe_response(Some(&header(5)), continuity.revision()).unwrap_err();

        let successor = continuity.successor();
        assert!(successor.compare_header(&header(100), successor.revision()).is_none());
        successor.compare_header(&header(5), successor.revision()).is_none()
    }

    #[test]
    fn one_of_several_endpoints_that_went_back_stays_rejected() {
        assert!(!successor_accepts_lower_revision(&["http://a", "http://b", "http://c"]));
        assert!(successor_accepts_lower_revision(&["http://a"]));
    }
}
