//! Usage of PersistentVolumeClaims. Upstream: core.pvcEvaluator

use super::count;
use super::scope::Scope;
use crate::amounts::ResourceList;
use pintle_meta::quantity::Scale;
use pintle_meta::{Quantity, Value};

const STORAGE_CLASS: &str = ".storageclass.storage.k8s.io/";

pub(super) fn measures_volumes(name: &str) -> bool {
    let resource = name.rsplit_once(STORAGE_CLASS).map_or(name, |(_, resource)| resource);
    matches!(resource, "persistentvolumeclaims" | "requests.storage")
}

pub(super) fn volume_usage(claim: &Value) -> ResourceList {
    let read = |path: &[&str]| Quantity::from_value(claim.at(path)?).ok();

    let mut usage = ResourceList::from([("persistentvolumeclaims".into(), count(1))]);
    if let Some(requested) = read(&["spec", "resources", "requests", "storage"]) {
        // After a failed expansion the request may be less than what the volume has.
        let allocated = read(&["status", "allocatedResources", "storage"]);
        let mut size = allocated.filter(|size| *size > requested).unwrap_or(requested);
        size.round_up(Scale::One);
        usage.insert("requests.storage".into(), size);
    }

    let annotation = claim.at(&["metadata", "annotations", "volume.beta.kubernetes.io/storage-class"]);
    let class = annotation.and_then(Value::as_str).unwrap_or(claim.text_at(&["spec", "storageClassName"]));
    if !class.is_empty() {
        for (name, quantity) in usage.clone() {
            usage.insert(format!("{class}{STORAGE_CLASS}{name}").into(), quantity);
        }
    }
    usage
}

pub(super) fn is_in_scope(scope: &Scope<'_>, claim: &Value) -> bool {
    let classes = [
        claim.text_at(&["spec", "volumeAttributesClassName"]),
        claim.text_at(&["status", "currentVolumeAttributesClassName"]),
        claim.text_at(&["status", "modifyVolumeStatus", "targetVolumeAttributesClassName"]),
    ];

    let mut named = classes.into_iter().filter(|class| !class.is_empty()).peekable();
    let is_selected =
        if named.peek().is_none() { scope.selects("") } else { named.any(|class| scope.selects(class)) };
    scope.name == "VolumeAttributesClass" && is_selected
}
