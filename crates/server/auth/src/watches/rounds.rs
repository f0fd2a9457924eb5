//! The loop that finds outdated checks, runs them, and ends watches.
//!
//! A watch ends at most [`ROUND`], one tick and [`SECOND_DENIAL_AFTER`] after the server has seen the change. That is 15 s,
//! and leaves time to reload a file.

use super::Watches;
use super::check::{Check, Denial, Outcome, Watch};
use super::table::PARTS;
use crate::authorization::Authorization;
use crate::validity::Validity;
use futures_util::future::join_all;
use metrics::counter;
use pintle_retry::next_tick;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinSet, yield_now};
use tokio::time::{Instant, sleep, timeout};

/// Time in which each part of the table is visited once.
const ROUND: Duration = Duration::from_secs(8);
/// Interval at which the parts are visited that have become due.
const TICK: Duration = Duration::from_secs(1);
/// Time between the two denials that end a watch. A role that is deleted and created again is back by then.
const SECOND_DENIAL_AFTER: Duration = Duration::from_secs(5);
/// Time after which a check has failed. It includes the wait for other calls of a webhook.
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);
/// Number of checks from which other tasks run between two parts.
const LARGE_TABLE: usize = 1000;

const CHECKS: &str = "pintle_watch_access_checks_total";
const ENDED: &str = "pintle_watch_access_ended_total";

impl Authorization {
    /// Checks the access of the [open watches](Self::open_watch) until it is dropped.
    pub async fn check_watches(self: Arc<Self>) {
        // An alert or a query needs the series before their first increment.
        for result in ["allowed", "denied", "error"] {
            counter!(CHECKS, "result" => result).increment(0);
        }
        for reason in ["authorization", "credential", "impersonation"] {
            counter!(ENDED, "reason" => reason).increment(0);
        }

        let table = &self.watches.table;
        let mut running = JoinSet::new();
        let started = Instant::now();
        let mut visited = 0;

        loop {
            next_tick(TICK).await;
            while let Some(joined) = running.try_join_next() {
                if let Err(error) = joined {
                    tracing::error!(%error, "check of a watch's access panicked; it will be repeated");
                }
            }

            // Ticks are rarer in an idle process, so the time decides. After a pause, one round is enough.
            let due = parts_due_after(started.elapsed());
            for part in due.saturating_sub(PARTS).max(visited)..due {
                let outdated = table.lock().take_outdated(part % PARTS);
                for check in outdated {
                    running.spawn(run(Arc::clone(&self), check));
                }

                let is_large = table.lock().size() >= LARGE_TABLE;
                if is_large {
                    yield_now().await;
                }
            }
            visited = due;
        }
    }
}

/// Number of visits of parts in this time.
fn parts_due_after(elapsed: Duration) -> u64 {
    u64::try_from(elapsed.as_millis() * u128::from(PARTS) / ROUND.as_millis()).unwrap_or(u64::MAX)
}

async fn run(authorization: Arc<Authorization>, check: Check) {
    let has_other_user = settle(&authorization, &check).await;
    if !has_other_user {
        return;
    }

    // Their next visit would be a whole round later.
    let watches = authorization.watches.table.lock().watches_of(&check);
    let rights: Vec<Check> = watches.into_iter().map(Check::Right).collect();
    let mut settling = Vec::new();
    for right in &rights {
        settling.push(settle(&authorization, right));
    }
    join_all(settling).await;
}

/// Runs a check, again after a denial, and applies the result. Returns whether a token has another user now.
async fn settle(authorization: &Authorization, check: &Check) -> bool {
    let watches = &authorization.watches;

    let mut outcome = attempt(authorization, check).await;
    if matches!(outcome, Outcome::Denied(_)) {
        sleep(SECOND_DENIAL_AFTER).await;
        let is_needed = watches.table.lock().contains(check.id());
        if !is_needed {
            return false;
        }
        outcome = attempt(authorization, check).await;
    }

    let has_other_user = matches!(outcome, Outcome::AllowedAsOtherUser(_));
    match outcome {
        Outcome::Allowed(validity) | Outcome::AllowedAsOtherUser(validity) | Outcome::Failed(validity) => {
            watches.table.lock().set_validity(check.id(), validity);
        }
        Outcome::Denied(denial) => watches.end(check, &denial),
    }
    has_other_user
}

async fn attempt(authorization: &Authorization, check: &Check) -> Outcome {
    // Boxed, so that a check that waits for its second attempt takes little memory.
    let outcome = timeout(CHECK_TIMEOUT, Box::pin(check.run(authorization))).await;
    let outcome = outcome.unwrap_or_else(|_| Outcome::Failed(Validity::lasting(Duration::ZERO)));

    let result = match outcome {
        Outcome::Allowed(_) | Outcome::AllowedAsOtherUser(_) => "allowed",
        Outcome::Denied(_) => "denied",
        Outcome::Failed(_) => "error",
    };
    counter!(CHECKS, "result" => result).increment(1);
    outcome
}

impl Watches {
    /// Ends all watches that need this check.
    fn end(&self, check: &Check, denial: &Denial) {
        // Under one lock, so that no watch joins a login that has no further check.
        let mut table = self.table.lock();
        let ended = table.watches_of(check);
        for watch in &ended {
            table.remove(watch);
        }
        drop(table);

        for watch in &ended {
            self.report(watch, denial);
            watch.end();
        }
    }

    /// The reasons of authorizers are left out. They can quote an extra attribute of the user, which may be a token.
    fn report(&self, watch: &Watch, denial: &Denial) {
        let (reason, detail) = match denial {
            Denial::Credential(detail) => ("credential", detail.as_str()),
            Denial::Impersonation => ("impersonation", "the user may no longer impersonate"),
            Denial::Authorization => ("authorization", "no authorizer allows the watch any more"),
        };
        counter!(ENDED, "reason" => reason).increment(1);

        let user = watch.client.name.as_str();
        let impersonated = watch.impersonated();
        let path = watch.info.path.as_str();
        if self.lines.is_due((user, impersonated, path, reason)) {
            tracing::info!(reason, detail, user, impersonated, path, "watch has lost its access; ending it");
        } else {
            tracing::debug!(reason, detail, user, impersonated, path, "watch has lost its access; ending it");
        }
    }
}
