//! Validation of networking.k8s.io.

mod ingress;
mod ingress_class;
mod ip_address;
mod network_policy;
mod service_cidr;

use super::declarative::name_if_set;
use super::field_rules::required_name;
use pintle_meta::names;
use pintle_schema::Validation;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "Ingress" => Box::new(ingress::Ingress),
        "IngressClass" => Box::new(ingress_class::IngressClass),
        "IPAddress" => Box::new(ip_address::IpAddress),
        "NetworkPolicy" => Box::new(network_policy::NetworkPolicy),
        "ServiceCIDR" => Box::new(service_cidr::ServiceCidr),
        _ => return None,
    })
}

/// Reference to an object of any kind, by `apiGroup`, `kind` and `name`.
///
/// Upstream: networking.validateIngressTypedLocalObjectReference
fn validate_typed_reference(reference: &FieldValue<'_>, errors: &mut ErrorList) {
    name_if_set(&reference.get("apiGroup"), names::dns1123_subdomain, errors);
    required_name(&reference.get("kind"), names::path_segment_name, errors);
    required_name(&reference.get("name"), names::path_segment_name, errors);
}
