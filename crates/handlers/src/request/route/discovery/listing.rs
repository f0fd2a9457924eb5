//! The groups that discovery lists: those of this server, and those of extension servers.
//!
//! Upstream: helper.SortedByGroupAndVersion

use pintle_catalog::custom::compare_versions;
use pintle_meta::Str;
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
}

impl ListedGroup<'_> {
    fn is_built_in(&self) -> bool {
        self.versions
            .iter()
            .any(|version| matches!(version, ListedVersion::Local(local) if !local.is_custom()))
    }
}

impl ListedVersion<'_> {
    pub(super) fn name(&self) -> &Str {
        match self {
            ListedVersion::Local(version) => &version.version,
            ListedVersion::Remote(extension) => &extension.version,
        }
    }
}

/// All groups in the order of their priorities, after the core group and that of APIServices.
pub(super) fn groups<'a>(served: &'a ServedResources, api_services: &'a ApiServices) -> Vec<ListedGroup<'a>> {
    let local = served.groups().map(|group| ListedGroup {
        name: &group.name,
        versions: group.versions.iter().map(ListedVersion::Local).collect(),
    });
    let mut groups: Vec<ListedGroup<'a>> = local.collect();
    for extension in api_services.extensions() {
        let at = groups.iter().position(|group| *group.name == extension.group).unwrap_or_else(|| {
            groups.push(ListedGroup { name: &extension.group, versions: Vec::new() });
            groups.len() - 1
        });
        let versions = &mut groups[at].versions;
        versions.retain(|version| *version.name() != extension.version);
        versions.push(ListedVersion::Remote(extension));
        let priority =
            |version: &ListedVersion<'_>| api_services.priority(&extension.group, version.name()).version;
        versions
            .sort_by(|a, b| priority(b).cmp(&priority(a)).then_with(|| compare_versions(b.name(), a.name())));
    }
    // The local groups are in order already.
    if api_services.extensions().next().is_some() {
        groups.sort_by_cached_key(|group| {
            let versions = group.versions.iter().map(ListedVersion::name);
            let places = versions.map(|version| {
                (
                    Reverse(api_services.priority(group.name, version).group),
                    format!("{version}.{}", group.name),
                )
            });
            (!group.name.is_empty(), group.name != API_REGISTRATION_GROUP, places.min())
        });
    }
    groups
}

/// Like [`groups`], in the order of aggregated discovery: groups of one priority are sorted by their own names,
/// and not by those of their APIServices.
///
/// Upstream: aggregated.resourceDiscoveryManager.calculateAPIGroupsLocked
pub(super) fn aggregated_groups<'a>(
    served: &'a ServedResources,
    api_services: &'a ApiServices,
) -> Vec<ListedGroup<'a>> {
    let priority = |group: &ListedGroup<'_>| {
        group.versions.iter().map(|version| api_services.priority(group.name, version.name()).group).max()
    };
    // Built-in groups are in order, even before their APIServices exist.
    let have_one_priority = |a: &ListedGroup<'_>, b: &ListedGroup<'_>| {
        !a.is_built_in() && !b.is_built_in() && priority(a) == priority(b)
    };

    let mut groups = groups(served, api_services);
    for equal in groups.chunk_by_mut(have_one_priority) {
        equal.sort_by_key(|group| group.name);
    }
    groups
}
