//! Metrics of the watch cache's lists from storage, which Kubernetes has since 1.37.

use ::metrics::{Label, counter, histogram};
use pintle_catalog::catalog;
use pintle_meta::GroupResource;
use pintle_storage::is_custom_prefix;
use pintle_watchcache::{StorageList, StorageObserver};

/// Records each list under the group and name of its resource.
#[derive(Debug)]
pub(super) struct ListMetrics {
    /// Prefix of all keys, with a trailing slash.
    pub(super) storage_prefix: String,
}

impl ListMetrics {
    /// `None` for keys that are no objects of a resource, such as the bitmap of node ports.
    fn resource(&self, key_prefix: &[u8]) -> Option<GroupResource> {
        let prefix =
            str::from_utf8(key_prefix).ok()?.strip_prefix(&self.storage_prefix)?.strip_suffix('/')?;

        // The Events of two groups have the same keys. They count for the core group.
        let built_in = catalog()
            .resources()
            .iter()
            .filter(|resource| resource.storage.as_ref().is_some_and(|storage| storage.prefix == prefix))
            .map(|resource| resource.group_resource())
            .min_by_key(|name| !name.group.is_empty());
        if built_in.is_some() || !is_custom_prefix(prefix) {
            return built_in;
        }

        let (group, plural) = prefix.split_once('/')?;
        Some(GroupResource::new(group, plural))
    }
}

impl StorageObserver for ListMetrics {
    fn observe(&self, prefix: &[u8], list: StorageList) {
        let Some(name) = self.resource(prefix) else { return };
        let mut labels = vec![
            Label::new("group", name.group.to_string()),
            Label::new("resource", name.resource.to_string()),
        ];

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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_prefix_names_the_resource() {
        let metrics = ListMetrics { storage_prefix: "/registry/".to_owned() };
        let name = |prefix: &str| metrics.resource(prefix.as_bytes()).map(|name| name.to_string());

        assert_eq!(name("/registry/minions/").unwrap(), "nodes");
        assert_eq!(name("/registry/events/").unwrap(), "events");
        assert_eq!(name("/registry/deployments/").unwrap(), "deployments.apps");
        assert_eq!(name("/registry/example.com/widgets/").unwrap(), "widgets.example.com");
        assert_eq!(name("/registry/ranges/"), None);
        assert_eq!(name("/registry/"), None);
    }
}
