//! resource.k8s.io (dynamic resource allocation).

mod convert;
mod device_class;
mod device_taint_rule;
mod resource_claim;
mod resource_pool_status_request;
mod resource_slice;

use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "DeviceClass" => Some(Box::new(device_class::DeviceClass)),
        "DeviceTaintRule" => Some(Box::new(device_taint_rule::DeviceTaintRule)),
        "ResourceClaim" => Some(Box::new(resource_claim::ResourceClaim)),
        "ResourceClaimTemplate" => Some(Box::new(resource_claim::ResourceClaimTemplate)),
        "ResourcePoolStatusRequest" => {
            Some(Box::new(resource_pool_status_request::ResourcePoolStatusRequest))
        }
        "ResourceSlice" => Some(Box::new(resource_slice::ResourceSlice)),
        _ => None,
    }
}
