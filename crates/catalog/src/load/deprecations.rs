//! Deprecated kinds that can be served. No published schema contains them.
//!
//! Upstream: deprecation.WarningMessage, and APILifecycleDeprecated of each type

use pintle_meta::{GroupVersionKind, Str};
use std::fmt::Write;

/// Kinds of one API version that are deprecated since the same release.
pub(super) struct Deprecation {
    api_version: &'static str,
    kinds: &'static [&'static str],
    since: &'static str,
    /// First release that does not serve them.
    removed: Option<&'static str>,
    /// Version and kind to use instead.
    replacement: Option<&'static str>,
}

const DEVICE_KINDS: [&str; 4] = ["DeviceClass", "ResourceClaim", "ResourceClaimTemplate", "ResourceSlice"];

static DEPRECATIONS: [Deprecation; 11] = [
    Deprecation::since("1.19", "v1", &["ComponentStatus"]),
    Deprecation::since("1.33", "v1", &["Endpoints"]).replaced_by("discovery.k8s.io/v1 EndpointSlice"),
    Deprecation::since(
        "1.35",
        "admissionregistration.k8s.io/v1alpha1",
        &["MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding"],
    )
    .removed_in("1.38"),
    Deprecation::since("1.34", "certificates.k8s.io/v1alpha1", &["ClusterTrustBundle"]).removed_in("1.37"),
    Deprecation::since("1.35", "coordination.k8s.io/v1alpha2", &["LeaseCandidate"]).removed_in("1.38"),
    Deprecation::since("1.36", "coordination.k8s.io/v1beta1", &["LeaseCandidate"]).removed_in("1.39"),
    Deprecation::since("1.34", "networking.k8s.io/v1beta1", &["IPAddress", "ServiceCIDR"]).removed_in("1.37"),
    Deprecation::since("1.36", "resource.k8s.io/v1alpha3", &["DeviceTaintRule"]).removed_in("1.39"),
    Deprecation::since("1.35", "resource.k8s.io/v1beta1", &DEVICE_KINDS).removed_in("1.38"),
    Deprecation::since("1.36", "resource.k8s.io/v1beta2", &DEVICE_KINDS).removed_in("1.39"),
    Deprecation::since("1.34", "storage.k8s.io/v1beta1", &["VolumeAttributesClass"])
        .removed_in("1.37")
        .replaced_by("storage.k8s.io/v1 VolumeAttributesClass"),
];

impl Deprecation {
    /// `None` if the kind is not deprecated in this version.
    pub(super) fn of(kind: &GroupVersionKind) -> Option<&'static Deprecation> {
        let api_version = kind.group_version().to_string();
        DEPRECATIONS.iter().find(|deprecation| {
            deprecation.api_version == api_version && deprecation.kinds.contains(&kind.kind.as_str())
        })
    }

    /// Warning for each request to `kind`.
    pub(super) fn warning(&self, kind: &str) -> String {
        let mut text = format!("{} {kind} is deprecated in v{}+", self.api_version, self.since);
        if let Some(removed) = self.removed {
            let _ = write!(text, ", unavailable in v{removed}+");
        }
        if let Some(replacement) = self.replacement {
            let _ = write!(text, "; use {replacement}");
        }
        text
    }

    /// First release that does not serve the kinds, if that is decided.
    pub(super) fn removed_release(&self) -> Option<Str> {
        self.removed.map(Str::from)
    }

    const fn since(
        since: &'static str,
        api_version: &'static str,
        kinds: &'static [&'static str],
    ) -> Deprecation {
        Deprecation { api_version, kinds, since, removed: None, replacement: None }
    }

    const fn removed_in(self, release: &'static str) -> Deprecation {
        Deprecation { removed: Some(release), ..self }
    }

    const fn replaced_by(self, replacement: &'static str) -> Deprecation {
        Deprecation { replacement: Some(replacement), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog;

    #[test]
    fn each_deprecated_kind_has_a_warning() {
        let versions = catalog().resources().iter().flat_map(|resource| &resource.versions);
        let warnings: Vec<&str> = versions.filter_map(|version| version.deprecated.as_deref()).collect();

        assert_eq!(
            warnings.len(),
            DEPRECATIONS.iter().map(|deprecation| deprecation.kinds.len()).sum::<usize>()
        );
        for warning in [
            "v1 ComponentStatus is deprecated in v1.19+",
            "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice",
            "resource.k8s.io/v1beta2 DeviceClass is deprecated in v1.36+, unavailable in v1.39+",
            "storage.k8s.io/v1beta1 VolumeAttributesClass is deprecated in v1.34+, unavailable in v1.37+; use \
             storage.k8s.io/v1 VolumeAttributesClass",
        ] {
            assert!(warnings.contains(&warning), "{warning}");
        }
    }
}
