//! Validation of storage.k8s.io.

mod csi_driver;
mod csi_node;
mod csi_storage_capacity;
mod parameters;
mod storage_class;
mod topology;
mod volume_attachment;
mod volume_attributes_class;

pub(super) use csi_driver::CsiDriver;

use pintle_schema::Validation;

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "CSIDriver" => Box::new(CsiDriver::default()),
        "CSINode" => Box::new(csi_node::CsiNode),
        "CSIStorageCapacity" => Box::new(csi_storage_capacity::CsiStorageCapacity),
        "StorageClass" => Box::new(storage_class::StorageClass),
        "VolumeAttachment" => Box::new(volume_attachment::VolumeAttachment),
        "VolumeAttributesClass" => Box::new(volume_attributes_class::VolumeAttributesClass),
        _ => return None,
    })
}
