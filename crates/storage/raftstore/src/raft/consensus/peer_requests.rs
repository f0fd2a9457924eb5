//! Raft messages from other members: append entries, votes, leadership transfer and snapshots.

use super::super::codec::wire_vote;
use super::super::messages::{
    read_append, read_transfer, read_vote_request, vote, wire_appended, wire_voted,
};
use super::super::peers::{PeerError, Rejection};
use super::super::snapshot_receiver::Received;
use super::super::state_machine::{entry_id, log_id, snapshot};
use super::super::types::Config;
use super::error::stopped;
use super::lost_leader::AppendStream;
use super::{Consensus, ConsensusError, LogFault};
use crate::executor;
use crate::log::{EntryId, LogReader};
use crate::raft::LogPosition;
use crate::raft::continuation::read_id;
use crate::raft::types::{LogId, Vote};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream, Fuse};
use openraft::async_runtime::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use parking_lot::Mutex;
use pintle_wire::pintle::peer::{self as wire, AppendRequest};
use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

impl Consensus {
    /// Handles the append stream of a leader.
    pub fn append(
        &self,
        requests: BoxStream<'static, Result<wire::AppendRequest, PeerError>>,
    ) -> BoxStream<'static, Result<wire::AppendResponse, PeerError>> {
        let (window, response_counter) = append_window();
        let stream = AppendStream(Arc::clone(&self.lost_leader));
        let requests = requests.then(move |request| {
            let _ends_with_the_requests = &stream;
            let window = window.clone();
            async move {
                if let Ok(request) = &request {
                    window.enter(request).await;
                }
                request
            }
        });

        let (rejection_sender, rejection_receiver) = oneshot::channel();
        let mut rejection_sender = Some(rejection_sender);
        let acknowledged = Arc::new(AtomicU64::new(0));
        let last_acknowledged = Arc::clone(&acknowledged);
        let consensus = self.clone();
        let checked = requests.scan((), move |(), request| {
            if let Ok(request) = &request {
                last_acknowledged.store(request.acknowledged, Ordering::SeqCst);
            }

            match consensus.check_append(request) {
                Ok(request) => std::future::ready(Some(request)),
                Err(rejection) => {
                    if let Some(sender) = rejection_sender.take() {
                        // The responses may have been dropped.
                        let _ = sender.send(rejection);
                    }
                    std::future::ready(None)
                }
            }
        });

        let consensus = self.clone();
        let responses = self.respond_in_order(checked.boxed()).map(move |result| {
            response_counter.count();

            // Raft assumes that an acknowledged entry is never lost. The leader may have committed it on that basis.
            if let Ok(Err(AppendError::Conflict { log_id: missing, .. })) = &result
                && missing.index < acknowledged.load(Ordering::SeqCst)
            {
                consensus.log_fault.send_replace(Some(LogFault::Reverted));
            }

            match result {
                Ok(result) => Ok(wire::AppendResponse {
                    cannot_reach_leader: consensus.cannot_reach_leader(),
                    ..wire_appended(&result)
                }),
                Err(error) => Err(unavailable(&error)),
            }
        });

        // The error that ended the requests, if the leader did not end them itself. It is sent after all earlier
        // responses.
        let last = stream::once(rejection_receiver)
            .filter_map(|received| std::future::ready(received.ok().map(AppendRejection::into_response)));
        responses.chain(last).boxed()
    }

    /// Responds to requests, up to the first rejection. Heartbeats are handled one by one. From the first
    /// request with entries on, openraft reads ahead.
    fn respond_in_order(
        &self,
        requests: BoxStream<'static, AppendEntriesRequest<Config>>,
    ) -> BoxStream<'static, Result<AppendResult<Config>, ConsensusError>> {
        let parts = stream::unfold(Some((self.clone(), requests)), |state| async move {
            let (consensus, mut requests) = state?;
            let request = requests.next().await?;
            if !request.entries.is_empty() {
                let responses = consensus.raft.stream_append(stream::iter([request]).chain(requests));
                let responses = responses.map(|result| result.map_err(stopped)).boxed();
                return Some((hold_repeated(responses), None));
            }

            let result = consensus.raft.append_entries(request).await;
            let result = result.map_err(|error| ConsensusError::Stopped(error.to_string()));
            let state = if matches!(result, Ok(Ok(_))) { Some((consensus, requests)) } else { None };
            Some((stream::iter([result]).boxed(), state))
        });
        parts.flatten().boxed()
    }

    fn check_append(
        &self,
        request: Result<wire::AppendRequest, PeerError>,
    ) -> Result<AppendEntriesRequest<Config>, AppendRejection> {
        let request = request.map_err(AppendRejection::Failed)?;
        self.check_terms_of_leader(&request).map_err(AppendRejection::Failed)?;

        let committed = request.committed.map(|id| EntryId { term: id.term, index: id.index });
        let applied = *self.applied.borrow();
        // Before the other checks: a request that is rejected still shows that the leader is alive.
        self.leader_contact.note(committed, applied);

        self.participation.lock().check_log_writable().map_err(AppendRejection::Failed)?;
        // Heartbeats need no space, so a member with a full disk still counts for the leader's quorum.
        if self.disk_quota.is_exhausted() && !request.entries.is_empty() {
            return Err(AppendRejection::NoSpace);
        }

        let request =
            read_append(request).map_err(|error| AppendRejection::Failed(invalid_message(error)))?;
        let entries = request.entries.iter().map(|entry| &entry.log_id);
        let ids = request.prev_log_id.iter().chain(entries).map(entry_id);
        let checked = self.check_entries_of_leader(request.vote.leader_id.term, ids);
        checked.map_err(|error| AppendRejection::Failed(unavailable(&error)))?;

        // openraft would reject a former leader, too, but still use its commit, which a majority may have lost.
        let own = self.metrics.borrow_watched().vote;
        if request.vote.leader_id.term < own.leader_id.term {
            return Err(AppendRejection::HigherVote(own));
        }
        Ok(request)
    }

    /// Compares the nonces of a leader's terms with those of this member, and adopts them if they agree.
    fn check_terms_of_leader(&self, request: &wire::AppendRequest) -> Result<(), PeerError> {
        if request.term_nonces.is_empty() {
            return Ok(());
        }

        let leader = vote(request.vote).map_err(invalid_message)?.leader_id;
        let position = self.log_position();
        // openraft rejects a former leader, and tells it the current term.
        if leader.term < position.term {
            return Ok(());
        }

        let Some(term) = self.term_nonces.reused_term(&request.term_nonces, position.last.term) else {
            self.term_nonces.adopt(&request.term_nonces, leader.term);
            return Ok(());
        };

        // The first leader of the term may return from a pause. It must not stop the majority that serves without it.
        let has_other_leader =
            self.has_leader_contact() && self.leadership().leader != Some(leader.voted_for);
        if !has_other_leader {
            let leaders = EntryId { term: leader.term, index: request.committed.map_or(0, |id| id.index) };
            self.log_fault
                .send_replace(Some(LogFault::Contradicted { committed: position.committed, leaders }));
        }
        Err(report_reused_term(leader.voted_for, term))
    }

    /// Handles a vote request.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn vote(&self, request: wire::VoteRequest) -> Result<wire::VoteResponse, PeerError> {
        self.participation.lock().check_may_vote()?;

        // The candidate's log may look more complete than this one, and still lack its entries.
        if let Some(term) = self.term_nonces.reused_term(&request.term_nonces, self.log_position().last.term)
        {
            return Err(report_reused_term(request.vote.unwrap_or_default().node, term));
        }

        let pre_vote = request.pre_vote;
        let own_vote = self.inspect(|state| *state.vote_ref()).await.map_err(|error| unavailable(&error))?;
        let request = read_vote_request(request, own_vote).map_err(invalid_message)?;

        let is_outrun = pre_vote && self.outruns(request.vote.leader_id.voted_for).await;

        let response =
            if pre_vote { self.raft.pre_vote(request).await } else { self.raft.vote(request).await };
        let mut response = response.map_err(|error| unavailable(&error))?;
        if is_outrun || (pre_vote && self.hears_leader_again(own_vote)) {
            response.vote_granted = false;
        }
        Ok(wire_voted(&response))
    }

    /// Whether the pre-vote of `rival` has crossed one of this member, which goes first.
    async fn outruns(&self, rival: u64) -> bool {
        if self.id >= rival {
            return false;
        }

        let is_granted = timeout(self.timeouts.election / 2, self.pre_votes.is_being_granted_by(rival));
        is_granted.await == Ok(true)
    }

    /// Handles the request of a leader to take over leadership.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn handle_transfer_leader(
        &self,
        request: wire::TransferLeaderRequest,
    ) -> Result<wire::TransferLeaderResponse, PeerError> {
        self.participation.lock().check_may_lead()?;

        let request = read_transfer(request).map_err(invalid_message)?;
        let response =
            self.raft.handle_transfer_leader(request).await.map_err(|error| unavailable(&error))?;

        let refused = response.err().map(|error| error.to_string()).unwrap_or_default();
        Ok(wire::TransferLeaderResponse { refused })
    }

    /// Receives a leader's snapshot and installs it when it is complete.
    ///
    /// # Errors
    /// [`PeerError::Rejected`].
    pub async fn install_snapshot(
        &self,
        requests: BoxStream<'static, Result<wire::InstallSnapshotRequest, PeerError>>,
    ) -> Result<wire::InstallSnapshotResponse, PeerError> {
        match self.snapshot_receiver.receive(requests).await? {
            Received::Partial(offset) => Ok(wire::InstallSnapshotResponse { vote: None, offset }),
            Received::Complete(leader, file) => {
                let checked =
                    self.check_entries_of_leader(leader.leader_id.term, [file.entry_id].into_iter());
                checked.map_err(|error| unavailable(&error))?;

                self.drop_entries_of_later_terms(leader, file.entry_id).await?;

                let offset = file.size;
                let snapshot = snapshot(file).map_err(invalid_message)?;
                let installed = self.raft.install_full_snapshot(leader, snapshot).await;
                let response = installed.map_err(|error| unavailable(&error))?;
                Ok(wire::InstallSnapshotResponse { vote: Some(wire_vote(&response.vote)), offset })
            }
        }
    }

    /// Removes the entries that come before the end of a snapshot, but have a later term: those of a leader that has never
    /// committed them. openraft asserts that there are none when it installs the snapshot.
    async fn drop_entries_of_later_terms(&self, leader: Vote, snapshot: EntryId) -> Result<(), PeerError> {
        let LogPosition { last, committed, .. } = self.log_position();
        if last.index >= snapshot.index || last.term <= snapshot.term {
            return Ok(());
        }

        let log = self.log_reader.clone();
        let search = move || first_of_later_term(&log, committed.index + 1..last.index, snapshot.term);
        let index = executor::blocking(search).await.map_err(|error| unavailable(&error))?;
        let index = index.map_err(|error| unavailable(&error))?;

        // The leader's entry there has at most the term of the snapshot, so the leader itself would cause this conflict.
        let prev_log_id = Some(log_id(EntryId { term: snapshot.term, index }));
        let request =
            AppendEntriesRequest { vote: leader, prev_log_id, entries: Vec::new(), leader_commit: None };
        self.raft.append_entries(request).await.map(drop).map_err(|error| unavailable(&error))
    }

    /// Frees the disk space of a transfer of a snapshot that was interrupted, and is no longer needed.
    pub(crate) fn remove_obsolete_transfer(&self) {
        self.snapshot_receiver.remove_obsolete(self.progress().applied);
    }
}

/// The first index in `range` whose entry has a later term than `term`, or the end of the range.
fn first_of_later_term(log: &LogReader, mut range: Range<u64>, term: u64) -> io::Result<u64> {
    while !range.is_empty() {
        let middle = range.start.midpoint(range.end);
        if read_id(log, middle)?.is_some_and(|entry| entry.term > term) {
            range.end = middle;
        } else {
            range.start = middle + 1;
        }
    }
    Ok(range.end)
}

/// Reason why a leader's request is not passed to openraft.
enum AppendRejection {
    NoSpace,
    HigherVote(Vote),
    Failed(PeerError),
}

impl AppendRejection {
    fn into_response(self) -> Result<wire::AppendResponse, PeerError> {
        match self {
            AppendRejection::NoSpace => {
                let outcome = wire::append_response::Outcome::NoSpace(wire::NoSpace {});
                Ok(wire::AppendResponse { outcome: Some(outcome), ..wire::AppendResponse::default() })
            }
            AppendRejection::HigherVote(vote) => Ok(wire_appended(&Err(AppendError::HigherVote(vote)))),
            AppendRejection::Failed(error) => Err(error),
        }
    }
}

fn report_reused_term(sender: u64, term: u64) -> PeerError {
    tracing::error!(
        member = format!("{sender:x}"),
        term,
        "another member has different entries of the same term, because data directories went back in time; \
         rejecting its requests"
    );
    PeerError::Rejected(Rejection::Unavailable(format!("it has different entries of term {term}")))
}

fn invalid_message(error: io::Error) -> PeerError {
    PeerError::Rejected(Rejection::Invalid(error.to_string()))
}

fn unavailable(error: &dyn std::error::Error) -> PeerError {
    PeerError::Rejected(Rejection::Unavailable(error.to_string()))
}

/// Maximum size of the entries of requests in flight, in bytes. A single request may be larger.
const BYTES_MAX: u32 = 32 << 20;

/// Limits the entries that a follower has received and not yet written. openraft reads 64 requests ahead, which can be
/// 512 MiB. If the disk is slow, the leader has to wait, so that the memory of the follower does not grow.
///
/// Limits the requests of one append stream. Used by the task that reads requests.
#[derive(Clone, Debug)]
struct AppendWindow(Arc<InFlight>);

/// Frees space in the window. Used by the task that sends responses. After it is dropped, there is no limit.
#[derive(Debug)]
struct ResponseCounter(Arc<InFlight>);

#[derive(Debug)]
struct InFlight {
    free_bytes: Semaphore,
    /// Size of each request in bytes, in order of arrival.
    requests: Mutex<VecDeque<u32>>,
}

/// Creates the window of a new append stream.
fn append_window() -> (AppendWindow, ResponseCounter) {
    let in_flight =
        Arc::new(InFlight { free_bytes: Semaphore::new(BYTES_MAX as usize), requests: Mutex::default() });
    (AppendWindow(Arc::clone(&in_flight)), ResponseCounter(in_flight))
}

impl AppendWindow {
    /// Waits until there is space for a request.
    async fn enter(&self, request: &AppendRequest) {
        let bytes: usize = request.entries.iter().map(Bytes::len).sum();
        let bytes = u32::try_from(bytes).unwrap_or(BYTES_MAX).min(BYTES_MAX);

        // Closed: nobody reads the responses any more, and openraft ends the stream when it notices.
        let Ok(permits) = self.0.free_bytes.acquire_many(bytes).await else { return };
        permits.forget();
        self.0.requests.lock().push_back(bytes);
    }
}

impl ResponseCounter {
    /// Counts the response to the oldest request.
    fn count(&self) {
        if let Some(bytes) = self.0.requests.lock().pop_front() {
            self.0.free_bytes.add_permits(bytes as usize);
        }
    }
}

impl Drop for ResponseCounter {
    fn drop(&mut self) {
        self.0.free_bytes.close();
    }
}

/// Longest delay of a repeated response. It is far below the time after which a leader gives up a request.
const HOLD_MAX: Duration = Duration::from_millis(500);

type Response = Result<AppendResult<Config>, ConsensusError>;

struct HeldResponses {
    responses: Fuse<BoxStream<'static, Response>>,
    /// The last entry that a response has acknowledged.
    acknowledged: Option<LogId>,
}

/// Holds back the responses to requests that only carry the commit index. They acknowledge no new entry, and each would
/// cost the follower a message and the leader a wake-up. They share the message of the next response instead.
///
/// Delays each response that acknowledges nothing new until the next one is ready, for at most [`HOLD_MAX`]. Not for
/// heartbeats, because reads wait for their responses.
fn hold_repeated(responses: BoxStream<'static, Response>) -> BoxStream<'static, Response> {
    let held = HeldResponses { responses: responses.fuse(), acknowledged: None };
    stream::unfold(held, HeldResponses::next_batch).flat_map(stream::iter).boxed()
}

impl HeldResponses {
    async fn next_batch(mut self) -> Option<(Vec<Response>, HeldResponses)> {
        let first = self.responses.next().await?;
        let is_repeated = self.note(&first);
        let mut batch = vec![first];

        if is_repeated {
            let next = timeout(HOLD_MAX, self.responses.next()).await;
            if let Ok(Some(next)) = next {
                self.note(&next);
                batch.push(next);
            }
        }
        Some((batch, self))
    }

    /// Returns whether the response acknowledges the same entry as the previous one.
    fn note(&mut self, response: &Response) -> bool {
        let Ok(Ok(Some(through))) = response else { return false };
        self.acknowledged.replace(*through) == Some(*through)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use tokio::time::Instant;

    fn entries(bytes: usize) -> AppendRequest {
        AppendRequest { entries: vec![vec![0; bytes].into()], ..AppendRequest::default() }
    }

    #[test]
    fn delays_requests_until_earlier_ones_have_responses() {
        let (window, responses) = append_window();
        let enter = |request: &AppendRequest| window.enter(request).now_or_never().is_some();

        assert!(enter(&entries(2 * BYTES_MAX as usize)), "a single request may have any size");
        assert!(enter(&AppendRequest::default()), "a heartbeat has no entries");
        assert!(!enter(&entries(1)));

        responses.count();
        assert!(enter(&entries(1)));
    }

    #[test]
    fn delays_nothing_after_the_responses_are_dropped() {
        let (window, responses) = append_window();
        assert!(window.enter(&entries(BYTES_MAX as usize)).now_or_never().is_some());

        let request = entries(1);
        let mut waiting = Box::pin(window.enter(&request));
        assert!((&mut waiting).now_or_never().is_none());

        drop(responses);
        assert!(waiting.now_or_never().is_some());
    }

    const AT_ONCE: Duration = Duration::ZERO;

    /// Indexes of the responses, each with the time after which it is passed on.
    async fn passed_on(indexes: &[u64], rest: BoxStream<'static, Response>) -> Vec<(u64, Duration)> {
        let response = |index: &u64| -> Response { Ok(Ok(Some(log_id(EntryId { term: 1, index: *index })))) };
        let responses: Vec<Response> = indexes.iter().map(response).collect();
        let held = hold_repeated(stream::iter(responses).chain(rest).boxed());

        let begun = Instant::now();
        let timed = |response: Response| (response.unwrap().unwrap().unwrap().index, begun.elapsed());
        held.take(indexes.len()).map(timed).collect().await
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_repeated_response_waits_for_the_next_one() {
        let passed = passed_on(&[1, 1, 2, 3, 3], stream::pending().boxed()).await;
        assert_eq!(passed, [(1, AT_ONCE), (1, AT_ONCE), (2, AT_ONCE), (3, AT_ONCE), (3, HOLD_MAX)]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_end_of_the_stream_releases_a_response() {
        assert_eq!(passed_on(&[1, 1], stream::empty().boxed()).await, [(1, AT_ONCE), (1, AT_ONCE)]);
    }
}
