//! Resource quotas: what an object uses, which quotas count it, and whether they have room for it.
//!
//! Upstream: k8s.io/apiserver/pkg/quota/v1, pkg/quota/v1/evaluator/core

mod charge;
mod claims;
mod devices;
mod pods;
mod scope;
mod services;
#[cfg(test)]
mod tests;

pub use charge::{Change, ChargeError, LimitedResource};
pub use devices::ExtendedResources;

use crate::amounts::{ResourceList, add_resource_list};
use crate::feature_gates::{FeatureGates, Gate};
use pintle_meta::quantity::Format;
use pintle_meta::{GroupResource, Quantity, Str, Value};
use scope::Scope;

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
            EvaluatorKind::Pods => pods::measures(name),
            EvaluatorKind::Services => services::SERVICE_RESOURCE_NAMES.contains(&name),
            EvaluatorKind::VolumeClaims => claims::measures_volumes(name),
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
            EvaluatorKind::Services => services::service_usage(object),
            EvaluatorKind::VolumeClaims => claims::volume_usage(object),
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
                self.gates.is_enabled(Gate::VolumeAttributesClass) && claims::is_in_scope(scope, object)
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
