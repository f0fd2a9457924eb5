//! Sessions: an open connection to a member, with a client for each gRPC service.

use super::call_stream::CallStream;
use super::pool::{Pool, Purpose, TriedMembers};
use super::verdict::Verdict;
use crate::Reason;
use crate::dial::Transport;
use crate::etcd::client::Options;
use http::Uri;
use parking_lot::Mutex;
use pintle_wire::etcdserverpb::auth_client::AuthClient;
use pintle_wire::etcdserverpb::cluster_client::ClusterClient;
use pintle_wire::etcdserverpb::kv_client::KvClient;
use pintle_wire::etcdserverpb::lease_client::LeaseClient;
use pintle_wire::etcdserverpb::maintenance_client::MaintenanceClient;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use pintle_wire::etcdserverpb::{MemberListRequest, StatusRequest};
use pintle_wire::pintle::history::history_client::HistoryClient;
use pintle_wire::pintle::scan::scan_client::ScanClient;
use pintle_wire::pintle::tenants::tenants_client::TenantsClient;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Options of sessions and connections.
#[derive(Clone, Copy, Debug)]
pub(in crate::etcd) struct SessionOptions {
    pub(super) connect_timeout: std::time::Duration,
    pub(super) lag_timeout: std::time::Duration,
    pub(super) response_bytes: usize,
}

impl SessionOptions {
    pub(super) fn of(options: &Options) -> SessionOptions {
        SessionOptions {
            connect_timeout: options.connect_timeout,
            lag_timeout: options.lag_timeout,
            response_bytes: options.response_bytes,
        }
    }
}

/// Open connection to a member. Its clients are cheap to clone.
pub(in crate::etcd) struct Session {
    /// Index of the member.
    pub(super) member: usize,
    /// Member ID. `None` unless it is one of our own members, and no proxy may pass calls to another one.
    pub(super) id: Option<u64>,
    pub(in crate::etcd) kv: KvClient<Transport>,
    pub(in crate::etcd) lease: LeaseClient<Transport>,
    pub(in crate::etcd) watch: WatchClient<Transport>,
    pub(in crate::etcd) maintenance: MaintenanceClient<Transport>,
    pub(super) cluster: ClusterClient<Transport>,
    pub(in crate::etcd) scan: ScanClient<Transport>,
    pub(in crate::etcd) auth: AuthClient<Transport>,
    pub(in crate::etcd) tenants: TenantsClient<Transport>,
    pub(in crate::etcd) history: HistoryClient<Transport>,
    pub(in crate::etcd) calls: Arc<CallStream>,
    /// Whether the member's progress notifications are reliable.
    pub(in crate::etcd) progress: bool,
    pub(super) transport: Transport,
    pub(super) verdict: Mutex<Verdict>,
    write_checks: WriteChecks,
}

impl Session {
    pub(super) fn new(
        member: usize,
        id: Option<u64>,
        transport: &Transport,
        origin: &Uri,
        session_options: SessionOptions,
        progress: bool,
    ) -> Arc<Session> {
        let size_max = session_options.response_bytes;
        Arc::new(Session {
            member,
            id,
            kv: KvClient::with_origin(transport.clone(), origin.clone()).max_decoding_message_size(size_max),
            lease: LeaseClient::with_origin(transport.clone(), origin.clone())
                .max_decoding_message_size(size_max),
            watch: WatchClient::with_origin(transport.clone(), origin.clone())
                .max_decoding_message_size(size_max),
            maintenance: MaintenanceClient::with_origin(transport.clone(), origin.clone()),
            cluster: ClusterClient::with_origin(transport.clone(), origin.clone()),
            scan: ScanClient::with_origin(transport.clone(), origin.clone())
                .max_decoding_message_size(size_max),
            auth: AuthClient::with_origin(transport.clone(), origin.clone()),
            tenants: TenantsClient::with_origin(transport.clone(), origin.clone())
                .max_decoding_message_size(size_max),
            history: HistoryClient::with_origin(transport.clone(), origin.clone()),
            calls: Arc::default(),
            progress,
            transport: transport.clone(),
            verdict: Mutex::new(Verdict::Fit),
            write_checks: WriteChecks::default(),
        })
    }

    pub(super) fn verdict(&self) -> Verdict {
        *self.verdict.lock()
    }

    /// Index of the member, for [`TriedMembers`](super::TriedMembers).
    pub(in crate::etcd) fn member(&self) -> usize {
        self.member
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.calls.close();
    }
}

/// Time between the checks while a write waits, and timeout of their requests.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Ends the wait for a write whose response will not come. A member that is frozen, or behind a firewall that drops
/// packets, closes no connection.
///
/// The checks of one session. All waiting writes share them.
#[derive(Debug, Default)]
struct WriteChecks {
    last_begun: Mutex<Option<Instant>>,
    /// Number of checks that have found the member replaced or unreachable.
    failed: AtomicU64,
}

impl WriteChecks {
    /// Returns whether the caller is to run the next check.
    fn begin(&self) -> bool {
        let mut last_begun = self.last_begun.lock();
        let is_due = last_begun.is_none_or(|begun| begun.elapsed() >= CHECK_INTERVAL);
        if is_due {
            *last_begun = Some(Instant::now());
        }
        is_due
    }
}

/// Completes when no response to a write can be expected from the session's member, and says why.
pub(in crate::etcd) async fn response_lost(pool: &Pool, session: &Session) -> Reason {
    // Only another member can show that.
    if pool.members.len() == 1 {
        std::future::pending::<()>().await;
    }

    let was_leader = pool.is_leader(session);
    let checks = &session.write_checks;
    let failed_before = checks.failed.load(Ordering::Relaxed);
    while checks.failed.load(Ordering::Relaxed) == failed_before {
        sleep(CHECK_INTERVAL).await;

        // Boxed, because this future is a part of every write.
        if checks.begin() && Box::pin(is_lost(pool, session, was_leader)).await {
            checks.failed.fetch_add(1, Ordering::Relaxed);
        }
    }

    let is_replaced = was_leader && !pool.is_leader(session);
    if is_replaced { Reason::TimedOutByLeaderFailure } else { Reason::TimedOutByConnectionLoss }
}

async fn is_lost(pool: &Pool, session: &Session, was_leader: bool) -> bool {
    let others = TriedMembers::default().with(session.member);
    let Some(other) = pool.connected(Purpose::Call, others) else { return false };
    (was_leader && has_unnoticed_successor(pool, session, &other).await)
        || is_unreachable(session, &other).await
}

/// Whether a member stays silent although the cluster serves. A leader that only pauses stops the cluster too, so its
/// writes keep waiting.
async fn is_unreachable(session: &Session, other: &Session) -> bool {
    if session.verdict() != Verdict::Silent {
        return false;
    }

    let reads = session.transport.reads();
    let mut cluster = other.cluster.clone();
    let confirmed = timeout(CHECK_INTERVAL, cluster.member_list(MemberListRequest { linearizable: true }));
    if !matches!(confirmed.await, Ok(Ok(_))) {
        return false;
    }

    sleep(2 * CHECK_INTERVAL).await;
    session.transport.reads() == reads
}

async fn has_unnoticed_successor(pool: &Pool, session: &Session, other: &Session) -> bool {
    let LeaderReport::Known(leader) = reported_leader(other).await else { return false };
    if Some(leader) == session.id {
        return false;
    }
    pool.note_leader(leader);

    // A former leader that learns of its successor also learns the outcome of its writes, and responds.
    sleep(CHECK_INTERVAL).await;
    match reported_leader(session).await {
        LeaderReport::Known(reported) => reported != leader,
        LeaderReport::Unknown => true,
        // A member that shuts down refuses new calls, but completes its writes. A broken connection ends them anyway.
        LeaderReport::Refused => false,
    }
}

enum LeaderReport {
    Known(u64),
    /// The member knows no leader, or does not respond in time.
    Unknown,
    Refused,
}

async fn reported_leader(session: &Session) -> LeaderReport {
    let mut maintenance = session.maintenance.clone();
    match timeout(CHECK_INTERVAL, maintenance.status(StatusRequest {})).await {
        Ok(Ok(status)) if status.get_ref().leader != 0 => LeaderReport::Known(status.get_ref().leader),
        Ok(Err(_)) => LeaderReport::Refused,
        Ok(Ok(_)) | Err(_) => LeaderReport::Unknown,
    }
}
