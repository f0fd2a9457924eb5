//! Checks of the level `restricted`.

use super::pod::{Pod, join_quote, pluralize, subject_and_verb};
use super::{Violation, baseline, violation};
use pintle_meta::Value;
use std::collections::BTreeSet;

const VOLUME_TYPES: [&str; 9] = [
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "image",
    "persistentVolumeClaim",
    "projected",
    "secret",
];

pub(super) fn privilege_escalation(pod: &Pod<'_>) -> Option<Violation> {
    if !pod.is_since(8) || pod.is_windows() {
        return None;
    }

    let containers = pod.containers_with("allowPrivilegeEscalation", |flag| flag.as_bool() != Some(false))?;
    let detail = format!("{containers} must set securityContext.allowPrivilegeEscalation=false");
    violation("allowPrivilegeEscalation != false", detail)
}

pub(super) fn capabilities(pod: &Pod<'_>) -> Option<Violation> {
    if !pod.is_since(22) || pod.is_windows() {
        return None;
    }

    let missing_drop_all = pod.containers_with("capabilities", |capabilities| {
        !capabilities.texts_at(&["drop"]).any(|name| name == "ALL")
    });

    let mut details = Vec::new();
    if let Some(containers) = missing_drop_all {
        details.push(format!(r#"{containers} must set securityContext.capabilities.drop=["ALL"]"#));
    }
    details.extend(baseline::added_capabilities(pod, &["NET_BIND_SERVICE"]));

    if details.is_empty() { None } else { violation("unrestricted capabilities", details.join("; ")) }
}

pub(super) fn proc_mount(pod: &Pod<'_>) -> Option<Violation> {
    if pod.is_since(35) { baseline::unmasked_proc_mount(pod) } else { None }
}

pub(super) fn volumes(pod: &Pod<'_>) -> Option<Violation> {
    let is_allowed = |volume: &&Value| VOLUME_TYPES.iter().any(|ty| !volume[*ty].is_null());

    let mut names = Vec::new();
    let mut types = BTreeSet::new();
    for volume in pod.spec.items_at(&["volumes"]).iter().filter(|volume| !is_allowed(volume)) {
        names.push(volume.text_at(&["name"]));
        let source =
            volume.as_map().and_then(|members| members.iter().find(|(_, member)| member.as_map().is_some()));
        types.insert(source.map_or("unknown", |(ty, _)| ty.as_str()));
    }

    let volumes_use = subject_and_verb("volume", &names)?;
    let noun = pluralize("restricted volume type", types.len());
    violation("restricted volume types", format!("{volumes_use} {noun} {}", join_quote(types)))
}

pub(super) fn run_as_non_root(pod: &Pod<'_>) -> Option<Violation> {
    if pod.has_user_namespace() {
        return None;
    }

    let detail = match pod.setters("runAsNonRoot", |flag| flag.as_bool() == Some(false)) {
        Some(setters) => format!("{setters} must not set securityContext.runAsNonRoot=false"),
        None => format!(
            "pod or {} must set securityContext.runAsNonRoot=true",
            pod.containers_without("runAsNonRoot")?
        ),
    };
    violation("runAsNonRoot != true", detail)
}

pub(super) fn run_as_user(pod: &Pod<'_>) -> Option<Violation> {
    if !pod.is_since(23) || pod.has_user_namespace() {
        return None;
    }

    let setters = pod.setters("runAsUser", |user| user.as_int() == Some(0))?;
    violation("runAsUser=0", format!("{setters} must not set runAsUser=0"))
}

pub(super) fn seccomp_profile(pod: &Pod<'_>) -> Option<Violation> {
    if !pod.is_since(19) || pod.is_windows() {
        return None;
    }

    baseline::seccomp_profile(pod).or_else(|| {
        let containers = pod.containers_without("seccompProfile")?;
        let detail = format!(r#"pod or {containers} must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost""#);
        violation("seccompProfile", detail)
    })
}
