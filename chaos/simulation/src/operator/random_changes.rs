//! Membership changes that no fault has made necessary. The operator gives up if the cluster rejects one.

use super::{Operator, RETRY_INTERVAL, machine};
use crate::host::MEMBERS;
use crate::network::{Address, url};
use crate::simulation::HOSTS;
use pintle_raftstore::node::NodeError;
use pintle_raftstore::raft::MemberStatus;

/// Number of addresses without a machine: if all of them became voters, the others would lose their quorum.
const TYPOS: usize = 3;
/// Number of attempts to promote a learner.
const PROMOTIONS_MAX: u32 = 20;

impl Operator {
    pub(super) async fn change_at_random(&mut self) {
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
