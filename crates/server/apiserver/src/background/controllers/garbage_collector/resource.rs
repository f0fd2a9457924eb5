//! Reads and writes of the garbage collector, for objects in storage and for those of extension servers.

use super::super::extensions;
use super::super::lister::{Key, Lister};
use super::VERBS;
use pintle_handlers::ControllerClient;
use pintle_meta::{GroupVersionKind, Object, Status, Value};
use pintle_resources::ExtensionClient;
use pintle_storage::ClusterRevision;
use pintle_watchcache::Freshness;

/// Client for the objects of one resource. It writes in the preferred version.
pub(super) struct ResourceClient<'a> {
    client: ControllerClient<'a>,
    source: Source,
}

enum Source {
    Stored(Lister),
    Extension(ExtensionClient),
}

/// An object, with the revisions that the graph must have seen before its dependents are known.
pub(super) struct FoundObject {
    pub(super) object: Value,
    /// Revision of its last change, or a later one.
    pub(super) changed_at: ClusterRevision,
    /// Revision at which it was read, or a later one.
    pub(super) read_at: ClusterRevision,
}

impl<'a> ResourceClient<'a> {
    /// `None` if the resource of the key is not served.
    pub(super) fn find(client: ControllerClient<'a>, key: &Key) -> Option<ResourceClient<'a>> {
        let is_of_key = |candidate: &ExtensionClient| {
            key.group == candidate.extension.group && key.plural == candidate.resource.plural()
        };

        let source = match Lister::find(client.server, &key.group, &key.plural) {
            Some(lister) => Source::Stored(lister),
            None => Source::Extension(extensions::watched(client, VERBS).into_iter().find(is_of_key)?),
        };
        Some(ResourceClient { client, source })
    }

    pub(super) fn kind(&self) -> GroupVersionKind {
        match &self.source {
            Source::Stored(lister) => lister.preferred(self.client.server).version().kind.clone(),
            Source::Extension(extension) => extension.kind(),
        }
    }

    /// `freshness` is for objects in storage; the others are always read from their server.
    pub(super) async fn get(
        &self,
        namespace: &str,
        name: &str,
        freshness: Freshness,
    ) -> Result<Option<FoundObject>, Status> {
        match &self.source {
            Source::Stored(lister) => {
                let lookup = lister.lookup(namespace, name, freshness).await?;
                let Some(entry) = lookup.entry else { return Ok(None) };

                let changed_at = ClusterRevision::new(lister.view.cluster(), entry.mod_revision());
                Ok(Some(FoundObject { object: lister.decode(&entry)?, changed_at, read_at: lookup.revision }))
            }
            Source::Extension(extension) => {
                let Some(object) = extension.get(namespace, name).await? else { return Ok(None) };

                // Its resourceVersion says nothing about our storage, so any consistent read gives the
                // revision.
                let namespaces = Lister::built_in(self.client.server, "", "namespaces");
                let revision = namespaces.lookup("", "default", Freshness::Latest).await?.revision;
                Ok(Some(FoundObject { object, changed_at: revision, read_at: revision }))
            }
        }
    }

    /// Changes the owner references or finalizers of the object with the name and UID of `object`, if it
    /// exists.
    pub(super) async fn change(&self, object: &Value, change: impl FnOnce(&mut Value)) -> Result<(), Status> {
        let extension = match &self.source {
            Source::Stored(lister) => {
                return self.client.change(&lister.preferred(self.client.server), object, change).await;
            }
            Source::Extension(extension) => extension,
        };

        let mut changed = object.clone();
        change(&mut changed);
        if changed == *object {
            return Ok(());
        }

        // The UID and resourceVersion are preconditions.
        let fields = ["finalizers", "ownerReferences", "resourceVersion", "uid"];
        let metadata = Value::from(fields.map(|field| (field, changed["metadata"][field].clone())));
        let patch = Value::from([("metadata", metadata)]);
        ignore_absent(extension.patch(object.namespace(), object.name(), &patch).await)
    }

    /// Deletes an object if it exists. Its UID and resourceVersion, if it has them, are preconditions.
    pub(super) async fn delete(&self, object: &Value, propagation: &str) -> Result<(), Status> {
        match &self.source {
            Source::Stored(lister) => {
                self.client.delete(&lister.preferred(self.client.server), object, Some(propagation)).await
            }
            Source::Extension(extension) => {
                let options = ControllerClient::delete_options(object, Some(propagation));
                ignore_absent(extension.delete(object.namespace(), Some(object.name()), &options).await)
            }
        }
    }
}

fn ignore_absent(outcome: Result<(), Status>) -> Result<(), Status> {
    match outcome {
        Err(status) if status.code != 404 => Err(status),
        Ok(()) | Err(_) => Ok(()),
    }
}
