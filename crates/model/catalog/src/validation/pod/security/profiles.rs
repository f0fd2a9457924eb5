//! Seccomp and AppArmor profiles in fields and in the annotations that these replaced.

use crate::validation::pod::steps::{CONTAINERS, container_names, visit_containers};
use crate::validation::pod::volumes::validate_local_descending_path;
use pintle_meta::field::go_quote;
use pintle_schema::validation::{ErrorList, FieldValue};

const SECCOMP_OF_POD: &str = "seccomp.security.alpha.kubernetes.io/pod";
const SECCOMP_OF_CONTAINER: &str = "container.seccomp.security.alpha.kubernetes.io/";
const APP_ARMOR_OF_CONTAINER: &str = "container.apparmor.security.beta.kubernetes.io/";
const LOCALHOST: &str = "localhost/";

/// Types of profiles.
const TYPES: [&str; 3] = ["Localhost", "RuntimeDefault", "Unconfined"];
/// Bytes of the name of a local profile.
const NAME_MAX: usize = 4095;

/// `seccompProfile`, if set.
///
/// Upstream: core.validateSeccompProfileField, core.validateSeccompProfileType
pub(super) fn validate_seccomp_profile_field(profile: &FieldValue<'_>, errors: &mut ErrorList) {
    if !profile.is_set() {
        return;
    }

    let profile_type = profile.get("type");
    let localhost_profile = profile.get("localhostProfile");
    if profile_type.text().is_empty() {
        errors.push(profile_type.required("type is required when seccompProfile is set"));
    } else if !TYPES.contains(&profile_type.text()) {
        errors.push(profile_type.not_supported(&TYPES));
    }

    if profile_type.text() == "Localhost" {
        if localhost_profile.is_set() {
            validate_local_descending_path(&localhost_profile, errors);
        } else {
            errors.push(localhost_profile.required("must be set when seccomp type is Localhost"));
        }
    } else if localhost_profile.is_set() {
        // kube-apiserver shows the whole profile here.
        let detail = "can only be set when seccomp type is Localhost";
        errors.push(profile.reported_at(&localhost_profile).invalid(detail));
    }
}

/// `appArmorProfile`, if set.
///
/// Upstream: core.ValidateAppArmorProfileField
pub(super) fn validate_app_armor_profile_field(profile: &FieldValue<'_>, errors: &mut ErrorList) {
    const MISSING: &str = "must be set when AppArmor type is Localhost";
    if !profile.is_set() {
        return;
    }

    let profile_type = profile.get("type");
    let localhost_profile = profile.get("localhostProfile");
    match profile_type.text() {
        "Localhost" if !localhost_profile.is_set() => errors.push(localhost_profile.required(MISSING)),
        "Localhost" => {
            if localhost_profile.text().trim() != localhost_profile.text() {
                errors.push(localhost_profile.invalid("must not be padded with whitespace"));
            } else if localhost_profile.text().is_empty() {
                errors.push(localhost_profile.required(MISSING));
            }
            if localhost_profile.byte_len() > NAME_MAX {
                errors.push(localhost_profile.too_long(NAME_MAX));
            }
        }
        "RuntimeDefault" | "Unconfined" if localhost_profile.is_set() => {
            errors.push(localhost_profile.invalid("can only be set when AppArmor type is Localhost"));
        }
        "RuntimeDefault" | "Unconfined" => {}
        "" => errors.push(profile_type.required("type is required when appArmorProfile is set")),
        _ => errors.push(profile_type.not_supported(&TYPES)),
    }
}

/// Annotations with seccomp profiles.
///
/// Upstream: core.ValidateSeccompPodAnnotations, core.ValidateSeccompProfile
pub(in crate::validation::pod) fn validate_seccomp_pod_annotations(
    annotations: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let pod_profile = annotations.key(SECCOMP_OF_POD);
    if pod_profile.is_set() {
        validate_seccomp_profile(&pod_profile.reported_at(&annotations.get(SECCOMP_OF_POD)), errors);
    }

    for (key, profile) in annotations.entries().filter(|(key, _)| key.starts_with(SECCOMP_OF_CONTAINER)) {
        validate_seccomp_profile(&profile.reported_at(&annotations.get(key)), errors);
    }
}

fn validate_seccomp_profile(profile: &FieldValue<'_>, errors: &mut ErrorList) {
    match profile.text() {
        "runtime/default" | "docker/default" | "unconfined" => {}
        name => match name.strip_prefix(LOCALHOST) {
            Some(localhost_profile) => {
                validate_local_descending_path(&profile.with_value(&localhost_profile.into()), errors)
            }
            None => errors.push(profile.invalid("must be a valid seccomp profile")),
        },
    }
}

/// Annotations with AppArmor profiles of containers.
///
/// Upstream: core.ValidateAppArmorPodAnnotations
pub(in crate::validation::pod) fn validate_app_armor_pod_annotations(
    annotations: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let mut containers = None;
    for (key, profile) in annotations.entries() {
        let Some(name) = key.strip_prefix(APP_ARMOR_OF_CONTAINER) else { continue };
        if !containers.get_or_insert_with(|| container_names(spec.value(), &CONTAINERS)).has(name) {
            errors.push(profile.with_value(&name.into()).invalid("container not found"));
        }

        let text = profile.text();
        if !matches!(text, "" | "runtime/default" | "unconfined") && !text.starts_with(LOCALHOST) {
            errors.push(profile.invalid(format!("invalid AppArmor profile name: {}", go_quote(text))));
        }
    }
}

/// Annotations and fields have the same profiles.
///
/// Upstream: core.validateSeccompAnnotationsAndFields, core.validateSeccompAnnotationsAndFieldsMatch
/// Upstream: core.validateAppArmorAnnotationsAndFieldsMatchOnCreate
pub(in crate::validation) fn validate_profiles_match(
    metadata: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let annotations = metadata.get("annotations");
    if annotations.is_empty() {
        return;
    }

    let pod_profile = spec.get("securityContext.seccompProfile");
    validate_annotation_matches_field("seccomp", &annotations.key(SECCOMP_OF_POD), &pod_profile, errors);

    if has_key_with_prefix(&annotations, SECCOMP_OF_CONTAINER) {
        visit_containers(spec, |container| {
            let key = format!("{SECCOMP_OF_CONTAINER}{}", container.get("name").text());
            let profile = container.get("securityContext.seccompProfile");
            validate_annotation_matches_field("seccomp", &annotations.key(&key), &profile, errors);
        });
    }

    if has_key_with_prefix(&annotations, APP_ARMOR_OF_CONTAINER) && spec.get("os.name").text() != "windows" {
        let pod_profile = spec.get("securityContext.appArmorProfile");
        visit_containers(spec, |container| {
            let key = format!("{APP_ARMOR_OF_CONTAINER}{}", container.get("name").text());
            let container_profile = container.get("securityContext.appArmorProfile");
            let profile = if container_profile.is_set() {
                container_profile
            } else {
                pod_profile.reported_at(&container_profile)
            };
            validate_annotation_matches_field("apparmor", &annotations.key(&key), &profile, errors);
        });
    }
}

fn has_key_with_prefix(annotations: &FieldValue<'_>, prefix: &str) -> bool {
    annotations.entries().any(|(key, _)| key.starts_with(prefix))
}

fn validate_annotation_matches_field(
    kind: &str,
    annotation: &FieldValue<'_>,
    profile: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if !annotation.is_set() || !profile.is_set() {
        return;
    }

    let profile_type = profile.get("type");
    let localhost_profile = profile.get("localhostProfile");
    let types_match = match (profile_type.text(), annotation.text()) {
        ("Unconfined", name) => name == "unconfined",
        ("RuntimeDefault", name) => {
            name == "runtime/default" || (kind == "seccomp" && name == "docker/default")
        }
        ("Localhost", name) => name.starts_with(LOCALHOST),
        _ => true,
    };

    if !types_match {
        errors.push(profile_type.forbidden(format!("{kind} type in annotation and field must match")));
    } else if profile_type.text() == "Localhost"
        && localhost_profile.value().as_str() != annotation.text().strip_prefix(LOCALHOST)
    {
        let detail = format!("{kind} profile in annotation and field must match");
        errors.push(localhost_profile.forbidden(detail));
    }
}
