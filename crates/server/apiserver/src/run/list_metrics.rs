//! Metrics of the watch cache's lists from storage, and of the waits of its readers.

use crate::background::storage_metrics::stored_built_in;
use ::metrics::{Histogram, Label, counter, histogram};
use pintle_meta::GroupResource;
use pintle_storage::is_custom_prefix;
use pintle_watchcache::{StorageList, StorageObserver};
use std::collections::HashMap;
use std::sync::OnceLock;
use std::time::Duration;

/// Records each list under the group and name of its resource.
#[derive(Debug)]
pub(super) struct ListMetrics {
    /// Prefix of all keys, with a trailing slash.
    storage_prefix: String,
    /// Whether the server has the metrics of lists that came with Kubernetes 1.37.
    measures_lists: bool,
    /// By the prefix of their keys.
    built_in: HashMap<String, BuiltIn>,
}

/// A resource whose series never end, so that it can keep a handle.
#[derive(Debug)]
struct BuiltIn {
    name: GroupResource,
    read_waits: OnceLock<Histogram>,
}

impl ListMetrics {
    pub(super) fn new(storage_prefix: String, measures_lists: bool) -> ListMetrics {
        let built_in = stored_built_in().filter_map(|resource| {
            let entry = BuiltIn { name: resource.group_resource(), read_waits: OnceLock::new() };
            Some((resource.storage.as_ref()?.prefix.to_string(), entry))
        });
        ListMetrics { storage_prefix, measures_lists, built_in: built_in.collect() }
    }

    fn resource_prefix<'a>(&self, key_prefix: &'a [u8]) -> Option<&'a str> {
        str::from_utf8(key_prefix).ok()?.strip_prefix(&self.storage_prefix)?.strip_suffix('/')
    }

    /// `None` for keys that are no objects of a resource, such as the bitmap of node ports.
    fn resource(&self, key_prefix: &[u8]) -> Option<GroupResource> {
        let prefix = self.resource_prefix(key_prefix)?;
        if let Some(built_in) = self.built_in.get(prefix) {
            return Some(built_in.name.clone());
        }

        let (group, plural) = prefix.split_once('/').filter(|_| is_custom_prefix(prefix))?;
        Some(GroupResource::new(group, plural))
    }
}

fn labels(name: &GroupResource) -> Vec<Label> {
    vec![Label::new("group", name.group.to_string()), Label::new("resource", name.resource.to_string())]
}

impl StorageObserver for ListMetrics {
    fn observe(&self, prefix: &[u8], list: StorageList) {
        let Some(name) = self.resource(prefix) else { return };
        if let StorageList::Loaded(_) = list {
            counter!("apiserver_watch_cache_initializations_total", labels(&name)).increment(1);
        }
        if !self.measures_lists {
            return;
        }

        let mut labels = labels(&name);
        match list {
            StorageList::Loaded(duration) => {
                histogram!("apiserver_watch_cache_initialization_duration_seconds", labels).record(duration);
            }
            StorageList::LoadFailed => {
                counter!("apiserver_watch_cache_initialization_errors_total", labels).increment(1);
            }
            StorageList::Read(duration) => {
                // The label says whether etcd's RangeStream was used, which this server never calls.
                labels.push(Label::from_static_parts("streamed", "false"));
                histogram!("apiserver_storage_list_duration_seconds", labels).record(duration);
            }
        }
    }

    fn observe_wait(&self, prefix: &[u8], wait: Duration) {
        let series =
            |name: &GroupResource| histogram!("apiserver_watch_cache_read_wait_seconds", labels(name));

        if let Some(built_in) = self.resource_prefix(prefix).and_then(|prefix| self.built_in.get(prefix)) {
            built_in.read_waits.get_or_init(|| series(&built_in.name)).record(wait);
        } else if let Some(name) = self.resource(prefix) {
            series(&name).record(wait);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_prefix_names_the_resource() {
        let metrics = ListMetrics::new("/registry/".to_owned(), true);
        let name = |prefix: &str| metrics.resource(prefix.as_bytes()).map(|name| name.to_string());

        assert_eq!(name("/registry/minions/").unwrap(), "nodes");
        assert_eq!(name("/registry/events/").unwrap(), "events");
        assert_eq!(name("/registry/deployments/").unwrap(), "deployments.apps");
        assert_eq!(name("/registry/example.com/widgets/").unwrap(), "widgets.example.com");
        assert_eq!(name("/registry/ranges/"), None);
        assert_eq!(name("/registry/"), None);
    }
}
