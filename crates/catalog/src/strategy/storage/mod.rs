//! storage.k8s.io.

mod csi_driver;
mod csi_node;
mod storage_class;
mod volume_attachment;

pub(super) use csi_driver::CsiDriver;
pub(super) use storage_class::StorageClass;

use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "CSIDriver" => Some(Box::new(CsiDriver::default())),
        "CSINode" => Some(Box::new(csi_node::CsiNode)),
        "StorageClass" => Some(Box::new(StorageClass::default())),
        "VolumeAttachment" => Some(Box::new(volume_attachment::VolumeAttachment)),
        _ => None,
    }
}
