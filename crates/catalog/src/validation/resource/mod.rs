//! Validation of resource.k8s.io (dynamic resource allocation).

mod allocation;
mod attributes;
mod capacity;
mod claim_status;
mod device;
mod device_class;
mod device_taint_rule;
mod lists;
mod names;
mod node_resources;
mod requests;
mod resource_claim;
mod resource_pool_status_request;
mod resource_slice;
mod selectors;
mod taints;
#[cfg(test)]
mod tests;

pub use selectors::gates_of_stored_selectors;

use pintle_schema::Validation;

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "DeviceClass" => Box::new(device_class::DeviceClass),
        "DeviceTaintRule" => Box::new(device_taint_rule::DeviceTaintRule),
        "ResourceClaim" => Box::new(resource_claim::ResourceClaim),
        "ResourceClaimTemplate" => Box::new(resource_claim::ResourceClaimTemplate),
        "ResourcePoolStatusRequest" => Box::new(resource_pool_status_request::ResourcePoolStatusRequest),
        "ResourceSlice" => Box::new(resource_slice::ResourceSlice),
        _ => return None,
    })
}
