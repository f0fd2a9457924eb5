//! Decides whether a request is accepted. A learner rejects most requests because it may lag, and so does a
//! member that is far behind or whose disk is stalled. Requests with the metadata `hasleader: true` fail if
//! the member can't use a leader (etcd's api/v3rpc/interceptor.go).

use super::Service;
use crate::node::NodeError;
use tonic::metadata::MetadataMap;
use tonic::{Request, Status};

/// Metadata key of clients that require a leader.
const HAS_LEADER: &str = "hasleader";

impl Service {
    /// Returns the message of a request that passes [`check_admission`](Self::check_admission).
    pub(super) fn admit<T>(&self, request: Request<T>) -> Result<T, Status> {
        self.check_admission(wants_leader(request.metadata()))?;
        Ok(request.into_inner())
    }

    /// Accepts a client's request that learners serve, too.
    pub(super) fn admit_to_learner<T>(&self, request: Request<T>) -> Result<T, Status> {
        self.check_leader(wants_leader(request.metadata()))?;
        Ok(request.into_inner())
    }

    /// Accepts a client's request unless this member is a learner or can't keep up.
    pub(super) fn check_admission(&self, wants_leader: bool) -> Result<(), Status> {
        if self.node.is_learner() {
            return Err(NodeError::NotServing.into());
        }
        self.check_leader(wants_leader)?;
        if self.node.is_lagging() {
            return Err(NodeError::NotServing.into());
        }
        Ok(())
    }

    /// Rejects the request of a client that requires a leader, if this member can't use one.
    pub(super) fn check_leader(&self, wants_leader: bool) -> Result<(), Status> {
        if wants_leader && !self.node.follows_leader() {
            return Err(no_leader());
        }
        Ok(())
    }

    /// Waits until a stream has to end because the member stops or because there is no leader and the client requires
    /// one.
    pub(super) async fn leader_lost(&self, wants_leader: bool) -> Status {
        let leaderless = async {
            if !wants_leader {
                std::future::pending::<()>().await;
            }
            self.node.leaderless().await;
        };

        tokio::select! {
            biased;
            () = self.node.stopping() => Status::unavailable("etcdserver: server stopped"),
            () = leaderless => no_leader(),
        }
    }
}

/// Whether the client requires a leader.
pub(super) fn wants_leader(metadata: &MetadataMap) -> bool {
    metadata.get(HAS_LEADER).is_some_and(|value| value == "true")
}

fn no_leader() -> Status {
    Status::unavailable("etcdserver: no leader")
}
