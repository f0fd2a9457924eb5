//! Commit: one transaction, which succeeds only if the object has not changed since it was read. A new object also needs
//! [its namespace](super::namespace). The transaction charges the quotas that count the object, unless they are in
//! [another storage cluster](quota).
//!
//! An error of a commit means that nothing was stored. Each failure after which the object is or may be
//! stored is [`CommitOutcome::Unconfirmed`].

pub(crate) mod author;
mod custom;
mod quota;
mod stored;

pub(crate) use stored::{Stored, as_read_back, to_stored};

use super::allocator::{self, Allocation, Outcome};
use super::live::{self, LiveObject, Refreshed};
use super::namespace::NamespaceCondition;
use super::validating_admission::{AdmissionPermit, Admitted};
use crate::request::write::context::{WriteContext, trace};
use author::Author;
use bytes::Bytes;
use pintle_admission::{EncodedQuota, QuotaReservation, is_about_terminating_namespace};
use pintle_meta::{Object, ResourceVersion, Status};
use pintle_resources::{cache_status, storage_status};
use pintle_storage::trace::{STAGE, shorten};
use pintle_storage::{
    Compare, Error as StorageError, Op, Result as StorageResult, Revision, Txn, TxnResponse, with_urgency,
};
use std::ops::ControlFlow;

/// What the request allows a commit to do.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CommitOptions {
    /// Store nothing.
    pub(crate) dry_run: bool,
    /// Store an object that is too large without its managed fields.
    pub(crate) may_drop_managed_fields: bool,
}

/// Outcome of a commit.
pub(crate) enum CommitOutcome<T> {
    Done(T),
    /// Another write was faster. The object as it is now, if it exists.
    Conflict(Option<LiveObject>),
    /// The write is or may be stored, but the request fails with this server error. Another attempt could
    /// apply it twice, or report a conflict with itself.
    Unconfirmed(Status),
}

impl<T> CommitOutcome<T> {
    /// Outcome of a failure after the write was stored. Clients take 4xx to mean that nothing has changed,
    /// and client-go repeats a request by itself after `Retry-After`, so the response has neither.
    pub(crate) fn failed_after_store(status: Status) -> CommitOutcome<T> {
        let has_retry_after = status.details.as_ref().is_some_and(|details| details.retry_after_seconds > 0);
        if status.code < 500 || has_retry_after {
            return CommitOutcome::Unconfirmed(Status::internal(status.message));
        }
        CommitOutcome::Unconfirmed(status)
    }

    pub(crate) fn map<U>(self, change: impl FnOnce(T) -> U) -> CommitOutcome<U> {
        match self {
            CommitOutcome::Done(done) => CommitOutcome::Done(change(done)),
            CommitOutcome::Conflict(now) => CommitOutcome::Conflict(now),
            CommitOutcome::Unconfirmed(status) => CommitOutcome::Unconfirmed(status),
        }
    }
}

/// Stores a new object.
pub(crate) async fn create(
    ctx: &WriteContext,
    name: &str,
    admitted: Admitted,
    allocation: &mut Allocation,
    options: CommitOptions,
) -> Result<CommitOutcome<LiveObject>, Status> {
    live::reserve_before_storage(ctx, name)?;
    let sent_version = ResourceVersion::parse(admitted.object.resource_version());
    let stored = to_stored(ctx, admitted, None).await?;

    if options.dry_run {
        // Nothing gives it a version, so it keeps the one that it was sent with.
        let revision = match sent_version {
            Ok(ResourceVersion::At(revision)) => Revision::new(revision),
            _ => Revision::ZERO,
        };
        return match live::get_stored(ctx, name).await? {
            Some(live) => Ok(CommitOutcome::Conflict(Some(live))),
            None => Ok(CommitOutcome::Done(stored.into_live(ctx, revision).await?)),
        };
    }

    put(ctx, None, name, stored, allocation, options).await
}

/// Replaces the live object, and returns the new one.
pub(crate) async fn update(
    ctx: &WriteContext,
    name: &str,
    stored: Stored,
    live: &LiveObject,
    allocation: &mut Allocation,
    options: CommitOptions,
) -> Result<CommitOutcome<LiveObject>, Status> {
    if options.dry_run {
        return Ok(CommitOutcome::Done(stored.into_live(ctx, live.revision).await?));
    }
    put(ctx, Some(live), name, stored, allocation, options).await
}

/// Outcome of a write that changes nothing: the live object, unless storage has a newer one.
pub(crate) async fn skip(
    ctx: &WriteContext,
    name: &str,
    live: &LiveObject,
) -> Result<CommitOutcome<LiveObject>, Status> {
    Ok(match live::refresh(ctx, name, live.version()).await? {
        Refreshed::Current => CommitOutcome::Done(live.clone()),
        Refreshed::Changed(now) => CommitOutcome::Conflict(Some(now)),
        Refreshed::Deleted => CommitOutcome::Conflict(None),
    })
}

/// Reserves quota, stores the object, and returns it as the client sees it.
async fn put(
    ctx: &WriteContext,
    live: Option<&LiveObject>,
    name: &str,
    mut stored: Stored,
    allocation: &mut Allocation,
    options: CommitOptions,
) -> Result<CommitOutcome<LiveObject>, Status> {
    ctx.check_audited()?;

    // A create has read nothing, and the resource may lack the record that would fail its transaction.
    ctx.view().check_reachable().map_err(cache_status)?;

    let charge = stored.charge.take();
    let expected = live.map(|live| live.revision);
    let author =
        live.map_or_else(|| Author::of_write(ctx), |live| Author::of_update(ctx, &live.object, &stored));
    let namespace = if live.is_none() { NamespaceCondition::of(ctx, name)? } else { None };
    let key = ctx.key(name);
    let mut put =
        Put { ctx, name, key, expected, namespace, author, stored: &mut stored, allocation, options };
    let outcome = match &charge {
        None => put.store(None).await,
        Some(charge) if charge.quotas().cluster() == ctx.view().cluster() => match charge.reserve().await {
            Ok(reservation) => put.store(Some(reservation)).await,
            Err(status) => Err(status),
        },
        // Boxed, so that other writes don't reserve memory for it.
        Some(charge) => Box::pin(quota::store_after_quotas(&mut put, charge)).await,
    };
    if charge.is_some() && !outcome.as_ref().is_err_and(is_about_terminating_namespace) {
        trace::charged(ctx, outcome.as_ref().err());
    }

    let revision = match outcome? {
        CommitOutcome::Done(revision) => revision,
        CommitOutcome::Conflict(now) => return Ok(CommitOutcome::Conflict(now)),
        CommitOutcome::Unconfirmed(status) => return Ok(CommitOutcome::Unconfirmed(status)),
    };

    // The object is stored: nothing below may return an error.
    settle(ctx, revision).await;
    // Quotas share the object until here, and the response would have to copy it to edit it.
    drop(charge);
    Ok(match stored.into_live(ctx, revision).await {
        Ok(written) => CommitOutcome::Done(written),
        Err(status) => CommitOutcome::failed_after_store(status),
    })
}

/// Conditional write of one object to storage.
struct Put<'a> {
    ctx: &'a WriteContext,
    name: &'a str,
    key: Bytes,
    /// Revision that the object must still have; `None` if it must not exist.
    expected: Option<Revision>,
    /// `None` for an update.
    namespace: Option<NamespaceCondition<'a>>,
    author: Author,
    stored: &'a mut Stored,
    allocation: &'a mut Allocation,
    options: CommitOptions,
}

impl Put<'_> {
    /// Stores the object and its quotas, and returns their revision. A transaction is only repeated if
    /// storage has reported that the one before it changed nothing.
    async fn store(
        &mut self,
        mut reservation: Option<QuotaReservation<'_>>,
    ) -> Result<CommitOutcome<Revision>, Status> {
        // Policies and webhooks see the new usage of quotas, so it is only encoded again if it has changed.
        let mut still_valid = None;
        loop {
            let quotas = match (still_valid.take(), &reservation) {
                (Some(quotas), _) => quotas,
                (None, Some(reservation)) => quota::encode(self.ctx, reservation).await?,
                (None, None) => Vec::new(),
            };
            let txn = self.transaction(reservation.as_ref(), &quotas);

            match self.try_store(&txn).await? {
                ControlFlow::Continue(revision) => {
                    let quotas_have_changed = self.refresh_conditions(reservation.as_mut(), revision).await?;
                    if !quotas_have_changed {
                        still_valid = Some(quotas);
                    }
                }
                ControlFlow::Break(outcome) => {
                    if let CommitOutcome::Done(revision) = &outcome
                        && let Some(reservation) = reservation
                    {
                        reservation.committed(*revision, quotas);
                    }
                    return Ok(outcome);
                }
            }
        }
    }

    /// Runs `txn` with the write of the object. Continues with the revision of storage if the object is as
    /// expected, and another condition has failed.
    async fn try_store(
        &mut self,
        txn: &Txn,
    ) -> Result<ControlFlow<CommitOutcome<Revision>, Revision>, Status> {
        if let Some(namespace) = &self.namespace
            && namespace.needs_read()
        {
            Box::pin(namespace.check()).await?;
        }

        let mut result = self.send(txn).await;
        if self.options.may_drop_managed_fields && matches!(result, Err(StorageError::TooLarge)) {
            *self.stored = self.stored.without_managed_fields(self.ctx)?;
            result = self.send(txn).await;
        }
        let response = match result {
            Ok(response) => response,
            Err(error) => return storage_failure(&error).map(ControlFlow::Break),
        };

        let revision = response.revision;
        if response.succeeded {
            return Ok(ControlFlow::Break(CommitOutcome::Done(revision)));
        }

        let now = conflicting_object(self.ctx, response).await?;
        if now.as_ref().map(|now| now.revision) != self.expected {
            return Ok(ControlFlow::Break(CommitOutcome::Conflict(now)));
        }
        Ok(ControlFlow::Continue(revision))
    }

    /// The transaction without the write of the object: all conditions, and the writes of `quotas`.
    fn transaction(&self, reservation: Option<&QuotaReservation<'_>>, quotas: &[EncodedQuota]) -> Txn {
        let ctx = self.ctx;
        let mut txn = Txn::new();
        custom::add_conditions(ctx, &mut txn);
        txn.compares.extend_from_slice(&ctx.conditions);
        if let Some(compare) = self.namespace.as_ref().and_then(NamespaceCondition::compare) {
            txn.compares.push(compare);
        }

        if let Some(reservation) = reservation {
            quota::add_writes(&mut txn, reservation, quotas);
        }

        let expected = self.expected.unwrap_or(Revision::ZERO);
        txn.when(Compare::unchanged(self.key.clone(), expected))
    }

    /// Sends `txn` with the write of the object.
    async fn send(&mut self, txn: &Txn) -> StorageResult<TxnResponse> {
        let span = if self.expected.is_none() { "Create etcd3" } else { "GuaranteedUpdate etcd3" };
        let request = put_bytes(self.ctx, txn, &self.key, self.stored.bytes.clone(), self.author);
        run(self.ctx, span, &self.key, self.allocation, request).await
    }

    /// Prepares the next transaction after one has failed at `revision` although the object is as expected.
    /// So the namespace, a quota, a condition of the caller or the CRD has changed. Admission need not run again
    /// for that. Returns whether `reservation` has other quotas now.
    ///
    /// # Errors
    /// 409 for a condition of the caller; those of [`NamespaceCondition::refresh`], [`QuotaReservation::recharge`]
    /// and [`custom::refresh_conditions`].
    async fn refresh_conditions(
        &mut self,
        reservation: Option<&mut QuotaReservation<'_>>,
        revision: Revision,
    ) -> Result<bool, Status> {
        // First, because the quotas may be those of a later namespace.
        if let Some(namespace) = &mut self.namespace {
            let was_edited = Box::pin(namespace.refresh(revision)).await?;
            if was_edited {
                return Ok(false);
            }
        }

        if let Some(reservation) = reservation {
            let quotas_have_changed = Box::pin(reservation.recharge(revision)).await?;
            if quotas_have_changed {
                return Ok(true);
            }
        }

        if !self.ctx.conditions.is_empty() {
            let why = "an object that the write depends on has changed";
            return Err(Status::conflict(&self.ctx.group_resource(), self.name, why));
        }

        Box::pin(custom::refresh_conditions(self.ctx)).await?;
        Ok(false)
    }
}

/// Runs `txn` with a write of this value. If objects of the resource expire, it gets a storage lease.
async fn put_bytes(
    ctx: &WriteContext,
    txn: &Txn,
    key: &Bytes,
    value: Bytes,
    author: Author,
) -> StorageResult<TxnResponse> {
    let storage = ctx.view().storage();
    let put = |value, lease| {
        let put = Op::Put { key: key.clone(), value, lease };
        author::txn(ctx, txn.clone().then(put).otherwise(Op::get(key.clone())), author)
    };
    if !ctx.endpoint.resource.flags.expires {
        return put(value, None).await;
    }

    let leases = &ctx.server.storage.shared_leases;
    let lease = leases.get(storage).await?;
    let result = put(value.clone(), lease).await;
    if let Some(lease) = lease
        && matches!(result, Err(StorageError::LeaseNotFound))
    {
        // Revoked by an operator, or expired because storage did not respond for so long.
        leases.forget(lease);
        let new_lease = leases.get(storage).await?;
        return put(value, new_lease).await;
    }
    result
}

/// Runs a transaction for the object with this key, as a stage with a span. Its outcome decides what
/// `allocation` releases.
async fn run(
    ctx: &WriteContext,
    name: &'static str,
    key: &Bytes,
    allocation: &mut Allocation,
    request: impl Future<Output = StorageResult<TxnResponse>>,
) -> StorageResult<TxnResponse> {
    let span = tracing::info_span!(
        target: STAGE,
        "storage",
        otel.name = name,
        key = shorten(&String::from_utf8_lossy(key)),
        group = ctx.endpoint.group_resource().group.as_str(),
        resource = ctx.endpoint.group_resource().resource.as_str(),
    );

    // It stays unknown if the request is cancelled while it waits for storage.
    allocation.record(Outcome::Unknown);
    let result = ctx.stages.run_in("storage", span, with_urgency(ctx.urgency, request)).await;
    allocation.record(match &result {
        Ok(response) if response.succeeded => Outcome::Stored,
        Err(error) if error.may_have_applied() => Outcome::Unknown,
        Ok(_) | Err(_) => Outcome::NotStored,
    });
    result
}

/// Outcome of a transaction that has failed with `error`.
fn storage_failure<T>(error: &StorageError) -> Result<CommitOutcome<T>, Status> {
    let status = storage_status(error);
    if error.may_have_applied() { Ok(CommitOutcome::Unconfirmed(status)) } else { Err(status) }
}

/// Deletes the live object.
pub(crate) async fn delete(
    ctx: &WriteContext,
    name: &str,
    live: &LiveObject,
    _permit: AdmissionPermit,
) -> Result<CommitOutcome<Revision>, Status> {
    ctx.check_audited()?;

    let key = ctx.key(name);
    let txn = Txn::new()
        .when(Compare::unchanged(key.clone(), live.revision))
        .then(Op::delete(key.clone()))
        .otherwise(Op::get(key.clone()));

    // Nothing is allocated, but an unknown outcome may leak what the object has.
    let mut allocation = Allocation::of(ctx, &live.object);
    let request = author::txn(ctx, txn, Author::of_write(ctx));
    let response = match run(ctx, "Delete etcd3", &key, &mut allocation, request).await {
        Ok(response) => response,
        Err(error) => return storage_failure(&error),
    };

    if response.succeeded {
        settle(ctx, response.revision).await;
        allocator::release_deleted(ctx, &live.object).await;
        return Ok(CommitOutcome::Done(response.revision));
    }
    Ok(CommitOutcome::Conflict(conflicting_object(ctx, response).await?))
}

/// Makes the write visible to later requests of the same client: to admission and authorization, which read
/// the watch cache.
async fn settle(ctx: &WriteContext, revision: Revision) {
    ctx.server.monitoring.commits.committed(ctx.view().cluster(), revision);
    ctx.server.apis.crds.wrote(&ctx.endpoint.resource, revision);
    ctx.server.access.admission.wrote(&ctx.endpoint.resource, revision);
    if !ctx.is_loopback() {
        ctx.server.access.rbac.wrote(&ctx.endpoint.resource, revision).await;
    }
}

/// The object that made a transaction fail.
async fn conflicting_object(ctx: &WriteContext, response: TxnResponse) -> Result<Option<LiveObject>, Status> {
    let range = response.responses.into_iter().find_map(pintle_storage::OpResponse::into_range);
    let kv = range.and_then(|range| range.kvs.into_iter().next());
    match kv {
        Some(kv) => live::from_storage(ctx, &kv).await.map(Some),
        None => Ok(None),
    }
}

#[cfg(test)]
mod tests;
