//! Names of what a server serves: `apps`, `apps/v1`, `apps/v1/deployments` and `apps/v1/deployments/scale`. The core
//! group is empty, as in `/v1/pods`.
//!
//! A server publishes them as one word for each version: `apps/v1:deployments,deployments/scale`. Servers of all
//! releases read that text, so its format must not change.

use crate::served::ServedResources;
use pintle_meta::{Object, Value};
use std::collections::BTreeSet;

pub(super) type Names = BTreeSet<String>;

/// Text with all resources and subresources of `served`.
pub(super) fn to_text(served: &ServedResources) -> String {
    let mut words = Vec::new();

    for group in served.groups() {
        for version in &group.versions {
            let mut resources = Vec::new();
            for (resource, at) in &version.resources {
                let plural = &resource.names.plural;
                resources.push(plural.to_string());

                let subresources = resource.versions[*at].subresources.iter();
                resources.extend(subresources.map(|subresource| format!("{plural}/{}", subresource.name)));
            }
            words.push(format!("{}/{}:{}", group.name, version.version, resources.join(",")));
        }
    }
    words.join(" ")
}

/// Names in a published text. Words of another form are left to later releases.
pub(super) fn of_text(text: &str) -> Names {
    let mut names = Names::new();

    for word in text.split(' ') {
        let Some((group_version, resources)) = word.split_once(':') else { continue };
        let Some((group, version)) = group_version.split_once('/') else { continue };
        for resource in resources.split(',') {
            insert(&mut names, group, version, resource);
        }
    }
    names
}

/// Names in a list of APIGroupDiscovery objects.
pub(super) fn of_discovery(groups: &[Value]) -> Names {
    let mut names = Names::new();

    for group in groups {
        for version in group.items_at(&["versions"]) {
            let version_name = version.text_at(&["version"]);
            for resource in version.items_at(&["resources"]) {
                let plural = resource.text_at(&["resource"]);
                insert(&mut names, group.name(), version_name, plural);

                for subresource in resource.items_at(&["subresources"]) {
                    let path = format!("{plural}/{}", subresource.text_at(&["subresource"]));
                    insert(&mut names, group.name(), version_name, &path);
                }
            }
        }
    }
    names
}

fn insert(names: &mut Names, group: &str, version: &str, resource: &str) {
    names.insert(group.to_owned());
    names.insert(format!("{group}/{version}"));
    names.insert(format!("{group}/{version}/{resource}"));
}
