//! Validation of storage.k8s.io, and of the provisioner and parameters that storage classes and volume attributes
//! classes have in common.

mod csi_driver;
mod csi_node;
mod csi_storage_capacity;
mod storage_class;
mod volume_attachment;
mod volume_attributes_class;

pub(super) use csi_driver::CsiDriver;

use pintle_meta::names;
use pintle_schema::Validation;
use pintle_schema::validation::{ErrorList, FieldValue};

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

/// Number of parameters.
const COUNT_MAX: usize = 512;
/// Bytes of all keys and values.
const SIZE_MAX: usize = 256 * 1024;

/// Qualified name in any case.
///
/// Upstream: storage.validateProvisioner
fn validate_provisioner(name: &FieldValue<'_>, errors: &mut ErrorList) {
    if name.text().is_empty() {
        errors.push(name.required(""));
        return;
    }

    let lowercase = name.text().to_lowercase();
    let messages = names::qualified_name(&lowercase);
    errors.extend(name.with_value(&lowercase.into()).each_invalid(messages));
}

/// Validates the parameters for a provisioner: a map with a limited total size.
///
/// Upstream: storage.validateParameters
fn validate_parameters(parameters: &FieldValue<'_>, errors: &mut ErrorList) {
    if parameters.len() > COUNT_MAX {
        errors.push(parameters.too_long(COUNT_MAX));
        return;
    }

    let mut size = 0;
    for (key, value) in parameters.entries() {
        if key.is_empty() {
            errors.push(parameters.with_value(&"".into()).invalid("field can not be empty."));
        }
        size += key.len() + value.byte_len();
    }

    if size > SIZE_MAX {
        errors.push(parameters.too_long(SIZE_MAX));
    }
}
