//! The namespace of a new object. Authorization and admission judge a create by one namespace, and a slow body, a slow
//! webhook or a stale cache can delay it beyond the end of that namespace. So the request looks its namespace up once,
//! and the commit stores the object only while that very namespace is active.
//!
//! Without the plugin NamespaceLifecycle, objects need no namespace, and nothing here applies.

use crate::request::write::context::WriteContext;
use bytes::Bytes;
use futures_util::FutureExt;
use pintle_admission::{missing_namespace, terminating_namespace};
use pintle_meta::Status;
use pintle_resources::cache_status;
use pintle_storage::{Compare, Relation, Revision, Target};
use pintle_watchcache::{CachedView, Entry, Freshness};
use std::sync::Arc;

/// Transactions that one create may lose to edits of its namespace. Without a limit, a client that keeps editing the
/// labels could stop all creates.
const EDITS_MAX: u32 = 4;

/// The namespace that a request has found under the name in its URL.
#[derive(Clone, Debug)]
pub(crate) enum TargetNamespace {
    Active(Arc<Entry>),
    Terminating,
    Missing,
}

impl TargetNamespace {
    fn of(entry: Option<Arc<Entry>>) -> TargetNamespace {
        match entry {
            Some(entry) if entry.is_terminating() => TargetNamespace::Terminating,
            Some(entry) => TargetNamespace::Active(entry),
            None => TargetNamespace::Missing,
        }
    }

    /// The namespace, if the object `name` can be created in it.
    fn require_active(self, ctx: &WriteContext, name: &str) -> Result<Arc<Entry>, Status> {
        let forbid = |why: &str| Status::forbidden(&ctx.group_resource(), name, why);
        match self {
            TargetNamespace::Active(entry) => Ok(entry),
            TargetNamespace::Terminating => Err(terminating_namespace(&ctx.namespace, forbid)),
            TargetNamespace::Missing => Err(missing_namespace(&ctx.namespace)),
        }
    }
}

/// [`look_up`] for a request that was just authorized, and may create an object. Its client decides when the body ends.
pub(crate) async fn look_up_before_body(ctx: &WriteContext) -> Result<(), Status> {
    // The request may be about to create its namespace.
    if ctx.server.access.admission.provisions_namespaces() {
        return Ok(());
    }
    look_up(ctx).await
}

/// Records the namespace in the context, unless the request has done that before. It rejects nothing: admission does
/// that in its order, and the request may turn out to be an update.
///
/// # Errors
/// Those of the watch cache and of storage.
pub(crate) async fn look_up(ctx: &WriteContext) -> Result<(), Status> {
    let Some(namespaces) = ctx.server.access.admission.required_namespaces() else { return Ok(()) };
    if ctx.namespace.is_empty() || ctx.target_namespace.get().is_some() {
        return Ok(());
    }

    let key = namespaces.key(None, &ctx.namespace);
    let mut found = TargetNamespace::of(namespaces.get_cached(&key).entry);
    // The commit notices a namespace that only seems active. The opposite error would reject the request.
    if !matches!(found, TargetNamespace::Active(_)) {
        let latest = Box::pin(namespaces.get(&key, Freshness::Latest)).await;
        found = TargetNamespace::of(latest.map_err(cache_status)?.entry);
    }

    ctx.target_namespace.get_or_init(|| found);
    Ok(())
}

/// Condition of the commit of a new object: the namespace that the request has looked up is still active.
///
/// Storage can't compare a field, so the transaction requires the namespace to be unchanged. Where that is impossible,
/// the namespace is read just before the write. Namespace controllers wait 5 s for such a write.
pub(crate) struct NamespaceCondition<'a> {
    ctx: &'a WriteContext,
    /// Name of the new object.
    name: &'a str,
    namespaces: &'a CachedView,
    /// The namespace when it was last known to be active.
    entry: Arc<Entry>,
    /// Transactions that have failed because it was edited.
    edits: u32,
}

impl<'a> NamespaceCondition<'a> {
    /// `None` if the object needs no namespace.
    ///
    /// # Errors
    /// 403 if the request has found its namespace terminating, and 404 if it has found none.
    pub(crate) fn of(ctx: &'a WriteContext, name: &'a str) -> Result<Option<NamespaceCondition<'a>>, Status> {
        let Some(target) = ctx.target_namespace.get() else { return Ok(None) };
        let Some(namespaces) = ctx.server.access.admission.required_namespaces() else { return Ok(None) };

        let entry = target.clone().require_active(ctx, name)?;
        Ok(Some(NamespaceCondition { ctx, name, namespaces, entry, edits: 0 }))
    }

    /// As much of the condition as the transaction can check.
    pub(crate) fn compare(&self) -> Option<Compare> {
        if !self.is_in_same_cluster() {
            return None;
        }

        let target = if self.needs_read() {
            Target::CreateRevision(self.entry.create_revision())
        } else {
            Target::ModRevision(self.entry.mod_revision())
        };
        Some(Compare::new(Bytes::copy_from_slice(self.entry.key()), Relation::Equal, target))
    }

    /// Whether [`check`](Self::check) has to precede each transaction.
    pub(crate) fn needs_read(&self) -> bool {
        !self.is_in_same_cluster() || self.edits == EDITS_MAX
    }

    /// Checks the condition by a consistent read, and returns the namespace.
    ///
    /// # Errors
    /// 403 if the namespace is terminating, 404 if it is gone or another one has its name; errors of storage.
    pub(crate) async fn check(&self) -> Result<Arc<Entry>, Status> {
        let reading = self.namespaces.get(self.entry.key(), Freshness::Latest);
        let latest = self.ctx.stages.run("storage", reading).await.map_err(cache_status)?;
        self.require_same(latest.entry)
    }

    /// Prepares the next transaction after one has failed at `revision`. Returns whether an edit of the namespace was
    /// a cause.
    ///
    /// # Errors
    /// As for [`check`](Self::check).
    pub(crate) async fn refresh(&mut self, revision: Revision) -> Result<bool, Status> {
        if self.needs_read() {
            return Ok(false);
        }

        // The cache mostly has the change already. That saves a read while other writes wait for this one's quotas.
        let cached = self.namespaces.get(self.entry.key(), Freshness::NotOlderThan(revision)).now_or_never();
        let current = match cached {
            Some(Ok(cached)) => self.require_same(cached.entry)?,
            Some(Err(_)) | None => self.check().await?,
        };
        if current.mod_revision() == self.entry.mod_revision() {
            return Ok(false);
        }

        self.entry = current;
        self.edits += 1;
        Ok(true)
    }

    /// A namespace that was created at another revision has another UID.
    fn require_same(&self, current: Option<Arc<Entry>>) -> Result<Arc<Entry>, Status> {
        let same = current.filter(|current| current.create_revision() == self.entry.create_revision());
        TargetNamespace::of(same).require_active(self.ctx, self.name)
    }

    fn is_in_same_cluster(&self) -> bool {
        self.namespaces.cluster() == self.ctx.view().cluster()
    }
}
