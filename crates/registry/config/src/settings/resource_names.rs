//! Names of resources in configuration files. A rule for `secret` matches nothing, and so protects nothing.
//!
//! A name is wrong if no built-in resource has it and no CRD can have it, or if it is another name of a built-in
//! resource. The verdict does not depend on the stored CRDs, so a file is valid on every cluster or on none.

use pintle_catalog::catalog;
use pintle_meta::GroupResource;
use pintle_meta::names::dns1123_subdomain;
use pintle_schema::Resource;

const WILDCARD: &str = "*";
/// Groups and resources that Kubernetes has removed. Files that also serve older clusters still have them.
const REMOVED: [(&str, &str); 2] = [("extensions", WILDCARD), ("policy", "podsecuritypolicies")];

/// Why a name matches no resource.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnknownResource {
    /// It is the singular, the kind or a short name of this built-in resource, or its plural in another group.
    #[error("matches no resource; write the resource {:?} of the group {:?}", .0.resource.as_str(), .0.group.as_str())]
    Misnamed(GroupResource),
    /// The group is not built in, and no CRD can have it.
    #[error("names no API group; the core group is \"\", and `kubectl api-resources` lists the others")]
    Group,
    /// The resource is not built in, and no CRD can have it.
    #[error("matches no resource; use a name that `kubectl api-resources` lists for its group")]
    Resource,
}

/// Checks that a group and a plural can name a resource. Each may be `*`.
///
/// # Errors
/// [`UnknownResource`]
pub fn check_resource_name(group: &str, plural: &str) -> Result<(), UnknownResource> {
    let built_in = catalog().resources();
    let has_group = |resource: &Resource| group == WILDCARD || resource.group == group;
    let has_plural = |resource: &Resource| plural == WILDCARD || resource.names.plural == plural;

    let was_removed = REMOVED.contains(&(group, WILDCARD)) || REMOVED.contains(&(group, plural));
    if was_removed || built_in.iter().any(|resource| has_group(resource) && has_plural(resource)) {
        return Ok(());
    }

    let is_built_in_group = built_in.iter().any(|resource| has_group(resource));
    let can_have_crds = group == WILDCARD || (group.contains('.') && dns1123_subdomain(group).is_empty());
    // In a group of its own, a CRD may have the name of a built-in resource.
    if is_built_in_group || !can_have_crds {
        let meant = built_in.iter().filter(|resource| is_name_of(resource, plural));
        if let Some(meant) = meant.min_by_key(|resource| resource.group != group) {
            return Err(UnknownResource::Misnamed(meant.group_resource()));
        }
    }

    if !is_built_in_group && !can_have_crds {
        return Err(UnknownResource::Group);
    }
    let is_possible = can_have_crds && (plural == WILDCARD || dns1123_subdomain(plural).is_empty());
    if is_possible { Ok(()) } else { Err(UnknownResource::Resource) }
}

/// Whether kubectl takes `name` for this resource.
fn is_name_of(resource: &Resource, name: &str) -> bool {
    let names = &resource.names;
    let mut all = [&names.plural, &names.singular, &names.kind].into_iter().chain(&names.short_names);
    all.any(|known| known.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_removed_and_custom_resources_are_accepted() {
        for (group, plural) in [
            ("", "secrets"),
            ("", "*"),
            ("*", "*"),
            ("*", "secrets"),
            ("*", "widgets"),
            ("events.k8s.io", "events"),
            ("extensions", "ingresses"),
            ("policy", "podsecuritypolicies"),
            ("settings.k8s.io", "*"),
            ("authentication.k8s.io", "tokenrequests"),
            ("oauth.openshift.io", "tokenreviews"),
            ("example.com", "secret"),
        ] {
            assert_eq!(check_resource_name(group, plural), Ok(()), "{plural} in {group}");
        }
    }

    #[test]
    fn names_that_match_nothing_are_refused() {
        let meant = |group: &str, plural: &str| UnknownResource::Misnamed(GroupResource::new(group, plural));

        for (group, plural, error) in [
            ("", "secret", meant("", "secrets")),
            ("", "Secrets", meant("", "secrets")),
            ("*", "secret", meant("", "secrets")),
            ("v1", "secrets", meant("", "secrets")),
            ("", "cm", meant("", "configmaps")),
            ("", "deployments", meant("apps", "deployments")),
            ("events.k8s.io", "event", meant("events.k8s.io", "events")),
            ("authorization.k8s.io", "tokenreviews", meant("authentication.k8s.io", "tokenreviews")),
            ("core", "*", UnknownResource::Group),
            ("example.com ", "widgets", UnknownResource::Group),
            ("", "secrts", UnknownResource::Resource),
            ("", "secrets configmaps", UnknownResource::Resource),
            ("example.com", "Widgets", UnknownResource::Resource),
        ] {
            assert_eq!(check_resource_name(group, plural), Err(error), "{plural} in {group}");
        }
    }
}
