//! Warnings of deprecated volume types.

use crate::validation::core::claim_warnings;
use pintle_schema::validation::FieldValue;

const DEPRECATED: [(&str, &str); 9] = [
    ("photonPersistentDisk", "deprecated in v1.11, non-functional in v1.16+"),
    ("gitRepo", "deprecated in v1.11, and disabled by default in v1.33+"),
    ("scaleIO", "deprecated in v1.16, non-functional in v1.22+"),
    ("flocker", "deprecated in v1.22, non-functional in v1.25+"),
    ("storageos", "deprecated in v1.22, non-functional in v1.25+"),
    ("quobyte", "deprecated in v1.22, non-functional in v1.25+"),
    ("glusterfs", "deprecated in v1.25, non-functional in v1.26+"),
    ("cephfs", "deprecated in v1.28, non-functional in v1.31+"),
    ("rbd", "deprecated in v1.28, non-functional in v1.31+"),
];

/// `volumes`
pub(super) fn volume_warnings(volumes: &FieldValue<'_>, warnings: &mut Vec<String>) {
    for volume in volumes.items() {
        for (source, message) in DEPRECATED {
            if volume.get(source).is_set() {
                // kube-apiserver spells this one differently.
                let name = if source == "storageos" { "storageOS" } else { source };
                warnings.push(format!("{}: {message}", volume.error_path(name).path()));
            }
        }

        let claim_spec = volume.get("ephemeral.volumeClaimTemplate.spec");
        if claim_spec.is_set() {
            warnings.extend(claim_warnings(&claim_spec));
        }
    }
}
