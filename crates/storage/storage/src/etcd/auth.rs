//! Reads the users and roles of a cluster: with one call from our own members, and one by one from etcd.

use super::call::{CallOptions, call};
use super::client::Etcd;
use super::connection::Session;
use crate::dial::Transport;
use crate::{AuthReport, Result};
use pintle_wire::authpb::{Role, User, UserAddOptions};
use pintle_wire::etcdserverpb as wire;
use pintle_wire::etcdserverpb::auth_client::AuthClient;
use pintle_wire::pintle::tenants::{AuthState, GetRequest};
use tonic::{Code, Response, Status};

impl Etcd {
    pub(super) async fn fetch_auth(&self) -> Result<AuthReport> {
        let send = |session: &Session, request| {
            let (mut tenants, auth) = (session.tenants.clone(), session.auth.clone());
            async move {
                let (state, is_complete) = match tenants.get(request).await {
                    Ok(response) => (response.into_inner().state.unwrap_or_default(), true),
                    Err(status) if status.code() == Code::Unimplemented => (list(auth).await?, false),
                    Err(status) => return Err(status),
                };
                Ok(Response::new(AuthReport { state, is_complete }))
            }
        };

        match call(&self.pool, CallOptions::read(self.options.call_timeout), GetRequest {}, send).await {
            // A server without the Auth service has no users, and only one with authentication denies a call.
            Err(failed) if failed.unimplemented || failed.error.is_denied() => {
                let state = AuthState { enabled: !failed.unimplemented, ..AuthState::default() };
                Ok(AuthReport { state, is_complete: false })
            }
            other => Ok(other?),
        }
    }
}

async fn list(mut auth: AuthClient<Transport>) -> std::result::Result<AuthState, Status> {
    let mut state = AuthState::default();
    for name in auth.user_list(wire::AuthUserListRequest {}).await?.into_inner().users {
        let user = auth.user_get(wire::AuthUserGetRequest { name: name.clone() }).await;
        // For a user that was deleted meanwhile, the plain error would read like a denial of this client.
        let roles = user
            .map_err(|status| Status::unavailable(format!("{} ({name})", status.message())))?
            .into_inner()
            .roles;
        state.users.push(User { name, roles, options: Some(UserAddOptions::default()), ..User::default() });
    }
    for name in auth.role_list(wire::AuthRoleListRequest {}).await?.into_inner().roles {
        let role = auth.role_get(wire::AuthRoleGetRequest { role: name.clone() }).await?;
        state.roles.push(Role { name, key_permission: role.into_inner().perm });
    }
    if state.users.is_empty() {
        return Ok(state);
    }

    state.enabled = match auth.auth_status(wire::AuthStatusRequest {}).await {
        Ok(response) => response.into_inner().enabled,
        // etcd 3.4 tells it only in the error of a login.
        Err(status) if status.code() == Code::Unimplemented => {
            let login = auth.authenticate(wire::AuthenticateRequest::default()).await;
            !login.is_err_and(|status| status.message() == "etcdserver: authentication is not enabled")
        }
        Err(status) => return Err(status),
    };
    Ok(state)
}
