//! Which keys an entry of `--etcd-servers-overrides` puts into its storage cluster.
//!
//! Upstream: storage.DefaultStorageFactory.NewConfig

use super::{MASTER_LEASES, PEER_LEASES, RANGES};
use crate::catalog;
use pintle_meta::names;
use std::collections::BTreeMap;
use std::fmt;

/// Prefixes of the keys that each running API server renews, and that expire within seconds.
pub const SERVER_KEY_PREFIXES: [&str; 2] = [MASTER_LEASES, PEER_LEASES];

const RBAC: &str = "rbac.authorization.k8s.io";

/// Resource name that stands for a whole API group.
const ALL_RESOURCES: &str = "*";

/// API groups whose entries have no effect. Events are stored as those of the core group. kube-apiserver
/// keeps the other two in the main cluster.
const IGNORED_GROUPS: [&str; 3] = ["events.k8s.io", "apiextensions.k8s.io", "apiregistration.k8s.io"];

/// Prefix of keys that belong to no resource.
struct OtherPrefix {
    prefix: &'static str,
    /// Resource of the core group whose entry applies to it.
    resource: &'static str,
}

const OTHER_PREFIXES: [OtherPrefix; 3] = [
    OtherPrefix { prefix: RANGES, resource: "services" },
    OtherPrefix { prefix: MASTER_LEASES, resource: "apiServerIPInfo" },
    OtherPrefix { prefix: PEER_LEASES, resource: "apiServerPeerIPInfo" },
];

/// The part of an entry before `#`: `/events`, `coordination.k8s.io/leases`, `apps/*`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OverriddenResource {
    group: String,
    resource: String,
}

/// Entries that put the RBAC resources into different clusters. Their changes must be applied in one order:
/// otherwise a user who was removed from a binding could get the rules that its role gained later.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("roles and role bindings must be in one storage cluster: use {RBAC}/* instead of single resources")]
pub struct SplitRbacError;

impl OverriddenResource {
    /// Parses `group/resource`. The core group is empty.
    pub fn parse(text: &str) -> Option<OverriddenResource> {
        let (group, resource) = text.split_once('/')?;
        if resource.contains('/') {
            return None;
        }
        Some(OverriddenResource { group: group.to_owned(), resource: resource.to_owned() })
    }

    /// Prefixes of its keys, below the storage prefix; none if the entry has no effect.
    pub fn prefixes(&self) -> Vec<String> {
        if let Some(prefix) = self.custom_prefix() {
            return vec![prefix];
        }

        let is_selected = |name: &str| self.is_whole_group() || self.resource == name;

        let mut prefixes = Vec::new();
        for (other, prefix) in OverriddenResource::all() {
            if other.group == self.group && is_selected(&other.resource) {
                prefixes.push(prefix.to_owned());
            }
        }
        for OtherPrefix { prefix, resource } in OTHER_PREFIXES {
            if self.group.is_empty() && is_selected(resource) {
                prefixes.push(prefix.to_owned());
            }
        }
        prefixes
    }

    /// `GROUP/PLURAL` or `GROUP/*` if only CRDs can define what the entry names.
    pub fn custom_prefix(&self) -> Option<String> {
        let is_built_in = catalog().resources().iter().any(|resource| resource.group.as_str() == self.group);
        let is_valid_group = self.group.contains('.') && names::dns1123_subdomain(&self.group).is_empty();
        let is_valid_plural = self.is_whole_group() || names::dns1035_label(&self.resource).is_empty();

        if is_valid_group && is_valid_plural && !is_built_in { Some(self.to_string()) } else { None }
    }

    /// Each built-in resource that an entry can name, with the prefix of its objects.
    pub fn all() -> impl Iterator<Item = (OverriddenResource, &'static str)> {
        catalog().resources().iter().filter_map(|resource| {
            let storage = resource.storage.as_ref()?;
            if IGNORED_GROUPS.contains(&resource.group.as_str()) {
                return None;
            }

            let group = resource.group.to_string();
            let name = OverriddenResource { group, resource: resource.names.plural.to_string() };
            Some((name, storage.prefix.as_str()))
        })
    }

    fn is_whole_group(&self) -> bool {
        self.resource == ALL_RESOURCES
    }
}

impl fmt::Display for OverriddenResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.group, self.resource)
    }
}

/// The cluster of each prefix that `entries` name. `None` is the main cluster, which has no prefixes in the
/// result. An entry for a resource wins over one for its group, and otherwise the last one does.
///
/// # Errors
/// [`SplitRbacError`]
pub fn assign_prefixes(
    entries: &[(OverriddenResource, Option<usize>)],
) -> Result<BTreeMap<String, usize>, SplitRbacError> {
    let groups = entries.iter().filter(|(name, _)| name.is_whole_group());
    let resources = entries.iter().filter(|(name, _)| !name.is_whole_group());

    let mut assigned: BTreeMap<String, usize> = BTreeMap::new();
    for (name, cluster) in groups.chain(resources) {
        for prefix in name.prefixes() {
            match cluster {
                Some(cluster) => assigned.insert(prefix, *cluster),
                None => assigned.remove(&prefix),
            };
        }
    }

    let mut rbac = OverriddenResource::all().filter(|(name, _)| name.group == RBAC);
    let first = rbac.next().and_then(|(_, prefix)| assigned.get(prefix));
    if rbac.any(|(_, prefix)| assigned.get(prefix) != first) {
        return Err(SplitRbacError);
    }
    Ok(assigned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> OverriddenResource {
        OverriddenResource::parse(text).unwrap()
    }

    #[test]
    fn entries_name_the_keys_that_kube_apiserver_moves_and_custom_resources() {
        let cases: [(&str, &[&str]); 16] = [
            ("/events", &["events"]),
            ("/nodes", &["minions"]),
            ("/endpoints", &["services/endpoints"]),
            ("/services", &["services/specs", "ranges"]),
            ("/apiServerIPInfo", &["masterleases"]),
            ("batch/*", &["cronjobs", "jobs"]),
            ("core/events", &[]),
            ("events.k8s.io/events", &[]),
            ("extensions/deployments", &[]),
            ("apiextensions.k8s.io/*", &[]),
            ("apiregistration.k8s.io/apiservices", &[]),
            ("example.com/widgets", &["example.com/widgets"]),
            ("example.com/*", &["example.com/*"]),
            ("example.com/Widget", &[]),
            ("*.com/widgets", &[]),
            ("coordination.k8s.io/widgets", &[]),
        ];
        for (text, prefixes) in cases {
            assert_eq!(name(text).prefixes(), prefixes, "{text}");
        }
    }

    #[test]
    fn resource_wins_over_its_group_and_the_last_entry_over_earlier_ones() {
        let entries = [
            ("/services", Some(0)),
            ("/secrets", None),
            ("/*", Some(1)),
            ("/pods", Some(0)),
            ("/pods", Some(2)),
        ];
        let assigned = assign_prefixes(&entries.map(|(text, cluster)| (name(text), cluster))).unwrap();

        let clusters = ["ranges", "secrets", "masterleases", "events", "pods", "leases"]
            .map(|prefix| assigned.get(prefix).copied());
        assert_eq!(clusters, [Some(0), None, Some(1), Some(1), Some(2), None]);
    }

    #[test]
    fn rbac_resources_stay_together() {
        let all = (name("rbac.authorization.k8s.io/*"), Some(0));
        let roles = (name("rbac.authorization.k8s.io/roles"), Some(1));

        assert_eq!(assign_prefixes(std::slice::from_ref(&all)).unwrap().len(), 4);
        assert_eq!(assign_prefixes(std::slice::from_ref(&roles)), Err(SplitRbacError));
        assert_eq!(assign_prefixes(&[all, roles]), Err(SplitRbacError));
    }
}
