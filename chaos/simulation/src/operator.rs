//! Simulated operator that adds members as learners, promotes them, and removes members.

use crate::clients::Records;
use crate::network::{Address, CLIENTS, Network, RequestOptions, url};
use crate::random::Random;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use pintle_raftstore::node::{Node, NodeError};
use pintle_raftstore::raft::{MemberStatus, PeerError};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Timeout of a membership change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);

/// Number of addresses without a machine: if all of them became voting members, the others would lose their quorum.
const TYPOS: usize = 3;

/// Change of a machine.
#[derive(Clone, Debug)]
pub(crate) enum MachineChange {
    /// Start a new node with an empty disk and these initial members.
    Start(Address, Vec<Address>),
    /// The member was removed: wipe its disk.
    Retire(Address),
}

/// Pending changes, and whether the operator is busy.
#[derive(Debug, Default)]
pub(crate) struct PendingChanges {
    pub(crate) machines: Vec<MachineChange>,
    pub(crate) is_busy: bool,
    /// Number of completed membership changes.
    pub(crate) changes: u64,
    /// IDs of members whose removal was requested, regardless of the response.
    pub(crate) unwanted: BTreeSet<u64>,
}

pub(crate) struct Operator {
    pub(crate) net: Network,
    pub(crate) random: Random,
    pub(crate) records: Arc<Records>,
    pub(crate) pending: Arc<Mutex<PendingChanges>>,
    pub(crate) hosts: u64,
}

type Outcome<T> = Result<T, NodeError>;

impl Operator {
    /// Changes members until the run is over; a started change is completed.
    pub(crate) async fn work(mut self) {
        loop {
            tokio::time::sleep(Duration::from_millis(self.random.within(500, 4000))).await;
            if self.records.over.load(Ordering::Relaxed) {
                return;
            }
            self.pending.lock().is_busy = true;
            if let Some(members) = self.members().await {
                let voters = members.iter().filter(|member| !member.is_learner).count();
                let spare = (0..self.address()).find(|address| !is_at(&members, *address));
                match spare {
                    _ if self.random.one_in(8) => self.mistype(&members).await,
                    Some(spare) if voters <= 3 || self.random.one_in(2) => self.grow(spare).await,
                    _ if voters > 3 => self.shrink(&members).await,
                    _ => {}
                }
            }
            self.pending.lock().is_busy = false;
        }
    }

    async fn grow(&mut self, spare: Address) {
        let urls = vec![url(spare)];
        let (added, learner) = (urls.clone(), self.random.below(4) > 0);
        let outcome =
            self.call(move |node| async move { node.add_member(added, learner).await }.boxed()).await;
        self.net
            .note(format_args!("the operator adds {spare}: {}", outcome.is_some_and(|added| added.is_ok())));
        // The outcome is determined by the member list, not by the response.
        let Some(members) = self.members_for_sure().await else { return };
        let Some(own) = members.iter().find(|member| member.member.peer_urls == urls) else { return };
        let id = own.id;
        let addresses: Vec<Address> =
            (0..self.address()).filter(|address| is_at(&members, *address)).collect();
        {
            let mut pending = self.pending.lock();
            pending.machines.push(MachineChange::Start(spare, addresses));
            pending.changes += 1;
        }
        if !own.is_learner || self.random.one_in(4) {
            return;
        }
        for _ in 0..20 {
            tokio::time::sleep(Duration::from_millis(300)).await;
            let promoted = self.call(move |node| async move { node.promote_member(id).await }.boxed()).await;
            if matches!(promoted, Some(Ok(()) | Err(NodeError::MemberNotLearner | NodeError::MemberNotFound)))
            {
                return;
            }
        }
    }

    /// Adds voting members with unreachable addresses, as many as the cluster accepts, or removes them again. The
    /// cluster must keep its quorum.
    async fn mistype(&mut self, members: &[MemberStatus]) {
        let addresses = self.address()..self.address() + TYPOS;
        for address in addresses {
            let known = members.iter().find(|member| member.member.peer_urls == [url(address)]);
            let outcome = match known.map(|member| member.id) {
                Some(id) => self.call(move |node| async move { node.remove_member(id).await }.boxed()).await,
                None => {
                    let urls = vec![url(address)];
                    let adding =
                        move |node: Node| async move { node.add_member(urls, false).await.map(drop) }.boxed();
                    self.call(adding).await
                }
            };
            self.net
                .note(format_args!("the operator adds or removes the unreachable {address}: {outcome:?}"));
        }
    }

    async fn shrink(&mut self, members: &[MemberStatus]) {
        let Some(member) = self.random.pick(members).cloned() else { return };
        let id = member.id;
        self.pending.lock().unwanted.insert(id);
        let outcome = self.call(move |node| async move { node.remove_member(id).await }.boxed()).await;
        let done = outcome.is_some_and(|removed| removed.is_ok());
        self.net.note(format_args!("the operator removes {:?}: {done}", member.member.peer_urls));
        let Some(left) = self.members_for_sure().await else { return };
        if left.iter().all(|left| left.id != id) {
            let address = (0..self.address()).find(|address| member.member.peer_urls == [url(*address)]);
            let mut pending = self.pending.lock();
            pending.machines.extend(address.map(MachineChange::Retire));
            pending.changes += 1;
        }
    }

    async fn members(&mut self) -> Option<Vec<MemberStatus>> {
        self.call(|node| async move { node.members(true).await }.boxed()).await?.ok()
    }

    /// Retries until a node returns the members. The read is linearizable, so earlier changes are included.
    async fn members_for_sure(&mut self) -> Option<Vec<MemberStatus>> {
        for _ in 0..200 {
            if let Some(members) = self.members().await {
                return Some(members);
            }
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
        None
    }

    async fn call<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(Node) -> BoxFuture<'static, Outcome<T>> + Send + 'static,
    ) -> Option<Outcome<T>> {
        let to = usize::try_from(self.random.below(self.hosts)).unwrap_or_default();
        let options =
            RequestOptions { from: CLIENTS, to, member: None, time: CHANGE_TIMEOUT, kind: "operate" };
        let response: Result<Outcome<T>, PeerError> =
            self.net.call(options, move |node| async move { Ok(work(node).await) }.boxed()).await;
        response.ok()
    }

    fn address(&self) -> Address {
        usize::try_from(self.hosts).unwrap_or_default()
    }
}

fn is_at(members: &[MemberStatus], address: Address) -> bool {
    members.iter().any(|member| member.member.peer_urls == [url(address)])
}
