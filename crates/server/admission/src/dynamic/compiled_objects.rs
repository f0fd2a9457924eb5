//! The compiled objects of one resource of configurations, such as the validating policies.
//!
//! An object that can't be decoded or decrypted keeps its last readable version, as it does in the informer of a running
//! kube-apiserver. Where that version is unknown, the update fails, because the object may concern any request.

use pintle_meta::{Status, Str, Value};
use pintle_resources::{CachedResource, cache_status};
use pintle_storage::{KeyRange, Revision};
use pintle_watchcache::{Entry, Freshness, ListRequest};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What was made of each object of a resource.
#[derive(Debug)]
pub(super) struct CompiledObjects<T> {
    pub(super) by_name: BTreeMap<Str, CompiledObject<T>>,
    /// Revision of the list of the objects; `None` before the first one, and for manifests.
    listed_at: Option<Revision>,
    /// Whether the current version of an object could not be read.
    pub(super) has_unreadable: bool,
}

#[derive(Debug)]
pub(super) struct CompiledObject<T> {
    /// Revision of the version that was compiled; zero for an object in a manifest.
    pub(super) revision: Revision,
    pub(super) value: Arc<T>,
}

impl<T> Default for CompiledObjects<T> {
    fn default() -> CompiledObjects<T> {
        CompiledObjects { by_name: BTreeMap::new(), listed_at: None, has_unreadable: false }
    }
}

impl<T> Clone for CompiledObject<T> {
    fn clone(&self) -> CompiledObject<T> {
        CompiledObject { revision: self.revision, value: Arc::clone(&self.value) }
    }
}

impl<T> CompiledObjects<T> {
    /// The objects of `resource`, not older than `written`. Only those are compiled that are new or have changed.
    pub(super) async fn updated(
        &self,
        resource: &CachedResource,
        written: Revision,
        make: impl Fn(&Value) -> T,
    ) -> Result<CompiledObjects<T>, Status> {
        let listed = match resource.list_with_unreadable(Freshness::NotOlderThan(written)).await {
            Ok(listed) => listed,
            // This read goes to storage if the watch cache is behind.
            Err(_) => resource.list_with_unreadable(Freshness::Latest).await?,
        };

        // Each readiness probe repeats a first update that has failed. So it fails before it compiles anything.
        if self.listed_at.is_none() {
            for entry in listed.iter() {
                resource.decode(entry)?;
            }
        }

        let compile = |entry: &Entry| match self.by_name.get(entry.name()) {
            Some(unchanged) if unchanged.revision == entry.mod_revision() => Ok(unchanged.clone()),
            _ => {
                let value = Arc::new(make(&resource.decode(entry)?));
                Ok(CompiledObject { revision: entry.mod_revision(), value })
            }
        };

        let mut updated =
            CompiledObjects { listed_at: Some(listed.revision()), ..CompiledObjects::default() };
        for entry in listed.iter() {
            let compiled = match compile(entry) {
                Ok(compiled) => Some(compiled),
                Err(status) => {
                    updated.has_unreadable = true;
                    self.last_readable(resource, entry, status, &compile).await?
                }
            };
            if let Some(compiled) = compiled {
                updated.by_name.insert(entry.name().into(), compiled);
            }
        }
        Ok(updated)
    }

    /// The last version before `unreadable` that can be read; `None` if the object has had none since it was created.
    ///
    /// The version that was compiled last is not enough: only requests cause updates, so the object may have changed
    /// between the last update and its damage.
    async fn last_readable(
        &self,
        resource: &CachedResource,
        unreadable: &Arc<Entry>,
        status: Status,
        compile: impl Fn(&Entry) -> Result<CompiledObject<T>, Status>,
    ) -> Result<Option<CompiledObject<T>>, Status> {
        // Before the first list, the server may lack the key of a version that all other servers can read.
        let Some(listed_at) = self.listed_at else { return Err(status) };

        let mut version = Arc::clone(unreadable);
        let last_readable = loop {
            if version.mod_revision() <= listed_at {
                break self.by_name.get(version.name()).cloned();
            }

            let previous = match previous_version(resource, &version).await {
                Ok(Some(previous)) => previous,
                Ok(None) => break None,
                Err(failure) => {
                    return Err(Status::internal(format!("{status}; its previous version: {failure}")));
                }
            };
            match compile(&previous) {
                Ok(compiled) => break Some(compiled),
                Err(_) => version = previous,
            }
        };

        if unreadable.mod_revision() > listed_at {
            tracing::warn!(
                resource = %resource.resource().names.plural, name = unreadable.name(), %status,
                "admission configuration can't be read; keeping its last readable version, if any; after a restart, \
                 the server is not ready until it is repaired or deleted"
            );
        }
        Ok(last_readable)
    }
}

/// The version that `entry` has replaced; `None` if it has created the object.
async fn previous_version(resource: &CachedResource, entry: &Entry) -> Result<Option<Arc<Entry>>, Status> {
    if entry.mod_revision() == entry.create_revision() {
        return Ok(None);
    }

    let before = Revision::new(entry.mod_revision().get() - 1);
    let request = ListRequest::new(KeyRange::key(entry.key().to_vec()), Freshness::Exact(before));
    let found = resource.view().snapshot(&request).await.map_err(cache_status)?;
    Ok(found.get(entry.key()).cloned())
}
