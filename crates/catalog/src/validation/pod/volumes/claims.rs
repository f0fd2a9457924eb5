//! CSI volumes and claims.

use crate::validation::core::validate_persistent_volume_claim_spec;
use crate::validation::pod::steps::matches_rule;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, validate_annotations, validate_labels};

/// Names of the ephemeral volumes of a pod. A claim with the pod's name as its prefix is created for each.
type EphemeralNames<'a> = Option<Lookup<&'a str>>;

/// `csi`.
///
/// Upstream: core.validateCSIVolumeSource
pub(super) fn validate_csi_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_csi_driver_name(&source.get("driver"), errors);
    if !source.get("nodePublishSecretRef").is_set() {
        return;
    }

    let secret_name = source.get("nodePublishSecretRef.name");
    let error_path = source.error_path("name");
    if secret_name.text().is_empty() {
        errors.push(secret_name.required(""));
    } else {
        matches_rule(&secret_name.reported_at(&error_path), names::dns1123_subdomain, errors);
    }
}

/// Name of a CSI driver.
///
/// Upstream: core.ValidateCSIDriverName
pub(in crate::validation) fn validate_csi_driver_name(driver: &FieldValue<'_>, errors: &mut ErrorList) {
    let name = driver.text();
    if name.is_empty() {
        errors.push(driver.required(""));
        return;
    }

    if name.len() > names::LABEL_MAX {
        errors.push(driver.too_long(names::LABEL_MAX));
    }
    // Upper case is allowed. Only a name that fails as it is needs a lower-case copy.
    if !names::dns1123_subdomain(name).is_empty() {
        errors.extend(driver.each_invalid(names::dns1123_subdomain(&name.to_lowercase())));
    }
}

/// `ephemeral`: a claim that is created for the pod, and named after the pod and the volume.
///
/// Upstream: core.validateEphemeralVolumeSource, core.ValidatePersistentVolumeClaimTemplate
pub(super) fn validate_ephemeral_volume_source(
    source: &FieldValue<'_>,
    volume: &FieldValue<'_>,
    pod_name: &str,
    errors: &mut ErrorList,
) {
    let template = source.get("volumeClaimTemplate");
    if !template.is_set() {
        errors.push(template.required(""));
    } else {
        validate_template_object_meta(&template.get("metadata"), errors);
        validate_persistent_volume_claim_spec(&template.get("spec"), None, errors);
    }

    let name = volume.get("name");
    if !pod_name.is_empty() && !name.text().is_empty() {
        let claim_name = format!("{pod_name}-{}", name.text());
        let messages = names::dns1123_subdomain(&claim_name).into_iter();
        errors.extend(messages.map(|message| name.invalid(format!("PVC name {claim_name:?}: {message}"))));
    }
}

/// Metadata of a template: labels and annotations only.
///
/// Upstream: core.ValidateTemplateObjectMeta
pub(in crate::validation) fn validate_template_object_meta(
    metadata: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    validate_annotations(&metadata.get("annotations"), errors);
    validate_labels(&metadata.get("labels"), errors);

    let fields = metadata.value().as_map().into_iter().flat_map(|map| map.iter());
    let fields = fields.map(|(name, value)| (name.as_str(), value));
    // `deletionTimestamp` and `deletionGracePeriodSeconds` are pointers, which may be set to zero. An empty list
    // is not nil either.
    let is_set = |name: &str, value: &Value| {
        !value.is_empty() || name.starts_with("deletion") || value.as_list().is_some()
    };

    for (name, _) in fields.filter(|(name, value)| is_set(name, value)) {
        match name {
            "annotations" | "labels" => {}
            // kube-apiserver lowers the first letter of the Go name.
            "uid" => errors.push(metadata.error_path("uID").forbidden("cannot be set")),
            name => errors.push(metadata.get(name).forbidden("cannot be set")),
        }
    }
}

/// Rejects a claim that is created for an ephemeral volume of the same pod. `ephemeral_names` is filled on first use.
///
/// Upstream: core.validatePersistentClaimVolumeSource
pub(super) fn forbid_ephemeral_claim<'a>(
    volume: &FieldValue<'_>,
    volumes: &'a [Value],
    pod_name: &str,
    ephemeral_names: &mut EphemeralNames<'a>,
    errors: &mut ErrorList,
) {
    if pod_name.is_empty() {
        return;
    }
    let claim_name = volume.get("persistentVolumeClaim.claimName");
    let suffix = claim_name.text().strip_prefix(pod_name).and_then(|rest| rest.strip_prefix('-'));
    let Some(volume_name) = suffix else { return };

    let ephemeral_names = ephemeral_names.get_or_insert_with(|| {
        let ephemeral = volumes.iter().filter(|volume| !volume["ephemeral"].is_null());
        Lookup::of(ephemeral.map(|volume| volume.text_at(&["name"])))
    });
    if ephemeral_names.has(volume_name) {
        errors.push(claim_name.invalid("must not reference a PVC that gets created for an ephemeral volume"));
    }
}
