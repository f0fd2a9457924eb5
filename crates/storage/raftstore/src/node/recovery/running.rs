//! Recovery in a running member: the tasks that turn what happens into events, and the one that carries out decisions.

use super::inquiry::Confirm;
use super::{Action, Event, Facts, Recovery, State, Survey, decide};
use crate::node::start::initial_members;
use crate::node::{DataDirError, FatalError, Inner, Node, NodeError};
use crate::raft::{LogFault, PeerError, Rejection, members, wire_member};
use futures_util::future::join_all;
use pintle_storage::{Error, Reason};
use pintle_wire::pintle::peer::MembersResponse;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// Interval between the surveys of a new member in its first minute. The first start of a cluster waits for them.
const NEW_PAUSE: Duration = Duration::from_millis(100);
/// Interval at which unchanged advice is logged again.
const REMINDER_INTERVAL: Duration = Duration::from_secs(60);

impl Node {
    /// Starts the tasks of recovery. A founder waits for `founder_delay` before it founds its cluster.
    pub(in crate::node) fn run_recovery(&self, founder_delay: Duration) {
        let inner = || Arc::clone(&self.inner);
        self.run(inner().survey_when_needed());
        self.run(inner().catch_up());
        self.run(inner().watch_log());
        self.run(inner().await_contact(founder_delay));
        self.run(inner().contact_members_without_leader());
        self.run_until(&self.stop, inner().remind_operator());
        self.run_until(&self.stop, self.clone().freeze_after_damage());
    }

    /// Whether this member has an ID, and is sure that it has all entries which it has acknowledged.
    pub fn votes_freely(&self) -> bool {
        matches!(self.inner.recovery.state(), State::Alone | State::Member)
    }

    /// Says what this member may have lost and what it waits for, if it may have lost entries.
    pub fn doubt(&self) -> Option<String> {
        self.inner.recovery.state().doubt().and(self.recovery_status())
    }

    /// Says what is wrong with the data of this member and what it waits for, until it has recovered.
    pub fn recovery_status(&self) -> Option<String> {
        self.inner.recovery_status()
    }

    /// Checks the recipient that a request of another member names, before any other check of that request. A
    /// founder that has never had another member can be known only to the cluster that it was in before it
    /// lost its data directory.
    ///
    /// # Errors
    /// [`PeerError::Rejected`] if the request shows such a loss. The member stops.
    pub fn check_recipient(&self, cluster: u64, member: u64) -> Result<(), PeerError> {
        let Inner { recovery, identity, consensus, .. } = &*self.inner;
        let is_meant = match recovery.state() {
            State::Alone => cluster == identity.cluster,
            // A restore gives a cluster a new ID, and its members may keep theirs.
            State::New if recovery.facts().initial_members == 1 => {
                cluster == identity.cluster || member == identity.member
            }
            _ => false,
        };
        if !is_meant || consensus.members().len() > 1 {
            return Ok(());
        }

        recovery.contacted.notify_one();
        Err(unavailable("it has lost its data directory"))
    }
}

impl Inner {
    /// Decides about an event, and carries out the decision.
    pub(super) async fn handle(self: &Arc<Self>, event: Event<'_>) {
        self.handle_with(self.facts(), event).await;
    }

    async fn handle_with(self: &Arc<Self>, facts: Facts, event: Event<'_>) -> Action {
        let recovery = &self.recovery;
        let survey = match event {
            Event::Surveyed(survey) | Event::DirectoryChecked(_, survey) => survey,
            _ => &Survey::default(),
        };

        let (action, advice) = match self.transition(&facts, event, survey).await {
            Ok(action @ Action::Wait(reason)) => (action, Some(recovery.advice(reason, survey))),
            Ok(action) => (action, recovery.request_id(action, survey).await.err()),
            Err(error) => {
                (Action::Continue, Some(format!("it can't record its new state, and tries again: {error}")))
            }
        };
        if advice.is_some() || recovery.state() == State::Member {
            *recovery.last_advice.lock() = advice;
        }
        action
    }

    /// Enters the next state. A member gains the right to vote only when that is stored, and loses it at once.
    async fn transition(
        self: &Arc<Self>,
        facts: &Facts,
        event: Event<'_>,
        survey: &Survey,
    ) -> io::Result<Action> {
        let _deciding = self.recovery.deciding.lock().await;
        if self.fatal_error.borrow().is_some() {
            return Ok(Action::Continue);
        }

        let state = self.recovery.state();
        let (next, action) = decide(state, facts, event);
        match action {
            Action::Adopt(key) => {
                let survey = survey.clone();
                self.store(move |recovery| recovery.adopt(key, &survey)).await?;
                if self.recovery.identity() == self.identity {
                    self.enter(next);
                } else {
                    self.fail(FatalError::Rejoined { member: key.member });
                }
            }
            Action::Found => {
                self.store(move |recovery| recovery.member_file.write_state(next)).await?;
                self.consensus.enable_elections();
                self.consensus
                    .initialize(initial_members(&self.recovery.options))
                    .await
                    .map_err(io::Error::other)?;
                self.enter(next);
            }
            Action::Restart => self.restart(next).await?,
            _ if next == state => {}
            _ if next == State::Frozen => self.enter(next),
            _ if matches!(event, Event::AddingMember) => {
                self.store(move |recovery| recovery.member_file.write_state(next)).await?;
                self.enter(next);
            }
            _ => {
                self.enter(next);
                if let Err(error) = self.store(move |recovery| recovery.member_file.write_state(next)).await {
                    tracing::warn!(%error, state = ?next, "can't record the state; the next start begins with the one before");
                }
            }
        }

        if let Action::Refuse(refusal) = action {
            self.fail(refusal.error(self.identity.member));
        }
        Ok(action)
    }

    /// Makes consensus behave as the state requires.
    pub(in crate::node) fn enter(&self, state: State) {
        if state.is_in_raft() {
            self.consensus.set_doubt(state.doubt());
            self.consensus.enable_elections();
        } else {
            self.consensus.disable_elections();
        }
        *self.recovery.last_advice.lock() = None;
        self.recovery.state.send_replace(state);
    }

    pub(super) async fn store(
        self: &Arc<Self>,
        write: impl FnOnce(&Recovery) -> Result<(), DataDirError> + Send + 'static,
    ) -> io::Result<()> {
        self.on_disk(|inner| write(&inner.recovery).map_err(io::Error::other)).await
    }

    pub(super) fn facts(&self) -> Facts {
        let facts = self.recovery.facts();
        Facts { has_data: facts.has_data || self.has_entries(), ..facts }
    }

    /// Whether there is more than the initial membership.
    pub(super) fn has_entries(&self) -> bool {
        self.consensus.log_position().last.index > 0
    }

    pub(super) async fn survey(&self, confirm: Confirm) -> Survey {
        let known = self.consensus.members().into_iter().map(|known| known.member.peer_urls).collect();
        self.recovery.survey(known, confirm).await
    }

    /// Asks the others while this member needs an ID, is in doubt, or has no leader. A member that was removed has no
    /// leader, and may never have received the entry that says so.
    async fn survey_when_needed(self: Arc<Self>) {
        let election = self.timeouts.election;
        let mut all_responded = Instant::now();

        loop {
            self.trouble().await;

            let state = self.recovery.state();
            let confirm =
                if state.is_in_raft() { Confirm::IfIdIsMissing } else { Confirm::IfAddressIsListed };
            let mut survey = self.survey(confirm).await;
            let mut facts = self.facts();
            if survey.silent.is_empty() {
                all_responded = Instant::now();
            }
            if state.doubt().is_some() {
                survey.reports.push(self.recovery.report(facts.address, &self.introduce()));
                // A voter that is only starting may still have the entries. Read errors make its start slow.
                let start_time = self.resource_limits.scrub_rest + 10 * election;
                let has_waited = survey.silent.is_empty() || all_responded.elapsed() > start_time;
                let last = survey.last_entry(&facts);
                match self.on_disk(move |inner| Ok(inner.member_file.record_remaining(last))).await {
                    Ok(acceptance) if has_waited => facts.accepted_after = acceptance,
                    Ok(_) => {}
                    Err(error) => {
                        tracing::warn!(%error, "can't find out whether an operator has accepted the loss")
                    }
                }
            }

            let action = self.handle_with(facts, Event::Surveyed(&survey)).await;
            let is_founding = state == State::New && self.started.elapsed() < REMINDER_INTERVAL;
            let is_joining = is_founding || matches!(action, Action::Claim(_) | Action::Replace(_));
            sleep(if is_joining { NEW_PAUSE } else { election / 2 }).await;
        }
    }

    /// Waits until this member does not vote freely, or has been without a leader for a while.
    async fn trouble(&self) {
        let mut leader_lost = self.leader_lost.subscribe();
        tokio::select! {
            () = self.recovery.wait_for(|state| !matches!(state, State::Alone | State::Member)) => {}
            true = async { leader_lost.wait_for(|is_lost| *is_lost).await.is_ok() } => {}
        }
    }

    /// Follows the log while this member is in doubt.
    async fn catch_up(self: Arc<Self>) {
        if self.recovery.state().doubt().is_some() {
            tokio::join!(self.report_durable_entries(), self.commit_own_entry());
        }
    }

    async fn report_durable_entries(self: &Arc<Self>) {
        while self.recovery.state().doubt().is_some() {
            sleep(self.timeouts.heartbeat / 2).await;
            let in_snapshot = self.store.newest_snapshot().map(|file| file.entry_id).unwrap_or_default();
            self.handle(Event::Durable(self.consensus.log_position().flushed.max(in_snapshot))).await;
        }
        if self.recovery.state() == State::Member {
            tracing::info!("this member has caught up, and votes freely again");
        }
    }

    /// A read index would not be enough: the leader may yet commit a later entry on the strength of an acknowledgement
    /// that this member has sent before its loss.
    async fn commit_own_entry(self: &Arc<Self>) {
        while self.recovery.state().doubt().is_some() {
            if self.consensus.has_leader_contact() {
                match self.apply_new_entry().await {
                    Ok(()) => {
                        return self.handle(Event::Committed(self.consensus.log_position().committed)).await;
                    }
                    Err(error) => {
                        tracing::debug!(%error, "the leader has not committed an entry of this member")
                    }
                }
            }
            sleep(self.timeouts.heartbeat).await;
        }
    }

    /// Waits until a leader shows that the log is wrong, or until consensus fails.
    async fn watch_log(self: Arc<Self>) {
        let log_fault = async {
            match self.consensus.log_fault().await {
                LogFault::Reverted => self.handle(Event::LogReverted).await,
                LogFault::Contradicted { committed, leaders } => {
                    self.consensus.disable_elections();
                    self.fail(FatalError::Contradicted { member: self.identity.member, committed, leaders });
                }
            }
        };
        let failure = async {
            let reason = self.consensus.failure().await;
            match self.find_damage().await {
                Some((part, details)) => self.report_damage(part, details).await,
                None if self.recovery.state() == State::Frozen => {}
                None => self.fail(FatalError::Consensus(reason)),
            }
        };
        tokio::join!(log_fault, failure);
    }

    /// Tells a founder whether the members of an earlier cluster contact it.
    async fn await_contact(self: Arc<Self>, founder_delay: Duration) {
        let mut contacted = std::pin::pin!(self.recovery.contacted.notified());
        let mut delay = founder_delay;
        while self.recovery.state() == State::New && self.facts().initial_members == 1 {
            if timeout(delay, contacted.as_mut()).await.is_ok() {
                return self.handle(Event::Contacted).await;
            }
            self.handle(Event::NotContacted).await;
            delay = NEW_PAUSE;
        }

        contacted.await;
        self.handle(Event::Contacted).await;
    }

    /// Contacts the other members twice per election timeout while no leader is heard. One of them may be a
    /// founder with an empty data directory, which would found a second cluster before a vote request reaches it.
    /// A leader contacts those that do not respond, because it pauses its heartbeats when it has no quorum.
    async fn contact_members_without_leader(self: Arc<Self>) {
        let interval = self.timeouts.election / 2;
        while self.consensus.wait_for_other_members().await.is_ok() {
            let next_round = self.next_multiple(interval);
            if !self.consensus.has_heard_leader_within(interval) {
                self.contact_silent_members(interval).await;
            }
            sleep_until(next_round).await;
        }
    }

    pub(super) async fn contact_silent_members(&self, limit: Duration) {
        let mut others = self.consensus.members();
        others.retain(|other| other.id != self.identity.member && !self.responds(other.id));
        let requests = others.into_iter().map(|other| {
            let peer = self.peers.peer(other.id, &other.member);
            async move { peer.members().await }
        });
        // Only the arrival of a request matters. Its response needs a quorum.
        let _ = timeout(limit, join_all(requests)).await;
    }

    /// Logs what this member waits for. After a power loss the others need a moment, which is not worth a warning.
    async fn remind_operator(self: Arc<Self>) {
        let mut logged = None;
        let mut reminder_due = Instant::now();
        loop {
            self.trouble().await;
            sleep(self.timeouts.election.min(Duration::from_secs(1))).await;

            let status = self.recovery_status();
            if let Some(text) = &status
                && self.recovery.last_advice.lock().is_some()
                && (status != logged || Instant::now() >= reminder_due)
            {
                tracing::warn!("{text}");
                reminder_due = Instant::now() + REMINDER_INTERVAL;
                logged = status;
            }
        }
    }

    pub(in crate::node) fn recovery_status(&self) -> Option<String> {
        let advice = self.recovery.last_advice.lock().clone();
        let problem = match self.recovery.state() {
            State::Member if advice.is_some() && !self.consensus.has_leader_contact() => {
                "this member has no leader".to_owned()
            }
            State::Alone | State::Member => return None,
            // The members of a new cluster need a moment to find each other.
            State::New if advice.is_none() || self.started.elapsed() < 2 * self.timeouts.election => {
                return None;
            }
            State::New => "the data directory is new".to_owned(),
            State::Rejoining => {
                "the data directory is empty or outdated, so this member needs a new ID".to_owned()
            }
            State::InDoubt(doubt) => {
                format!("this member may have lost {}", doubt.describe(self.consensus.log_position().last))
            }
            State::Frozen => {
                let details = self.recovery.damage.get().map_or("", |(_, details)| details);
                format!("this member rejects writes, because its files are damaged or gone ({details})")
            }
        };
        Some(format!("{problem}; {}", advice.as_deref().unwrap_or("it tries to recover by itself")))
    }

    /// Records, before a founder adds its first member, that other members may contact it from now on.
    pub(in crate::node) async fn expect_other_members(self: &Arc<Self>) -> Result<(), NodeError> {
        let recorded = self.transition(&self.facts(), Event::AddingMember, &Survey::default()).await;
        recorded
            .map(drop)
            .map_err(|error| Error::NotApplied(Reason::Unavailable(error.to_string().into())).into())
    }

    /// Returns the members, once a quorum has confirmed that this member has every committed entry. The member that
    /// asks may then give up its own copy, so this one checks that its files have not been deleted, too.
    pub(in crate::node) async fn confirm_members(self: &Arc<Self>) -> Result<MembersResponse, PeerError> {
        self.reads.linearize().await.map_err(unavailable)?;
        let missing = self.on_disk(Inner::missing_file).await.map_err(unavailable)?;
        if missing.is_some() || !self.recovery.state().is_in_raft() {
            return Err(unavailable("its files are damaged or gone"));
        }

        // Use the applied membership: one that is only in the log may still be dropped.
        let (_, membership) =
            self.store.membership().ok_or_else(|| unavailable("it does not know any members"))?;
        let confirmed = members(membership).map_err(unavailable)?;
        Ok(MembersResponse {
            members: confirmed.iter().map(|(id, member)| wire_member(*id, member)).collect(),
        })
    }
}

fn unavailable(why: impl std::fmt::Display) -> PeerError {
    PeerError::Rejected(Rejection::Unavailable(why.to_string()))
}
