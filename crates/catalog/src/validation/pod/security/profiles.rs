//! Seccomp and AppArmor profiles in fields and in the annotations that these replaced.

use crate::validation::pod::steps::{CONTAINERS, container_names, each_container};
use crate::validation::pod::volumes::descending;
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
pub(super) fn seccomp(profile: &FieldValue<'_>, errors: &mut ErrorList) {
    if !profile.is_set() {
        return;
    }
    let ty = profile.get("type");
    let local = profile.get("localhostProfile");
    if ty.text().is_empty() {
        errors.push(ty.required("type is required when seccompProfile is set"));
    } else if !TYPES.contains(&ty.text()) {
        errors.push(ty.not_supported(&TYPES));
    }
    if ty.text() == "Localhost" {
        if local.is_set() {
            descending(&local, errors);
        } else {
            errors.push(local.required("must be set when seccomp type is Localhost"));
        }
    } else if local.is_set() {
        // kube-apiserver shows the whole profile here.
        let detail = "can only be set when seccomp type is Localhost";
        errors.push(profile.reported_at(&local).invalid(detail));
    }
}

/// `appArmorProfile`, if set.
///
/// Upstream: core.ValidateAppArmorProfileField
pub(super) fn app_armor(profile: &FieldValue<'_>, errors: &mut ErrorList) {
    const MISSING: &str = "must be set when AppArmor type is Localhost";
    if !profile.is_set() {
        return;
    }
    let ty = profile.get("type");
    let local = profile.get("localhostProfile");
    match ty.text() {
        "Localhost" if !local.is_set() => errors.push(local.required(MISSING)),
        "Localhost" => {
            if local.text().trim() != local.text() {
                errors.push(local.invalid("must not be padded with whitespace"));
            } else if local.text().is_empty() {
                errors.push(local.required(MISSING));
            }
            if local.byte_len() > NAME_MAX {
                errors.push(local.too_long(NAME_MAX));
            }
        }
        "RuntimeDefault" | "Unconfined" if local.is_set() => {
            errors.push(local.invalid("can only be set when AppArmor type is Localhost"));
        }
        "RuntimeDefault" | "Unconfined" => {}
        "" => errors.push(ty.required("type is required when appArmorProfile is set")),
        _ => errors.push(ty.not_supported(&TYPES)),
    }
}

/// Annotations with seccomp profiles.
///
/// Upstream: core.ValidateSeccompPodAnnotations, core.ValidateSeccompProfile
pub(in crate::validation::pod) fn annotated_seccomp(annotations: &FieldValue<'_>, errors: &mut ErrorList) {
    let of_pod = annotations.key(SECCOMP_OF_POD);
    if of_pod.is_set() {
        seccomp_name(&of_pod.reported_at(&annotations.get(SECCOMP_OF_POD)), errors);
    }
    for (key, profile) in annotations.entries().filter(|(key, _)| key.starts_with(SECCOMP_OF_CONTAINER)) {
        seccomp_name(&profile.reported_at(&annotations.get(key)), errors);
    }
}

fn seccomp_name(profile: &FieldValue<'_>, errors: &mut ErrorList) {
    match profile.text() {
        "runtime/default" | "docker/default" | "unconfined" => {}
        name => match name.strip_prefix(LOCALHOST) {
            Some(local) => descending(&profile.with_value(&local.into()), errors),
            None => errors.push(profile.invalid("must be a valid seccomp profile")),
        },
    }
}

/// Annotations with AppArmor profiles of containers.
///
/// Upstream: core.ValidateAppArmorPodAnnotations
pub(in crate::validation::pod) fn annotated_app_armor(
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
pub(in crate::validation) fn profiles_match(
    metadata: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let annotations = metadata.get("annotations");
    if annotations.is_empty() {
        return;
    }
    let of_pod = spec.get("securityContext.seccompProfile");
    same("seccomp", &annotations.key(SECCOMP_OF_POD), &of_pod, errors);
    if has_any(&annotations, SECCOMP_OF_CONTAINER) {
        each_container(spec, |container| {
            let key = format!("{SECCOMP_OF_CONTAINER}{}", container.get("name").text());
            same("seccomp", &annotations.key(&key), &container.get("securityContext.seccompProfile"), errors);
        });
    }
    if has_any(&annotations, APP_ARMOR_OF_CONTAINER) && spec.get("os.name").text() != "windows" {
        let of_pod = spec.get("securityContext.appArmorProfile");
        each_container(spec, |container| {
            let key = format!("{APP_ARMOR_OF_CONTAINER}{}", container.get("name").text());
            let own = container.get("securityContext.appArmorProfile");
            let profile = if own.is_set() { own } else { of_pod.reported_at(&own) };
            same("apparmor", &annotations.key(&key), &profile, errors);
        });
    }
}

fn has_any(annotations: &FieldValue<'_>, prefix: &str) -> bool {
    annotations.entries().any(|(key, _)| key.starts_with(prefix))
}

fn same(kind: &str, annotation: &FieldValue<'_>, profile: &FieldValue<'_>, errors: &mut ErrorList) {
    if !annotation.is_set() || !profile.is_set() {
        return;
    }
    let ty = profile.get("type");
    let local = profile.get("localhostProfile");
    let is_same = match (ty.text(), annotation.text()) {
        ("Unconfined", name) => name == "unconfined",
        ("RuntimeDefault", name) => {
            name == "runtime/default" || (kind == "seccomp" && name == "docker/default")
        }
        ("Localhost", name) => match name.strip_prefix(LOCALHOST) {
            Some(name) if local.value().as_str() != Some(name) => {
                let detail = format!("{kind} profile in annotation and field must match");
                errors.push(local.forbidden(detail));
                true
            }
            found => found.is_some(),
        },
        _ => true,
    };
    if !is_same {
        errors.push(ty.forbidden(format!("{kind} type in annotation and field must match")));
    }
}
