//! Built-in resources as one server has them: copies of those in the catalog, with the versions that its
//! Kubernetes version has and its flags turn on.

use super::{Group, ResourceEndpoint};
use pintle_catalog::{Catalog, catalog_of, server_resource};
use pintle_config::{FeatureGates, RuntimeConfig};
use pintle_meta::Str;
use pintle_schema::Resource;
use std::sync::Arc;

/// Built-in resources and groups. They never change.
#[derive(Debug)]
pub(super) struct BuiltIn {
    /// Resources with at least one served version.
    pub(super) resources: Arc<[Arc<Resource>]>,
    /// Their groups, in the order of discovery.
    pub(super) groups: Vec<Arc<Group>>,
    /// Stable resources that are turned off in all versions, or that the Kubernetes version lacks. They have the
    /// versions that are served by default, so that a write of the server keeps the managed fields of those.
    disabled: Vec<ResourceEndpoint>,
}

impl BuiltIn {
    pub(super) fn new(runtime_config: &RuntimeConfig, gates: FeatureGates) -> BuiltIn {
        let catalog = catalog_of(gates.version());
        let mut resources = Vec::new();
        let mut disabled = Vec::new();

        for original in catalog.resources() {
            let default = server_resource(original, gates);
            let configured = with_served_versions(default.clone(), runtime_config, gates);

            if configured.versions.iter().any(|version| version.served) {
                resources.push(Arc::new(configured));
            } else if let Some(at) = default.versions.iter().position(|version| version.served) {
                disabled.push(ResourceEndpoint::new(Arc::new(default), at));
            } else {
                log_missing_gate(original, runtime_config, gates);
            }
        }

        BuiltIn { groups: groups(catalog, &resources), resources: resources.into(), disabled }
    }

    /// Stable resource that is turned off in all versions.
    pub(super) fn disabled(&self, group: &str, plural: &str) -> Option<&ResourceEndpoint> {
        self.disabled
            .iter()
            .find(|endpoint| endpoint.resource.group == group && endpoint.resource.names.plural == plural)
    }
}

fn with_served_versions(
    mut resource: Resource,
    runtime_config: &RuntimeConfig,
    gates: FeatureGates,
) -> Resource {
    for version in &mut resource.versions {
        version.served = runtime_config.serves(gates, &resource.group, &version.name, &resource.names.plural);
    }
    resource
}

/// Explains why a resource is not served although one of its versions is on. This is no warning, because
/// `api/all` and whole versions are turned on for their other resources.
fn log_missing_gate(resource: &Resource, runtime_config: &RuntimeConfig, gates: FeatureGates) {
    let plural = &resource.names.plural;
    let is_enabled = !runtime_config.selected(resource, gates.version()).is_empty();

    if is_enabled && let Some(gate) = RuntimeConfig::required_gate(&resource.group, plural) {
        let resource = resource.group_resource();
        tracing::info!(%resource, ?gate, "resource is not served, because its feature gate is off");
    }
}

/// Groups of `resources`. Those that are not served by default come last, by name, which is the order of
/// their priorities.
fn groups(catalog: &Catalog, resources: &[Arc<Resource>]) -> Vec<Arc<Group>> {
    let mut names: Vec<&Str> = catalog.groups().iter().map(|(name, _)| name).collect();
    for resource in resources {
        if !names.contains(&&resource.group) {
            names.push(&resource.group);
        }
    }

    let group =
        |name: &Str| Group::new(name.clone(), resources.iter().filter(|resource| resource.group == *name));
    names.into_iter().filter_map(group).map(Arc::new).collect()
}

#[cfg(test)]
mod tests {
    use crate::ServedResources;
    use pintle_config::{FeatureGates, Gate, RuntimeConfig};
    use pintle_meta::GroupVersionKind;
    use pintle_schema::managed_fields::Versions;
    use std::time::UNIX_EPOCH;

    fn served(keys: &[(&str, bool)], gates: FeatureGates) -> ServedResources {
        let mut runtime_config = RuntimeConfig::default();
        for (key, is_enabled) in keys {
            runtime_config.set(key, *is_enabled).unwrap();
        }
        ServedResources::new(&runtime_config, gates, UNIX_EPOCH)
    }

    fn versions<'a>(served: &'a ServedResources, group: &str) -> Vec<&'a str> {
        served.group(group).unwrap().versions.iter().map(|version| version.version.as_str()).collect()
    }

    #[test]
    fn groups_and_versions_are_in_the_order_of_their_priorities() {
        let gates = FeatureGates::default()
            .with(Gate::ClusterTrustBundle, true)
            .with(Gate::StorageVersionMigrator, true);
        let served = served(&[("api/all", true)], gates);

        let groups: Vec<&str> = served.groups().map(|group| group.name.as_str()).collect();
        let last = ["flowcontrol.apiserver.k8s.io", "internal.apiserver.k8s.io", "storagemigration.k8s.io"];
        assert!(groups.ends_with(&last), "{groups:?}");

        assert_eq!(versions(&served, "resource.k8s.io"), ["v1", "v1beta2", "v1beta1", "v1alpha3"]);
        assert_eq!(versions(&served, "certificates.k8s.io"), ["v1", "v1beta1", "v1alpha1"]);
        assert_eq!(versions(&served, "autoscaling"), ["v2", "v1"]);
        // Both resources of v1alpha2 need a gate.
        assert_eq!(versions(&served, "scheduling.k8s.io"), ["v1"]);
    }

    #[test]
    fn only_the_server_finds_a_stable_resource_that_is_off() {
        let served = served(&[("batch/v1", false)], FeatureGates::default());

        assert!(served.group("batch").is_none());
        assert!(served.of_kind(&GroupVersionKind::new("batch", "v1", "Job")).is_none());
        assert!(!served.is_served("batch", "jobs"));

        let jobs = served.preferred("batch", "jobs").unwrap();
        assert!(jobs.resource.schema("batch/v1").is_some());
        assert!(served.preferred("coordination.k8s.io", "leasecandidates").is_none());
    }

    #[test]
    fn managed_fields_know_only_served_versions() {
        let keys = [("resource.k8s.io/v1", false), ("resource.k8s.io/v1beta1", true)];
        let served = served(&keys, FeatureGates::default());

        let claims = served.preferred("resource.k8s.io", "resourceclaims").unwrap();
        assert_eq!(claims.version().name, "v1beta1");
        assert!(claims.resource.schema("resource.k8s.io/v1beta1").is_some());
        assert!(claims.resource.schema("resource.k8s.io/v1").is_none());
    }
}
