//! APIServices of the built-in API versions. They follow the flags of the server that has started last.
//!
//! Upstream: autoregister.autoRegisterController, app.apiVersionPriorities

use super::{BootstrapObject, is_temporary};
use pintle_handlers::{Server, loopback};
use pintle_meta::{Object, Status, Value};
use pintle_resources::{API_REGISTRATION_GROUP, CachedResource, ServedResources};
use pintle_watchcache::Freshness;
use std::sync::Arc;
use std::time::Duration;

const PLURAL: &str = "apiservices";
/// Label of the objects that API servers manage.
const MANAGED: &str = "kube-aggregator.kubernetes.io/automanaged";
/// Its value for built-in versions.
const ON_START: &str = "onstart";

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Group with versions that are off by default.
struct Priorities {
    group: &'static str,
    group_priority: i64,
    version_priorities: &'static [(&'static str, i64)],
}

/// The catalog has only the APIServices of the versions that are on by default.
const PRIORITIES: [Priorities; 9] = [
    Priorities {
        group: "certificates.k8s.io",
        group_priority: 17300,
        version_priorities: &[("v1beta1", 9), ("v1alpha1", 1)],
    },
    Priorities { group: "networking.k8s.io", group_priority: 17200, version_priorities: &[("v1beta1", 9)] },
    Priorities { group: "storage.k8s.io", group_priority: 16800, version_priorities: &[("v1beta1", 9)] },
    Priorities {
        group: "admissionregistration.k8s.io",
        group_priority: 16700,
        version_priorities: &[("v1beta1", 12), ("v1alpha1", 9)],
    },
    Priorities { group: "scheduling.k8s.io", group_priority: 16600, version_priorities: &[("v1alpha2", 2)] },
    Priorities {
        group: "coordination.k8s.io",
        group_priority: 16500,
        version_priorities: &[("v1beta1", 13), ("v1alpha2", 12)],
    },
    Priorities {
        group: "resource.k8s.io",
        group_priority: 16200,
        version_priorities: &[("v1beta2", 15), ("v1beta1", 9), ("v1alpha3", 1)],
    },
    Priorities {
        group: "internal.apiserver.k8s.io",
        group_priority: 16000,
        version_priorities: &[("v1alpha1", 9)],
    },
    Priorities {
        group: "storagemigration.k8s.io",
        group_priority: 15800,
        version_priorities: &[("v1", 15), ("v1beta1", 9)],
    },
];

/// APIServices of the versions that the default Kubernetes version does not serve by default.
pub(super) fn of_other_versions() -> Vec<BootstrapObject> {
    let mut all = Vec::new();
    for Priorities { group, group_priority, version_priorities } in PRIORITIES {
        for &(version, version_priority) in version_priorities {
            let labels = Value::from([(MANAGED, ON_START.into())]);
            let metadata = Value::from([("name", format!("{version}.{group}").into()), ("labels", labels)]);
            let spec = Value::from([
                ("group", group.into()),
                ("version", version.into()),
                ("groupPriorityMinimum", group_priority.into()),
                ("versionPriority", version_priority.into()),
            ]);

            let object = Value::from([("metadata", metadata), ("spec", spec)]);
            all.push(BootstrapObject {
                group: API_REGISTRATION_GROUP.into(),
                resource: PLURAL.into(),
                object,
            });
        }
    }
    all
}

/// Whether the built-in version that an APIService names is served.
pub(super) fn is_served(api_service: &Value, served: &ServedResources) -> bool {
    let group = served.group(api_service.text_at(&["spec", "group"]));
    let version = group.and_then(|group| group.version(api_service.text_at(&["spec", "version"])));
    version.is_some_and(|version| !version.is_custom())
}

/// Deletes the APIServices of built-in versions that are off, and restores the specifications of the others.
/// Retries while storage fails.
pub(super) async fn sync_stored(server: &Arc<Server>, wanted: &[BootstrapObject]) {
    while let Err(status) = sync_all(server, wanted).await {
        tracing::warn!(%status, "sync of the APIServices of built-in versions failed; retrying");
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

async fn sync_all(server: &Arc<Server>, wanted: &[BootstrapObject]) -> Result<(), Status> {
    let cached = CachedResource::new(&server.storage.cache, API_REGISTRATION_GROUP, PLURAL);
    let entries: Vec<_> = cached.list_with_unreadable(Freshness::Any).await?.iter().cloned().collect();

    for entry in entries {
        let name = entry.name();
        let stored = match cached.decode(&entry) {
            Ok(stored) => stored,
            Err(status) => {
                tracing::error!(name, %status, "APIService decoding failed; skipping it");
                continue;
            }
        };

        let wanted = wanted.iter().find(|wanted| wanted.resource == PLURAL && wanted.object.name() == name);
        match sync(server, stored, wanted.map(|wanted| &wanted.object)).await {
            Ok(()) => {}
            // Another server or the user was faster.
            Err(status) if matches!(status.code, 404 | 409) => {}
            Err(status) if is_temporary(&status) => return Err(status),
            Err(status) => tracing::error!(name, %status, "change of an APIService rejected; skipping it"),
        }

        // Requests share this thread, and each group of custom resources has an APIService.
        tokio::task::coop::consume_budget().await;
    }
    Ok(())
}

/// An object without the label belongs to the user, and one with another value to the CRD controller, unless
/// its version is a built-in one now.
async fn sync(server: &Arc<Server>, mut stored: Value, wanted: Option<&Value>) -> Result<(), Status> {
    let endpoint =
        server.served().preferred(API_REGISTRATION_GROUP, PLURAL).ok_or_else(Status::no_such_path)?;

    let label = stored.text_at(&["metadata", "labels", MANAGED]);
    let is_built_in = label == ON_START;
    let is_managed = is_built_in || label == "true";

    match wanted {
        None if is_built_in => {
            tracing::info!(name = stored.name(), "deleting the APIService of a version that is not served");
            loopback::delete(server, &endpoint, &stored).await
        }
        Some(wanted) if is_managed && stored["spec"] != wanted["spec"] => {
            if let Some(spec) = stored.entry_at(&["spec"]) {
                *spec = wanted["spec"].clone();
            }
            loopback::update(server, &endpoint, stored).await?;
            Ok(())
        }
        None | Some(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::bootstraps;
    use super::*;
    use pintle_catalog::catalog;
    use pintle_meta::value::parse;
    use pintle_storage::memory::Memory;
    use pintle_storage::{KeyRange, Op, RangeRequest, Storage, Txn};
    use serde_json::json;
    use std::collections::BTreeSet;

    const PREFIX: &str = "/registry/apiregistration.k8s.io/apiservices/";

    #[test]
    fn each_version_that_is_off_by_default_has_an_api_service() {
        let versions = catalog().resources().iter().flat_map(|resource| &resource.versions);
        let names = |is_served: bool| -> BTreeSet<String> {
            let selected = versions.clone().filter(|version| version.served == is_served);
            selected.map(|version| format!("{}.{}", version.name, version.kind.group)).collect()
        };
        let wanted = &names(false) - &names(true);

        let names: BTreeSet<String> =
            of_other_versions().iter().map(|service| service.object.name().to_owned()).collect();
        assert_eq!(names, wanted);
    }

    #[tokio::test]
    async fn start_changes_only_the_managed_api_services() {
        let memory = Arc::new(Memory::new());
        store(&memory, "v1beta1", "storage.k8s.io", ON_START).await;
        store(&memory, "v1beta1", "networking.k8s.io", "").await;
        store(&memory, "v1", "example.com", "true").await;
        store(&memory, "v1", "apps", ON_START).await;
        store(&memory, "v1", "batch", "").await;

        assert!(bootstraps(&memory, u64::MAX).await);

        assert_eq!(priority(&memory, "v1beta1.storage.k8s.io").await, None);
        assert_eq!(priority(&memory, "v1.apps").await, Some(15));
        for unchanged in ["v1beta1.networking.k8s.io", "v1.example.com", "v1.batch"] {
            assert_eq!(priority(&memory, unchanged).await, Some(1), "{unchanged}");
        }
    }

    /// Stores an APIService with the priority 1, and with this value of the label [`MANAGED`].
    async fn store(memory: &Memory, version: &str, group: &str, label: &str) {
        let name = format!("{version}.{group}");
        let object = json!({
            "kind": "APIService", "apiVersion": "apiregistration.k8s.io/v1",
            "metadata": {"name": name, "uid": group, "labels": {MANAGED: label}},
            "spec": {"group": group, "version": version, "groupPriorityMinimum": 1, "versionPriority": 1},
        });
        let put = Op::put(format!("{PREFIX}{name}"), object.to_string());
        memory.txn(Txn { success: vec![put], ..Txn::default() }).await.unwrap();
    }

    async fn priority(memory: &Memory, name: &str) -> Option<i64> {
        let found =
            memory.range(RangeRequest::new(KeyRange::prefix(format!("{PREFIX}{name}")))).await.unwrap();

        let object = parse(found.kvs.first()?.bytes().unwrap()).unwrap();
        object["spec"]["versionPriority"].as_int()
    }
}
