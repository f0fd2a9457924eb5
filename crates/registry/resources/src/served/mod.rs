//! Served resources: the built-in groups, which never change, and the groups of custom resources. A change
//! replaces the groups that it affects; all others are shared with the previous state.

mod built_in;
mod resource_endpoint;

pub use resource_endpoint::{Encodings, ResourceEndpoint};

use crate::openapi::Documents;
use built_in::BuiltIn;
use pintle_catalog::custom::compare_versions;
use pintle_config::{FeatureGates, RuntimeConfig};
use pintle_meta::{GroupVersionKind, Str};
use pintle_schema::Resource;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

/// Served resources and their OpenAPI documents.
#[derive(Clone, Debug)]
pub struct ServedResources {
    /// In the order of discovery, the built-in ones first.
    groups: Vec<Arc<Group>>,
    /// `groups` without the resources of CRDs that are not established.
    published: Vec<Arc<Group>>,
    /// See [`CustomGroups::incomplete`]. `None` until the CRDs are loaded.
    incomplete: Option<BTreeSet<Str>>,
    built_in: Arc<BuiltIn>,
    by_name: HashMap<Str, usize>,
    documents: Arc<Documents>,
}

/// API groups of CRDs, by name.
#[derive(Debug, Default)]
pub struct CustomGroups {
    /// With the resources whose names are accepted.
    pub served: BTreeMap<Str, Arc<Group>>,
    /// With those of established CRDs. Only these are in discovery and OpenAPI.
    pub published: BTreeMap<Str, Arc<Group>>,
    /// Groups that lack the resource of a CRD that can't be read.
    pub incomplete: BTreeSet<Str>,
}

impl ServedResources {
    /// The built-in resources that these settings turn on. `now` is the time of the start.
    pub fn new(runtime_config: &RuntimeConfig, gates: FeatureGates, now: SystemTime) -> ServedResources {
        let built_in = BuiltIn::new(runtime_config, gates);
        let groups = built_in.groups.clone();
        let documents = Documents::new(Arc::clone(&built_in.resources), gates.version(), now);

        ServedResources {
            by_name: positions(&groups),
            published: groups.clone(),
            groups,
            incomplete: None,
            built_in: Arc::new(built_in),
            documents: Arc::new(documents),
        }
    }

    /// The same built-in resources with other custom ones. `now` is the time of the change.
    #[must_use]
    pub fn with_custom_groups(&self, custom: &CustomGroups, now: SystemTime) -> ServedResources {
        let groups = self.built_in_groups_and(&custom.served);
        let published = self.built_in_groups_and(&custom.published);
        let documents = self.documents.with_custom(published.iter().map(|group| &**group), now);

        ServedResources {
            by_name: positions(&groups),
            groups,
            published,
            incomplete: Some(custom.incomplete.clone()),
            built_in: Arc::clone(&self.built_in),
            documents: Arc::new(documents),
        }
    }

    fn built_in_groups_and(&self, custom: &BTreeMap<Str, Arc<Group>>) -> Vec<Arc<Group>> {
        let mut custom: Vec<&Arc<Group>> = custom.values().collect();
        // Discovery has the order of the APIServices, whose names begin with the version.
        custom.sort_by_cached_key(|group| {
            group.versions.iter().map(|version| format!("{}.{}", version.version, group.name)).min()
        });

        let mut groups = self.built_in.groups.clone();
        for group in custom {
            // CRDs can add resources to a built-in group.
            match self.built_in.groups.iter().position(|other| other.name == group.name) {
                Some(at) => groups[at] = Arc::new(groups[at].extended_by(group)),
                None => groups.push(Arc::clone(group)),
            }
        }
        groups
    }

    /// The same resources with other OpenAPI documents.
    #[must_use]
    pub fn with_documents(&self, documents: Documents) -> ServedResources {
        ServedResources { documents: Arc::new(documents), ..self.clone() }
    }

    /// Whether the CRDs that existed at the start are loaded. Before that, a missing resource may well exist.
    pub fn has_loaded_crds(&self) -> bool {
        self.incomplete.is_some()
    }

    /// Whether a group lacks the resource of a CRD that can't be read.
    pub fn is_incomplete(&self, group: &str) -> bool {
        self.incomplete.as_ref().is_some_and(|groups| groups.contains(group))
    }

    /// Resource with this group, version and plural, and the index of the version in `Resource::versions`.
    pub fn resource(&self, group: &str, version: &str, plural: &str) -> Option<(&Arc<Resource>, usize)> {
        self.group(group)?.version(version)?.resource(plural)
    }

    /// Endpoint through which the server itself uses a resource: that of the first version that serves it. A
    /// stable built-in resource has one even if it is turned off, because quotas, allocations and tokens
    /// depend on its objects.
    pub fn preferred(&self, group: &str, plural: &str) -> Option<ResourceEndpoint> {
        self.first_served(group, plural).or_else(|| self.built_in.disabled(group, plural).cloned())
    }

    /// Whether clients can use a resource in any version.
    pub fn is_served(&self, group: &str, plural: &str) -> bool {
        self.first_served(group, plural).is_some()
    }

    /// Whether this very resource is built in or served, and not one that a change of its CRD has replaced.
    pub fn is_current(&self, resource: &Arc<Resource>) -> bool {
        let served = || self.first_served(&resource.group, &resource.names.plural);
        !resource.is_custom() || served().is_some_and(|served| Arc::ptr_eq(&served.resource, resource))
    }

    fn first_served(&self, group: &str, plural: &str) -> Option<ResourceEndpoint> {
        let mut found = self.group(group)?.versions.iter().filter_map(|version| version.resource(plural));
        let (resource, at) = found.next()?;
        Some(ResourceEndpoint::new(Arc::clone(resource), at))
    }

    /// Resource whose objects have this kind, in the version of the kind.
    pub fn of_kind(&self, kind: &GroupVersionKind) -> Option<ResourceEndpoint> {
        let resources = &self.group(&kind.group)?.version(&kind.version)?.resources;
        let (resource, at) = resources.iter().find(|(resource, _)| resource.names.kind == kind.kind)?;
        Some(ResourceEndpoint::new(Arc::clone(resource), *at))
    }

    /// Built-in resources that are served in any version.
    pub fn built_in(&self) -> &[Arc<Resource>] {
        &self.built_in.resources
    }

    /// Each stored resource once, in its preferred version, with its storage prefix.
    pub fn stored(&self) -> Vec<(Str, ResourceEndpoint)> {
        let versions = self.groups().flat_map(|group| &group.versions);
        let mut prefixes = BTreeSet::new();
        let mut stored = Vec::new();

        for (resource, at) in versions.flat_map(|version| &version.resources) {
            let Some(storage) = &resource.storage else { continue };

            let is_first = prefixes.insert(&storage.prefix);
            if is_first {
                stored.push((storage.prefix.clone(), ResourceEndpoint::new(Arc::clone(resource), *at)));
            }
        }
        stored
    }

    /// Group with this name.
    pub fn group(&self, name: &str) -> Option<&Group> {
        self.by_name.get(name).map(|at| &*self.groups[*at])
    }

    /// OpenAPI documents of these resources and of the extension servers.
    pub fn documents(&self) -> &Arc<Documents> {
        &self.documents
    }

    /// All groups, in the order of discovery.
    pub fn groups(&self) -> impl Iterator<Item = &Group> {
        self.groups.iter().map(|group| &**group)
    }

    /// The groups as discovery lists them: without the resources of CRDs that are not established.
    pub fn published_groups(&self) -> impl Iterator<Item = &Group> {
        self.published.iter().map(|group| &**group)
    }
}

fn positions(groups: &[Arc<Group>]) -> HashMap<Str, usize> {
    groups.iter().enumerate().map(|(at, group)| (group.name.clone(), at)).collect()
}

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
    /// Hash of its OpenAPI document, if the resources are custom ones.
    pub(crate) openapi_hash: Arc<OnceLock<Str>>,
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
            versions.push(ServedVersion {
                version: version.clone(),
                resources,
                openapi_hash: Arc::default(),
            });
        }
        versions.sort_by(|a, b| compare_versions(&b.version, &a.version));

        if versions.is_empty() { None } else { Some(Group { name, versions }) }
    }

    /// This built-in group with the versions of custom resources. Versions of built-in resources stay as they
    /// are.
    fn extended_by(&self, custom: &Group) -> Group {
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
