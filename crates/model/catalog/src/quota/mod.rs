//! Resource quotas: what an object uses, which quotas count it, and whether they have room for it.
//!
//! Upstream: k8s.io/apiserver/pkg/quota/v1, pkg/quota/v1/evaluator/core

mod charge;
mod devices;
mod pods;
#[cfg(test)]
mod tests;

pub use charge::{Change, ChargeError, LimitedResource};
pub use devices::ExtendedResources;

use crate::amounts::{ResourceList, add_resource_list};
use crate::feature_gates::{FeatureGates, Gate};
use pintle_meta::quantity::{Format, Scale};
use pintle_meta::{GroupResource, Quantity, Str, Value};
use std::fmt;

/// Measures the objects of one resource. Upstream: quota.Evaluator
#[derive(Clone, Debug)]
pub struct Evaluator {
    resource: GroupResource,
    kind: EvaluatorKind,
    extended: ExtendedResources,
    gates: FeatureGates,
}

/// What objects use besides their number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EvaluatorKind {
    Pods,
    Services,
    VolumeClaims,
    DeviceClaims,
    CountOnly,
}

/// Resources of the core group whose plural is also the name of their count.
const COUNTED_BY_PLURAL: [&str; 6] = [
    "configmaps",
    "persistentvolumeclaims",
    "replicationcontrollers",
    "resourcequotas",
    "secrets",
    "services",
];

impl Evaluator {
    /// Evaluator of a namespaced resource that is stored; `None` for events, which no quota counts.
    pub fn of(resource: &GroupResource, gates: FeatureGates) -> Option<Evaluator> {
        let kind = match (resource.group.as_str(), resource.resource.as_str()) {
            ("" | "events.k8s.io", "events") => return None,
            ("", "pods") => EvaluatorKind::Pods,
            ("", "services") => EvaluatorKind::Services,
            ("", "persistentvolumeclaims") => EvaluatorKind::VolumeClaims,
            ("resource.k8s.io", "resourceclaims") if gates.is_enabled(Gate::DynamicResourceAllocation) => {
                EvaluatorKind::DeviceClaims
            }
            _ => EvaluatorKind::CountOnly,
        };
        Some(Evaluator { resource: resource.clone(), kind, extended: ExtendedResources::new(gates), gates })
    }

    /// For ResourceClaims, what the caller must fill before it asks for names or usage; else `None`.
    pub fn extended_resources(&mut self) -> Option<&mut ExtendedResources> {
        let is_needed =
            self.kind == EvaluatorKind::DeviceClaims && self.gates.is_enabled(Gate::DRAExtendedResource);
        if is_needed { Some(&mut self.extended) } else { None }
    }

    /// Whether a create (without `old`) or an update can raise the usage.
    pub fn handles(&self, subresource: &str, object: &Value, old: Option<&Value>) -> bool {
        match (self.kind, subresource, old) {
            (_, "", None)
            | (EvaluatorKind::Services | EvaluatorKind::DeviceClaims, "", _)
            | (EvaluatorKind::Pods, "resize", Some(_)) => true,
            (EvaluatorKind::VolumeClaims, "" | "status", _) => true,
            (EvaluatorKind::Pods, "", Some(old)) => pods::is_terminating(object) != pods::is_terminating(old),
            _ => false,
        }
    }

    /// Whether objects of the resource use what a quota limits under this name.
    pub fn measures(&self, name: &str) -> bool {
        if self.is_count(name) {
            return true;
        }

        match self.kind {
            EvaluatorKind::Pods => pods::measures(name, self.gates),
            EvaluatorKind::Services => SERVICE_RESOURCE_NAMES.contains(&name),
            EvaluatorKind::VolumeClaims => measures_volumes(name),
            EvaluatorKind::DeviceClaims => self.extended.measures(name),
            EvaluatorKind::CountOnly => false,
        }
    }

    /// Whether only the number of objects matters, so that they need not be decoded.
    pub fn only_counts(&self) -> bool {
        self.kind == EvaluatorKind::CountOnly
    }

    /// What an object uses at this time.
    pub fn usage(&self, object: &Value, now_unix_seconds: i64) -> ResourceList {
        let mut usage = match self.kind {
            EvaluatorKind::Pods => pods::usage(object, now_unix_seconds, self.gates),
            EvaluatorKind::Services => service_usage(object),
            EvaluatorKind::VolumeClaims => volume_usage(object),
            EvaluatorKind::DeviceClaims => self.extended.usage(object),
            EvaluatorKind::CountOnly => ResourceList::new(),
        };

        usage.insert(format!("count/{}", self.resource).into(), count(1));
        if self.is_count(&self.resource.resource) {
            usage.insert(self.resource.resource.clone(), count(1));
        }
        usage
    }

    /// Adds the usage of an object to those names of `used` that exist, if it is within the scopes of the quota.
    pub fn add_usage(&self, quota: &Value, object: &Value, now_unix_seconds: i64, used: &mut ResourceList) {
        if self.is_in_scopes(quota, object) {
            let mut usage = self.usage(object, now_unix_seconds);
            usage.retain(|name, _| used.contains_key(name));
            add_resource_list(used, &usage);
        }
    }

    fn is_count(&self, name: &str) -> bool {
        let GroupResource { group, resource } = &self.resource;
        match name.strip_prefix("count/").and_then(|rest| rest.strip_prefix(resource.as_str())) {
            Some(rest) if group.is_empty() => rest.is_empty(),
            Some(rest) => rest.strip_prefix('.') == Some(group),
            None => group.is_empty() && name == resource && COUNTED_BY_PLURAL.contains(&name),
        }
    }

    fn is_in_scopes(&self, quota: &Value, object: &Value) -> bool {
        Scope::all_of(quota).all(|scope| self.is_in_scope(&scope, object))
    }

    fn is_in_scope(&self, scope: &Scope<'_>, object: &Value) -> bool {
        match self.kind {
            EvaluatorKind::Pods => pods::is_in_scope(scope, object, self.gates),
            EvaluatorKind::VolumeClaims => {
                self.gates.is_enabled(Gate::VolumeAttributesClass) && is_in_scope(scope, object)
            }
            EvaluatorKind::Services | EvaluatorKind::DeviceClaims | EvaluatorKind::CountOnly => false,
        }
    }
}

/// A number of objects as a quantity.
pub fn count(number: i64) -> Quantity {
    Quantity::new(number, Format::DecimalSi)
}

/// Amounts as the members of `status.used`.
pub fn to_document(amounts: &ResourceList) -> Value {
    Value::Map(amounts.iter().map(|(name, quantity)| (Str::clone(name), quantity.to_value())).collect())
}

/// Requirement of `scopeSelector`, or an entry of `scopes`. The scopes of a quota select the objects that it counts.
#[derive(Clone, Copy, Debug)]
struct Scope<'a> {
    name: &'a str,
    operator: &'a str,
    values: &'a [Value],
}

impl<'a> Scope<'a> {
    fn of(requirement: &'a Value) -> Scope<'a> {
        Scope {
            name: requirement.text_at(&["scopeName"]),
            operator: requirement.text_at(&["operator"]),
            values: requirement.items_at(&["values"]),
        }
    }

    fn all_of(quota: &'a Value) -> impl Iterator<Item = Scope<'a>> {
        let plain =
            quota.texts_at(&["spec", "scopes"]).map(|name| Scope { name, operator: "Exists", values: &[] });
        plain.chain(quota.items_at(&["spec", "scopeSelector", "matchExpressions"]).iter().map(Scope::of))
    }

    /// Whether the requirement selects an object of this class, which is empty if the object has none.
    fn selects(&self, class: &str) -> bool {
        let is_listed = !class.is_empty() && self.values.iter().any(|value| value.as_str() == Some(class));
        match self.operator {
            "In" => is_listed,
            "NotIn" => !is_listed,
            "Exists" => !class.is_empty(),
            "DoesNotExist" => class.is_empty(),
            _ => false,
        }
    }
}

/// As Go prints it.
impl fmt::Display for Scope<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values: Vec<&str> = self.values.iter().filter_map(Value::as_str).collect();
        write!(f, "{{{} {} [{}]}}", self.name, self.operator, values.join(" "))
    }
}

const SERVICE_RESOURCE_NAMES: [&str; 2] = ["services.loadbalancers", "services.nodeports"];

/// Usage of a Service.
///
/// Upstream: core.serviceEvaluator
fn service_usage(service: &Value) -> ResourceList {
    let ty = service.text_at(&["spec", "type"]);
    let ports = service.items_at(&["spec", "ports"]);
    let node_ports = match ty {
        "LoadBalancer" if service["spec"]["allocateLoadBalancerNodePorts"].as_bool() == Some(false) => {
            ports.iter().filter(|port| port["nodePort"].as_int().is_some_and(|port| port != 0)).count()
        }
        "LoadBalancer" | "NodePort" => ports.len(),
        _ => 0,
    };

    let numbers = [i64::from(ty == "LoadBalancer"), i64::try_from(node_ports).unwrap_or(i64::MAX)];
    SERVICE_RESOURCE_NAMES
        .into_iter()
        .zip(numbers)
        .map(|(name, number)| (name.into(), count(number)))
        .collect()
}

const STORAGE_CLASS: &str = ".storageclass.storage.k8s.io/";

fn measures_volumes(name: &str) -> bool {
    let resource = name.rsplit_once(STORAGE_CLASS).map_or(name, |(_, resource)| resource);
    matches!(resource, "persistentvolumeclaims" | "requests.storage")
}

/// Upstream: core.pvcEvaluator
fn volume_usage(claim: &Value) -> ResourceList {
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

fn is_in_scope(scope: &Scope<'_>, claim: &Value) -> bool {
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
