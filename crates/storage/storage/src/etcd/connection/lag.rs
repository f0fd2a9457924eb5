//! Detects members that respond, but no longer apply new entries, for example because their disk hangs. Their watches
//! would be silent forever.

use pintle_retry::next_tick;
use std::collections::VecDeque;
use std::convert::Infallible;

use pintle_wire::etcdserverpb::StatusRequest;
use tokio::time::timeout;

use super::pool::Pool;
use super::session::Session;

/// Number of status requests within the lag timeout.
const CHECKS_PER_TIMEOUT: u32 = 3;

/// Regularly compares the member's revision with that of the cluster one lag timeout ago. Also notes the leader.
pub(super) async fn monitor(pool: &Pool, session: &Session) -> Infallible {
    let interval = pool.session_options.lag_timeout / CHECKS_PER_TIMEOUT;
    // Revisions of the cluster, oldest first.
    let mut cluster_revisions = VecDeque::from(vec![0; CHECKS_PER_TIMEOUT as usize]);
    let mut applied = 0;

    loop {
        next_tick(interval).await;
        let mut maintenance = session.maintenance.clone();
        let response = timeout(interval, maintenance.status(StatusRequest {})).await;
        if response.is_ok() {
            // A member that was silent gets no calls by which it could show that it is back.
            pool.member(session).responded();
        }
        if let Ok(Ok(status)) = response {
            pool.note_leader(status.get_ref().leader);
            applied = status.into_inner().header.map_or(applied, |header| header.revision.max(applied));
        }

        cluster_revisions.push_back(pool.note_revision(applied));
        let is_lagging = cluster_revisions.pop_front().is_some_and(|oldest| applied < oldest);
        let has_changed = session.lag.set(is_lagging);
        if has_changed && is_lagging {
            tracing::warn!(endpoint = %pool.member(session).address(), applied, "etcd member is lagging; moving its watches");
        }
    }
}
