//! Warnings of PersistentVolumes: deprecated fields and volume types.

use crate::validation::core::STORAGE_CLASS;
use crate::validation::node_labels::expression_warnings;
use pintle_schema::validation::FieldValue;

/// Deprecated volume types: field, name in the warning, and text.
const DEPRECATED: [(&str, &str, &str); 6] = [
    ("cephfs", "cephfs", "deprecated in v1.28, non-functional in v1.31+"),
    ("photonPersistentDisk", "photonPersistentDisk", "deprecated in v1.11, non-functional in v1.16+"),
    ("scaleIO", "scaleIO", "deprecated in v1.16, non-functional in v1.22+"),
    ("storageos", "storageOS", "deprecated in v1.22, non-functional in v1.25+"),
    ("glusterfs", "glusterfs", "deprecated in v1.25, non-functional in v1.26+"),
    ("rbd", "rbd", "deprecated in v1.28, non-functional in v1.31+"),
];

/// Warnings in kube-apiserver's order.
pub(super) fn persistent_volume_warnings(object: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    if object.get("metadata.annotations").key(STORAGE_CLASS).is_set() {
        warnings.push(format!(
            "metadata.annotations[{STORAGE_CLASS}]: deprecated since v1.8; use \"storageClassName\" attribute instead"
        ));
    }

    if object.get("spec.persistentVolumeReclaimPolicy").text() == "Recycle" {
        warnings.push(
            "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. Instead, the recommended approach is to use dynamic provisioning."
                .to_owned(),
        );
    }

    for term in object.get("spec.nodeAffinity.required.nodeSelectorTerms").items() {
        warnings.extend(expression_warnings(&term.get("matchExpressions")));
    }

    let spec = object.get("spec");
    let used = DEPRECATED.into_iter().filter(|(source, ..)| spec.get(source).is_set());
    warnings.extend(used.map(|(_, field, text)| format!("spec.{field}: {text}")));
    warnings
}
