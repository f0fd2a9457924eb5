//! Effective resource requests and limits of a pod.

use pintle_meta::{Map, Quantity, Str, Value};
use std::collections::BTreeMap;

/// Quantities by resource.
pub type ResourceList = BTreeMap<Str, Quantity>;

/// Effective requests or limits (`list`) of a pod spec: the sum of its containers and sidecars, or the maximum that an
/// init container needs together with the sidecars before it, whichever is higher.
pub fn effective(spec: &Value, list: &str) -> ResourceList {
    aggregate(spec, |container| quantities(&container["resources"][list]))
}

/// Like [`effective`], with the amounts of each container from `amounts_of`.
pub(crate) fn aggregate(spec: &Value, amounts_of: impl Fn(&Value) -> ResourceList) -> ResourceList {
    let mut total = ResourceList::new();
    for container in spec.items_at(&["containers"]) {
        add_resource_list(&mut total, &amounts_of(container));
    }

    // Init containers start one after the other, and sidecars keep running beside all that start later.
    let mut sidecars = ResourceList::new();
    let mut init_max = ResourceList::new();
    for container in spec.items_at(&["initContainers"]) {
        let mut amounts = amounts_of(container);
        if container.text_at(&["restartPolicy"]) == "Always" {
            add_resource_list(&mut total, &amounts);
            add_resource_list(&mut sidecars, &amounts);
            amounts.clone_from(&sidecars);
        } else {
            add_resource_list(&mut amounts, &sidecars);
        }
        max_resource_list(&mut init_max, &amounts);
    }

    max_resource_list(&mut total, &init_max);
    total
}

/// Quantities of a list of resources, such as `requests`.
pub fn quantities(list: &Value) -> ResourceList {
    let members = list.as_map();
    let read = |(name, value): (&Str, &Value)| Some((name.clone(), Quantity::from_value(value).ok()?));
    members.into_iter().flat_map(Map::iter).filter_map(read).collect()
}

/// Whether a pod can have a request or limit of this resource as a whole.
///
/// Upstream: component-helpers/resource.IsSupportedPodLevelResource
pub(crate) fn is_supported_pod_level_resource(name: &str) -> bool {
    matches!(name, "cpu" | "memory") || name.starts_with("hugepages-")
}

/// Whether a pod spec has a supported request or limit for the pod as a whole.
///
/// Upstream: component-helpers/resource.IsPodLevelResourcesSet
pub(crate) fn is_pod_level_resources_set(spec: &Value) -> bool {
    let lists = ["requests", "limits"].into_iter().filter_map(|list| spec["resources"][list].as_map());
    lists.flat_map(|amounts| amounts.keys()).any(|name| is_supported_pod_level_resource(name))
}

/// Adds `new_list` to `list`.
pub(crate) fn add_resource_list(list: &mut ResourceList, new_list: &ResourceList) {
    for (name, quantity) in new_list {
        if let Some(sum) = list.get_mut(name) {
            sum.add(quantity);
        } else {
            list.insert(name.clone(), quantity.clone());
        }
    }
}

/// Raises `list` to `new_list` where that is higher.
pub(crate) fn max_resource_list(list: &mut ResourceList, new_list: &ResourceList) {
    for (name, quantity) in new_list {
        if list.get(name).is_none_or(|current| quantity > current) {
            list.insert(name.clone(), quantity.clone());
        }
    }
}
