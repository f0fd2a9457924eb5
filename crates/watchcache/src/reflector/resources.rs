//! Resources of a reflector, found by key.

use std::collections::HashMap;
use std::sync::Arc;

use foldhash::fast::FixedState;

use crate::resource::ResourceCache;

/// Resources of a reflector by key prefix.
#[derive(Debug)]
pub(crate) struct ResourcesByPrefix {
    /// Length of the storage prefix.
    base: usize,
    resources: HashMap<Box<[u8]>, Arc<ResourceCache>, FixedState>,
    /// Keys of no registered resource.
    unregistered: Arc<ResourceCache>,
}

impl ResourcesByPrefix {
    pub(crate) fn new(base: usize, unregistered: Arc<ResourceCache>) -> ResourcesByPrefix {
        ResourcesByPrefix { base, resources: HashMap::default(), unregistered }
    }

    /// The registered resource with the key's first two segments as its prefix, or else the first one; otherwise the
    /// unregistered keys.
    pub(crate) fn for_key(&self, key: &[u8]) -> &Arc<ResourceCache> {
        let mut slashes = (self.base..key.len()).filter(|&index| key[index] == b'/');
        let by_one_segment = slashes.next().and_then(|index| self.resources.get(&key[..=index]));
        let by_two_segments = slashes.next().and_then(|index| self.resources.get(&key[..=index]));
        by_two_segments.or(by_one_segment).unwrap_or(&self.unregistered)
    }

    pub(crate) fn get(&self, prefix: &[u8]) -> Option<&Arc<ResourceCache>> {
        self.resources.get(prefix)
    }

    pub(crate) fn add(&mut self, resource: Arc<ResourceCache>) {
        self.resources.insert(resource.prefix.clone(), resource);
    }

    /// Removes an empty resource, and its history with it.
    pub(crate) fn remove(&mut self, prefix: &[u8]) {
        if let Some(removed) = self.resources.remove(prefix) {
            self.unregistered.note_removal(&removed);
        }
    }

    /// Like [`remove`](Self::remove), for all registered resources that are unused.
    pub(crate) fn remove_if(&mut self, is_unused: impl Fn(&Arc<ResourceCache>) -> bool) {
        for (_, removed) in self.resources.extract_if(|_, resource| is_unused(resource)) {
            self.unregistered.note_removal(&removed);
        }
    }

    pub(crate) fn unregistered(&self) -> &Arc<ResourceCache> {
        &self.unregistered
    }

    /// All resources, the unregistered keys last.
    pub(crate) fn each(&self) -> impl Iterator<Item = &Arc<ResourceCache>> {
        self.resources.values().chain([&self.unregistered])
    }
}
