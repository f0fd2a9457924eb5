//! Validation of networking.k8s.io.

mod ingress;
mod ingress_class;
mod ip_address;
mod network_policy;
mod service_cidr;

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
    let group = reference.get("apiGroup");
    if group.is_set() {
        errors.extend(group.each_invalid(names::dns1123_subdomain(group.text())));
    }
    validate_path_segment(&reference.get("kind"), errors);
    validate_path_segment(&reference.get("name"), errors);
}

/// Required text that is valid in a URL path.
fn validate_path_segment(name: &FieldValue<'_>, errors: &mut ErrorList) {
    if name.text().is_empty() {
        errors.push(name.required(""));
    } else {
        errors.extend(name.each_invalid(names::path_segment_name(name.text())));
    }
}
