//! The verdict about a connected member, and the task that reaches it. Calls choose their member by it, and all work that
//! can be repeated leaves an unfit member at once: reads, scans and watches.
//!
//! No guarantee depends on a verdict. A wrong one only moves work that could have stayed.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::pin::pin;
use std::time::Duration;

use pintle_retry::{next_tick, steady_tick};
use pintle_wire::etcdserverpb::{MemberListRequest, StatusRequest};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::member::Member;
use super::pool::Pool;
use super::session::Session;
use crate::etcd::call::new_request;
use crate::etcd::call_error::Effect;
use crate::{Error, Reason};

/// Time after which a quiet member with open calls or watches is asked for a sign of life.
const QUIET_MAX: Duration = Duration::from_millis(250);
/// Time in which a member that was asked must send any byte. It need not be the response, which may wait behind a large one.
/// A member that responds to none of its calls for as long is busy.
const SILENCE_MAX: Duration = Duration::from_millis(500);
/// Number of timers into which that time is divided. However long this process does not run, it uses up only one of them.
const SILENCE_STEPS: u32 = 10;
/// Least time between two warnings about a member.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Number of comparisons of revisions within the lag timeout.
const CHECKS_PER_TIMEOUT: u32 = 3;
/// Number of probes in a row to which a leaderless member has responded with `no leader`. One may fall into an election.
const LEADERLESS_PROBES: u32 = 2;

/// How fit a member is for work, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    Fit,
    /// It sends, but responds to no call. New calls prefer other members. Its work stays, because that may be what keeps it busy.
    Busy,
    /// It responds, but no longer applies new entries, for example because its disk hangs.
    Lagging,
    /// It responds, but is cut off from its leader. etcd holds the reads that it has accepted for seven seconds.
    Leaderless,
    /// It sends nothing. A frozen process, or a machine without power or network, closes no connection, and keepalives notice
    /// that only after many seconds.
    Silent,
}

impl Verdict {
    /// Whether work that can be repeated should leave the member.
    pub(super) fn is_unfit(self) -> bool {
        self >= Verdict::Lagging
    }

    /// Completes the sentence "the member is".
    pub(super) fn name(self) -> &'static str {
        match self {
            Verdict::Fit => "fit",
            Verdict::Busy => "busy",
            Verdict::Lagging => "lagging",
            Verdict::Leaderless => "without a leader",
            Verdict::Silent => "silent",
        }
    }
}

/// Judges the member of a session for as long as that lasts. Also notes the leader.
pub(super) async fn monitor(pool: &Pool, session: &Session) -> Infallible {
    let member = pool.member(session);
    let interval = pool.session_options.lag_timeout / CHECKS_PER_TIMEOUT;
    let mut lag = Lag::new();
    let mut leaderless_probes: u32 = 0;
    loop {
        let reads = session.transport.reads();
        // With one endpoint, work has nowhere to go, so an idle client need not wake up that often.
        if pool.members.len() > 1 {
            sleep_until(steady_tick(QUIET_MAX.min(interval))).await;
        } else {
            next_tick(interval).await;
        }

        let is_lag_due = lag.compared.elapsed() >= interval;
        let is_quiet = member.has_work() && session.transport.reads() == reads;
        if !is_lag_due && !is_quiet && session.verdict() != Verdict::Silent && leaderless_probes == 0 {
            publish(pool, session, unless_silent(member, &lag, leaderless_probes));
            continue;
        }

        let reads = session.transport.reads();
        let patience = interval.max(SILENCE_MAX);
        if is_lag_due {
            let mut maintenance = session.maintenance.clone();
            let response = ask(pool, session, patience, maintenance.status(StatusRequest {})).await;
            if response.is_some() {
                // A busy member gets no further calls by which it could show that it is back.
                member.responded();
            }
            if let Some(Ok(status)) = response.map(|result| result.map(tonic::Response::into_inner)) {
                pool.note_leader(status.leader);
                if status.leader != 0 {
                    leaderless_probes = 0;
                }
                lag.applied = lag.applied.max(status.header.map_or(0, |header| header.revision));
            }
            lag.compare(pool);
        } else {
            // A status makes the member measure its files, but this list is in its memory. An error is a sign of life too.
            let mut cluster = session.cluster.clone();
            let request = new_request(MemberListRequest { linearizable: false }, true);
            if let Some(response) = ask(pool, session, patience, cluster.member_list(request)).await {
                let has_no_leader = response.is_err_and(|status| {
                    Effect::Read.call_error(&status).error == Error::NotApplied(Reason::NoLeader)
                });
                leaderless_probes = if has_no_leader { leaderless_probes.saturating_add(1) } else { 0 };
            }
        }

        let is_silent = session.transport.reads() == reads;
        let verdict =
            if is_silent { Verdict::Silent } else { unless_silent(member, &lag, leaderless_probes) };
        publish(pool, session, verdict);
    }
}

/// Waits for the response to a call for at most `patience`. The member is silent as soon as it has sent nothing for too long.
async fn ask<T>(
    pool: &Pool,
    session: &Session,
    patience: Duration,
    call: impl Future<Output = T>,
) -> Option<T> {
    let reads = session.transport.reads();
    let deadline = Instant::now() + patience;
    let mut call = pin!(call);
    tokio::select! {
        biased;
        response = &mut call => return Some(response),
        () = wait_out_silence() => {}
    }

    if session.transport.reads() == reads {
        publish(pool, session, Verdict::Silent);
    }
    timeout_at(deadline, call).await.ok()
}

/// Waits for [`SILENCE_MAX`] of the time in which this process runs. A starved one would otherwise judge a member before
/// it has sent the request, or read the response.
async fn wait_out_silence() {
    for _ in 0..SILENCE_STEPS {
        sleep(SILENCE_MAX / SILENCE_STEPS).await;
    }
}

/// The verdict about a member that still sends.
fn unless_silent(member: &Member, lag: &Lag, leaderless_probes: u32) -> Verdict {
    if leaderless_probes >= LEADERLESS_PROBES {
        Verdict::Leaderless
    } else if lag.is_lagging {
        Verdict::Lagging
    } else if member.unanswered_for() > SILENCE_MAX {
        Verdict::Busy
    } else {
        Verdict::Fit
    }
}

fn publish(pool: &Pool, session: &Session, verdict: Verdict) {
    let previous = std::mem::replace(&mut *session.verdict.lock(), verdict);
    let member = pool.member(session);
    let endpoint = member.address();
    let news = member.state.lock().verdict_log.news(verdict);
    match news {
        Some(Verdict::Fit | Verdict::Busy) => tracing::info!(%endpoint, "etcd member is fit again"),
        Some(unfit) => tracing::warn!(%endpoint, "etcd member is {}; preferring the others", unfit.name()),
        None => {}
    }

    // Also for an unchanged bad verdict, because another member may have become usable since.
    if verdict.is_unfit() || previous.is_unfit() {
        pool.changed.send_modify(|count| *count += 1);
    }
}

/// What the log says about a member. On an overloaded machine, the verdict changes every few seconds.
#[derive(Debug, Default)]
pub(super) struct VerdictLog {
    /// The verdict of the last line, if that was a warning.
    unfit: Option<Verdict>,
    last_warning: Option<Instant>,
}

impl VerdictLog {
    /// Returns the verdict if it is to be logged now. A warning that is held back follows later, if it is still true.
    fn news(&mut self, verdict: Verdict) -> Option<Verdict> {
        if !verdict.is_unfit() {
            return self.unfit.take().map(|_| verdict);
        }

        let is_too_soon = self.last_warning.is_some_and(|at| at.elapsed() < WARNING_INTERVAL);
        if is_too_soon || self.unfit == Some(verdict) {
            return None;
        }
        *self = VerdictLog { unfit: Some(verdict), last_warning: Some(Instant::now()) };
        Some(verdict)
    }
}

/// Compares the revision of a member with that of the cluster one lag timeout ago.
struct Lag {
    applied: i64,
    /// Oldest first.
    cluster_revisions: VecDeque<i64>,
    compared: Instant,
    is_lagging: bool,
}

impl Lag {
    fn new() -> Lag {
        let cluster_revisions = VecDeque::from(vec![0; CHECKS_PER_TIMEOUT as usize]);
        Lag { applied: 0, cluster_revisions, compared: Instant::now(), is_lagging: false }
    }

    fn compare(&mut self, pool: &Pool) {
        self.cluster_revisions.push_back(pool.note_revision(self.applied));
        self.is_lagging = self.cluster_revisions.pop_front().is_some_and(|oldest| self.applied < oldest);
        self.compared = Instant::now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn a_pause_of_this_process_is_no_silence_of_the_member() {
        let mut silence = pin!(wait_out_silence());
        assert!(silence.as_mut().now_or_never().is_none());

        advance(10 * SILENCE_MAX).await;

        let resumed = Instant::now();
        silence.await;
        assert!(resumed.elapsed() > SILENCE_MAX / 2);
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_gets_one_warning_a_minute() {
        let mut log = VerdictLog::default();
        assert_eq!(log.news(Verdict::Busy), None);
        assert_eq!(log.news(Verdict::Silent), Some(Verdict::Silent));
        assert_eq!(log.news(Verdict::Fit), Some(Verdict::Fit));

        for verdict in [Verdict::Silent, Verdict::Fit, Verdict::Silent] {
            assert_eq!(log.news(verdict), None);
        }

        advance(WARNING_INTERVAL).await;
        assert_eq!(log.news(Verdict::Silent), Some(Verdict::Silent), "it has stayed silent");
        advance(WARNING_INTERVAL).await;
        assert_eq!(log.news(Verdict::Silent), None);
    }
}
