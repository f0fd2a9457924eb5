//! Users, roles and tenants, as part of the replicated state (etcd's server/auth).
//!
//! ```text
//! changes       what the calls of the Auth service do to users and roles
//! permissions   whether a user may run a command or read a range
//! tenants       the names and the lease IDs of tenants
//! ```

mod changes;
mod permissions;
mod tenants;

pub use permissions::Permissions;
pub use pintle_wire::pintle::command::AuthError;
pub(crate) use tenants::keys_of_tenant;
pub use tenants::lease_ids;

use bytes::Bytes;
use pintle_wire::authpb::{Role, User};
use pintle_wire::pintle::tenants::{AuthState, Tenant};
use prost::Message;
use std::collections::BTreeMap;
use std::fmt;

/// Name of the role that permits everything, and of the user who must have it.
pub const ROOT: &str = "root";

/// The users, roles and tenants at one entry of the log. A change makes a new value.
#[derive(Default)]
pub struct Rights {
    state: AuthState,
    encoded: Bytes,
    /// The permissions of each user, from all of its roles. `None` for a user with the role `root`.
    permissions: BTreeMap<String, Option<Permissions>>,
}

impl Rights {
    /// Cluster version from which on a state has rights. Earlier releases would ignore them, and admit everybody.
    pub const CLUSTER_VERSION: u32 = 4;

    /// Sorts the users, roles and tenants, and merges the permissions of each user.
    pub fn new(mut state: AuthState) -> Rights {
        state.users.sort_by(|left, right| left.name.cmp(&right.name));
        state.roles.sort_by(|left, right| left.name.cmp(&right.name));
        state.tenants.sort_by(|left, right| left.name.cmp(&right.name));

        let encoded = state.encode_to_vec().into();
        let mut rights = Rights { state, encoded, permissions: BTreeMap::new() };
        let users = rights.state.users.iter();
        rights.permissions =
            users.map(|user| (user.name.clone(), Permissions::merge(&rights, user))).collect();
        rights
    }

    /// Decodes what [`encoded`](Self::encoded) has returned.
    pub(crate) fn decode(encoded: &[u8]) -> Result<Rights, prost::DecodeError> {
        AuthState::decode(encoded).map(Rights::new)
    }

    /// The stored form. It is empty if there has never been a user, a role or a tenant.
    pub(crate) fn encoded(&self) -> &[u8] {
        &self.encoded
    }

    /// All users with the hashes of their passwords, all roles, and all tenants.
    pub fn state(&self) -> &AuthState {
        &self.state
    }

    /// Whether permissions are checked.
    pub fn is_enabled(&self) -> bool {
        self.state.enabled
    }

    /// Whether permissions are checked, and some user lacks the role `root`.
    pub fn has_restricted_users(&self) -> bool {
        self.is_enabled() && self.permissions.values().any(Option::is_some)
    }

    /// The user with this name.
    pub fn user(&self, name: &str) -> Option<&User> {
        let index = self.state.users.binary_search_by_key(&name, |user| &user.name).ok()?;
        Some(&self.state.users[index])
    }

    /// The role with this name.
    pub fn role(&self, name: &str) -> Option<&Role> {
        let index = self.state.roles.binary_search_by_key(&name, |role| &role.name).ok()?;
        Some(&self.state.roles[index])
    }

    /// The users without the role `root` who may read or write any key of a tenant.
    pub fn users_with_access(&self, tenant: &str) -> impl Iterator<Item = &str> {
        let keys = keys_of_tenant(tenant.as_bytes());
        let has_access = move |held: &Permissions| held.reach_into(&keys);
        let users = self.permissions.iter().filter(move |(_, held)| held.as_ref().is_some_and(&has_access));
        users.map(|(name, _)| name.as_str())
    }

    /// Whether a lease ID is reserved for a tenant.
    fn is_tenant_lease(&self, id: i64) -> bool {
        self.state.tenants.iter().any(|tenant| lease_ids(&tenant.name).contains(&id))
    }

    /// The tenant with this name.
    pub fn tenant(&self, name: &[u8]) -> Option<&Tenant> {
        let index = self.state.tenants.binary_search_by_key(&name, |tenant| tenant.name.as_bytes()).ok()?;
        Some(&self.state.tenants[index])
    }

    /// The permissions of a user. `None` if the user may do everything, as everybody may without authentication.
    ///
    /// # Errors
    /// If the name is empty, or no user has it.
    pub fn restrictions(&self, user: &str) -> Result<Option<&Permissions>, AuthError> {
        self.check_identified(user)?;
        if !self.is_enabled() {
            return Ok(None);
        }
        self.permissions.get(user).map(Option::as_ref).ok_or(AuthError::PermissionDenied)
    }

    /// Whether a login is valid whose password was checked against this hash.
    pub(crate) fn accepts_login(&self, user: &str, password_hash: &[u8]) -> bool {
        self.is_enabled() && self.user(user).is_some_and(|user| user.password == password_hash)
    }

    /// Rejects a client that has neither a token nor a certificate.
    pub(crate) fn check_identified(&self, user: &str) -> Result<(), AuthError> {
        if self.is_enabled() && user.is_empty() { Err(AuthError::UserEmpty) } else { Ok(()) }
    }

    /// Rejects a user without the role `root`.
    ///
    /// Upstream: auth.authStore.IsAdminPermitted
    pub(crate) fn check_root(&self, user: &str) -> Result<(), AuthError> {
        self.check_identified(user)?;
        match self.restrictions(user) {
            Ok(None) => Ok(()),
            Ok(Some(_)) => Err(AuthError::PermissionDenied),
            Err(_) => Err(AuthError::UserNotFound),
        }
    }
}

impl PartialEq for Rights {
    fn eq(&self, other: &Rights) -> bool {
        self.encoded == other.encoded
    }
}

impl Eq for Rights {}

/// Leaves out the hashes of passwords.
impl fmt::Debug for Rights {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Rights at revision {}", self.state.revision)
    }
}

/// The text of an error. Clients match on the texts that begin with `etcdserver`.
pub(crate) fn error_text(error: AuthError) -> &'static str {
    match error {
        AuthError::PermissionDenied => "etcdserver: permission denied",
        AuthError::UserEmpty => "etcdserver: user name is empty",
        AuthError::UserExists => "etcdserver: user name already exists",
        AuthError::UserNotFound => "etcdserver: user name not found",
        AuthError::RoleEmpty => "etcdserver: role name is empty",
        AuthError::RoleExists => "etcdserver: role name already exists",
        AuthError::RoleNotFound => "etcdserver: role name not found",
        AuthError::RoleNotGranted => "etcdserver: role is not granted to the user",
        AuthError::PermissionNotGiven => "etcdserver: permission not given",
        AuthError::PermissionNotGranted => "etcdserver: permission is not granted to the role",
        AuthError::NoRootUser => "etcdserver: root user does not exist",
        AuthError::NoRootRole => "etcdserver: root user does not have root role",
        AuthError::InvalidManagement => "etcdserver: invalid auth management",
        AuthError::NotEnabled => "etcdserver: authentication is not enabled",
        AuthError::WrongPassword => "etcdserver: authentication failed, invalid user ID or password",
        AuthError::InvalidToken => "etcdserver: invalid auth token",
        AuthError::NoPasswordUser => "auth: authentication failed, password was given for no password user",
        AuthError::PasswordTooLong => "bcrypt: password length exceeds 72 bytes",
        AuthError::TooManyUsers => {
            "pintle: users, roles and tenants would take more than 4 MiB; delete unused ones"
        }
        AuthError::InvalidTenant => {
            "pintle: the name of a tenant has 1 to 63 letters, digits, dots, hyphens or underscores, and is not root"
        }
        AuthError::SimilarTenant => {
            "pintle: another tenant has the same range of lease IDs; choose another name"
        }
        AuthError::TooManyLeases => "pintle: the tenant has too many leases",
        AuthError::VersionHeldBack => {
            "pintle: users and roles need cluster version 4; upgrade and start all members, and remove \
             --max-cluster-version"
        }
    }
}
