//! Whether a user may run a command or read a range (etcd's etcdserver/apply/apply_auth.go). A command is checked
//! when it is applied, so every member decides by the rights at the same entry of the log.

use super::changes::require;
use super::tenants::{LEASES_MAX, lease_ids};
use super::{AuthError, ROOT, Rights};
use crate::key_index::Span;
use crate::state_machine::{Lease, State};
use bytes::Bytes;
use pintle_wire::authpb::permission::Type;
use pintle_wire::authpb::{Permission, User};
use pintle_wire::etcdserverpb::TxnRequest;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::pintle::command::command::Command;
use pintle_wire::pintle::tenants::Tenant;
use std::ops::Bound;

impl State {
    /// Checks that `user` may run a command. The match has no wildcard, so a new command needs a rule to compile.
    pub(crate) fn check_command(&self, user: &str, command: &Command) -> Result<(), AuthError> {
        match command {
            Command::Txn(txn) => self.check(user, |held| held.permits_txn(self, txn)),
            Command::LeaseRevoke(revoke) => self.check(user, |held| held.may_use_lease(self, revoke.id)),
            Command::LeaseGrant(grant) => self.check_lease_grant(user, grant.id),
            Command::Compact(_)
            | Command::AuthChange(_)
            | Command::Login(_)
            | Command::ClusterVersion(_)
            | Command::FirstRevision(_)
            | Command::LeaseCheckpoint(_) => self.rights.check_root(user),
        }
    }

    /// Passes if the user may do everything, or if `permits` accepts its permissions.
    pub(crate) fn check(
        &self,
        user: &str,
        permits: impl FnOnce(&Permissions) -> bool,
    ) -> Result<(), AuthError> {
        require(self.rights.restrictions(user)?.is_none_or(permits), AuthError::PermissionDenied)
    }

    fn check_lease_grant(&self, user: &str, id: i64) -> Result<(), AuthError> {
        let Some(held) = self.rights.restrictions(user)? else { return Ok(()) };
        require(held.owns_lease_id(&self.rights, id), AuthError::PermissionDenied)?;

        let leases = held.tenant().map_or(0, |tenant| self.leases.count_in(lease_ids(&tenant.name)));
        require(leases < LEASES_MAX, AuthError::TooManyLeases)
    }
}

/// What a user without the role `root` may do.
#[derive(Debug)]
pub struct Permissions {
    readable: KeyRanges,
    writable: KeyRanges,
    tenant: Option<Tenant>,
}

impl Permissions {
    /// Merges the permissions of all roles of a user. `None` if it has the role `root`.
    pub(super) fn merge(rights: &Rights, user: &User) -> Option<Permissions> {
        if user.roles.iter().any(|role| role == ROOT) {
            return None;
        }

        let ranges = |wanted: Type| {
            let roles = user.roles.iter().filter_map(|name| rights.role(name));
            let granted = roles.flat_map(|role| &role.key_permission);
            // The numbers are compared, because prost would read an unknown type as READ.
            let types = [wanted, Type::Readwrite].map(i32::from);
            KeyRanges::merge(granted.filter(|permission| types.contains(&permission.perm_type)))
        };
        let tenant = rights.tenant(user.name.as_bytes()).cloned();
        Some(Permissions { readable: ranges(Type::Read), writable: ranges(Type::Write), tenant })
    }

    /// The tenant that has the name of the user.
    pub(crate) fn tenant(&self) -> Option<&Tenant> {
        self.tenant.as_ref()
    }

    /// Whether the user may read all keys of a range in the form of etcd's requests.
    pub(crate) fn may_read(&self, key: &[u8], range_end: &[u8]) -> bool {
        self.readable.contain(key, range_end)
    }

    /// Whether the user may read or write any of these keys.
    pub(super) fn reach_into(&self, keys: &Span) -> bool {
        self.readable.0.iter().chain(&self.writable.0).any(|range| range.to_span().overlaps(keys))
    }

    /// Whether the user may run both branches of a transaction.
    pub(crate) fn permits_txn(&self, state: &State, txn: &TxnRequest) -> bool {
        let mut requests = txn.success.iter().chain(&txn.failure).flat_map(|operation| &operation.request);
        txn.compare.iter().all(|compare| self.may_read(&compare.key, &compare.range_end))
            && requests.all(|request| self.permits_operation(state, request))
    }

    fn permits_operation(&self, state: &State, request: &Request) -> bool {
        match request {
            Request::RequestRange(range) => self.may_read(&range.key, &range.range_end),
            Request::RequestPut(put) => {
                self.writable.contain(&put.key, b"")
                    && self.may_use_lease(state, put.lease)
                    && (!put.prev_kv || self.may_read(&put.key, b""))
            }
            Request::RequestDeleteRange(delete) => {
                self.writable.contain(&delete.key, &delete.range_end)
                    && (!delete.prev_kv || self.may_read(&delete.key, &delete.range_end))
            }
            Request::RequestTxn(nested) => self.permits_txn(state, nested),
        }
    }

    /// Whether the user may renew or revoke a lease, or attach a key to it. That needs the right to write all its keys.
    ///
    /// In etcd, a lease without keys belongs to everybody. A tenant could attach a key to the new lease of another
    /// tenant, whose Events would then be denied. So an empty lease belongs to the owner of its ID.
    pub(crate) fn may_use_lease(&self, state: &State, id: i64) -> bool {
        let Some(lease) = state.leases.get(id) else { return true };
        if lease.keys.is_empty() {
            return self.owns_lease_id(&state.rights, id);
        }
        self.writable.contain_keys(lease)
    }

    /// Each tenant has its own IDs. Other users share the remaining ones.
    pub(crate) fn owns_lease_id(&self, rights: &Rights, id: i64) -> bool {
        match &self.tenant {
            Some(tenant) => lease_ids(&tenant.name).contains(&id),
            None => !rights.is_tenant_lease(id),
        }
    }

    /// Whether the user may read all keys of a lease.
    pub(crate) fn may_read_lease(&self, lease: &Lease) -> bool {
        self.readable.contain_keys(lease)
    }
}

/// Ranges of keys in ascending order. They neither overlap nor touch each other.
#[derive(Debug)]
struct KeyRanges(Vec<KeyRange>);

#[derive(Debug)]
struct KeyRange {
    start: Bytes,
    /// The first key after the range. `None` if the range has no end.
    end: Option<Bytes>,
}

impl KeyRange {
    fn to_span(&self) -> Span {
        match &self.end {
            Some(end) => Span::Between(self.start.clone(), end.clone()),
            None => Span::From(self.start.clone()),
        }
    }
}

impl KeyRanges {
    fn merge<'a>(permissions: impl Iterator<Item = &'a Permission>) -> KeyRanges {
        let mut sorted: Vec<&Permission> = permissions.collect();
        sorted.sort_by_key(|permission| &permission.key);

        let mut merged: Vec<KeyRange> = Vec::new();
        for Permission { key, range_end, .. } in sorted {
            let end = match range_end[..] {
                [] => Some([&key[..], b"\0"].concat().into()),
                [0] => None,
                _ => Some(range_end.clone()),
            };
            match merged.last_mut() {
                Some(last) if last.end.as_ref().is_none_or(|last_end| key <= last_end) => {
                    last.end = last.end.take().zip(end).map(|(last_end, end)| last_end.max(end));
                }
                _ => merged.push(KeyRange { start: key.clone(), end }),
            }
        }
        KeyRanges(merged)
    }

    fn range_with(&self, key: &[u8]) -> Option<&KeyRange> {
        let index = self.0.partition_point(|range| range.start <= key).checked_sub(1)?;
        Some(&self.0[index]).filter(|range| range.end.as_ref().is_none_or(|end| key < &end[..]))
    }

    fn contain(&self, key: &[u8], range_end: &[u8]) -> bool {
        let Some(range) = self.range_with(key) else { return false };
        match (range_end, &range.end) {
            ([], _) | (_, None) => true,
            ([0], Some(_)) => false,
            (_, Some(end)) => range_end <= &end[..],
        }
    }

    /// Looks at only one key in each range, because a thousand Events share a lease, and each of their puts asks.
    fn contain_keys(&self, lease: &Lease) -> bool {
        let mut unchecked: &[u8] = b"";
        while let Some((key, ())) = lease.keys.range(unchecked, Bound::Unbounded).next() {
            let Some(range) = self.range_with(&key.to_bytes()) else { return false };
            let Some(end) = &range.end else { break };
            unchecked = end;
        }
        true
    }
}
