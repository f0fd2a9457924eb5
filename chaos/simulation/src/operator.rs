//! Simulated operator: grows a cluster, replaces members that have lost data, and changes members at random.

use crate::host::MEMBERS;
use crate::network::{Address, CLIENTS, Network, RequestOptions, url};
use crate::random::Random;
use crate::simulation::{HOSTS, SECOND};
use futures_util::FutureExt;
use parking_lot::Mutex;
use pintle_raftstore::node::{Node, NodeError};
use pintle_raftstore::raft::MemberStatus;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Timeout of a membership change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);
/// Interval between attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// Number of addresses without a machine: if all of them became voters, the others would lose their quorum.
const TYPOS: usize = 3;
/// Number of attempts to promote a learner.
const PROMOTIONS_MAX: u32 = 20;

/// Change of a machine.
#[derive(Clone, Debug)]
pub(crate) enum MachineChange {
    /// Start a new member with an empty disk and these initial members.
    Start(Address, Vec<Address>),
    /// The member was removed: wipe its disk.
    Retire(Address),
}

/// Work that the operator repeats until it is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Job {
    /// Add a voter on this machine.
    Add(Address),
    /// Remove the member on this machine.
    Remove(Address),
    /// Remove a member, and add a new voter on its machine.
    Replace { address: Address, member: u64 },
}

/// State that the operator shares with the simulation.
#[derive(Debug, Default)]
pub(crate) struct PendingChanges {
    pub(crate) machines: Vec<MachineChange>,
    /// The first one is in progress.
    pub(crate) jobs: VecDeque<Job>,
    pub(crate) makes_random_changes: bool,
    /// Whether random changes have to wait.
    pub(crate) is_held: bool,
    /// Whether a random change is in progress.
    is_busy: bool,
    /// IDs of members whose removal was requested, regardless of the response.
    pub(crate) unwanted: BTreeSet<u64>,
}

impl PendingChanges {
    pub(crate) fn is_idle(&self) -> bool {
        !self.is_busy && self.jobs.is_empty()
    }

    fn begin_random_change(&mut self) -> bool {
        self.is_busy = self.makes_random_changes && !self.is_held;
        self.is_busy
    }
}

pub(crate) struct Operator {
    pub(crate) net: Network,
    pub(crate) random: Random,
    pub(crate) pending: Arc<Mutex<PendingChanges>>,
}

impl Operator {
    /// Does one thing at a time, jobs first.
    pub(crate) async fn work(mut self) {
        let mut next_change = 0;
        loop {
            sleep(RETRY_INTERVAL).await;
            let job = self.pending.lock().jobs.front().copied();
            if let Some(job) = job {
                self.complete(job).await;
                self.pending.lock().jobs.pop_front();
            } else if self.net.now() < next_change {
                continue;
            } else if next_change > 0 && self.pending.lock().begin_random_change() {
                self.change_at_random().await;
                self.pending.lock().is_busy = false;
            }
            next_change = self.net.now() + self.random.within(SECOND / 2, 4 * SECOND);
        }
    }

    async fn complete(&mut self, job: Job) {
        match job {
            Job::Add(address) => {
                let is_learner = self.random.one_in(2);
                self.add_voter(address, is_learner).await;
            }
            Job::Remove(address) => {
                while let Some(member) =
                    self.members().await.iter().find(|member| machine(member) == Some(address))
                {
                    let id = member.id;
                    self.call(move |node| async move { node.remove_member(id).await }).await;
                    sleep(RETRY_INTERVAL).await;
                }
                self.pending.lock().machines.push(MachineChange::Retire(address));
            }
            Job::Replace { address, member } => {
                // Learners that never start would make the cluster reject the changes, so they go first.
                let is_in_the_way = |other: &MemberStatus| other.id == member || other.is_learner;
                let next_to_remove = |members: Vec<MemberStatus>| {
                    members.into_iter().filter(is_in_the_way).max_by_key(|other| other.is_learner)
                };

                while let Some(other) = next_to_remove(self.members().await) {
                    self.remove(&other).await;
                    sleep(RETRY_INTERVAL).await;
                }
                self.add_voter(address, false).await;
            }
        }
    }

    /// Adds a member, and waits until it votes.
    async fn add_voter(&mut self, address: Address, is_learner: bool) {
        while self.add(address, is_learner).await.is_none() {
            sleep(RETRY_INTERVAL).await;
        }

        // A member whose first start was interrupted may have got another ID.
        let is_waiting = |member: &MemberStatus| machine(member) == Some(address) && member.is_learner;
        while let Some(MemberStatus { id, .. }) = self.members().await.into_iter().find(is_waiting) {
            sleep(RETRY_INTERVAL).await;
            if is_learner {
                self.call(move |node| async move { node.promote_member(id).await }).await;
            }
        }
    }

    /// Tries to add a member, and starts its machine. The member list decides, because a response may be lost.
    async fn add(&mut self, address: Address, is_learner: bool) -> Option<MemberStatus> {
        let urls = vec![url(address)];
        let outcome = self.call(move |node| async move { node.add_member(urls, is_learner).await }).await;
        self.net.note(format_args!("the operator adds {address}: {outcome:x?}"));

        let members = self.members().await;
        let added = members.iter().find(|member| machine(member) == Some(address))?;
        let addresses = members.iter().filter_map(machine).collect();
        self.pending.lock().machines.push(MachineChange::Start(address, addresses));
        Some(added.clone())
    }

    /// Tries to remove a member, and retires its machine.
    async fn remove(&mut self, member: &MemberStatus) {
        let id = member.id;
        self.pending.lock().unwanted.insert(id);
        let outcome = self.call(move |node| async move { node.remove_member(id).await }).await;
        self.net.note(format_args!("the operator removes {:?}: {outcome:?}", member.member.peer_urls));

        if self.members().await.iter().all(|remaining| remaining.member.peer_urls != member.member.peer_urls)
        {
            self.pending.lock().machines.extend(machine(member).map(MachineChange::Retire));
        }
    }

    /// Retries until it gets the list of members. The read is linearizable, so earlier changes are included.
    async fn members(&mut self) -> Vec<MemberStatus> {
        loop {
            if let Some(Ok(members)) = self.call(|node| async move { node.members(true).await }).await {
                return members;
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Sends a request to a random running member. Returns `None` if there is no response.
    async fn call<T: Send + 'static, F: Future<Output = Result<T, NodeError>> + Send + 'static>(
        &mut self,
        work: impl FnOnce(Node) -> F + Send + 'static,
    ) -> Option<Result<T, NodeError>> {
        let running: Vec<Address> = (0..HOSTS).filter(|address| self.net.up(*address).is_some()).collect();
        let to = *self.random.pick(&running)?;
        let options = RequestOptions { from: CLIENTS, to, time: CHANGE_TIMEOUT, kind: "operate" };
        self.net.call(options, move |node| work(node).map(Ok).boxed()).await.ok()
    }

    /// Membership changes that no fault has made necessary. The operator gives up if the cluster rejects one.
    async fn change_at_random(&mut self) {
        let members = self.members().await;
        let voters = members.iter().filter(|member| !member.is_learner).count();
        let spare = (0..HOSTS).find(|address| members.iter().all(|member| machine(member) != Some(*address)));

        if self.random.one_in(8) {
            self.mistype(&members).await;
        } else if let Some(spare) = spare
            && (voters <= MEMBERS || self.random.one_in(2))
        {
            self.grow(spare).await;
        } else if voters > MEMBERS
            && let Some(member) = self.random.pick(&members)
        {
            self.remove(member).await;
        }
    }

    /// Adds a member, mostly as a learner, and mostly promotes that.
    async fn grow(&mut self, spare: Address) {
        let is_learner = !self.random.one_in(4);
        let Some(MemberStatus { id, .. }) = self.add(spare, is_learner).await else { return };
        if self.random.one_in(4) {
            return;
        }

        for _ in 0..PROMOTIONS_MAX {
            tokio::time::sleep(RETRY_INTERVAL).await;
            let promoted = self.call(move |node| async move { node.promote_member(id).await }).await;
            if matches!(promoted, Some(Ok(()) | Err(NodeError::MemberNotLearner | NodeError::MemberNotFound)))
            {
                return;
            }
        }
    }

    /// Adds voters with unreachable addresses, as many as the cluster accepts, or removes them again. The
    /// cluster must keep its quorum.
    async fn mistype(&mut self, members: &[MemberStatus]) {
        for address in HOSTS..HOSTS + TYPOS {
            let urls = vec![url(address)];
            if let Some(known) = members.iter().find(|member| member.member.peer_urls == urls) {
                self.remove(known).await;
                continue;
            }
            let outcome = self.call(move |node| async move { node.add_member(urls, false).await }).await;
            self.net.note(format_args!("the operator adds the unreachable {address}: {outcome:x?}"));
        }
    }
}

/// Machine of a member; `None` if its address is wrong.
fn machine(member: &MemberStatus) -> Option<Address> {
    (0..HOSTS).find(|address| member.member.peer_urls == [url(*address)])
}
