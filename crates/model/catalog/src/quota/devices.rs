//! Usage of ResourceClaims. Their devices count by class, and also as the extended resources under which pods
//! can request the same devices.
//!
//! Upstream: core.claimEvaluator

use super::{count, pods};
use crate::amounts::{ResourceList, add_resource_list, max_resource_list};
use crate::feature_gates::{FeatureGates, Gate};
use pintle_meta::{Object, Str, Value};
use std::collections::BTreeMap;

/// End of the name under which a quota limits the devices of a class.
const CLASS_SUFFIX: &str = ".deviceclass.resource.k8s.io/devices";
/// Start of the extended resource that every device class has.
pub(super) const IMPLICIT_PREFIX: &str = "deviceclass.resource.kubernetes.io/";
/// Marks the claim that the scheduler creates for the extended resources of a pod.
const POD_CLAIM_ANNOTATION: &str = "resource.kubernetes.io/extended-resource-claim";
/// Most devices that a claim can get. A request for all devices counts as so many.
const DEVICES_MAX: i64 = 32;

/// What the usage of ResourceClaims depends on besides the claims.
#[derive(Clone, Debug)]
pub struct ExtendedResources {
    /// `extendedResourceName` by device class; empty for a class without one.
    names: BTreeMap<Str, Str>,
    /// Usage of pods, which a quota has counted already, by the [`exemption_key`] of their claim.
    counted: BTreeMap<[Str; 3], ResourceList>,
    gates: FeatureGates,
}

impl ExtendedResources {
    pub(super) fn new(gates: FeatureGates) -> ExtendedResources {
        ExtendedResources { names: BTreeMap::new(), counted: BTreeMap::new(), gates }
    }

    /// Adds a DeviceClass.
    pub fn add_class(&mut self, class: &Value) {
        self.names.insert(class.name().into(), class.text_at(&["spec", "extendedResourceName"]).into());
    }

    /// Name of the pod for whose extended resources the claim says that it was created.
    pub fn pod_of(claim: &Value) -> Option<&str> {
        pod_reference(claim).map(|owner| owner.text_at(&["name"]))
    }

    /// Exempts `claim` from what `pod` uses, if it is the claim of that pod. `claims` are those of the namespace:
    /// until a pod names its claim, that is the first one.
    ///
    /// Upstream: core.claimEvaluator.getVerifiedPodUsage
    pub fn add_pod<'a>(
        &mut self,
        claim: &Value,
        pod: &Value,
        claims: impl IntoIterator<Item = &'a Value>,
        now_unix_seconds: i64,
    ) {
        let is_owned =
            |claim: &Value| pod_reference(claim).is_some_and(|owner| owner.text_at(&["uid"]) == pod.uid());
        let is_claim_of_pod = match &pod["status"]["extendedResourceClaimStatus"] {
            Value::Null => {
                !claims.into_iter().any(|other| is_owned(other) && age_order(other) < age_order(claim))
            }
            status => status.text_at(&["resourceClaimName"]) == claim.name(),
        };

        if let Some(key) = exemption_key(claim)
            && is_owned(claim)
            && is_claim_of_pod
        {
            self.counted.insert(key, pods::usage(pod, now_unix_seconds, self.gates));
        }
    }

    /// Whether claims use what a quota limits under this name.
    pub(super) fn measures(&self, name: &str) -> bool {
        if name.ends_with(CLASS_SUFFIX) {
            return true;
        }
        let Some(resource) = name.strip_prefix("requests.") else { return false };
        match resource.strip_prefix(IMPLICIT_PREFIX) {
            Some(class) => self.names.contains_key(class),
            None => !resource.is_empty() && self.names.values().any(|extended| extended == resource),
        }
    }

    /// What a claim uses, besides its count.
    pub(super) fn usage(&self, claim: &Value) -> ResourceList {
        let mut usage = ResourceList::new();
        let mut extended = ResourceList::new();
        for (class, devices) in devices_by_class(claim) {
            extended.insert(format!("requests.{IMPLICIT_PREFIX}{class}").into(), devices.clone());
            if let Some(name) = self.names.get(&class).filter(|name| !name.is_empty()) {
                // Several classes may have one name.
                add_resource_list(
                    &mut extended,
                    &ResourceList::from([(format!("requests.{name}").into(), devices.clone())]),
                );
            }
            usage.insert(format!("{class}{CLASS_SUFFIX}").into(), devices);
        }

        if !self.gates.is_enabled(Gate::DRAExtendedResource) {
            return usage;
        }

        let counted = exemption_key(claim).and_then(|key| self.counted.get(&key));
        for (name, mut devices) in extended {
            if let Some(pod_usage) = counted.and_then(|counted| counted.get(&name)) {
                devices.sub(pod_usage);
            }
            if devices.sign() > 0 {
                usage.insert(name, devices);
            }
        }
        usage
    }
}

fn devices_by_class(claim: &Value) -> ResourceList {
    let mut sum = ResourceList::new();
    for request in claim.items_at(&["spec", "devices", "requests"]) {
        // In v1beta1, the fields of `exactly` are in the request itself.
        let is_flat = !request.text_at(&["deviceClassName"]).is_empty();
        let exactly = if is_flat { Some(request) } else { request.get("exactly") };

        // Any of the alternatives may be chosen.
        let alternatives = request.items_at(&["firstAvailable"]).iter().chain(exactly);
        let mut max_devices = ResourceList::new();
        for requested in alternatives.filter(|requested| !requested.is_null()) {
            let devices = match requested.text_at(&["allocationMode"]) {
                "All" => DEVICES_MAX,
                _ => requested["count"].as_int().unwrap_or_default(),
            };
            let class = requested.text_at(&["deviceClassName"]);
            max_resource_list(&mut max_devices, &ResourceList::from([(class.into(), count(devices))]));
        }
        add_resource_list(&mut sum, &max_devices);
    }
    sum
}

/// Owner reference to the pod of a claim for extended resources.
fn pod_reference(claim: &Value) -> Option<&Value> {
    if claim.text_at(&["metadata", "annotations", POD_CLAIM_ANNOTATION]) != "true" {
        return None;
    }
    let owners = claim.meta_list("ownerReferences");
    let controller = owners.iter().find(|owner| owner["controller"].as_bool() == Some(true))?;
    let is_pod = controller.text_at(&["kind"]) == "Pod" && controller.text_at(&["apiVersion"]) == "v1";
    if is_pod { Some(controller) } else { None }
}

/// Name of the claim, and name and UID of its pod: an update can change the pod, and with it the exemption.
fn exemption_key(claim: &Value) -> Option<[Str; 3]> {
    let pod = pod_reference(claim)?;
    Some([claim.name(), pod.text_at(&["name"]), pod.text_at(&["uid"])].map(Str::from))
}

/// Sorts the oldest claim first. Canonical timestamps are in UTC, so their text has the order of time.
fn age_order(claim: &Value) -> (&str, &str) {
    (claim.text_at(&["metadata", "creationTimestamp"]), claim.name())
}
