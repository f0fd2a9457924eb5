//! networking.k8s.io.

mod ingress;
mod ingress_class;
mod ip_address;
mod network_policy;
mod service_cidr;

pub(super) use service_cidr::ServiceCidr;

use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "IPAddress" => Some(Box::new(ip_address::IpAddress)),
        "Ingress" => Some(Box::new(ingress::Ingress)),
        "IngressClass" => Some(Box::new(ingress_class::IngressClass)),
        "NetworkPolicy" => Some(Box::new(network_policy::NetworkPolicy)),
        "ServiceCIDR" => Some(Box::new(ServiceCidr::default())),
        _ => None,
    }
}
