//! What a script asks of a member. A call runs in the process of that member, so no partition keeps it away.

use super::World;
use crate::host;
use crate::network::{Address, url};
use bytes::Bytes;
use futures_util::FutureExt;
use pintle_raftstore::node::{Node, NodeError};
use pintle_wire::etcdserverpb::{PutRequest, PutResponse, RangeRequest};
use std::ops::Deref;
use tokio::runtime::EnterGuard;
use tokio::task::JoinHandle;

/// The [`Node`] of a running member. While this exists, the thread reads the clock of that member.
pub struct Member<'a> {
    node: &'a Node,
    _clock: EnterGuard<'a>,
}

impl Deref for Member<'_> {
    type Target = Node;

    fn deref(&self) -> &Node {
        self.node
    }
}

/// A call that was [begun](World::begin). It goes on if this is dropped.
pub struct Call<T>(JoinHandle<T>);

impl<T> Call<T> {
    /// Whether it has returned, or has ended with its process.
    pub fn is_finished(&self) -> bool {
        self.0.is_finished()
    }
}

impl World {
    /// A running member, for its methods that don't wait.
    #[track_caller]
    pub fn node(&self, member: Address) -> Member<'_> {
        let host = &self.simulation.hosts[member];
        match (host.node(), host.enter()) {
            (Some(node), Some(clock)) => Member { node, _clock: clock },
            _ => self.fail(&format!("node {member} does not run")),
        }
    }

    /// ID of the member on a machine, also while it is down.
    #[track_caller]
    pub fn id(&self, member: Address) -> u64 {
        let host = &self.simulation.hosts[member];
        let id = host.node().map(|node| node.identity().member).or_else(|| host.disk.member());
        id.expect("the machine has a member")
    }

    /// Runs a call on a member until it returns.
    #[track_caller]
    pub fn call<F>(&mut self, member: Address, work: impl FnOnce(Node) -> F + Send + 'static) -> F::Output
    where
        F: Future<Output: Send + 'static> + Send + 'static,
    {
        let call = self.begin(member, work);
        self.finish(call)
    }

    /// Gives a call to a member, which begins it as soon as time passes.
    #[track_caller]
    pub fn begin<F>(&self, member: Address, work: impl FnOnce(Node) -> F + Send + 'static) -> Call<F::Output>
    where
        F: Future<Output: Send + 'static> + Send + 'static,
    {
        let Some(up) = self.simulation.net.up(member) else {
            self.fail(&format!("node {member} does not run"))
        };
        let node = up.node;
        Call(up.runtime.spawn(async move { work(node).await }))
    }

    /// Runs until a call has returned. Its member must not exit before that.
    #[track_caller]
    pub fn finish<T>(&mut self, call: Call<T>) -> T {
        self.expect("the call does not return", |_| call.is_finished());
        match call.0.now_or_never().expect("the call has ended") {
            Ok(result) => result,
            Err(error) => self.fail(&format!("the call has no result: {error}")),
        }
    }

    /// Writes a key through a member.
    ///
    /// # Errors
    /// Those of [`Node::put`].
    #[track_caller]
    pub fn put(
        &mut self,
        member: Address,
        key: &str,
        value: impl AsRef<[u8]>,
    ) -> Result<PutResponse, NodeError> {
        let call = self.begin_put(member, key, value);
        self.finish(call)
    }

    /// Like [`put`](Self::put), and lets no time pass.
    #[track_caller]
    pub fn begin_put(
        &self,
        member: Address,
        key: &str,
        value: impl AsRef<[u8]>,
    ) -> Call<Result<PutResponse, NodeError>> {
        let value = Bytes::copy_from_slice(value.as_ref());
        let request = PutRequest { key: key.to_owned().into(), value, ..PutRequest::default() };
        self.begin(member, async move |node| node.put(request).await)
    }

    /// Returns the value of a key, from a linearizable read on a member.
    ///
    /// # Errors
    /// Those of [`Node::range`].
    #[track_caller]
    pub fn get(&mut self, member: Address, key: &str) -> Result<Option<Bytes>, NodeError> {
        let request = RangeRequest { key: key.to_owned().into(), ..RangeRequest::default() };
        let response = self.call(member, async move |node| node.range(&request).await)?;
        Ok(response.kvs.into_iter().next().map(|found| found.value))
    }

    /// Runs until a member has applied all acknowledged writes.
    ///
    /// # Errors
    /// Those of [`Node::linearize`].
    #[track_caller]
    pub fn linearize(&mut self, member: Address) -> Result<(), NodeError> {
        self.call(member, async move |node| node.linearize().await)
    }

    /// Asks the member `through` to make `successor` the leader.
    ///
    /// # Errors
    /// Those of [`Node::move_leader`].
    #[track_caller]
    pub fn move_leader(&mut self, through: Address, successor: Address) -> Result<(), NodeError> {
        let successor = self.id(successor);
        self.call(through, async move |node| node.move_leader(successor).await)
    }

    /// Has a member publish its name and its client URL, and with them the cluster version that it supports.
    #[track_caller]
    pub fn announce(&mut self, member: Address) {
        self.call(member, move |node| host::announce(node, member.to_string()));
    }

    /// Adds a member on a spare machine, starts it, and runs until all members know that it votes.
    #[track_caller]
    pub fn add_voter(&mut self, machine: Address) {
        let leader = self.leader();
        let added = self.call(leader, async move |node| node.add_member(vec![url(machine)], false).await);
        let id = added.expect("the cluster accepts the member");
        self.join(machine);

        self.expect("the new member does not become a voter", |world| {
            let knows_it = |node: &Node| {
                matches!(&node.voter_sets()[..], [voters] if voters.contains(&id))
                    && (!world.simulation.hosts[machine].announces || super::knows_clients(node))
            };
            world.simulation.is_settled() && world.simulation.nodes().all(knows_it)
        });
    }

    /// Has a member write a snapshot of its applied state, and runs until consensus knows that.
    #[track_caller]
    pub fn snapshot(&mut self, member: Address) {
        let applied = self.node(member).progress().applied;
        self.call(member, async move |node| node.snapshot_now().await).expect("the snapshot is written");
        self.expect("consensus does not learn of the snapshot", |world| {
            world.node(member).progress().snapshot >= applied
        });
    }

    /// Returns a backup of the state of a member.
    #[track_caller]
    pub fn backup(&mut self, member: Address) -> Bytes {
        self.snapshot(member);
        let snapshot = self.node(member).store().newest_snapshot().expect("the member has just written one");
        snapshot.read(0, usize::MAX).expect("the snapshot can be read")
    }

    /// Has every member that has started begin a snapshot.
    pub(crate) fn begin_snapshots(&self) {
        for host in self.simulation.hosts.iter().filter(|host| host.node().is_some()) {
            self.begin(host.address, async move |node| node.snapshot_now().await);
        }
    }
}
