//! Served API group with its versions and resources.

use super::CustomDocument;
use pintle_catalog::custom::compare_versions;
use pintle_meta::Str;
use pintle_schema::Resource;
use std::collections::BTreeMap;
use std::sync::Arc;

/// API group with at least one served version.
#[derive(Clone, Debug)]
pub struct Group {
    /// Name; "" for core.
    pub name: Str,
    /// Served versions, preferred first.
    pub versions: Vec<ServedVersion>,
}

/// Served version of a group.
#[derive(Clone, Debug)]
pub struct ServedVersion {
    /// Version, such as `v1`.
    pub version: Str,
    /// Resources sorted by plural, each with the index of this version in `Resource::versions`.
    pub resources: Vec<(Arc<Resource>, usize)>,
    /// OpenAPI document, if the resources are custom ones.
    pub(super) document: Arc<CustomDocument>,
}

impl Group {
    /// Served versions of the resources of a group, in the order of their priority; `None` if there are none.
    pub fn new<'a>(name: Str, resources: impl Iterator<Item = &'a Arc<Resource>>) -> Option<Group> {
        let mut by_version: BTreeMap<&Str, Vec<(Arc<Resource>, usize)>> = BTreeMap::new();
        for resource in resources {
            for (at, version) in resource.versions.iter().enumerate().filter(|(_, version)| version.served) {
                by_version.entry(&version.name).or_default().push((Arc::clone(resource), at));
            }
        }

        let mut versions = Vec::new();
        for (version, mut resources) in by_version {
            resources.sort_by(|(a, _), (b, _)| a.names.plural.cmp(&b.names.plural));
            versions.push(ServedVersion { version: version.clone(), resources, document: Arc::default() });
        }
        versions.sort_by(|a, b| compare_versions(&b.version, &a.version));

        if versions.is_empty() { None } else { Some(Group { name, versions }) }
    }

    /// This built-in group with the versions of custom resources. Versions of built-in resources stay as they
    /// are.
    pub(super) fn extended_by(&self, custom: &Group) -> Group {
        let mut group = self.clone();
        let new = custom.versions.iter().filter(|version| self.version(&version.version).is_none());
        group.versions.extend(new.cloned());
        group
    }

    /// Version with this name.
    pub fn version(&self, name: &str) -> Option<&ServedVersion> {
        self.versions.iter().find(|version| version.version == name)
    }

    /// Whether all resources are custom ones.
    pub fn is_custom(&self) -> bool {
        self.versions.iter().all(ServedVersion::is_custom)
    }
}

impl ServedVersion {
    /// Resource with this plural, and the index of this version in `Resource::versions`.
    pub fn resource(&self, plural: &str) -> Option<(&Arc<Resource>, usize)> {
        let found =
            self.resources.binary_search_by(|(resource, _)| resource.names.plural.as_str().cmp(plural));
        let (resource, at) = &self.resources[found.ok()?];
        Some((resource, *at))
    }

    /// Whether all resources are custom ones.
    pub fn is_custom(&self) -> bool {
        self.resources.iter().all(|(resource, _)| resource.is_custom())
    }
}
