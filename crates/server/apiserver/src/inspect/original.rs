//! Finds the settings of a cluster in its stored values, for a server that is to serve a copy of them.
//!
//! No key has the Kubernetes version. But an API server writes the default ClusterRoles of its version at each start, and
//! they differ between all versions.

use super::decode_object;
use crate::background::rbac_policy::{Reconciliation, reconcile};
use pintle_catalog::catalog;
use pintle_catalog::feature_gates::{bootstrap, default_gates};
use pintle_meta::{EffectiveVersion, KubernetesVersion, Object, Value};
use std::cmp::Reverse;
use std::collections::HashMap;

/// What the stored values of a cluster say about its API servers. Encrypted values say nothing.
#[derive(Debug, Default)]
pub struct OriginalSettings {
    /// The ClusterRoles whose names begin with `system:`.
    roles: HashMap<String, Value>,
    /// The value of `--service-cluster-ip-range`.
    pub service_ranges: Option<String>,
}

impl OriginalSettings {
    /// Takes note of one value. `path` is its key without the storage prefix.
    pub fn add(&mut self, path: &[u8], stored: &[u8]) {
        if path.starts_with(b"clusterroles/system:")
            && let Some(role) = decode("clusterroles", stored)
        {
            self.roles.insert(role.name().to_owned(), role);
        }
        if path == b"servicecidrs/kubernetes"
            && let Some(ranges) = decode("servicecidrs", stored)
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
            .map(|version| (version, self.incomplete_roles(version)))
            .min_by_key(|&(version, incomplete)| (incomplete, Reverse(version)))
    }

    fn incomplete_roles(&self, version: KubernetesVersion) -> usize {
        let is_incomplete = |expected: &Value| {
            self.roles
                .get(expected.name())
                .is_none_or(|found| reconcile(found, expected) != Reconciliation::None)
        };
        default_roles(version).filter(is_incomplete).count()
    }
}

fn default_roles(version: KubernetesVersion) -> impl Iterator<Item = Value> {
    let defaults = bootstrap(default_gates(EffectiveVersion::of(version))).into_iter();
    let roles = defaults.filter(|default| default.resource == "clusterroles").map(|default| default.object);
    roles.filter(|role| role.name().starts_with("system:"))
}

fn decode(plural: &str, stored: &[u8]) -> Option<Value> {
    let resource = catalog().resources().iter().find(|resource| resource.names.plural == plural)?;
    decode_object(resource, stored).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_roles_tell_all_served_versions_apart() {
        for version in KubernetesVersion::served() {
            let roles = default_roles(version).map(|role| (role.name().to_owned(), role)).collect();
            let settings = OriginalSettings { roles, service_ranges: None };
            assert_eq!(settings.closest_version(), Some((version, 0)));
        }
    }
}
