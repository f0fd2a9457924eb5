//! Admission plugins for PersistentVolumes and PersistentVolumeClaims.

mod in_use_protection;
mod resize;

pub(crate) use in_use_protection::StorageObjectInUseProtection;
pub(crate) use resize::PersistentVolumeClaimResize;
