//! Pod.
//!
//! ```text
//! create                --> metadata and spec, and no fields that are set later
//! update                --> metadata and spec --> change: images, deadline, tolerations, scheduling gates
//! ephemeralcontainers   --> metadata and spec --> ephemeral: added containers
//! resize                --> metadata and spec --> resize: cpu and memory
//! status                --> status
//! ```

mod change;
mod resize;
mod status;
#[cfg(test)]
mod tests;

use crate::validation::pod::{self, PodOptions};
use pintle_meta::field::go_quote;
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

/// Annotation of mirror pods, which represent static pods of a kubelet.
const MIRROR: &str = "kubernetes.io/config.mirror";

/// core Pod.
#[derive(Debug)]
pub(super) struct Pod;

impl Validation for Pod {
    /// Upstream: core.ValidatePodCreate, core.validateSeccompAnnotationsAndFields
    /// Upstream: core.validateAppArmorAnnotationsAndFieldsMatchOnCreate
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        let options = PodOptions::new(ctx, None).of_pod();
        validate_pod_metadata_and_spec(object, ctx, &options, errors);

        let spec = object.get("spec");
        let ephemeral = spec.get("ephemeralContainers");
        let node_name = spec.get("nodeName");
        if !ephemeral.is_empty() {
            errors.push(ephemeral.forbidden("cannot be set on create"));
        }
        if !node_name.text().is_empty() && !spec.get("schedulingGates").is_empty() {
            errors.push(node_name.forbidden("cannot be set until all schedulingGates have been cleared"));
        }

        pod::validate_profiles_match(&object.get("metadata"), &spec, errors);
    }

    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if let Some(reason) = update_forbidden(old, ctx.subresource) {
            errors.push(object.forbidden(reason));
            return;
        }

        let old_spec = old.get("spec");
        let options = PodOptions::new(ctx, Some(&old_spec)).of_pod();
        validate_object_meta_update(object, old, errors);
        if ctx.subresource != "status" {
            validate_pod_metadata_and_spec(object, ctx, &options, errors);
        }
        if ctx.subresource != "resize" {
            validate_pod_specific_annotation_updates(object, old, errors);
            let spec = object.get("spec");
            pod::validate_pod_specific_annotations(
                &object.get("metadata").get("annotations"),
                &spec,
                &options,
                errors,
            );
        }

        match ctx.subresource {
            "status" => status::validate_pod_status_update(object, old, ctx.gates, errors),
            "ephemeralcontainers" => validate_pod_ephemeral_containers_update(object, old, errors),
            "resize" => resize::validate_pod_resize(object, old, ctx.gates, errors),
            _ => change::validate_pod_spec_update(&object.get("spec"), &old_spec, &options, errors),
        }
    }

    /// On create only: controllers update pods often.
    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        if old.is_some() { Vec::new() } else { pod::pod_warnings(object) }
    }

    fn subresource_warnings(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        subresource: &str,
    ) -> Vec<String> {
        if subresource == "status" { status::warnings(object) } else { Vec::new() }
    }
}

/// Rules for pods on create and update.
///
/// Upstream: core.validatePodMetadataAndSpec
fn validate_pod_metadata_and_spec(
    object: &FieldValue<'_>,
    ctx: &ValidationContext<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta(object, ctx, errors);
    let meta = object.get("metadata");
    let spec = object.get("spec");
    pod::validate_pod_specific_annotations(&meta.get("annotations"), &spec, options, errors);
    pod::validate_pod_spec(&spec, &meta, options, errors);

    if spec.get("serviceAccountName").text().is_empty() {
        forbid_service_account_tokens(&spec, errors);
    }
    for list in ["containers", "initContainers"] {
        spec.get(list).items().for_each(|container| pod::validate_container_only_for_pod(&container, errors));
    }
}

/// Pods without a service account cannot have tokens of one.
fn forbid_service_account_tokens(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    for volume in spec.get("volumes").items() {
        for source in volume.get("projected").get("sources").items() {
            let token = source.get("serviceAccountToken");
            if token.is_set() {
                errors.push(token.forbidden("must not be specified when serviceAccountName is not set"));
            }
        }
    }
}

/// Reason why the pod cannot be updated through this subresource at all.
fn update_forbidden(pod: &FieldValue<'_>, subresource: &str) -> Option<&'static str> {
    let is_mirror = || pod.value().at(&["metadata", "annotations", MIRROR]).is_some();
    match subresource {
        "ephemeralcontainers" if is_mirror() => Some("static pods do not support ephemeral containers"),
        "resize" if is_mirror() => Some("static pods cannot be resized"),
        "resize" if pod.get("spec.os.name").text() == "windows" => Some("windows pods cannot be resized"),
        _ => None,
    }
}

const APP_ARMOR: &str = "container.apparmor.security.beta.kubernetes.io/";

/// Some annotations of a pod are immutable. Returns errors for changed annotations, then for new ones.
///
/// Upstream: core.ValidatePodSpecificAnnotationUpdates
fn validate_pod_specific_annotation_updates(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let annotations = pod.get("metadata.annotations");
    let old_annotations = old.get("metadata.annotations");
    if annotations.value() == old_annotations.value() {
        return;
    }

    for (key, old_value) in old_annotations.entries() {
        let value = annotations.key(key);
        if value.value() != old_value.value()
            && let Some(name) = description(key)
        {
            errors.push(value.forbidden(format!("may not remove or update {name}")));
        }
    }

    for (key, value) in annotations.entries() {
        if !old_annotations.key(key).is_set()
            && let Some(name) = description(key)
        {
            errors.push(value.forbidden(format!("may not add {name}")));
        }
    }
}

/// Name of the annotation in errors; `None` if it can change.
fn description(key: &str) -> Option<&'static str> {
    if key.starts_with(APP_ARMOR) {
        Some("AppArmor annotations")
    } else if key == MIRROR {
        Some("mirror pod annotation")
    } else {
        None
    }
}

/// Validates an update of the ephemeral containers of the pod `old`. They can be added, but not changed or removed.
///
/// Upstream: core.ValidatePodEphemeralContainersUpdate
fn validate_pod_ephemeral_containers_update(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let containers = pod.get("spec.ephemeralContainers");
    let old_containers = old.get("spec.ephemeralContainers");
    // Patches may reorder them. Of duplicate names the last one counts.
    let indexes = Lookup::last(containers.list().iter().map(|container| container.text_at(&["name"])));

    for old_container in old_containers.items() {
        let name = old_container.get("name");
        let quoted = go_quote(name.text());
        let container = indexes.get(name.text()).map(|index| containers.item(index));
        let detail = match container {
            None => format!("existing ephemeral containers {quoted} may not be removed\n"),
            Some(container) if !container.is_equal(&old_container) => {
                let difference = container.difference(&old_container);
                format!("existing ephemeral containers {quoted} may not be changed\n{difference}")
            }
            Some(_) => continue,
        };
        errors.push(containers.forbidden(detail));
    }
}
