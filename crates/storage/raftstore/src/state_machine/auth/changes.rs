//! Changes of users, roles and tenants. The checks have etcd's order, so that a client gets the same error.

use super::{AuthError, ROOT, Rights, tenants};
use pintle_wire::authpb::{Permission, Role, User};
use pintle_wire::pintle::command::auth_change::Change;
use pintle_wire::pintle::tenants::AuthState;

/// Maximum size of the encoded state in bytes. Each change rewrites all of it. A tenant takes about 100 bytes.
const STATE_BYTES_MAX: usize = 4 << 20;

impl Rights {
    /// Returns the rights after a change.
    pub(crate) fn changed(&self, change: Change) -> Result<Rights, AuthError> {
        let mut state = self.state.clone();
        if self.raises_revision(&change) {
            state.revision = state.revision.max(1) + 1;
        }
        self.apply(change, &mut state)?;

        let changed = Rights::new(state);
        if changed.encoded.len() > STATE_BYTES_MAX.max(self.encoded.len()) {
            return Err(AuthError::TooManyUsers);
        }
        Ok(changed)
    }

    /// Checks that a tenant has this name, or could get it.
    ///
    /// # Errors
    /// If the name is invalid, or too similar to that of another tenant.
    pub fn check_tenant_name(&self, name: &str) -> Result<(), AuthError> {
        if self.tenant(name.as_bytes()).is_some() {
            return Ok(());
        }
        tenants::check_name(name, &self.state.tenants)
    }

    fn raises_revision(&self, change: &Change) -> bool {
        match change {
            Change::Enabled(is_enabled) => self.is_enabled() && !is_enabled,
            Change::GrantRole(grant) => !self.has_role(&grant.user, &grant.role),
            Change::DeleteTenant(name) => self.tenant(name.as_bytes()).is_some(),
            _ => true,
        }
    }

    /// Whether the user exists, and was granted the role.
    pub(crate) fn has_role(&self, user: &str, role: &str) -> bool {
        self.user(user).is_some_and(|user| user.roles.iter().any(|granted| granted == role))
    }

    /// Applies a change to `state`, which is a copy of the state of these rights.
    fn apply(&self, change: Change, state: &mut AuthState) -> Result<(), AuthError> {
        match change {
            Change::Enabled(false) => state.enabled = false,
            Change::Enabled(true) => {
                require(self.user(ROOT).is_some(), AuthError::NoRootUser)?;
                require(self.has_role(ROOT, ROOT), AuthError::NoRootRole)?;
                state.enabled = true;
            }
            Change::AddUser(user) => {
                require(!user.name.is_empty(), AuthError::UserEmpty)?;
                require(self.user(&user.name).is_none(), AuthError::UserExists)?;
                state.users.push(user);
            }
            Change::DeleteUser(name) => {
                require(!(state.enabled && name == ROOT), AuthError::InvalidManagement)?;
                remove(&mut state.users, |user| user.name == name, AuthError::UserNotFound)?;
            }
            Change::SetPassword(changed) => {
                let user = user_mut(state, &changed.name)?;
                if !user.options.unwrap_or_default().no_password {
                    user.password = changed.password;
                }
            }
            Change::GrantRole(grant) => {
                let user = user_mut(state, &grant.user)?;
                require(grant.role == ROOT || self.role(&grant.role).is_some(), AuthError::RoleNotFound)?;
                user.roles.push(grant.role);
                user.roles.sort();
                user.roles.dedup();
            }
            Change::RevokeRole(revoke) => {
                let locks_out_root = state.enabled && revoke.name == ROOT && revoke.role == ROOT;
                require(!locks_out_root, AuthError::InvalidManagement)?;
                let user = user_mut(state, &revoke.name)?;
                remove(&mut user.roles, |role| *role == revoke.role, AuthError::RoleNotGranted)?;
            }
            Change::AddRole(name) => {
                require(!name.is_empty(), AuthError::RoleEmpty)?;
                require(self.role(&name).is_none(), AuthError::RoleExists)?;
                state.roles.push(Role { name, key_permission: Vec::new() });
            }
            Change::DeleteRole(name) => {
                require(!(state.enabled && name == ROOT), AuthError::InvalidManagement)?;
                remove(&mut state.roles, |role| role.name == name, AuthError::RoleNotFound)?;
                for user in &mut state.users {
                    user.roles.retain(|role| *role != name);
                }
            }
            Change::GrantPermission(grant) => {
                let permission = grant.perm.ok_or(AuthError::PermissionNotGiven)?;
                require(has_valid_range(&permission), AuthError::InvalidManagement)?;
                grant_permission(role_mut(state, &grant.name)?, permission);
            }
            Change::RevokePermission(revoke) => {
                let role = role_mut(state, &revoke.role)?;
                let is_revoked =
                    |held: &Permission| held.key == revoke.key && held.range_end == revoke.range_end;
                remove(&mut role.key_permission, is_revoked, AuthError::PermissionNotGranted)?;
            }
            Change::PutTenant(tenant) => {
                state.tenants.retain(|other| other.name != tenant.name);
                tenants::check_name(&tenant.name, &state.tenants)?;
                state.tenants.push(tenant);
            }
            Change::DeleteTenant(name) => state.tenants.retain(|tenant| tenant.name != name),
        }
        Ok(())
    }
}

/// Adds a permission, or replaces the one for the same range. etcd replaces it only if it is the first one with its
/// key, so that a change from READWRITE to READ may leave the right to write.
fn grant_permission(role: &mut Role, permission: Permission) {
    let mut is_replaced = false;
    for held in &mut role.key_permission {
        if held.key == permission.key && held.range_end == permission.range_end {
            held.perm_type = permission.perm_type;
            is_replaced = true;
        }
    }

    if !is_replaced {
        role.key_permission.push(permission);
        role.key_permission.sort_by(|left, right| left.key.cmp(&right.key));
    }
}

/// Upstream: auth.isValidPermissionRange
fn has_valid_range(Permission { key, range_end, .. }: &Permission) -> bool {
    !key.is_empty() && (matches!(range_end[..], [] | [0]) || key < range_end)
}

fn user_mut<'a>(state: &'a mut AuthState, name: &str) -> Result<&'a mut User, AuthError> {
    state.users.iter_mut().find(|user| user.name == name).ok_or(AuthError::UserNotFound)
}

fn role_mut<'a>(state: &'a mut AuthState, name: &str) -> Result<&'a mut Role, AuthError> {
    state.roles.iter_mut().find(|role| role.name == name).ok_or(AuthError::RoleNotFound)
}

/// Removes the matching items. Returns `missing` if there are none.
fn remove<T>(items: &mut Vec<T>, matches: impl Fn(&T) -> bool, missing: AuthError) -> Result<(), AuthError> {
    let count = items.len();
    items.retain(|item| !matches(item));
    require(items.len() < count, missing)
}

pub(super) fn require(condition: bool, error: AuthError) -> Result<(), AuthError> {
    if condition { Ok(()) } else { Err(error) }
}
