//! Users and roles of etcd, which Pintle's storage does not have.

use super::report::{Area, Report};
use http::uri::PathAndQuery;
use pintle_command::etcd::EtcdServers;
use pintle_raftstore::backup::EtcdAuth;
use pintle_storage::Storage;
use pintle_storage::dial::{Endpoint, MemberTls, Transport, dial, error_chain};
use pintle_storage::etcd::Etcd;
use pintle_wire::codec::SizedCodec;
use pintle_wire::etcdserverpb::{
    AuthRoleListRequest, AuthRoleListResponse, AuthStatusRequest, AuthStatusResponse, AuthUserListRequest,
    AuthUserListResponse,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use tonic::client::Grpc;
use tonic::codec::Codec;
use tonic::{Code, Request, Status};

/// Time limit for the connection and all requests.
const TIMEOUT: Duration = Duration::from_secs(30);

/// What is known of the authentication of an etcd.
#[derive(Clone, Copy, Debug)]
pub(super) enum AuthState {
    /// `is_enabled` is `None` for etcd 3.4, which does not tell.
    Listed { is_enabled: Option<bool>, users: u64, roles: u64 },
    /// Authentication is enabled, and only `root` may list users.
    Denied,
}

impl From<EtcdAuth> for AuthState {
    fn from(auth: EtcdAuth) -> AuthState {
        AuthState::Listed { is_enabled: Some(auth.is_enabled), users: auth.users, roles: auth.roles }
    }
}

impl AuthState {
    /// Adds a finding if the storage with this name has users or roles.
    pub(super) fn report(self, storage: &str, report: &mut Report) {
        const HELP: &str = "Pintle's storage has no users or roles: every client with a trusted certificate may read \
                            and write all keys. If that is acceptable, run `etcdctl auth disable` before you move \
                            the storage; API servers can be moved without that";
        match self {
            AuthState::Denied => {
                report.warning(Area::Storage, format!("{storage} has authentication enabled"), HELP);
            }
            AuthState::Listed { users: 0, roles: 0, .. } => {}
            AuthState::Listed { is_enabled, users, roles } => {
                let message = |state| format!("{storage} {state} (users: {users}, roles: {roles})");
                match is_enabled {
                    Some(true) => report.warning(Area::Storage, message("has authentication enabled"), HELP),
                    None => report.warning(Area::Storage, message("may have authentication enabled"), HELP),
                    Some(false) => {
                        let message = message("has unused users or roles");
                        report.note(Area::Storage, message, "they are not moved");
                    }
                }
            }
        }
    }
}

/// Asks a member to which `client` is connected.
pub(super) async fn ask(client: &Etcd, servers: &EtcdServers) -> Result<AuthState, String> {
    let members = client.members().await.map_err(|error| error.to_string())?;
    // With authentication, members may refuse to send their status.
    let member = members.iter().find(|member| member.status.is_ok()).or(members.first());
    let endpoint = Endpoint::parse(&member.ok_or("no member is known")?.address);
    let endpoint = endpoint.map_err(|error| error.to_string())?;

    let asked = timeout(TIMEOUT, ask_member(&endpoint, servers)).await;
    asked.map_err(|_| format!("no response within {TIMEOUT:?}"))?
}

async fn ask_member(endpoint: &Endpoint, servers: &EtcdServers) -> Result<AuthState, String> {
    let mut tls = None;
    if endpoint.uses_tls() {
        tls = Some(Arc::new(MemberTls::load(servers.tls_files()).map_err(|error| error.to_string())?));
    }
    let (transport, driver) = dial(endpoint, tls.as_ref()).await.map_err(|error| error_chain(&error))?;

    let listed = tokio::select! {
        listed = list(Grpc::with_origin(transport, endpoint.origin.clone())) => listed,
        _ = driver => return Err("the member has closed the connection".to_owned()),
    };
    match listed {
        Ok(state) => Ok(state),
        // The second is "user name is empty", for clients without a certificate.
        Err(status) if matches!(status.code(), Code::PermissionDenied | Code::InvalidArgument) => {
            Ok(AuthState::Denied)
        }
        Err(status) => Err(status.message().to_owned()),
    }
}

async fn list(mut grpc: Grpc<Transport>) -> Result<AuthState, Status> {
    let codec = SizedCodec::<_, AuthUserListResponse>::default();
    let users = call(&mut grpc, "/etcdserverpb.Auth/UserList", AuthUserListRequest {}, codec).await?.users;

    let codec = SizedCodec::<_, AuthRoleListResponse>::default();
    let roles = call(&mut grpc, "/etcdserverpb.Auth/RoleList", AuthRoleListRequest {}, codec).await?.roles;

    let codec = SizedCodec::<_, AuthStatusResponse>::default();
    let status = call(&mut grpc, "/etcdserverpb.Auth/AuthStatus", AuthStatusRequest {}, codec).await;

    // Without the status, the report assumes the worse case.
    let is_enabled = status.ok().map(|status| status.enabled);
    Ok(AuthState::Listed { is_enabled, users: users.len() as u64, roles: roles.len() as u64 })
}

async fn call<C>(
    grpc: &mut Grpc<Transport>,
    path: &'static str,
    request: C::Encode,
    codec: C,
) -> Result<C::Decode, Status>
where
    C: Codec<Encode: Sync, Decode: Sync>,
{
    grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
    let response = grpc.unary(Request::new(request), PathAndQuery::from_static(path), codec).await?;
    Ok(response.into_inner())
}
