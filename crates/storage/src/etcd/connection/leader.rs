//! Ends the wait for a leader that was replaced and does not know it. A frozen leader, or one without power, closes no
//! connection. A follower gives up on it after the election, and so must a client that has sent a write directly.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pintle_wire::etcdserverpb::StatusRequest;
use tokio::time::{Instant, sleep, timeout};

use super::pool::{Pool, Purpose, TriedMembers};
use super::session::Session;

/// Time between the checks while a write waits, and timeout of their requests.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The checks of one session. All waiting writes share them.
#[derive(Debug, Default)]
pub(super) struct LeaderChecks {
    last_begun: Mutex<Option<Instant>>,
    /// Number of checks that have found the member replaced.
    failed: AtomicU64,
}

impl LeaderChecks {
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

/// Completes when no response to a write can be expected from the session's member. Never completes unless that is the
/// leader at first.
pub(in crate::etcd) async fn leader_replaced(pool: &Pool, session: &Session) {
    if !pool.is_leader(session) {
        std::future::pending::<()>().await;
    }

    let checks = &session.leader_checks;
    let failed_before = checks.failed.load(Ordering::Relaxed);
    while checks.failed.load(Ordering::Relaxed) == failed_before {
        sleep(CHECK_INTERVAL).await;

        // Boxed, because this future is a part of every write.
        if checks.begin() && Box::pin(has_unnoticed_successor(pool, session)).await {
            checks.failed.fetch_add(1, Ordering::Relaxed);
        }
    }
}

async fn has_unnoticed_successor(pool: &Pool, session: &Session) -> bool {
    let others = TriedMembers::default().with(session.member);
    let Some(other) = pool.connected(Purpose::Call, others) else { return false };
    let Some(leader) = reported_leader(&other).await else { return false };
    if Some(leader) == session.id {
        return false;
    }
    pool.note_leader(leader);

    // A former leader that learns of its successor also learns the outcome of its writes, and responds.
    sleep(CHECK_INTERVAL).await;
    reported_leader(session).await != Some(leader)
}

/// `None` if the member knows no leader, or does not respond.
async fn reported_leader(session: &Session) -> Option<u64> {
    let mut maintenance = session.maintenance.clone();
    match timeout(CHECK_INTERVAL, maintenance.status(StatusRequest {})).await {
        Ok(Ok(status)) if status.get_ref().leader != 0 => Some(status.get_ref().leader),
        Ok(_) | Err(_) => None,
    }
}
