//! The groups that discovery lists: those of this server, and those of extension servers.
//!
//! Upstream: helper.SortedByGroupAndVersion

use pintle_catalog::custom::compare_versions;
use pintle_meta::{GroupVersion, Str};
use pintle_resources::{API_REGISTRATION_GROUP, ApiServices, Extension, ServedResources, ServedVersion};
use std::cmp::Reverse;

/// Group with its versions, the preferred one first.
pub(super) struct ListedGroup<'a> {
    pub(super) name: &'a Str,
    pub(super) versions: Vec<ListedVersion<'a>>,
}

pub(super) enum ListedVersion<'a> {
    Local(&'a ServedVersion),
    Remote(&'a Extension),
    /// Name of a version that may have unknown resources, and the known ones.
    Incomplete(&'a Str, Option<&'a ServedVersion>),
}

impl<'a> ListedGroup<'a> {
    fn is_built_in(&self) -> bool {
        self.versions
            .iter()
            .any(|version| matches!(version, ListedVersion::Local(local) if !local.is_custom()))
    }

    /// Adds a version, in place of one with the same name.
    fn add(&mut self, added: ListedVersion<'a>, api_services: &ApiServices) {
        self.versions.retain(|version| version.name() != added.name());
        self.versions.push(added);

        let priority = |version: &ListedVersion<'_>| api_services.priority(self.name, version.name()).version;
        self.versions
            .sort_by(|a, b| priority(b).cmp(&priority(a)).then_with(|| compare_versions(b.name(), a.name())));
    }

    /// Sort key of the first of its APIServices: by group priority, the highest first, then by name.
    fn first_api_service(&self, api_services: &ApiServices) -> Option<(Reverse<i64>, String)> {
        let keys = self.versions.iter().map(ListedVersion::name).map(|version| {
            let priority = api_services.priority(self.name, version).group;
            (Reverse(priority), format!("{version}.{}", self.name))
        });
        keys.min()
    }
}

impl ListedVersion<'_> {
    pub(super) fn name(&self) -> &Str {
        match self {
            ListedVersion::Local(version) => &version.version,
            ListedVersion::Remote(extension) => &extension.version,
            ListedVersion::Incomplete(name, _) => name,
        }
    }
}

/// All groups in the order of their priorities, after the core group and that of APIServices.
pub(super) fn listed_groups<'a>(
    served: &'a ServedResources,
    api_services: &'a ApiServices,
    incomplete: &'a [GroupVersion],
) -> Vec<ListedGroup<'a>> {
    let local = served.published_groups().map(|group| ListedGroup {
        name: &group.name,
        versions: group.versions.iter().map(ListedVersion::Local).collect(),
    });
    let mut groups: Vec<ListedGroup<'a>> = local.collect();

    let remote =
        api_services.extensions().map(|extension| (&extension.group, ListedVersion::Remote(extension)));
    let incomplete = incomplete.iter().map(|GroupVersion { group, version }| {
        let local = served.published_groups().find(|local| local.name == *group);
        (group, ListedVersion::Incomplete(version, local.and_then(|local| local.version(version))))
    });
    for (name, version) in remote.chain(incomplete) {
        let at = groups.iter().position(|group| group.name == name).unwrap_or_else(|| {
            groups.push(ListedGroup { name, versions: Vec::new() });
            groups.len() - 1
        });
        groups[at].add(version, api_services);
    }

    // The local groups are in order already.
    if api_services.extensions().next().is_some() {
        groups.sort_by_cached_key(|group| {
            let is_core = group.name.is_empty();
            let is_registration = group.name == API_REGISTRATION_GROUP;
            (!is_core, !is_registration, group.first_api_service(api_services))
        });
    }
    groups
}

/// The [`listed_groups`] in the order of aggregated discovery: groups of one priority are sorted by their own
/// names, and not by those of their APIServices.
///
/// Upstream: aggregated.resourceDiscoveryManager.calculateAPIGroupsLocked
pub(super) fn in_aggregated_order<'a>(
    mut groups: Vec<ListedGroup<'a>>,
    api_services: &ApiServices,
) -> Vec<ListedGroup<'a>> {
    let priority = |group: &ListedGroup<'_>| {
        group.versions.iter().map(|version| api_services.priority(group.name, version.name()).group).max()
    };
    // Built-in groups are in order, even before their APIServices exist.
    let have_one_priority = |a: &ListedGroup<'_>, b: &ListedGroup<'_>| {
        !a.is_built_in() && !b.is_built_in() && priority(a) == priority(b)
    };

    for equal in groups.chunk_by_mut(have_one_priority) {
        equal.sort_by_key(|group| group.name);
    }
    groups
}
