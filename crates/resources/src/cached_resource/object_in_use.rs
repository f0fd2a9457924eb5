//! Object on whose existence something cached depends.

use super::CachedResource;
use futures_util::FutureExt;
use pintle_storage::Revision;
use pintle_watchcache::{Freshness, ResourceView};

/// Object that existed at some time. One that was created later with the same name is another.
#[derive(Clone, Debug)]
pub struct ObjectInUse {
    view: ResourceView,
    key: Vec<u8>,
    created: Revision,
}

impl ObjectInUse {
    /// Whether the watch cache still has the object. False also while the cache is loading.
    pub fn exists(&self) -> bool {
        created(&self.view, &self.key) == Some(self.created)
    }
}

impl PartialEq for ObjectInUse {
    fn eq(&self, other: &ObjectInUse) -> bool {
        self.key == other.key && self.created == other.created
    }
}

impl Eq for ObjectInUse {}

impl CachedResource {
    /// The object with this name, if the watch cache has it.
    pub fn in_use(&self, namespace: &str, name: &str) -> Option<ObjectInUse> {
        let key = self.key(namespace, name);
        let created = created(&self.view, &key)?;
        Some(ObjectInUse { view: self.view.clone(), key, created })
    }
}

fn created(view: &ResourceView, key: &[u8]) -> Option<Revision> {
    let found = view.get(key, Freshness::Any).now_or_never()?.ok()?;
    found.entry.map(|entry| entry.create_revision())
}
