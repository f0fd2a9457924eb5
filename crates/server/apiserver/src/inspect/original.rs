//! Finds the settings of a cluster in its stored values, for a server that has no setting of its own.
//!
//! kube-apiserver and releases before 0.6 don't record their Kubernetes version. But an API server writes the default
//! ClusterRoles of its version at each start, and they differ between all versions. It never takes a rule away, so the roles
//! show the highest version that has run. The APIServices follow the server that has started last.

use super::decode_built_in;
use crate::background::rbac_policy::{Reconciliation, reconcile};
use pintle_catalog::catalog;
use pintle_catalog::feature_gates::{bootstrap, default_gates};
use pintle_config::{Config, FeatureGates, RuntimeConfig};
use pintle_meta::{EffectiveVersion, KubernetesVersion, Object, Value};
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

const API_SERVICES: &str = "apiregistration.k8s.io/apiservices";

/// What the stored values of a cluster say about its API servers. Encrypted values say nothing.
#[derive(Debug, Default)]
pub struct OriginalSettings {
    /// The ClusterRoles whose names begin with `system:`.
    roles: HashMap<String, Value>,
    /// The names of the APIServices, such as `v1.apps`.
    api_services: HashSet<String>,
    /// The value of `--service-cluster-ip-range`.
    pub service_ranges: Option<String>,
}

impl OriginalSettings {
    /// The keys that tell the version: the prefix of a resource, and the beginning of the names.
    pub const VERSION_KEYS: [(&str, &str); 2] = [("clusterroles", "system:"), (API_SERVICES, "")];

    /// Takes note of one value. `path` is its key without the storage prefix.
    pub fn add(&mut self, path: &[u8], stored: &[u8]) {
        if path.starts_with(b"clusterroles/system:")
            && let Some(role) = decode_built_in("clusterroles", stored)
        {
            self.roles.insert(role.name().to_owned(), role);
        }
        if let Some([b'/', name @ ..]) = path.strip_prefix(API_SERVICES.as_bytes()) {
            self.api_services.insert(String::from_utf8_lossy(name).into_owned());
        }
        if path == b"servicecidrs/kubernetes"
            && let Some(ranges) = decode_built_in("servicecidrs", stored)
        {
            self.service_ranges = Some(Vec::from_iter(ranges.texts_at(&["spec", "cidrs"])).join(","));
        }
    }

    /// The served version whose default roles the cluster has most completely, and the number of roles that fall short.
    /// An upgrade keeps the former rules, so the newest of equals counts. `None` without any roles.
    pub fn closest_version(&self) -> Option<(KubernetesVersion, usize)> {
        if self.roles.is_empty() {
            return None;
        }
        KubernetesVersion::served()
            .map(|version| (version, self.incomplete_roles(gates_of(version))))
            .min_by_key(|&(version, incomplete)| (incomplete, Reverse(version)))
    }

    /// Whether any default role could be read.
    pub fn has_roles(&self) -> bool {
        !self.roles.is_empty()
    }

    /// The version of the data, unless a server of the default version with this configuration could have been the last to
    /// run on it.
    pub fn other_than_default(&self, config: &Config) -> Option<KubernetesVersion> {
        let default = KubernetesVersion::DEFAULT;
        let mut newer = KubernetesVersion::served().filter(|version| *version > default);
        if let Some(version) = newer.find(|version| self.has_api_since(*version)) {
            return Some(version);
        }

        // A gate that is off takes rules away, so the roles of this very configuration count.
        let gates = Some(config.feature_gates).filter(|gates| gates.version() == default);
        let incomplete = self.incomplete_roles(gates.unwrap_or_else(|| gates_of(default)));
        // The flags may have turned off the APIs that would show a newer version.
        let may_hide_apis = config.runtime_config != RuntimeConfig::default();
        if incomplete == 0 && !may_hide_apis {
            return None;
        }

        let (closest, incomplete_in_closest) = self.closest_version()?;
        let is_older = closest < default && incomplete_in_closest < incomplete;
        let is_newer = closest > default && may_hide_apis;
        (is_older || is_newer).then_some(closest)
    }

    /// Whether an APIService names an API version that came with this Kubernetes version.
    fn has_api_since(&self, kubernetes: KubernetesVersion) -> bool {
        let api_services_of = |kubernetes: KubernetesVersion| {
            let mut names = HashSet::new();
            for resource in catalog().resources() {
                let versions =
                    resource.versions.iter().filter(|version| version.lifecycle.exists_in(kubernetes));
                names.extend(versions.map(|version| format!("{}.{}", version.name, resource.group)));
            }
            names
        };
        let earlier = api_services_of(kubernetes.previous());
        api_services_of(kubernetes).difference(&earlier).any(|name| self.api_services.contains(name))
    }

    fn incomplete_roles(&self, gates: FeatureGates) -> usize {
        let is_incomplete = |expected: &Value| {
            self.roles
                .get(expected.name())
                .is_none_or(|found| reconcile(found, expected) != Reconciliation::None)
        };
        default_roles(gates).filter(is_incomplete).count()
    }
}

fn gates_of(version: KubernetesVersion) -> FeatureGates {
    default_gates(EffectiveVersion::of(version))
}

fn default_roles(gates: FeatureGates) -> impl Iterator<Item = Value> {
    let defaults = bootstrap(gates).into_iter();
    let roles = defaults.filter(|default| default.resource == "clusterroles").map(|default| default.object);
    roles.filter(|role| role.name().starts_with("system:"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_handlers::test_config;

    fn with_roles_of(gates: FeatureGates) -> OriginalSettings {
        let roles = default_roles(gates).map(|role| (role.name().to_owned(), role)).collect();
        OriginalSettings { roles, ..OriginalSettings::default() }
    }

    #[test]
    fn gate_that_is_off_does_not_make_the_data_older() {
        let default = gates_of(KubernetesVersion::DEFAULT);
        let previous = gates_of(KubernetesVersion::DEFAULT.previous());
        let as_before = pintle_config::Gate::ALL.iter().filter(|gate| !previous.is_enabled(**gate));
        let feature_gates = as_before.fold(default, |gates, gate| gates.with(*gate, false));

        let settings = with_roles_of(feature_gates);
        assert_eq!(settings.other_than_default(&Config { feature_gates, ..test_config() }), None);
        assert_eq!(with_roles_of(previous).other_than_default(&test_config()), Some(previous.version()));
    }

    #[test]
    fn roles_of_a_newer_version_count_only_if_the_flags_may_hide_its_apis() {
        let settings = with_roles_of(gates_of(KubernetesVersion::NEWEST));
        let mut config = test_config();
        assert_eq!(
            settings.other_than_default(&config),
            None,
            "the cluster has gone back to the default version"
        );

        config.runtime_config.set("api/ga", false).unwrap();
        assert_eq!(settings.other_than_default(&config), Some(KubernetesVersion::NEWEST));
    }

    #[test]
    fn default_roles_tell_all_served_versions_apart() {
        for version in KubernetesVersion::served() {
            assert_eq!(with_roles_of(gates_of(version)).closest_version(), Some((version, 0)));
        }
    }
}
