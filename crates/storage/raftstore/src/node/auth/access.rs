//! The permissions and limits of clients.
//!
//! A [`Node`] acts either for the member itself, which may do everything, or for one user. The gRPC services only have
//! nodes of the second kind. So a call that forgets to identify its client is anonymous, and gets no key.

use crate::key_index::Span;
use crate::node::requests::propose::AppliedCommand;
use crate::node::tenants::ClientCertificate;
use crate::node::{Node, Result};
use crate::state_machine::auth::{AuthError, Permissions, Rights};
use crate::state_machine::{State, operations};
use bytes::Bytes;
use pintle_storage::{Error, Revision};
use pintle_wire::etcdserverpb::TxnRequest;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::pintle::command::AuthChange;
use pintle_wire::pintle::command::auth_change::Change;
use pintle_wire::pintle::command::command::Command;
use pintle_wire::pintle::tenants::Tenant;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

/// Maximum number of compares and operations in a transaction, with nested ones. etcd limits only each of its lists.
const OPERATIONS_MAX: usize = 512;
/// Time for which a write keeps its turn after its client has cancelled it.
const CANCELLED_TURN: Duration = Duration::from_secs(1);

type Verdict = std::result::Result<(), AuthError>;

impl Node {
    /// Returns a node whose requests have the rights of `user`. The empty name stands for an anonymous client.
    pub fn for_user(&self, user: Arc<str>) -> Node {
        let account = self.store().with_state(|state| self.inner.accounts.open(&state.rights, &user));
        Node { user: Some(user), account, certificate: None, ..self.clone() }
    }

    /// Returns a node for the user of a certificate. While the name belongs to another tenant, it has no rights.
    pub(crate) fn for_certificate(&self, certificate: Arc<ClientCertificate>) -> Node {
        let account = self.store().with_state(|state| {
            // The clients of a former tenant must not take the turns of the present one.
            let payer = if state.is_foreign(&certificate) { &Arc::default() } else { &certificate.name };
            self.inner.accounts.open(&state.rights, payer)
        });
        Node {
            user: Some(Arc::clone(&certificate.name)),
            account,
            certificate: Some(certificate),
            ..self.clone()
        }
    }

    /// Returns a node that has no rights while authentication is enabled, and uses nobody's account.
    pub(crate) fn without_rights(self) -> Node {
        Node { user: Some(Arc::default()), account: None, certificate: None, ..self }
    }

    /// The users, roles and tenants that this member has applied.
    pub fn rights(&self) -> Arc<Rights> {
        self.store().with_state(|state| Arc::clone(&state.rights))
    }

    /// Checks the client's user against the state that this member has applied.
    pub(crate) fn check(&self, check: impl FnOnce(&State, &str) -> Verdict) -> Result<()> {
        let Some(user) = &self.user else { return Ok(()) };
        let verdict = self.store().with_state(|state| {
            let is_closed =
                self.account.as_ref().is_some_and(|account| state.has_key(account.closed_key.clone()));
            let is_foreign =
                self.certificate.as_ref().is_some_and(|certificate| state.is_foreign(certificate));
            if is_closed || is_foreign { Err(AuthError::PermissionDenied) } else { check(state, user) }
        });
        Ok(verdict?)
    }

    /// Like [`check`](Self::check), but denies a request only by the current rights. A follower may not have applied
    /// a permission that the leader has just granted.
    pub(crate) async fn authorize(&self, check: impl Fn(&State, &str) -> Verdict) -> Result<()> {
        if self.check(&check).is_ok() {
            return Ok(());
        }

        let _turn = self.take_turn(0).await?;
        Box::pin(self.linearize()).await?;
        self.check(&check)
    }

    /// Checks that the client may read a range at `revision`, which is 0 for the current one. A reader must call this
    /// after it has read: the member may have applied a revocation and then further writes in the meantime.
    pub(crate) fn check_read(&self, key: &Bytes, range_end: &Bytes, revision: i64) -> Result<()> {
        self.check(|state, user| state.check(user, |held| held.may_read(key, range_end)))?;
        self.check_open(|closed| closed.overlaps(&Span::of(key, range_end)))?;
        self.check_revision(key, range_end, revision)
    }

    /// Denies a transaction that names a key of a closed tenant, in any branch.
    pub(in crate::node) fn check_txn_open(&self, txn: &TxnRequest) -> Result<()> {
        self.check_open(|closed| names_key_in(txn, closed))
    }

    /// Denies the use of a lease that has keys of a closed tenant.
    pub(in crate::node) fn check_lease_open(&self, id: i64) -> Result<()> {
        let Some(lease) = self.store().lease(id) else { return Ok(()) };
        self.check_open(|closed| lease.attached().iter().any(|key| closed.contains(key)))
    }

    /// Denies a client without the role `root` if its call `uses` the keys of a closed tenant.
    fn check_open(&self, uses: impl Fn(&Span) -> bool) -> Result<()> {
        if self.account.is_none() {
            return Ok(());
        }
        self.check(|state, user| state.check(user, |_| !state.closed_ranges().iter().any(uses)))
    }

    /// Rejects a transaction that reads below the oldest revision of a tenant, in any branch.
    pub(in crate::node) fn check_revisions(&self, txn: &TxnRequest) -> Result<()> {
        txn.success.iter().chain(&txn.failure).try_for_each(|operation| match &operation.request {
            Some(Request::RequestRange(range)) => {
                self.check_revision(&range.key, &range.range_end, range.revision)
            }
            Some(Request::RequestTxn(nested)) => self.check_revisions(nested),
            _ => Ok(()),
        })
    }

    /// The revision below which the client sees nothing of a range. It is 0 for a client that may do everything.
    pub(crate) fn oldest_revision(&self, key: &Bytes, range_end: &Bytes) -> u64 {
        let (Some(_), Some(user)) = (&self.account, &self.user) else { return 0 };
        self.store().with_state(|state| match state.rights.restrictions(user) {
            Ok(Some(_)) => state.oldest_revision(key, range_end),
            // An unknown user is denied, and must not learn the revision from another error.
            Ok(None) | Err(_) => 0,
        })
    }

    fn check_revision(&self, key: &Bytes, range_end: &Bytes, revision: i64) -> Result<()> {
        if revision <= 0 {
            return Ok(());
        }
        let oldest = self.oldest_revision(key, range_end);
        if revision.cast_unsigned() < oldest {
            return Err(Error::Compacted { revision: Revision::new(oldest.max(self.compacted())) }.into());
        }
        Ok(())
    }

    /// Rejects a transaction with more operations than a client without the role `root` may send.
    pub(in crate::node) fn check_operation_count(&self, txn: &TxnRequest) -> Result<()> {
        if self.account.is_some() && operations(txn) > OPERATIONS_MAX {
            Err(Error::TooManyOps.into())
        } else {
            Ok(())
        }
    }

    /// Calls `read` if the client is a tenant.
    pub(in crate::node) fn with_tenant<T>(&self, read: impl FnOnce(&Tenant) -> T) -> Option<T> {
        self.account.as_ref()?;
        let user = self.user.as_ref()?;
        self.store()
            .with_state(|state| state.rights.restrictions(user).ok()?.and_then(Permissions::tenant).map(read))
    }

    /// Proposes a command of the client. Its permissions are checked when it is applied. They are also checked here,
    /// so that a client without any can't fill the log.
    pub(in crate::node) async fn propose(&self, command: Command) -> Result<AppliedCommand> {
        let mut user = self.user.as_deref();
        if let Command::LeaseGrant(grant) = &command
            && self.with_tenant(|_| ()).is_some()
        {
            self.authorize(|state, user| {
                state.check(user, |held| held.owns_lease_id(&state.rights, grant.id))
            })
            .await?;
            self.inner.check_not_cut_off().await?;
            // In the tenant's name, it would fall under the fixed limit of the state machine. It gives access to no key.
            user = None;
        } else {
            self.authorize(|state, user| state.check_command(user, &command)).await?;
        }

        let mut turn = WriteTurn { node: self, permit: None };
        if let Some(account) = &self.account {
            let bytes = command.encoded_len();
            let mut bytes_read = 0;
            if let Command::Txn(txn) = &command {
                bytes_read = self.stored_bytes_read(txn)?;
                self.wait_for_history(txn).await?;
            }
            let permit = self.take_turn(bytes + bytes_read).await?;

            // The tenant may have been closed during the wait, and other writes may have filled it.
            self.check(|_, _| Ok(()))?;
            match &command {
                Command::Txn(txn) => {
                    self.check_txn_open(txn)?;
                    self.check_size(txn)?;
                }
                Command::LeaseGrant(grant) => self.check_lease_count(grant.ttl)?,
                Command::LeaseRevoke(revoke) => self.check_lease_open(revoke.id)?,
                _ => {}
            }
            account.written_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
            turn.permit = permit;
        }

        let applied = self.inner.propose(command, user).await;
        drop(turn.permit.take());
        applied
    }

    /// Changes a user, a role or a tenant. The first change raises the cluster version.
    ///
    /// # Errors
    /// [`NodeError`](crate::node::NodeError).
    pub async fn change_rights(&self, change: Change) -> Result<()> {
        if self.store().cluster_version() < Rights::CLUSTER_VERSION {
            self.linearize().await?;
            self.check(|state, user| state.rights.check_root(user))?;

            // A change that fails or does nothing must not rule out a downgrade.
            let rights = self.rights();
            if rights.changed(change.clone())? == *rights {
                return Ok(());
            }
            self.inner.raise_version_for_rights().await?;
        }

        let applied = self.propose(Command::AuthChange(AuthChange { change: Some(change) })).await?;
        self.inner.command_response(applied).map(drop)
    }
}

fn names_key_in(txn: &TxnRequest, keys: &Span) -> bool {
    let overlaps = |key, range_end| keys.overlaps(&Span::of(key, range_end));
    let mut requests = txn.success.iter().chain(&txn.failure).flat_map(|operation| &operation.request);
    txn.compare.iter().any(|compare| overlaps(&compare.key, &compare.range_end))
        || requests.any(|request| match request {
            Request::RequestRange(range) => overlaps(&range.key, &range.range_end),
            Request::RequestPut(put) => keys.contains(&put.key),
            Request::RequestDeleteRange(delete) => overlaps(&delete.key, &delete.range_end),
            Request::RequestTxn(nested) => names_key_in(nested, keys),
        })
}

/// The turn of a write. A cancelled write is still replicated, so its turn does not end at once. Otherwise a client
/// could have any number of writes in the log by cancelling each.
struct WriteTurn<'a> {
    node: &'a Node,
    permit: Option<OwnedSemaphorePermit>,
}

impl Drop for WriteTurn<'_> {
    fn drop(&mut self) {
        if let Some(permit) = self.permit.take() {
            self.node.run(async move {
                tokio::time::sleep(CANCELLED_TURN).await;
                drop(permit);
            });
        }
    }
}
