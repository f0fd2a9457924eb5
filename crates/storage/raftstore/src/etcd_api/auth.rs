//! The Auth service, and the Tenants service, which extends etcd's API.

use super::Service;
use super::interceptor::{Needs, wants_leader};
use crate::node::NodeError;
use crate::node::tenants::CHECKS_IDS;
use crate::state_machine::auth::{AuthError, ROOT, Rights};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pintle_wire::authpb::permission::Type;
use pintle_wire::authpb::{Permission, User};
use pintle_wire::etcdserverpb::auth_server::Auth;
use pintle_wire::etcdserverpb::{self as pb, ResponseHeader};
use pintle_wire::pintle::command::auth_change::Change;
use pintle_wire::pintle::tenants::tenants_server::Tenants;
use pintle_wire::pintle::tenants::{ChangeRequest, ChangeResponse, GetRequest, GetResponse, change_request};
use std::sync::Arc;
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status};

type Reply<T> = Result<Response<T>, Status>;

impl Auth for Service {
    async fn auth_enable(&self, request: Request<pb::AuthEnableRequest>) -> Reply<pb::AuthEnableResponse> {
        if let Some(refusal) = self.options.auth_refusal.as_deref() {
            return Err(Status::failed_precondition(refusal));
        }

        let header = self.apply(request, |_| Change::Enabled(true)).await?;
        if let Some(reason) = self.options.open_peer_urls {
            tracing::warn!(reason, "a user can get around its permissions by acting as a member");
        }
        Ok(Response::new(pb::AuthEnableResponse { header }))
    }

    async fn auth_disable(&self, request: Request<pb::AuthDisableRequest>) -> Reply<pb::AuthDisableResponse> {
        let header = self.apply(request, |_| Change::Enabled(false)).await?;
        Ok(Response::new(pb::AuthDisableResponse { header }))
    }

    async fn auth_status(&self, request: Request<pb::AuthStatusRequest>) -> Reply<pb::AuthStatusResponse> {
        let rights = self.read_as_root(request).await?;
        let auth_revision = rights.state().revision.max(1);
        Ok(Response::new(pb::AuthStatusResponse {
            header: self.header(),
            enabled: rights.is_enabled(),
            auth_revision,
        }))
    }

    async fn authenticate(
        &self,
        request: Request<pb::AuthenticateRequest>,
    ) -> Reply<pb::AuthenticateResponse> {
        // A frozen member serves nothing but backups, and those need a login.
        if !self.node.is_frozen() {
            self.check_stream_admission(wants_leader(request.metadata()))?;
        }
        // The request may carry the expired token that it replaces, so only its certificate is read.
        let connected = self.node.for_certificate(self.credentials(&request).certificate);
        let pb::AuthenticateRequest { name, password } = request.into_inner();
        let token = connected.log_in(name, password).await?;
        Ok(Response::new(pb::AuthenticateResponse { header: self.header(), token }))
    }

    async fn user_add(&self, request: Request<pb::AuthUserAddRequest>) -> Reply<pb::AuthUserAddResponse> {
        let (node, request) = self.admit_change(request, Needs::Root).await?;
        let options = request.options.unwrap_or_default();
        let mut user = User { name: request.name, options: Some(options), ..User::default() };
        if !options.no_password {
            user.password = node.hash_password(request.password, self.options.bcrypt_cost).await?;
        }

        node.add_user(user).await?;
        Ok(Response::new(pb::AuthUserAddResponse { header: self.header() }))
    }

    async fn user_get(&self, request: Request<pb::AuthUserGetRequest>) -> Reply<pb::AuthUserGetResponse> {
        let name = request.get_ref().name.clone();
        let rights = self.read_rights(request, |_, client| client == name).await?;
        let user = rights.user(&name).ok_or(NodeError::Auth(AuthError::UserNotFound))?;
        Ok(Response::new(pb::AuthUserGetResponse { header: self.header(), roles: user.roles.clone() }))
    }

    async fn user_list(&self, request: Request<pb::AuthUserListRequest>) -> Reply<pb::AuthUserListResponse> {
        let rights = self.read_as_root(request).await?;
        let users = rights.state().users.iter().map(|user| user.name.clone()).collect();
        Ok(Response::new(pb::AuthUserListResponse { header: self.header(), users }))
    }

    async fn user_delete(
        &self,
        request: Request<pb::AuthUserDeleteRequest>,
    ) -> Reply<pb::AuthUserDeleteResponse> {
        let header = self.apply(request, |request| Change::DeleteUser(request.name)).await?;
        Ok(Response::new(pb::AuthUserDeleteResponse { header }))
    }

    async fn user_change_password(
        &self,
        request: Request<pb::AuthUserChangePasswordRequest>,
    ) -> Reply<pb::AuthUserChangePasswordResponse> {
        let (node, request) = self.admit_change(request, Needs::Root).await?;
        let password = if request.password.is_empty() {
            let hash = STANDARD.decode(request.hashed_password);
            hash.map_err(|_| NodeError::Auth(AuthError::NoPasswordUser))?.into()
        } else {
            node.hash_password(request.password, self.options.bcrypt_cost).await?
        };

        node.change_rights(Change::SetPassword(User { name: request.name, password, ..User::default() }))
            .await?;
        Ok(Response::new(pb::AuthUserChangePasswordResponse { header: self.header() }))
    }

    async fn user_grant_role(
        &self,
        request: Request<pb::AuthUserGrantRoleRequest>,
    ) -> Reply<pb::AuthUserGrantRoleResponse> {
        let header = self.apply(request, Change::GrantRole).await?;
        Ok(Response::new(pb::AuthUserGrantRoleResponse { header }))
    }

    async fn user_revoke_role(
        &self,
        request: Request<pb::AuthUserRevokeRoleRequest>,
    ) -> Reply<pb::AuthUserRevokeRoleResponse> {
        let header = self.apply(request, Change::RevokeRole).await?;
        Ok(Response::new(pb::AuthUserRevokeRoleResponse { header }))
    }

    async fn role_add(&self, request: Request<pb::AuthRoleAddRequest>) -> Reply<pb::AuthRoleAddResponse> {
        let header = self.apply(request, |request| Change::AddRole(request.name)).await?;
        Ok(Response::new(pb::AuthRoleAddResponse { header }))
    }

    async fn role_get(&self, request: Request<pb::AuthRoleGetRequest>) -> Reply<pb::AuthRoleGetResponse> {
        let name = request.get_ref().role.clone();
        let rights = self.read_rights(request, |rights, client| rights.has_role(client, &name)).await?;
        let role = rights.role(&name).ok_or(NodeError::Auth(AuthError::RoleNotFound))?;

        let perm = if name == ROOT {
            vec![Permission { perm_type: Type::Readwrite.into(), key: "".into(), range_end: "\0".into() }]
        } else {
            role.key_permission.clone()
        };
        Ok(Response::new(pb::AuthRoleGetResponse { header: self.header(), perm }))
    }

    async fn role_list(&self, request: Request<pb::AuthRoleListRequest>) -> Reply<pb::AuthRoleListResponse> {
        let rights = self.read_as_root(request).await?;
        let roles = rights.state().roles.iter().map(|role| role.name.clone()).collect();
        Ok(Response::new(pb::AuthRoleListResponse { header: self.header(), roles }))
    }

    async fn role_delete(
        &self,
        request: Request<pb::AuthRoleDeleteRequest>,
    ) -> Reply<pb::AuthRoleDeleteResponse> {
        let header = self.apply(request, |request| Change::DeleteRole(request.role)).await?;
        Ok(Response::new(pb::AuthRoleDeleteResponse { header }))
    }

    async fn role_grant_permission(
        &self,
        request: Request<pb::AuthRoleGrantPermissionRequest>,
    ) -> Reply<pb::AuthRoleGrantPermissionResponse> {
        let header = self.apply(request, Change::GrantPermission).await?;
        Ok(Response::new(pb::AuthRoleGrantPermissionResponse { header }))
    }

    async fn role_revoke_permission(
        &self,
        request: Request<pb::AuthRoleRevokePermissionRequest>,
    ) -> Reply<pb::AuthRoleRevokePermissionResponse> {
        let header = self.apply(request, Change::RevokePermission).await?;
        Ok(Response::new(pb::AuthRoleRevokePermissionResponse { header }))
    }
}

impl Tenants for Service {
    async fn get(&self, request: Request<GetRequest>) -> Reply<GetResponse> {
        let state = self.read_as_root(request).await?.state().clone();
        let usage = state.tenants.iter().map(|tenant| self.node.tenant_usage(tenant)).collect();
        let open_peer_urls = self.options.open_peer_urls.unwrap_or_default().to_owned();
        let mut response = Response::new(GetResponse {
            state: Some(state),
            usage,
            open_peer_urls,
            has_certificate_users: Some(self.options.has_certificate_users),
        });
        response.metadata_mut().insert(CHECKS_IDS, MetadataValue::from_static("true"));
        Ok(response)
    }

    async fn change(&self, request: Request<ChangeRequest>) -> Reply<ChangeResponse> {
        let (node, request) = self.admit_change(request, Needs::Root).await?;
        match request.change.ok_or_else(|| Status::invalid_argument("the change is missing"))? {
            change_request::Change::Put(tenant) if self.options.peer_names.contains(&tenant.name) => {
                return Err(Status::invalid_argument(
                    "the name is in --peer-cert-allowed-cn; choose another name",
                ));
            }
            change_request::Change::Put(tenant) => node.put_tenant(tenant).await?,
            change_request::Change::Delete(name) => node.delete_tenant(name).await?,
        }
        Ok(Response::new(ChangeResponse {}))
    }
}

impl Service {
    /// Makes the change that a request asks for. Returns the header of the response.
    async fn apply<T>(
        &self,
        request: Request<T>,
        to_change: fn(T) -> Change,
    ) -> Result<Option<ResponseHeader>, Status> {
        let (node, request) = self.admit_change(request, Needs::Root).await?;
        node.change_rights(to_change(request)).await?;
        Ok(self.header())
    }

    async fn read_as_root<T>(&self, request: Request<T>) -> Result<Arc<Rights>, Status> {
        self.read_rights(request, |_, _| false).await
    }

    /// Returns the current rights, if the client has the role `root` or asks about its own user or role.
    async fn read_rights<T>(
        &self,
        request: Request<T>,
        is_own: impl FnOnce(&Rights, &str) -> bool,
    ) -> Result<Arc<Rights>, Status> {
        let (node, _) = self.admit(request, Needs::Identity).await?;
        node.linearize().await?;

        let rights = node.rights();
        node.check(|_, client| if is_own(&rights, client) { Ok(()) } else { rights.check_root(client) })?;
        Ok(rights)
    }

    fn header(&self) -> Option<ResponseHeader> {
        Some(self.node.header())
    }
}
