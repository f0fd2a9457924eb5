//! Effective resource requests and limits of a pod.

use pintle_meta::{Map, Quantity, Str, Value};
use std::collections::BTreeMap;

/// Quantities by resource.
pub type Amounts = BTreeMap<Str, Quantity>;

/// Effective requests or limits (`list`) of a pod spec: the sum of its containers and sidecars, or the maximum that an
/// init container needs together with the sidecars before it, whichever is higher.
pub fn effective(spec: &Value, list: &str) -> Amounts {
    total(spec, |container| quantities(&container["resources"][list]))
}

/// Like [`effective`], with the amounts of each container from `amounts`.
pub(crate) fn total(spec: &Value, amounts: impl Fn(&Value) -> Amounts) -> Amounts {
    let mut running = Amounts::new();
    let mut kept = Amounts::new();
    let mut starting = Amounts::new();
    for container in spec.items_at(&["containers"]) {
        plus(&mut running, &amounts(container));
    }
    for container in spec.items_at(&["initContainers"]) {
        let mut own = amounts(container);
        if container.text_at(&["restartPolicy"]) == "Always" {
            plus(&mut running, &own);
            plus(&mut kept, &own);
            own.clone_from(&kept);
        } else {
            plus(&mut own, &kept);
        }
        most(&mut starting, &own);
    }
    most(&mut running, &starting);
    running
}

/// Quantities of a list of resources, such as `requests`.
pub fn quantities(list: &Value) -> Amounts {
    let members = list.as_map();
    let read = |(name, value): (&Str, &Value)| Some((name.clone(), Quantity::from_value(value).ok()?));
    members.into_iter().flat_map(Map::iter).filter_map(read).collect()
}

/// Adds `more` to `sum`.
pub(crate) fn plus(sum: &mut Amounts, more: &Amounts) {
    for (name, quantity) in more {
        match sum.get_mut(name) {
            Some(had) => had.add(quantity),
            None => drop(sum.insert(name.clone(), quantity.clone())),
        }
    }
}

/// Raises `sum` to `other` where that is higher.
pub(crate) fn most(sum: &mut Amounts, other: &Amounts) {
    for (name, quantity) in other {
        if sum.get(name).is_none_or(|had| quantity > had) {
            sum.insert(name.clone(), quantity.clone());
        }
    }
}
