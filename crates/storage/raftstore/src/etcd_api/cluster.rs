//! The Cluster service.

use super::Service;
use super::interceptor::Needs;
use crate::node::NodeError;
use crate::raft::MemberStatus;
use pintle_wire::etcdserverpb::cluster_server::Cluster;
use pintle_wire::etcdserverpb::{
    Member, MemberAddRequest, MemberAddResponse, MemberListRequest, MemberListResponse, MemberPromoteRequest,
    MemberPromoteResponse, MemberRemoveRequest, MemberRemoveResponse, MemberUpdateRequest,
    MemberUpdateResponse, ResponseHeader,
};
use tonic::{Request, Response, Status};

impl Cluster for Service {
    async fn member_add(
        &self,
        request: Request<MemberAddRequest>,
    ) -> Result<Response<MemberAddResponse>, Status> {
        let (_, request) = self.admit(request, Needs::CurrentRoot).await?;
        let id = self.node.add_member(request.peer_ur_ls, request.is_learner).await?;

        let members = self.members_after_change(true).await?;
        let member = members.iter().find(|member| member.id == id).cloned();
        Ok(Response::new(MemberAddResponse { header: self.header_without_revision(), member, members }))
    }

    async fn member_remove(
        &self,
        request: Request<MemberRemoveRequest>,
    ) -> Result<Response<MemberRemoveResponse>, Status> {
        let (_, request) = self.admit(request, Needs::CurrentRoot).await?;
        self.node.remove_member(request.id).await?;

        // A member that has removed itself can't ask the leader any more. It knows the remaining members from its own
        // change.
        let linearizable = request.id != self.node.identity().member;
        let mut members = self.members_after_change(linearizable).await?;
        members.retain(|member| member.id != request.id);
        Ok(Response::new(MemberRemoveResponse { header: self.header_without_revision(), members }))
    }

    async fn member_update(
        &self,
        request: Request<MemberUpdateRequest>,
    ) -> Result<Response<MemberUpdateResponse>, Status> {
        let (_, request) = self.admit(request, Needs::CurrentRoot).await?;
        self.node.update_member(request.id, request.peer_ur_ls).await?;

        let header = self.header_without_revision();
        let members = self.members_after_change(true).await?;
        Ok(Response::new(MemberUpdateResponse { header, members }))
    }

    async fn member_list(
        &self,
        request: Request<MemberListRequest>,
    ) -> Result<Response<MemberListResponse>, Status> {
        let (_, request) = self.admit_to_learner(request, Needs::Identity).await?;
        let members = self.node.members(request.linearizable).await?;
        let members = members.into_iter().map(member_of).collect();
        Ok(Response::new(MemberListResponse { header: self.header_without_revision(), members }))
    }

    async fn member_promote(
        &self,
        request: Request<MemberPromoteRequest>,
    ) -> Result<Response<MemberPromoteResponse>, Status> {
        let (_, request) = self.admit(request, Needs::CurrentRoot).await?;
        self.node.promote_member(request.id).await?;

        let header = self.header_without_revision();
        let members = self.members_after_change(true).await?;
        Ok(Response::new(MemberPromoteResponse { header, members }))
    }
}

impl Service {
    /// Response header. As in etcd, it has no revision.
    fn header_without_revision(&self) -> Option<ResponseHeader> {
        Some(self.node.header_at(0))
    }

    /// Returns the members after a change that the leader has made. This member may not have applied it yet.
    async fn members_after_change(&self, linearizable: bool) -> Result<Vec<Member>, Status> {
        let members = self.node.members(linearizable).await.map_err(|error| {
            // The errors of a read would tell the client that nothing was changed.
            tracing::warn!(%error, "the membership was changed, but can't be read for the response");
            NodeError::TIMED_OUT
        })?;
        Ok(members.into_iter().map(member_of).collect())
    }
}

fn member_of(status: MemberStatus) -> Member {
    Member {
        id: status.id,
        name: status.member.name,
        peer_ur_ls: status.member.peer_urls,
        client_ur_ls: status.member.client_urls,
        // As in etcd, clients see a new voter that is still catching up as a voter.
        is_learner: status.is_learner && !status.member.joins_as_voter,
    }
}
