//! A running member that may have lost entries which it has acknowledged. It follows a leader as usual, but it does not
//! campaign, and votes only for candidates that have those entries. Its doubt ends when its log has caught up.
//!
//! The lost entries may never have been committed, and then nobody has them. So the member lowers its goal when it
//! learns how far the committed entries can go:
//!
//! - A leader has committed an entry that this member has proposed since its start. All that matters is before that one.
//! - All voters have said where their logs end. A majority has written each committed entry, so one of them still has
//!   it, unless damage has hit a majority. This is how a cluster recovers from a power loss of all its members.
//!
//! Otherwise it waits, and says for what. Only an operator can decide to go on without the entries. The member then
//! still waits for those that another running voter has.

use super::identity::token_hash;
use super::survey::Survey;
use super::{Inner, Node};
use crate::executor;
use crate::log::EntryId;
use crate::raft::{Doubt, Member};
use pintle_wire::pintle::peer::LogStatus;
use pintle_wire::pintle::raft::LogId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Interval at which an unchanged reason to wait is logged again.
const REPORT_EVERY: Duration = Duration::from_secs(60);

/// Ends the doubt of this member as soon as that is safe.
pub(super) async fn resolve(inner: Arc<Inner>) {
    tokio::select! {
        () = inner.catch_up() => tracing::info!("this member has caught up, and votes freely again"),
        () = inner.ask_leader() => {}
        () = inner.ask_all_voters() => {}
    }

    inner.consensus.set_doubt(None);
    loop {
        let member_file = Arc::clone(&inner.member_file);
        match executor::blocking(move || member_file.end_doubt()).await {
            Ok(Ok(())) | Err(_) => return,
            Ok(Err(error)) => {
                tracing::warn!(%error, "can't record that this member has caught up; trying again")
            }
        }
        sleep(REPORT_EVERY).await;
    }
}

impl Node {
    /// Whether this member knows that it is not new with an old ID, and is not in doubt about its log.
    pub fn votes_freely(&self) -> bool {
        self.inner.bootstrap.is_complete() && self.inner.consensus.doubt().is_none()
    }

    /// Says what this member waits for, if it may have lost entries and has not caught up yet.
    pub fn doubt(&self) -> Option<String> {
        let doubt = self.inner.consensus.doubt()?;
        let entries = doubt.describe(self.inner.consensus.log_position().last);
        Some(format!("this member may have lost {entries}; {}", self.inner.doubt_reason.lock()))
    }
}

impl Inner {
    /// The status of this member's log, for the survey of another one.
    pub(super) fn log_status(&self) -> LogStatus {
        let position = self.consensus.log_position();
        let wire = |id: EntryId| LogId { term: id.term, index: id.index };
        let damage = self.consensus.doubt().filter(|doubt| doubt.is_damage);

        LogStatus {
            member: self.identity.member,
            term: position.term,
            last: Some(wire(position.last)),
            voters: self.consensus.voter_sets().into_iter().flatten().collect(),
            damaged_through: damage.map(|doubt| wire(doubt.through)),
            is_unproven: !self.bootstrap.is_complete(),
            token_hash: token_hash(&self.identity.token),
        }
    }

    /// All members that this one has heard of. Its log may lack the latest membership.
    fn all_known_members(&self) -> BTreeMap<u64, Member> {
        let in_log = self.known_members().into_iter().map(|known| (known.id, known.member));
        in_log.chain(self.member_file.contents().recorded_members()).collect()
    }

    /// Waits until the entries in doubt, or later ones, are durable here.
    async fn catch_up(&self) {
        loop {
            let in_snapshot = self.store.newest_snapshot().map(|file| file.entry_id).unwrap_or_default();
            let durable = self.consensus.log_position().flushed.max(in_snapshot);
            if self.consensus.doubt().is_none_or(|doubt| doubt.through <= durable) {
                return;
            }
            sleep(self.timeouts.heartbeat / 2).await;
        }
    }

    fn lower_doubt(&self, through: EntryId) {
        let lowered = |doubt: Doubt| Doubt { through: doubt.through.min(through), ..doubt };
        self.consensus.set_doubt(self.consensus.doubt().map(lowered));
    }

    /// A read index would not be enough: the leader may yet commit a later entry on the strength of an acknowledgement
    /// that this member has sent before its loss. Never returns.
    async fn ask_leader(&self) {
        loop {
            if self.consensus.has_leader_contact() {
                match self.apply_new_entry().await {
                    Ok(()) => break,
                    Err(error) => {
                        tracing::debug!(%error, "the leader has not committed an entry of this member")
                    }
                }
            }
            sleep(self.timeouts.heartbeat).await;
        }

        self.lower_doubt(self.consensus.log_position().committed);
        std::future::pending().await
    }

    /// Never returns.
    async fn ask_all_voters(&self) {
        let mut reported: Option<(String, Instant)> = None;
        let begun = Instant::now();
        let mut is_accepted = false;
        let mut all_responded = begun;

        loop {
            if !is_accepted && self.is_loss_accepted().await {
                tracing::warn!("an operator has accepted the loss of the entries that no running voter has");
                is_accepted = true;
                // Other members in doubt no longer count this one as damaged.
                self.consensus
                    .set_doubt(self.consensus.doubt().map(|doubt| Doubt { is_damage: false, ..doubt }));
            }

            let mut survey = Survey::take(&*self.peers, &self.identity, self.all_known_members()).await;
            survey.logs.insert(self.identity.member, self.log_status());

            let has_all = survey.missing(&survey.voters()).is_empty();
            if has_all {
                all_responded = Instant::now();
            }
            // A voter that is only starting may still have the entries.
            let gives_up = is_accepted && (has_all || all_responded.elapsed() > 3 * self.timeouts.election);

            let reason = if gives_up {
                let last = survey.last_entry();
                self.lower_doubt(last);
                if last <= self.consensus.log_position().last {
                    return std::future::pending().await;
                }
                format!(
                    "its loss is accepted, but another voter has the entries up to {}. If that voter does not \
                     become the leader, accept its loss too, or stop it",
                    last.index
                )
            } else {
                self.lower_doubt_if_safe(&survey)
            };

            // After a power loss the others need a moment to start, which is not worth a warning.
            let is_news =
                reported.as_ref().is_none_or(|(last, at)| *last != reason || at.elapsed() > REPORT_EVERY);
            if is_news && begun.elapsed() > self.timeouts.election && !self.consensus.has_leader_contact() {
                let loss = self.member_file.contents().loss.unwrap_or_default();
                tracing::warn!(loss, "this member may have lost log entries, and is not ready: {reason}");
                reported = Some((reason.clone(), Instant::now()));
            }

            *self.doubt_reason.lock() = reason;
            sleep(self.timeouts.election / 2).await;
        }
    }

    /// Gives up the entries that the survey shows to be uncommitted. Returns what this member waits for.
    fn lower_doubt_if_safe(&self, survey: &Survey) -> String {
        let last = match self.judge(survey) {
            Ok(last) => last,
            Err(reason) => return reason,
        };

        if let Some(doubt) = self.consensus.doubt().filter(|doubt| doubt.through > last)
            && !self.consensus.has_leader_contact()
        {
            tracing::warn!(
                missing = doubt.describe(last),
                "no voter has these entries, so they count as never committed. That is wrong only if disks have lost \
                 completed writes on a majority"
            );
        }
        self.lower_doubt(last);
        "it gets the committed entries from the other members".to_owned()
    }

    /// Returns an entry after which nothing was committed. The error says why that is unknown, and names the choices.
    fn judge(&self, survey: &Survey) -> Result<EntryId, String> {
        let last = survey.last_entry();
        let mut voters = survey.voters();

        // The entries that have added the other members may be among the lost ones.
        let later_peers = self.member_file.contents().peers.filter(|peers| peers.index > last.index);
        voters.extend(later_peers.iter().flat_map(|peers| peers.urls.keys()));

        let accept = format!("`pintle ctl accept-loss {}`", self.data_dir.path().display());
        let missing = survey.missing(&voters);
        if !missing.is_empty() {
            return Err(format!(
                "it waits for a leader or for {}, which may have the only copy of acknowledged writes. Start what is \
                 missing. If it is gone for good, restore a backup, or go on without those writes: {accept}",
                missing.join(" and ")
            ));
        }

        let damaged = survey.damaged_voters();
        if 2 * damaged > voters.len() || later_peers.is_some() {
            return Err(format!(
                "no member has the entries after {}, which are damaged on {damaged} of {} voters. Acknowledged writes \
                 may be lost. Restore a backup, or go on without those writes: {accept}",
                last.index,
                voters.len()
            ));
        }
        Ok(last)
    }

    async fn is_loss_accepted(&self) -> bool {
        let loss = self.member_file.contents().loss.unwrap_or_default();
        let member_file = Arc::clone(&self.member_file);
        match executor::blocking(move || member_file.is_accepted(&loss)).await {
            Ok(Ok(is_accepted)) => is_accepted,
            Ok(Err(error)) => {
                tracing::warn!(%error, "can't find out whether an operator has accepted the loss");
                false
            }
            Err(_) => false,
        }
    }
}
