//! Members of a cluster, and the choice of one for a call.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use super::continuity::Continuity;
use super::member::{FailedAttempts, Member};
use super::session::{Session, SessionOptions};
use super::verdict::Verdict;
use crate::dial::{
    ConfigError, Connector, DialError, Driver, Endpoint, MemberTls, Transport, dial, http2_handshake,
};
use crate::etcd::client::Options;
use crate::etcd::features::Features;
use crate::{Error, Reason, Result};

/// Number of concurrent calls on a member before the next one is used. Up to it they share a connection, because calls
/// that are sent together cost less.
const CALLS_PER_MEMBER: usize = 64;

/// Up to this number of members, a follower and the leader are a quorum. A linearizable read then needs fewer messages
/// on a follower than on the leader.
const SMALL_CLUSTER: usize = 3;

/// Longest time for which a new watch waits for the first connections to all members.
const FIRST_ATTEMPTS_MAX: Duration = Duration::from_millis(100);

/// Number of bits in [`TriedMembers`].
const MAX_MEMBERS: usize = 64;

/// Members of a cluster. Each client starts with a random one, to spread the load.
#[derive(Debug)]
pub(in crate::etcd) struct Pool {
    pub(super) members: Vec<Member>,
    first: usize,
    tls: Option<Arc<MemberTls>>,
    /// Replaces sockets and TLS.
    pub(in crate::etcd) connector: Option<Arc<dyn Connector>>,
    pub(super) session_options: SessionOptions,
    /// Incremented when a connection attempt or a connection ends, and with verdicts.
    pub(super) changed: watch::Sender<u64>,
    /// Highest revision that any member has reported.
    revision: AtomicI64,
    /// ID of the leader in the last status that had one; at first 0.
    leader: AtomicU64,
    pub(in crate::etcd) continuity: Continuity,
}

/// Purpose for which a member is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::etcd) enum Purpose {
    /// A transaction that writes: prefer the leader, to which a follower would forward it.
    Write,
    /// Another call: prefer the first healthy member, up to [`CALLS_PER_MEMBER`]. In a [`SMALL_CLUSTER`], the leader
    /// comes last.
    Call,
    /// A stream of watches: prefer the leader. It sends an event together with the response to the write.
    Watch,
    /// Another long-lived stream: prefer the member with the fewest.
    Stream,
}

/// Set of members that were tried already.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::etcd) struct TriedMembers(u64);

impl TriedMembers {
    pub(in crate::etcd) fn insert(&mut self, member: usize) {
        self.0 |= 1 << member;
    }

    /// This set and another member.
    pub(in crate::etcd) fn with(mut self, member: usize) -> TriedMembers {
        self.insert(member);
        self
    }

    pub(in crate::etcd) fn contains(self, member: usize) -> bool {
        self.0 & (1 << member) != 0
    }
}

impl Pool {
    /// Creates a pool without connections.
    pub(in crate::etcd) fn new(options: &Options) -> std::result::Result<Pool, ConfigError> {
        let addresses: Vec<_> = options
            .endpoints
            .iter()
            .map(|endpoint| Endpoint::parse(endpoint))
            .collect::<std::result::Result<_, _>>()?;
        if addresses.is_empty() {
            return Err(ConfigError::NoEndpoint);
        }
        if let Some(one_too_many) = options.endpoints.get(MAX_MEMBERS) {
            let reason = "more than 64 endpoints are configured";
            return Err(ConfigError::Endpoint { endpoint: one_too_many.clone(), reason });
        }

        let uses_tls = addresses.iter().any(Endpoint::uses_tls);
        let tls = if uses_tls { Some(Arc::new(MemberTls::load(options.tls.clone())?)) } else { None };

        Ok(Pool {
            first: rand::random_range(0..addresses.len()),
            members: addresses.into_iter().map(Member::new).collect(),
            tls,
            connector: None,
            session_options: SessionOptions::of(options),
            changed: watch::Sender::new(0),
            revision: AtomicI64::new(0),
            leader: AtomicU64::new(0),
            continuity: Continuity::new(options),
        })
    }

    /// Creates a pool of the same endpoints, without connections, for the storage that has replaced the known
    /// one.
    pub(in crate::etcd) fn successor(&self) -> Pool {
        Pool {
            first: self.first,
            members: self.members.iter().map(|member| Member::new(member.address.clone())).collect(),
            tls: self.tls.clone(),
            connector: self.connector.clone(),
            session_options: self.session_options,
            changed: watch::Sender::new(0),
            revision: AtomicI64::new(0),
            leader: AtomicU64::new(0),
            continuity: self.continuity.successor(),
        }
    }

    /// Opens a connection to a member.
    pub(super) async fn dial(
        &self,
        endpoint: &Endpoint,
    ) -> std::result::Result<(Transport, Driver), DialError> {
        match &self.connector {
            Some(connector) => http2_handshake(connector.connect(endpoint).await?).await,
            None => dial(endpoint, self.tls.as_ref()).await,
        }
    }

    /// Returns a session, or waits for the first one. Fails only after a new attempt failed on every member that was
    /// not tried.
    pub(in crate::etcd) async fn session(
        &self,
        purpose: Purpose,
        tried: TriedMembers,
        deadline: Instant,
    ) -> Result<Arc<Session>> {
        if let Some(session) = self.connected(purpose, tried) {
            return Ok(session);
        }

        // Subscribed before the members are checked again, so that no new connection is missed.
        let mut changed = self.changed.subscribe();
        let attempts_before: Vec<FailedAttempts> = self.members.iter().map(Member::attempts).collect();
        loop {
            self.continuity.check().map_err(Error::NotApplied)?;
            if let Some(session) = self.connected(purpose, tried) {
                return Ok(session);
            }

            let has_failed_again = |index: usize| self.members[index].attempts() != attempts_before[index];
            let mut untried = (0..self.members.len()).filter(|index| !tried.contains(*index));
            if untried.all(has_failed_again) {
                return Err(Error::NotApplied(Reason::Unavailable(self.failures())));
            }

            match timeout_at(deadline, changed.changed()).await {
                Ok(Ok(())) => {}
                Ok(Err(_)) | Err(_) => return Err(Error::NotApplied(Reason::Unavailable(self.failures()))),
            }
        }
    }

    /// Waits briefly until the first attempt to connect to each member has ended. A watch stays where it was opened, so it
    /// must not go to a follower only because that one was connected first.
    pub(in crate::etcd) async fn first_attempts(&self) {
        let mut changed = self.changed.subscribe();
        let have_ended = changed.wait_for(|_| self.members.iter().all(Member::was_attempted));
        let _have_ended = timeout(FIRST_ATTEMPTS_MAX, have_ended).await;
    }

    /// The best open session.
    pub(in crate::etcd) fn connected(&self, purpose: Purpose, tried: TriedMembers) -> Option<Arc<Session>> {
        let count = self.members.len();
        (0..count)
            .map(|step| (self.first + step) % count)
            .filter(|member| !tried.contains(*member))
            .filter_map(|member| {
                let member = &self.members[member];
                let session = member.session()?;
                let load = match purpose {
                    Purpose::Write | Purpose::Call => member.calls.load(Ordering::Relaxed) / CALLS_PER_MEMBER,
                    Purpose::Watch | Purpose::Stream => member.streams.load(Ordering::Relaxed),
                };

                let is_leader = self.is_leader(&session);
                let needs_leader = matches!(purpose, Purpose::Write | Purpose::Watch) && !is_leader;
                let needs_heartbeats = purpose == Purpose::Call && is_leader && count <= SMALL_CLUSTER;

                let rank = (session.verdict(), member.is_suspect(), needs_leader, load, needs_heartbeats);
                Some((rank, session))
            })
            .min_by_key(|(rank, _)| *rank)
            .map(|(_, session)| session)
    }

    /// Completes when work on this member should move: it is unfit, and one that was not `tried` is fit.
    pub(in crate::etcd) async fn should_leave(&self, member: usize, tried: TriedMembers) -> Reason {
        let mut changed = self.changed.subscribe();
        loop {
            // The work of a closed connection fails by itself.
            let verdict = self.members[member].session().map_or(Verdict::Fit, |session| session.verdict());
            let has_better = || {
                self.connected(Purpose::Call, tried)
                    .is_some_and(|other| !other.verdict().is_unfit() && !self.member(&other).is_suspect())
            };
            if verdict.is_unfit() && has_better() {
                return Reason::Unavailable(format!("the etcd member is {}", verdict.name()).into());
            }
            changed.changed().await.expect("`self` has the sender");
        }
    }

    /// The address of each member, and its session if it is connected.
    pub(in crate::etcd) fn sessions(&self) -> Vec<(String, Option<Arc<Session>>)> {
        self.members.iter().map(|member| (member.address.to_string(), member.session())).collect()
    }

    /// Member of the session.
    pub(in crate::etcd) fn member(&self, session: &Session) -> &Member {
        &self.members[session.member]
    }

    /// Marks the member as suspect if the error suggests it.
    pub(in crate::etcd) fn record_error(&self, session: &Session, error: &Error) {
        if matches!(error, Error::NotApplied(_) | Error::Unknown(_) | Error::NoSpace) && !error.is_denied() {
            self.members[session.member].suspect();
        }
    }

    /// Records the leader in a member's status, which is 0 if it knows none.
    pub(super) fn note_leader(&self, leader: u64) {
        if leader != 0 {
            self.leader.store(leader, Ordering::Relaxed);
        }
    }

    /// Whether the session's member was last reported as the leader. It is only a hint: any member takes any call.
    pub(super) fn is_leader(&self, session: &Session) -> bool {
        session.id == Some(self.leader.load(Ordering::Relaxed))
    }

    /// Records a member's revision. Returns the highest of all members.
    pub(super) fn note_revision(&self, revision: i64) -> i64 {
        self.revision.fetch_max(revision, Ordering::Relaxed).max(revision)
    }

    pub(in crate::etcd) fn count_connected(&self) -> usize {
        self.members.iter().filter(|member| member.session().is_some()).count()
    }

    pub(in crate::etcd) fn features(&self) -> Features {
        let known = || self.members.iter().filter_map(Member::progress);
        Features { progress: known().count() > 0 && known().all(|trusted| trusted) }
    }

    /// Connection errors of all members.
    fn failures(&self) -> Box<str> {
        let failures: Vec<_> = self.members.iter().filter_map(Member::failure).collect();
        if failures.is_empty() {
            "no etcd connection before the timeout".into()
        } else {
            failures.join("; ").into()
        }
    }
}
