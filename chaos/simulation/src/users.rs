//! Simulated users whose rights change. In each round, a user is granted a new key and loses it again. It writes and
//! reads that key on all members before, during and after the revocation.

use crate::clients::Client;
use crate::network::{Address, CLIENTS, RequestOptions};
use crate::observations::{Access, Written};
use crate::simulation::HOSTS;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{join, join_all};
use pintle_raftstore::node::{Node, NodeError};
use pintle_wire::authpb::permission::Type;
use pintle_wire::authpb::{Permission, User};
use pintle_wire::etcdserverpb as pb;
use pintle_wire::pintle::command::AuthError;
use pintle_wire::pintle::command::auth_change::Change;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::sleep;

/// Name of the user and of its role.
const USER: &str = "user";
/// It is short, so that rounds go on while a member does not respond.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// A client that acts as the user, and as the administrator who changes its rights.
pub(crate) struct ChangingUser(pub(crate) Client);

impl ChangingUser {
    /// Enables authentication, and runs rounds until the run is over.
    pub(crate) async fn work(mut self) {
        self.0.records.running_clients.fetch_add(1, Ordering::Relaxed);
        for name in ["root", USER] {
            self.ensure(Change::AddUser(User { name: name.into(), ..User::default() })).await;
            self.ensure(Change::AddRole(name.into())).await;
            let grant = pb::AuthUserGrantRoleRequest { user: name.into(), role: name.into() };
            self.ensure(Change::GrantRole(grant)).await;
        }
        self.ensure(Change::Enabled(true)).await;

        while !self.0.records.is_stopped() {
            self.round().await;
            self.0.rest().await;
        }
        self.0.records.running_clients.fetch_sub(1, Ordering::Relaxed);
    }

    async fn round(&mut self) {
        let key = Bytes::from(format!("/guarded/{}", self.0.records.next_value()));
        let perm =
            Some(Permission { perm_type: Type::Readwrite.into(), key: key.clone(), range_end: Bytes::new() });
        let grant = Change::GrantPermission(pb::AuthRoleGrantPermissionRequest { name: USER.into(), perm });
        let revoke = pb::AuthRoleRevokePermissionRequest {
            role: USER.into(),
            key: key.clone(),
            range_end: Bytes::new(),
        };
        let revoke = Change::RevokePermission(revoke);

        // A grant is not repeated, because the first attempt could still be applied after the revocation.
        let host = self.0.target();
        if !self.change(host, grant).await {
            return;
        }
        self.access_all(&key, Some(true)).await;

        let revocation = async {
            if self.change(host, revoke).await {
                self.access_all(&key, Some(false)).await;
            }
        };
        join(revocation, self.access_all(&key, None)).await;
    }

    /// Repeats a change until it is acknowledged, or the run is over.
    async fn ensure(&mut self, change: Change) {
        while !self.0.records.is_stopped() {
            let host = self.0.target();
            if self.change(host, change.clone()).await {
                return;
            }
            sleep(Duration::from_millis(20)).await;
        }
    }

    async fn change(&self, host: Address, change: Change) -> bool {
        let verdict = self.ask(host, |node| async move { node.change_rights(change).await }).await;
        matches!(verdict, Some(Ok(()) | Err(AuthError::UserExists | AuthError::RoleExists)))
    }

    async fn access_all(&self, key: &Bytes, has_right: Option<bool>) {
        let access =
            |host, value| self.access(host, Access { key: key.clone(), value, has_right, verdict: None });
        let both = |host| {
            [access(host, None), access(host, Some(Bytes::from(self.0.records.next_value().to_string())))]
        };
        join_all((0..HOSTS).filter(|host| self.0.members.up(*host).is_some()).flat_map(both)).await;
    }

    async fn access(&self, host: Address, mut access: Access) {
        let (key, value) = (access.key.clone(), access.value.clone());
        let call = |node: Node| async move {
            let node = node.for_user(USER.into());
            Ok(match value {
                Some(value) => node.put(pb::PutRequest { key, value, ..Default::default() }).await?.header,
                None => node.range(&pb::RangeRequest { key, ..Default::default() }).await?.header,
            })
        };
        let verdict = self.ask(host, call).await;

        if let (Some(Ok(Some(header))), Some(value)) = (&verdict, access.value.clone()) {
            let revision = header.revision.cast_unsigned();
            self.0.records.written.lock().push(Written { revision, keys: vec![access.key.clone()], value });
        }
        access.verdict = verdict.map(|verdict| verdict.map(drop));
        self.0.members.note(format_args!("client {} on node {host}: {access:?}", self.0.number));
        self.0.records.accesses.lock().push(access);
    }

    /// Sends a request to a member. Returns `None` if it fails for another reason than users and rights.
    async fn ask<T: Send + 'static, F: Future<Output = Result<T, NodeError>> + Send + 'static>(
        &self,
        host: Address,
        call: impl FnOnce(Node) -> F + Send + 'static,
    ) -> Option<Result<T, AuthError>> {
        let options = RequestOptions { from: CLIENTS, to: host, time: REQUEST_TIMEOUT, kind: "user" };
        match self.0.members.call(options, move |node| call(node).map(Ok).boxed()).await {
            Ok(Ok(response)) => Some(Ok(response)),
            Ok(Err(NodeError::Auth(error))) => Some(Err(error)),
            Ok(Err(_)) | Err(_) => None,
        }
    }
}
