//! Lifecycle of an API version of a kind, and its deprecation warning. Each word is optional:
//!
//! ```text
//! introduced=1.31 deprecated=1.34 removed=1.37 replacement=GROUP/VERSION/KIND stored-before=1.35
//! ```

use pintle_meta::KubernetesVersion;
use pintle_schema::resource::Version;
use std::fmt::Write;

/// Sets what the words say. A version that `release` lacks is not served by default.
pub(super) fn set_lifecycle(version: &mut Version, words: &str, release: KubernetesVersion) {
    let lifecycle = &mut version.lifecycle;
    let mut replacement = None;
    for word in words.split(' ') {
        let (key, value) = word.split_once('=').expect("a word of a lifecycle has a value");
        let named = || Some(KubernetesVersion::parse(value).expect("the value is a version"));
        match key {
            "introduced" => lifecycle.introduced = named(),
            "deprecated" => lifecycle.deprecated = named(),
            "removed" => lifecycle.removed = named(),
            "stored-before" => lifecycle.stored_before = named(),
            "replacement" => replacement = value.rsplit_once('/'),
            other => panic!("unknown word {other:?} of a lifecycle"),
        }
    }

    version.served &= version.lifecycle.exists_in(release);
    version.deprecated = warning(version, replacement);
}

/// `replacement` is an API version and a kind.
///
/// Upstream: deprecation.WarningMessage
fn warning(version: &Version, replacement: Option<(&str, &str)>) -> Option<String> {
    let since = version.lifecycle.deprecated?;
    let mut text = format!("{} {} is deprecated in v{since}+", version.group_version(), version.kind.kind);
    if let Some(removed) = version.lifecycle.removed {
        let _ = write!(text, ", unavailable in v{removed}+");
    }
    if let Some((api_version, kind)) = replacement {
        let _ = write!(text, "; use {api_version} {kind}");
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use crate::catalog;

    #[test]
    fn warnings_are_those_of_kube_apiserver() {
        let versions = catalog().resources().iter().flat_map(|resource| &resource.versions);
        let warnings: Vec<&str> = versions.filter_map(|version| version.deprecated.as_deref()).collect();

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
