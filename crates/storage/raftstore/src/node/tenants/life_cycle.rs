//! The states of a tenant. Its clients must never see an empty or a half restored cluster, nor that of an earlier tenant.
//!
//! ```text
//! absent --add--> open --restore, remove--> closed --> open, or removed --add--> open
//!                                                               removed --restore--> closed
//! ```
//!
//! Keys outside of all tenants hold the state. So a backup has the state that belongs to its other keys, and a
//! transaction can compare it.

use crate::key_index::Span;
use crate::node::{Node, NodeError, Result};
use crate::state_machine::State;
use crate::state_machine::auth::keys_of_tenant;
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_storage::KeyRange;
use pintle_wire::authpb::User;
use pintle_wire::etcdserverpb::{DeleteRangeRequest, PutRequest};
use pintle_wire::pintle::command::auth_change::Change;
use pintle_wire::pintle::tenants::Tenant;
use prost::Message;
use std::sync::{Arc, Weak};

/// The keys below this can be written in a full storage, because the removal of a tenant frees space.
pub(in crate::node) const STATE_PREFIX: &str = "pintle/tenants/";
const CLOSED_PREFIX: &str = "pintle/tenants/closed/";

/// While this key exists, the user with this name is denied everything. Other users without the role `root` are denied the
/// keys of the tenant. The value says why.
pub fn closed_key(tenant: &str) -> Bytes {
    format!("{CLOSED_PREFIX}{tenant}").into()
}

/// Each `pintle ctl tenant` command writes this key before it changes the tenant. The key is never deleted.
pub fn command_key(tenant: &str) -> Bytes {
    format!("{STATE_PREFIX}command/{tenant}").into()
}

/// The gRPC metadata in which a change of users, roles or tenants, or the revocation of a lease, can carry an encoded
/// `Compare`. The member makes the change only if that holds. So a command that was suspended for a while does not undo the work of a later one.
pub const CONDITION_METADATA: &str = "pintle-condition-bin";

/// This key has the encoded [`Tenant`] after its removal, until its name is used again.
pub fn removed_key(tenant: &str) -> Bytes {
    format!("{STATE_PREFIX}removed/{tenant}").into()
}

impl State {
    pub(in crate::node) fn has_key(&self, key: Bytes) -> bool {
        self.index.range(&Span::Key(key), None).next().is_some()
    }

    /// What follows `prefix` in each key that begins with it.
    pub(super) fn names_below(&self, prefix: Bytes) -> Vec<Bytes> {
        let (start, end) = KeyRange::prefix(prefix).to_etcd();
        let keys = Span::of(&start, &end);
        self.index.range(&keys, None).map(|record| record.key.to_bytes().slice(start.len()..)).collect()
    }

    /// The keys of each closed tenant. Usually there is none.
    pub(in crate::node) fn closed_ranges(&self) -> Vec<Span> {
        let names = self.names_below(Bytes::from_static(CLOSED_PREFIX.as_bytes()));
        names.iter().map(|name| keys_of_tenant(name)).collect()
    }
}

/// The open connections that have called with the certificate of a user that does not exist. Each owns its name.
#[derive(Debug, Default)]
pub(in crate::node) struct UnknownClients(Mutex<Vec<Weak<str>>>);

impl UnknownClients {
    pub(in crate::node) fn add(&self, name: &Arc<str>) {
        if !name.is_empty() && !self.contains(name) {
            self.0.lock().push(Arc::downgrade(name));
        }
    }

    fn contains(&self, name: &str) -> bool {
        let mut names = self.0.lock();
        names.retain(|known| known.strong_count() > 0);
        names.iter().filter_map(Weak::upgrade).any(|known| *known == *name)
    }
}

impl Node {
    /// Adds a tenant, or changes it. What it can't read stays hidden, even if `tenant` was read before a restore.
    pub(crate) async fn put_tenant(&self, mut tenant: Tenant) -> Result<()> {
        self.linearize().await?;
        let rights = self.rights();
        // An invalid tenant must change nothing.
        rights.changed(Change::PutTenant(tenant.clone()))?;

        match rights.tenant(tenant.name.as_bytes()) {
            Some(known) => {
                tenant.oldest_revision = tenant.oldest_revision.max(known.oldest_revision);
                self.change_rights(Change::PutTenant(tenant)).await
            }
            None => self.begin_tenancy(tenant).await,
        }
    }

    /// Deletes a tenant, if it exists. The record of its removal keeps its history hidden, and its limit for a restore.
    pub(crate) async fn delete_tenant(&self, name: String) -> Result<()> {
        self.linearize().await?;
        if let Some(tenant) = self.rights().tenant(name.as_bytes()) {
            let value = tenant.encode_to_vec().into();
            self.put(PutRequest { key: removed_key(&name), value, ..PutRequest::default() }).await?;
        }
        self.change_rights(Change::DeleteTenant(name)).await
    }

    /// Adds a user. If a tenant has or had its name, the user may be a new owner: Kamaji deletes and adds only users and roles.
    pub(crate) async fn add_user(&self, user: User) -> Result<()> {
        self.linearize().await?;
        let rights = self.rights();
        let known = rights.tenant(user.name.as_bytes());
        let was_tenant = self.store().with_state(|state| state.has_key(removed_key(&user.name)));
        if rights.user(&user.name).is_none() && (known.is_some() || was_tenant) {
            let tenant = known.cloned().unwrap_or(Tenant { name: user.name.clone(), ..Tenant::default() });
            self.begin_tenancy(tenant).await?;
        }
        self.change_rights(Change::AddUser(user)).await
    }

    /// Stores a new tenant. Its history begins with its oldest key, or now if it has none.
    async fn begin_tenancy(&self, mut tenant: Tenant) -> Result<()> {
        let name = &tenant.name.clone();
        let exists = |key: Bytes| self.store().with_state(|state| state.has_key(key));
        if exists(closed_key(name)) {
            // The restore that has closed it sets the revisions.
            return self.change_rights(Change::PutTenant(tenant)).await;
        }
        let is_removed = exists(removed_key(name)) && self.rights().user(name).is_none();
        if is_removed && self.inner.accounts.unknown_clients.contains(name) {
            return Err(NodeError::RemovedTenantInUse);
        }

        if exists(removed_key(name)) {
            self.renew_tenant_id(name).await?;
        }

        // This write only makes a new revision. The last one may be the deletion of an earlier tenant's keys, whose
        // events have the previous values.
        let ignore_value = exists(removed_key(name));
        self.put(PutRequest { key: removed_key(name), ignore_value, ..PutRequest::default() }).await?;

        let keys = keys_of_tenant(name.as_bytes());
        let first_revision = move |state: &State| {
            state.index.range(&keys, None).map(|key| key.version.created).min().unwrap_or(state.revision)
        };
        let first = self.run_blocking(move |store| store.with_state(first_revision)).await?;
        tenant.created_revision = tenant.created_revision.max(first);
        tenant.oldest_revision = tenant.oldest_revision.max(first);
        self.change_rights(Change::PutTenant(tenant)).await?;

        // Last, so that the record of a removal still guards the name after a failure.
        self.delete_range(DeleteRangeRequest { key: removed_key(name), ..DeleteRangeRequest::default() })
            .await?;
        Ok(())
    }
}
