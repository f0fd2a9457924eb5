//! Served resources: the built-in groups, which never change, and the groups of custom resources. A change
//! replaces the groups that it affects; all others are shared with the previous state.

mod built_in;
mod documents;
mod group;
mod merge_v2;
mod resource_endpoint;

pub(crate) use documents::{CustomDocument, ExtensionDocuments};
pub use documents::{Document, Documents};
pub use group::{Group, ServedVersion};
pub use resource_endpoint::{Encodings, ResourceEndpoint};

use built_in::BuiltIn;
use pintle_config::{FeatureGates, RuntimeConfig};
use pintle_meta::{GroupVersionKind, Str};
use pintle_schema::Resource;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::SystemTime;

/// Served resources and their OpenAPI documents.
#[derive(Debug)]
pub struct ServedResources {
    /// In the order of discovery, the built-in ones first.
    groups: Vec<Arc<Group>>,
    built_in: Arc<BuiltIn>,
    by_name: HashMap<Str, usize>,
    documents: Arc<Documents>,
}

impl ServedResources {
    /// The built-in resources that these settings turn on. `now` is the time of the start.
    pub fn new(runtime_config: &RuntimeConfig, gates: FeatureGates, now: SystemTime) -> ServedResources {
        let built_in = BuiltIn::new(runtime_config, gates);
        let groups = built_in.groups.clone();
        let documents = Documents::new(Arc::clone(&built_in.resources), now);
        ServedResources::of(Arc::new(built_in), groups, Arc::new(documents))
    }

    /// The same built-in resources with other custom ones, whose groups are in the order of discovery. `now`
    /// is the time of the change.
    #[must_use]
    pub fn with_custom_groups<'a>(
        &self,
        custom: impl Iterator<Item = &'a Arc<Group>>,
        now: SystemTime,
    ) -> ServedResources {
        let mut groups = self.built_in.groups.clone();
        for group in custom {
            // CRDs can add resources to a built-in group.
            match groups.iter_mut().find(|other| other.name == group.name) {
                Some(other) => *other = Arc::new(other.extended_by(group)),
                None => groups.push(Arc::clone(group)),
            }
        }

        let documents = self.documents.with_custom(groups.iter().map(|group| &**group), now);
        ServedResources::of(Arc::clone(&self.built_in), groups, Arc::new(documents))
    }

    /// The same resources with other OpenAPI documents.
    #[must_use]
    pub fn with_documents(&self, documents: Documents) -> ServedResources {
        ServedResources::of(Arc::clone(&self.built_in), self.groups.clone(), Arc::new(documents))
    }

    fn of(built_in: Arc<BuiltIn>, groups: Vec<Arc<Group>>, documents: Arc<Documents>) -> ServedResources {
        let by_name = groups.iter().enumerate().map(|(at, group)| (group.name.clone(), at)).collect();
        ServedResources { groups, built_in, by_name, documents }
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
}
