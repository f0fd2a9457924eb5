//! The resource that a storage key belongs to, under the name that the configuration has for it.

use pintle_catalog::catalog;
use pintle_meta::{GroupResource, Str};
use std::collections::HashMap;
use std::sync::LazyLock;

/// Any group, or any resource of a group.
pub(crate) const WILDCARD: &str = "*";

/// Built-in resources by their key prefix, which has one or two segments. Events of both groups are those of
/// the core group.
pub(crate) static BUILT_IN: LazyLock<HashMap<Str, GroupResource>> = LazyLock::new(|| {
    let stored = catalog().resources().iter().filter_map(|resource| {
        let storage = resource.storage.as_ref()?;
        let name = GroupResource::new(storage.kind.group.clone(), resource.names.plural.clone());
        Some((storage.prefix.clone(), name))
    });
    stored.collect()
});

/// The resource of a key without the storage prefix. `None` for keys that are no objects of the API, such as
/// the bitmaps of allocators and the leases of API servers: kube-apiserver does not encrypt them under `*.*`.
pub(crate) fn resource_of(key: &[u8]) -> Option<GroupResource> {
    let key = std::str::from_utf8(key).ok()?;
    let (first, rest) = key.split_once('/')?;
    if let Some(resource) = BUILT_IN.get(first) {
        return Some(resource.clone());
    }

    let (second, _) = rest.split_once('/')?;
    if let Some(resource) = BUILT_IN.get(&key[..first.len() + 1 + second.len()]) {
        return Some(resource.clone());
    }
    is_custom_group(first).then(|| GroupResource::new(first, second))
}

/// Whether a CRD can have this group.
pub(crate) fn is_custom_group(group: &str) -> bool {
    group.contains('.')
}

/// Reads `secrets`, `deployments.apps` or `*.`. Upstream: schema.ParseGroupResource
pub(crate) fn parse(text: &str) -> GroupResource {
    let (resource, group) = text.split_once('.').unwrap_or((text, ""));
    GroupResource::new(group, resource)
}

/// Whether a resource or wildcard of the file stands for `resource`.
pub(crate) fn covers(rule: &GroupResource, resource: &GroupResource) -> bool {
    if rule.resource == WILDCARD {
        return rule.group == WILDCARD || rule.group == resource.group;
    }
    rule == resource
}

/// The rule for all resources of a group, which may be the wildcard.
pub(crate) fn all_of(group: &str) -> GroupResource {
    GroupResource::new(group, WILDCARD)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_belong_to_resources() {
        for (key, resource) in [
            ("secrets/default/a", Some("secrets")),
            ("minions/a", Some("nodes")),
            ("services/specs/default/a", Some("services")),
            ("services/endpoints/default/a", Some("endpoints")),
            ("events/default/a", Some("events")),
            ("ingress/default/a", Some("ingresses.networking.k8s.io")),
            ("apiregistration.k8s.io/apiservices/v1.", Some("apiservices.apiregistration.k8s.io")),
            ("example.com/secrets/default/a", Some("secrets.example.com")),
            ("example.com/widgets/a", Some("widgets.example.com")),
            ("ranges/servicenodeports", None),
            ("masterleases/192.0.2.1", None),
            ("peerserverleases/apiserver-a", None),
            ("health", None),
        ] {
            let found = resource_of(key.as_bytes()).map(|resource| resource.to_string());
            assert_eq!(found.as_deref(), resource, "{key}");
        }
    }
}
