//! Served resources: the built-in groups, which never change, and the groups of custom resources. A change replaces the
//! groups that it affects; all others are shared with the previous state.

mod documents;
mod group;
mod merge_v2;
mod resource_endpoint;

pub(crate) use documents::{CustomDocument, ExtensionDocuments};
pub use documents::{Document, Documents};
pub use group::{Group, ServedVersion};
pub use resource_endpoint::{Encodings, ResourceEndpoint};

use pintle_meta::{GroupVersionKind, Str};
use pintle_schema::Resource;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::SystemTime;

/// Served resources and their OpenAPI documents.
#[derive(Debug)]
pub struct ServedResources {
    /// In the order of discovery, the built-in ones first.
    groups: Vec<Arc<Group>>,
    built_in: Arc<[Arc<Group>]>,
    by_name: HashMap<Str, usize>,
    documents: Arc<Documents>,
}

impl ServedResources {
    /// Served versions of the built-in `resources`. `order` has the order of groups and of their versions; those that it
    /// leaves out come last.
    pub fn new(
        resources: &[Arc<Resource>],
        order: &[(Str, Vec<Str>)],
        documents: Documents,
    ) -> ServedResources {
        let mut names: Vec<Str> = order.iter().map(|(name, _)| name.clone()).collect();
        for resource in resources {
            if !names.contains(&resource.group) {
                names.push(resource.group.clone());
            }
        }
        let groups = names.into_iter().filter_map(|name| {
            let versions =
                order.iter().find(|(group, _)| *group == name).map(|(_, versions)| versions.as_slice());
            let resources = resources.iter().filter(|resource| resource.group == name);
            Group::new(name.clone(), versions.unwrap_or_default(), resources).map(Arc::new)
        });
        let built_in: Arc<[Arc<Group>]> = groups.collect();
        ServedResources::of(Arc::clone(&built_in), built_in.to_vec(), Arc::new(documents))
    }

    /// The same built-in resources with other custom ones, whose groups are in the order of discovery. `now` is the time
    /// of the change.
    #[must_use]
    pub fn with_custom_groups<'a>(
        &self,
        custom: impl Iterator<Item = &'a Arc<Group>>,
        now: SystemTime,
    ) -> ServedResources {
        let mut groups = self.built_in.to_vec();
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

    fn of(
        built_in: Arc<[Arc<Group>]>,
        groups: Vec<Arc<Group>>,
        documents: Arc<Documents>,
    ) -> ServedResources {
        let by_name = groups.iter().enumerate().map(|(at, group)| (group.name.clone(), at)).collect();
        ServedResources { groups, built_in, by_name, documents }
    }

    /// Resource with this group, version and plural, and the index of the version in `Resource::versions`.
    pub fn resource(&self, group: &str, version: &str, plural: &str) -> Option<(&Arc<Resource>, usize)> {
        self.group(group)?.version(version)?.resource(plural)
    }

    /// Resource with this group and plural, in the first version of the group that serves it.
    pub fn preferred(&self, group: &str, plural: &str) -> Option<ResourceEndpoint> {
        let mut found = self.group(group)?.versions.iter().filter_map(|version| version.resource(plural));
        found.next().map(|(resource, at)| ResourceEndpoint::new(Arc::clone(resource), at))
    }

    /// Resource whose objects have this kind, in the version of the kind.
    pub fn of_kind(&self, kind: &GroupVersionKind) -> Option<ResourceEndpoint> {
        let resources = &self.group(&kind.group)?.version(&kind.version)?.resources;
        let (resource, at) = resources.iter().find(|(resource, _)| resource.names.kind == kind.kind)?;
        Some(ResourceEndpoint::new(Arc::clone(resource), *at))
    }

    /// Group with this name.
    pub fn group(&self, name: &str) -> Option<&Group> {
        self.by_name.get(name).map(|at| &*self.groups[*at])
    }

    /// OpenAPI documents.
    pub fn documents(&self) -> &Arc<Documents> {
        &self.documents
    }

    /// All groups, in the order of discovery.
    pub fn groups(&self) -> impl Iterator<Item = &Group> {
        self.groups.iter().map(|group| &**group)
    }
}
