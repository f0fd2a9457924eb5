//! Identifies the client of a request, and decides whether the request is accepted.
//!
//! A learner rejects most requests because it may lag, and so does a
//! member that is far behind or whose disk is stalled. Requests with the metadata `hasleader: true` fail if
//! the member can't use a leader (etcd's api/v3rpc/interceptor.go).

use super::Service;
use crate::call_memory::ConnectionInfo;
use crate::node::tenants::{CONDITION_METADATA, ClientCertificate};
use crate::node::{Node, NodeError};
use pintle_wire::etcdserverpb::{Compare, TxnRequest};
use prost::Message;
use std::sync::Arc;
use tonic::metadata::{AsciiMetadataValue, MetadataMap};
use tonic::{Request, Status};

/// Metadata key of clients that require a leader.
pub(super) const HAS_LEADER: &str = "hasleader";

/// What a call requires of its client while authentication is enabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Needs {
    /// Permissions for the keys or leases of the call, which the [`Node`] checks.
    Permissions,
    /// A token or a certificate.
    Identity,
    /// The role `root`, as far as this member knows. So an operator can take a snapshot without a quorum.
    Root,
    /// The role `root` by the current rights, for a call that the leader carries out without a check of its own. A
    /// member with an empty data directory does not even know yet that authentication is enabled.
    CurrentRoot,
}

/// How a client proves who it is. A token takes precedence over a certificate.
#[derive(Clone)]
pub(super) struct Credentials {
    token: Option<AsciiMetadataValue>,
    pub(super) certificate: Arc<ClientCertificate>,
}

impl Service {
    /// Accepts a request that passes [`check_admission`](Self::check_admission), and whose client has what it `needs`.
    /// Returns the node that acts for this client, and the message.
    pub(super) async fn admit<T>(&self, request: Request<T>, needs: Needs) -> Result<(Node, T), Status> {
        self.check_admission(wants_leader(request.metadata()))?;
        self.admit_to_learner(request, needs).await
    }

    /// Like [`admit`](Self::admit), for a change that is made only if its [condition](CONDITION_METADATA) holds.
    pub(super) async fn admit_change<T>(
        &self,
        request: Request<T>,
        needs: Needs,
    ) -> Result<(Node, T), Status> {
        let condition = request.metadata().get_bin(CONDITION_METADATA).cloned();
        let (node, request) = self.admit(request, needs).await?;
        let Some(condition) = condition else { return Ok((node, request)) };

        let compare = condition.to_bytes().ok().and_then(|encoded| Compare::decode(encoded).ok());
        let compare =
            compare.ok_or_else(|| Status::invalid_argument("the condition is no encoded Compare"))?;
        let txn = TxnRequest { compare: vec![compare], ..TxnRequest::default() };
        if !Box::pin(node.txn(txn)).await?.succeeded {
            return Err(Status::failed_precondition(
                "pintle: another command has taken over this tenant; wait for it, and then check `pintle ctl tenant list`",
            ));
        }
        Ok((node, request))
    }

    /// Like [`admit`](Self::admit), for a request that learners serve, too.
    pub(super) async fn admit_to_learner<T>(
        &self,
        request: Request<T>,
        needs: Needs,
    ) -> Result<(Node, T), Status> {
        self.check_leader(wants_leader(request.metadata()))?;
        let credentials = self.credentials(&request);
        Ok((self.identify(&credentials, needs).await?, request.into_inner()))
    }

    /// Upstream: etcdserver.EtcdServer.AuthInfoFromCtx
    pub(super) fn credentials<T>(&self, request: &Request<T>) -> Credentials {
        let metadata = request.metadata();
        let token = metadata.get("token").or_else(|| metadata.get("authorization")).cloned();

        // A JSON gateway sends the requests of all its clients with its own certificate.
        let has_user = self.options.has_certificate_users && !metadata.contains_key("grpcgateway-accept");
        let connection = request.extensions().get::<ConnectionInfo>().filter(|_| has_user);
        let certificate = connection.map(|connection| Arc::clone(&connection.certificate));
        Credentials { token, certificate: certificate.unwrap_or_default() }
    }

    /// Returns the node that acts for a client. A stream calls this for each message, because a token may have ended.
    pub(super) async fn identify(&self, credentials: &Credentials, needs: Needs) -> Result<Node, NodeError> {
        if needs == Needs::CurrentRoot && !self.node.leadership().is_leader {
            Box::pin(self.node.linearize()).await?;
        }
        if needs == Needs::Permissions {
            self.node.require_first_revision().await?;
        }

        let mut node = self.node.for_certificate(Arc::clone(&credentials.certificate));
        if let Some(token) = &credentials.token
            && self.node.rights().is_enabled()
        {
            let token = token.as_bytes().strip_prefix(b"Bearer ").unwrap_or(token.as_bytes());
            let user = Box::pin(node.token_user(token, self.options.token_ttl)).await?;
            node = self.node.for_user(user.into());
        }

        match needs {
            Needs::Permissions => {}
            Needs::Identity => node.authorize(|state, user| state.rights.check_identified(user)).await?,
            Needs::Root | Needs::CurrentRoot => {
                node.authorize(|state, user| state.rights.check_root(user)).await?
            }
        }
        Ok(node)
    }

    /// Accepts a client's request unless this member is a learner or can't keep up.
    pub(super) fn check_admission(&self, wants_leader: bool) -> Result<(), NodeError> {
        if self.node.is_learner() {
            return Err(NodeError::NotServing);
        }
        self.check_leader(wants_leader)?;
        if self.node.is_lagging() {
            return Err(NodeError::NotServing);
        }
        Ok(())
    }

    /// Like [`check_admission`](Self::check_admission), for a stream that clients resume, and for the login before it.
    pub(super) fn check_stream_admission(&self, wants_leader: bool) -> Result<(), Status> {
        self.check_admission(wants_leader).map_err(|error| self.resumable(error, wants_leader))
    }

    /// Rejects the request of a client that requires a leader, if this member can't use one.
    pub(super) fn check_leader(&self, wants_leader: bool) -> Result<(), NodeError> {
        if !wants_leader || self.node.follows_leader() {
            return Ok(());
        }
        // A member outside Raft does not know whether there is a leader, and the client must ask another one.
        Err(if self.node.is_in_raft() { NodeError::NO_LEADER } else { NodeError::NotServing })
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
            () = leaderless => self.resumable(NodeError::NO_LEADER, wants_leader),
        }
    }
}

/// Whether the client requires a leader.
pub(super) fn wants_leader(metadata: &MetadataMap) -> bool {
    metadata.get(HAS_LEADER).is_some_and(|value| value == "true")
}
