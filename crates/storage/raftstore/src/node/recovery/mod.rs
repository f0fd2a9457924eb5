//! Recovery from a data directory that is new, damaged, outdated or gone. It keeps four rules:
//!
//! 1. If one intact copy of each committed entry exists, the cluster keeps it. Otherwise it stops and says so.
//! 2. A member destroys nothing until the data is known to be safe elsewhere.
//! 3. One member ID belongs to one directory, for ever.
//! 4. A member does not guess what the operator meant.
//!
//! ```text
//! identify, open   events of a start          decision       (state, event) -> (state, action), a pure function
//! running          events of a running member survey         what the other members say, as plain data
//! frozen           after damage was found     inquiry        the requests to the other members
//! fence            no writes to other files   introduction   what this member tells the others
//! stamps           which files are its own    advice         what a waiting member tells the operator
//! ```

mod advice;
mod decision;
mod fence;
mod fetch;
mod frozen;
mod identify;
mod inquiry;
mod introduction;
pub(crate) mod open;
mod running;
pub(crate) mod stamps;
mod survey;

pub use decision::{Action, Directory, Event, Facts, Loss, MemberKey, Reason, Refusal, State, decide};
pub use stamps::Leftover;
pub use survey::{Address, Listing, Report, Survey};

use super::identity::{Identity, cluster_id, member_id};
use super::member_file::{MemberFile, RecordedPeers};
use super::start::initial_members;
use super::{DataDir, DataDirError, Options, Part};
use crate::executor;
use crate::raft::{Member, Transport};
use parking_lot::Mutex;
use stamps::Stamps;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use tokio::sync::{Notify, watch};

/// The state of recovery in one process, and what is needed to act on its decisions.
#[derive(Debug)]
pub(super) struct Recovery {
    options: Options,
    transport: Arc<dyn Transport>,
    /// The directory without its fence.
    data_dir: Arc<dyn DataDir>,
    pub(super) member_file: Arc<MemberFile>,
    stamps: Arc<Stamps>,
    state: watch::Sender<State>,
    /// Held from a decision until its state is stored, so that `member.json` gets the states in their order.
    deciding: tokio::sync::Mutex<()>,
    /// See [`Facts::claimed`].
    claimed: Mutex<Option<u64>>,
    /// The last advice that this member has logged.
    last_advice: Mutex<Option<String>>,
    /// The first damage that the running member has found.
    damage: OnceLock<(Part, String)>,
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
        member_file.process = Some(executor::random().unwrap_or_else(rand_of_openraft::random));
        let member_file = Arc::new(member_file);

        Ok(Recovery {
            options: Options { directory: data_dir.path(), ..options.clone() },
            transport: transport.share(),
            stamps: Arc::new(Stamps::new(&*data_dir, Arc::clone(&member_file))),
            data_dir,
            state: watch::Sender::new(member_file.state()),
            member_file,
            deciding: tokio::sync::Mutex::default(),
            claimed: Mutex::default(),
            last_advice: Mutex::default(),
            damage: OnceLock::new(),
            contacted: Notify::new(),
        })
    }

    pub(super) fn state(&self) -> State {
        *self.state.borrow()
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

    /// The facts that don't depend on the log.
    fn facts(&self) -> Facts {
        let Identity { cluster, member, .. } = self.identity();
        let contents = self.member_file.contents();
        let initial_members = if contents.has_founded_alone() { 1 } else { self.options.members.len() };
        let peers = contents.peers.unwrap_or_default();

        Facts {
            cluster,
            member,
            address: Address::of(self.peer_urls()),
            initial_members,
            is_added: self.options.existing,
            may_replace: self.options.replaces_lost_member,
            // Only a member that has been in a cluster knows its peers.
            has_data: !peers.urls.is_empty(),
            claimed: *self.claimed.lock(),
            recorded_peers: peers.urls.into_keys().collect(),
            recorded_index: peers.index,
            accepted_after: None,
        }
    }

    /// Sends the request of [`Action::Claim`] or [`Action::Replace`]. The error is advice for the operator.
    async fn request_id(&self, action: Action, survey: &Survey) -> Result<(), String> {
        let outcome = match action {
            Action::Claim(key) => self.claim(key, survey).await,
            Action::Replace(key) => self.replace(key, survey).await,
            _ => Ok(()),
        };
        outcome.map_err(|error| format!("the leader has not given it an ID yet: {error}"))
    }

    /// Stores the ID that this member has claimed, with the members that have confirmed the claim. Blocks.
    fn adopt(&self, key: MemberKey, survey: &Survey) -> Result<(), DataDirError> {
        let confirmed =
            survey.reports.iter().filter(|report| report.is_confirmed && report.cluster == key.cluster);
        let listings = confirmed.flat_map(|report| &report.members);
        let urls =
            listings.filter_map(|listing| Some((listing.id, survey.urls.get(&listing.address)?.clone())));
        // No membership before the one that has added this ID names it, so a replay of those can't make it a voter.
        let peers = RecordedPeers { index: 0, urls: urls.collect() };

        let identity = Identity { cluster: key.cluster, member: key.member, ..self.identity() };
        self.member_file.change(|contents| {
            contents.set_identity(&identity);
            contents.set_state(State::Member);
            contents.peers = Some(peers);
        })?;

        if self.state() == State::Rejoining {
            let damage = format!(
                "the data directory was empty or outdated, so this member has rejoined with the new ID {:x}; make sure \
                 that its disk is mounted",
                key.member
            );
            self.member_file.note_repair(Part::Log, &damage);
        }
        Ok(())
    }
}
