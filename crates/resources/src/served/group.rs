//! Served API group with its versions and resources.

use super::CustomDocument;
use pintle_catalog::custom::compare_versions;
use pintle_meta::Str;
use pintle_schema::Resource;
use std::sync::Arc;

/// Served API group.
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
    /// Served versions of the resources of a group; `None` if there are none. Versions that `order` leaves out come last.
    pub fn new<'a>(
        name: Str,
        order: &[Str],
        resources: impl Iterator<Item = &'a Arc<Resource>>,
    ) -> Option<Group> {
        let empty = |version: &Str| ServedVersion {
            version: version.clone(),
            resources: Vec::new(),
            document: Arc::default(),
        };
        let mut versions: Vec<ServedVersion> = order.iter().map(empty).collect();
        for resource in resources {
            for (at, version) in resource.versions.iter().enumerate().filter(|(_, version)| version.served) {
                let known = versions.iter().position(|served| served.version == version.name);
                let known = known.unwrap_or_else(|| {
                    versions.push(empty(&version.name));
                    versions.len() - 1
                });
                versions[known].resources.push((Arc::clone(resource), at));
            }
        }
        versions.retain(|version| !version.resources.is_empty());
        for version in &mut versions {
            version.resources.sort_by(|(a, _), (b, _)| a.names.plural.cmp(&b.names.plural));
        }
        (!versions.is_empty()).then_some(Group { name, versions })
    }

    /// Group of custom resources. Versions are in the order of their priority.
    pub fn custom<'a>(name: Str, resources: impl Iterator<Item = &'a Arc<Resource>>) -> Option<Group> {
        let mut group = Group::new(name, &[], resources)?;
        group.versions.sort_by(|a, b| compare_versions(&b.version, &a.version));
        Some(group)
    }

    /// This built-in group with the versions of custom resources. Versions of built-in resources stay as they are.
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
