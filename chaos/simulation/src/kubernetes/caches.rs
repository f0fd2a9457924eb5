//! The last check of a run: each watch cache ends with exactly the objects that storage has. The workload can't
//! check that, because it does not see storage.

use super::control_plane::ControlPlane;
use super::probes::{Versions, listed_versions};
use super::settings::STORAGE_PREFIX;
use crate::simulation::SECOND;
use http::Method;
use pintle_wire::etcdserverpb::RangeRequest;
use serde_json::Value;
use std::sync::Arc;

/// Time after the last fault within which a cache must equal storage. It covers the time after which a cache
/// opens a stalled watch again.
const AGREE_WITHIN: u64 = 40 * SECOND;

/// A resource that the workload writes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Resource {
    path: &'static str,
    /// Below the storage prefix.
    key: &'static str,
}

pub(super) const CONFIG_MAPS: Resource = Resource { path: "/api/v1/configmaps", key: "configmaps" };
const RESOURCES: [Resource; 5] = [
    CONFIG_MAPS,
    Resource { path: "/api/v1/namespaces", key: "namespaces" },
    Resource { path: "/api/v1/resourcequotas", key: "resourcequotas" },
    Resource { path: "/api/v1/services", key: "services/specs" },
    Resource { path: "/apis/rbac.authorization.k8s.io/v1/rolebindings", key: "rolebindings" },
];

impl ControlPlane {
    pub(super) fn check_caches(&mut self) {
        let deadline = self.net.now() + AGREE_WITHIN;
        for server in 0..self.servers.len() {
            for resource in RESOURCES {
                // Controllers may still write.
                while let Err(difference) = self.compare_cache(server, resource) {
                    if self.has_violations() {
                        return;
                    }
                    if self.net.now() > deadline {
                        let address = self.servers[server].address;
                        let key = resource.key;
                        self.storage.violations.push(format!(
                            "the cache of API server {address} differs from storage in {key}: {difference}"
                        ));
                        return;
                    }
                    self.step_until(SECOND / 2, |_| false);
                }
            }
        }
    }

    /// Returns the first difference as the error.
    fn compare_cache(&mut self, server: usize, resource: Resource) -> Result<(), String> {
        let connection = Arc::clone(&self.clients.connections[server]);
        let target = format!("{}?resourceVersion=0", resource.path);
        let listing = async move { connection.call(Method::GET, &target, &Value::Null).await };
        let list = self.complete(AGREE_WITHIN, listing).ok_or("the list has not ended")??;

        let cached = listed_versions(&list);
        let stored = self.stored_versions(resource)?;
        if let Some(name) =
            cached.keys().chain(stored.keys()).find(|name| cached.get(*name) != stored.get(*name))
        {
            return Err(format!("{name} has version {:?}, not {:?}", cached.get(name), stored.get(name)));
        }
        Ok(())
    }

    /// Reads from a member, without its API.
    pub(super) fn stored_versions(&self, resource: Resource) -> Result<Versions, String> {
        let prefix = format!("{STORAGE_PREFIX}{}/", resource.key);
        let request = RangeRequest {
            key: prefix.clone().into(),
            range_end: format!("{STORAGE_PREFIX}{}0", resource.key).into(),
            keys_only: true,
            ..RangeRequest::default()
        };
        let node = self.newest_node().ok_or("no storage member runs")?;
        let found = node.store().range(&request).map_err(|error| error.to_string())?;

        let name = |key: &[u8]| String::from_utf8_lossy(&key[prefix.len()..]).into_owned();
        Ok(found.kvs.iter().map(|kv| (name(&kv.key), kv.mod_revision.to_string())).collect())
    }
}
