//! Recovery from a data directory that is new, damaged, outdated or gone. It promises what Raft does, and no more:
//!
//! **While a majority of the voters has whole directories, the cluster serves and loses nothing. Without one, no member
//! that is not whole deletes or overwrites anything, and one offline procedure saves the newest data.**
//!
//! ```text
//! inspection   whether a directory is whole    decision       (state, event) -> (state, action), a pure function
//! start, open  events of a start               survey         what the other members say, as plain data
//! running      events of a running member      inquiry        the requests to the other members
//! frozen       after damage was found          introduction   what this member tells the others
//! fence        no writes to other files        advice         what a member tells the operator
//! scrub        finds damage while it runs      repairs        counts and reports repairs
//! ```
//!
//! Invariants:
//! 1. Only a whole directory takes part in Raft, and it always does, also without a quorum.
//! 2. One member ID belongs to one directory. The membership records its claimant before the directory stores the ID.
//! 3. A directory that is not whole stays as it is until a majority confirms the membership. It moves its files aside
//!    only when it has a new ID.
//! 4. An empty directory or log is no evidence of a loss. Its member rejoins only when it is told to.
//! 5. No state database and no snapshot has an entry that the log has not synced.
//!
//! Members never negotiate a loss. That is left to [the offline procedure](crate::backup::accept_loss).

mod advice;
mod decision;
mod fence;
mod frozen;
mod inquiry;
pub(crate) mod inspection;
mod introduction;
mod open;
pub(super) mod repairs;
mod running;
pub(super) mod scrub;
mod start;
mod survey;

pub(super) use advice::advice_when_gone;
pub use decision::{Action, Directory, Event, Facts, MemberKey, Reason, Refusal, State, decide};
pub use survey::{Address, Listing, Report, Survey};

use super::start::initial_members;
use super::{DataDir, DataDirError, Options, Part};
use crate::executor;
use crate::files::remove_if_exists;
use crate::node::directory::identity::{Identity, cluster_id, member_id};
use crate::node::directory::member_file::{MemberFile, RecordedPeers};
use crate::raft::{Member, Transport};
use frozen::Damage;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::{Notify, watch};

/// The empty file with which an installer or an operator lets a member rejoin once, as `--replace-lost-member` always
/// does. It is in the data directory, so a volume that is not mounted takes it along.
pub const CONSENT_FILE: &str = "replace-lost-member";

/// The state of recovery in one process, and what is needed to act on its decisions.
#[derive(Debug)]
pub(super) struct Recovery {
    options: Options,
    transport: Arc<dyn Transport>,
    /// The directory without its fence.
    data_dir: Arc<dyn DataDir>,
    pub(super) member_file: Arc<MemberFile>,
    /// Whether the directory had its `member.json` before this start.
    had_identity: bool,
    /// See [`Facts::may_replace`].
    may_replace: bool,
    state: watch::Sender<State>,
    /// Held from a decision until its state is stored, so that `member.json` gets the states in their order.
    deciding: tokio::sync::Mutex<()>,
    /// The last advice that this member has logged.
    last_advice: Mutex<Option<String>>,
    /// The first damage that the running member has found. It leaves Raft then, whatever its state.
    damage: watch::Sender<Option<Damage>>,
    /// Notified for [`Event::Contacted`].
    contacted: Notify,
}

impl Recovery {
    /// Reads `member.json`, and changes nothing. `options` must name this member.
    pub(super) fn new(
        data_dir: Arc<dyn DataDir>,
        options: &Options,
        transport: &dyn Transport,
    ) -> Result<Recovery, DataDirError> {
        let mut member_file = MemberFile::open(&*data_dir)?;
        member_file.since_epoch = options.since_epoch;
        member_file.process = Some(random());
        let member_file = Arc::new(member_file);
        let has_consent = data_dir.names(Part::Member)?.iter().any(|name| name == CONSENT_FILE);

        Ok(Recovery {
            options: Options { directory: data_dir.path(), ..options.clone() },
            transport: transport.share(),
            data_dir,
            had_identity: member_file.identity().is_some(),
            may_replace: options.replaces_lost_member || has_consent,
            state: watch::Sender::new(member_file.state()),
            member_file,
            deciding: tokio::sync::Mutex::default(),
            last_advice: Mutex::default(),
            damage: watch::Sender::new(None),
            contacted: Notify::new(),
        })
    }

    pub(super) fn state(&self) -> State {
        *self.state.borrow()
    }

    /// Whether the member accepts entries, and responds to requests for its vote.
    pub(super) fn is_in_raft(&self) -> bool {
        self.state().is_in_raft() && self.damage.borrow().is_none()
    }

    /// Waits for a state that passes `test`. It waits for ever if the member is dropped.
    pub(super) fn wait_for(&self, test: fn(State) -> bool) -> impl Future<Output = ()> + use<> {
        let mut state = self.state.subscribe();
        async move {
            if state.wait_for(|state| test(*state)).await.is_err() {
                std::future::pending().await
            }
        }
    }

    /// The stored identity or, in a new directory, the one that follows from the flags.
    pub(super) fn identity(&self) -> Identity {
        self.member_file.identity().unwrap_or_else(|| self.identity_of_flags())
    }

    /// The members in the flags, if this member is one of them. One that has joined later has another ID.
    pub(super) fn initial_members(&self) -> BTreeMap<u64, Member> {
        let is_initial = self.state() == State::New || self.identity() == self.identity_of_flags();
        if is_initial { initial_members(&self.options) } else { BTreeMap::new() }
    }

    fn identity_of_flags(&self) -> Identity {
        let token = self.options.token.clone();
        let cluster = cluster_id(initial_members(&self.options).keys());
        Identity { cluster, member: member_id(self.peer_urls(), &token, None), token }
    }

    fn peer_urls(&self) -> &[String] {
        &self.options.members[&self.options.name]
    }

    /// The facts that `member.json` and the flags show.
    fn facts(&self) -> Facts {
        self.facts_with(false)
    }

    /// The same for a member whose log or state `has_entries`.
    fn facts_with(&self, has_entries: bool) -> Facts {
        let Identity { cluster, member, .. } = self.identity();
        let contents = self.member_file.contents();
        // Only a member that has been in a cluster knows its peers.
        let has_data = has_entries || contents.peers.is_some();
        // The data of a cluster that has never had another member must not join one, whatever the flags say now.
        let has_founded_alone =
            self.state() == State::Alone || (self.state() == State::Contested && has_data);
        let initial_members = if has_founded_alone { 1 } else { self.options.members.len() };
        let is_added = self.options.existing && !has_founded_alone;

        Facts {
            cluster,
            member,
            address: Address::of(self.peer_urls()),
            initial_members,
            is_sole_member: contents
                .peers
                .map_or(initial_members == 1 && !is_added, |peers| peers.urls.is_empty()),
            is_added,
            may_replace: self.may_replace,
            is_restarted: self.options.is_restarted,
            has_data,
            claimant: contents.claimant,
        }
    }

    /// Sends the request of [`Action::Claim`] or [`Action::Replace`]. The error is advice for the operator.
    async fn request_id(&self, action: Action, survey: &Survey) -> Result<(), String> {
        let outcome = match action {
            Action::Claim(key) => self.claim(key, survey).await,
            Action::Replace(key) => self.replace(key, survey).await,
            _ => Ok(()),
        };
        outcome.map_err(|error| format!("The leader has not given it an ID yet: {error}"))
    }

    /// Stores a state, and enters it. Only for a start: a running member also has to tell consensus. Blocks.
    fn enter_durably(&self, state: State) -> Result<(), DataDirError> {
        self.store_state(state)?;
        self.state.send_replace(state);
        Ok(())
    }

    /// Stores a state. A directory that begins to rejoin draws a new number, so that no earlier claim counts. Blocks.
    fn store_state(&self, state: State) -> Result<(), DataDirError> {
        let identity = self.identity();
        self.member_file.change(|contents| {
            let begins_to_rejoin = state == State::Rejoining && contents.state != state;
            if begins_to_rejoin || (!state.is_in_raft() && contents.claimant.is_none()) {
                contents.claimant = Some(random().max(1));
            }
            contents.set_identity(&identity);
            contents.state = state;
        })?;

        if state.is_in_raft() { self.use_up_consent() } else { Ok(()) }
    }

    /// Stores the ID that this start has claimed, and enters Raft with it. Blocks.
    fn adopt(&self, key: MemberKey, survey: &Survey) -> Result<(), DataDirError> {
        self.store_id(key, survey)?;
        if self.state.send_replace(State::Member) == State::Rejoining {
            let damage = format!(
                "the data directory was empty, damaged or outdated, so this member has rejoined with the new ID {:x}",
                key.member
            );
            self.member_file.note_repair(Part::Log, &damage);
        }
        Ok(())
    }

    /// Stores the ID that this member has claimed, with the members that have confirmed the claim. Blocks.
    fn store_id(&self, key: MemberKey, survey: &Survey) -> Result<(), DataDirError> {
        let confirmed =
            survey.reports.iter().filter(|report| report.is_confirmed && report.cluster == key.cluster);
        let listings = confirmed.flat_map(|report| &report.members);
        let urls =
            listings.filter_map(|listing| Some((listing.id, survey.urls.get(&listing.address)?.clone())));
        // The member is about to apply all memberships, from the first one on.
        let peers = RecordedPeers { index: 0, urls: urls.collect() };

        let identity = Identity { cluster: key.cluster, member: key.member, ..self.identity() };
        self.member_file.change(|contents| {
            contents.set_identity(&identity);
            contents.state = State::Member;
            contents.claimant = None;
            contents.peers = Some(peers);
        })?;
        self.use_up_consent()
    }

    /// Removes the [`CONSENT_FILE`] of a directory that has its ID, so that it does not cover a later mishap. Blocks.
    fn use_up_consent(&self) -> Result<(), DataDirError> {
        let removed = remove_if_exists(&*self.data_dir.files(), CONSENT_FILE);
        removed.map_err(|source| DataDirError::Io { path: self.data_dir.path().join(CONSENT_FILE), source })
    }
}

fn random() -> u64 {
    executor::random().unwrap_or_else(rand_of_openraft::random)
}
