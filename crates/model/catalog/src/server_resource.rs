//! A built-in resource as one server has it: with the storage version, warnings, subresources and code that follow from
//! its Kubernetes version and its feature gates. `--runtime-config` then selects the served versions.

use crate::feature_gates::{FeatureGates, Gate};
use crate::{catalog_of, strategy, validation};
use pintle_meta::EffectiveVersion;
use pintle_schema::Resource;
use pintle_schema::resource::{Generation, Version};
use std::sync::Arc;

/// Subresources that exist only with a gate, each after the plural of its resource.
const GATED_SUBRESOURCES: [(&str, &str, Gate); 1] = [("pods", "resize", Gate::InPlacePodVerticalScaling)];

/// Copy of a built-in resource for a server with these gates. `named` may be from the catalog of any version.
pub fn server_resource(named: &Resource, gates: FeatureGates) -> Resource {
    let original = catalog_of(gates.version()).resource(&named.group, &named.names.plural);
    let original = original.expect("all catalogs have the same resources");

    let mut resource = Resource {
        strategy: strategy::with_gates(original, gates),
        validation: validation::with_gates(original, gates),
        ..Resource::clone(original)
    };

    if let Some(storage) = &mut resource.storage
        && let Some(version) = storage_version(original, gates.effective_version())
    {
        storage.kind = version.kind.clone();
        storage.schema = Arc::clone(&version.schema);
    }

    if original.names.plural == "horizontalpodautoscalers" && !gates.is_enabled(Gate::HPAGeneration) {
        resource.flags.generation = Generation::Unmanaged;
    }

    for version in &mut resource.versions {
        version.is_of_later_release = !version.lifecycle.is_introduced(gates.version());
        if !version.lifecycle.is_deprecated(gates.version()) {
            version.deprecated = None;
        }
        for (plural, name, gate) in GATED_SUBRESOURCES {
            if original.names.plural == plural && !gates.is_enabled(gate) {
                version.subresources.retain(|subresource| subresource.name != name);
            }
        }
    }
    resource
}

/// Version in which a server stores the resource: the preferred one that the oldest compatible release can read. `None`
/// if the storage version of the catalog stays: the release lacks the resource, or it is stored in a version or group
/// that it does not serve.
///
/// Upstream: server/storage.DefaultResourceEncodingConfig.BackwardCompatibileStorageEncodingFor
/// Upstream: server/storage.emulatedStorageVersion
fn storage_version(resource: &Resource, effective: EffectiveVersion) -> Option<&Version> {
    let storage = resource.storage.as_ref()?;
    if resource.versions.iter().all(|version| version.kind != storage.kind) {
        return None;
    }

    let existing =
        || resource.versions.iter().filter(|version| version.lifecycle.exists_in(effective.emulation));
    let pinned = existing()
        .find(|version| version.lifecycle.stored_before.is_some_and(|end| effective.emulation < end));
    // Alpha versions promise no way back.
    let compatible = existing().find(|version| {
        !version.name.contains("alpha") && version.lifecycle.is_introduced(effective.min_compatibility)
    });
    pinned.or(compatible).or(existing().next())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog;
    use crate::feature_gates::default_gates;
    use pintle_meta::KubernetesVersion;
    use pintle_schema::managed_fields::Versions;

    fn resource(plural: &str, emulation: u8, min_compatibility: u8) -> Resource {
        let gates = default_gates(EffectiveVersion {
            emulation: KubernetesVersion::new(emulation),
            min_compatibility: KubernetesVersion::new(min_compatibility),
        });
        let original = catalog().resources().iter().find(|resource| resource.names.plural == plural);
        server_resource(original.unwrap(), gates)
    }

    /// If it fails after an update of the catalog, upstream overrides a storage version: add `stored-before`.
    #[test]
    fn newest_version_has_the_storage_versions_of_its_discovery() {
        let gates = default_gates(EffectiveVersion::of(KubernetesVersion::NEWEST));
        let stored = |resource: &Resource| resource.storage.as_ref().map(|storage| storage.kind.clone());

        for original in catalog_of(KubernetesVersion::NEWEST).resources() {
            assert_eq!(stored(&server_resource(original, gates)), stored(original));
        }
    }

    #[test]
    fn objects_are_stored_in_a_version_that_the_oldest_compatible_release_has() {
        for (plural, emulation, min_compatibility, expected) in [
            ("resourceclaims", 34, 33, "v1beta2"),
            ("resourceclaims", 34, 34, "v1"),
            ("resourceclaims", 35, 34, "v1"),
            ("resourceclaims", 36, 33, "v1beta2"),
            ("volumeattributesclasses", 34, 33, "v1beta1"),
            ("ipaddresses", 34, 33, "v1"),
            ("mutatingadmissionpolicies", 34, 33, "v1beta1"),
            ("mutatingadmissionpolicies", 36, 36, "v1beta1"),
            ("mutatingadmissionpolicies", 37, 36, "v1"),
            ("devicetaintrules", 36, 35, "v1alpha3"),
            ("devicetaintrules", 37, 36, "v1beta2"),
            ("clustertrustbundles", 37, 36, "v1beta1"),
            ("clustertrustbundles", 37, 37, "v1beta1"),
            ("devicetaintrules", 37, 37, "v1beta2"),
            ("podcertificaterequests", 37, 37, "v1beta1"),
            ("storageversionmigrations", 37, 37, "v1beta1"),
            ("customresourcedefinitions", 34, 33, "v1beta1"),
        ] {
            let storage = resource(plural, emulation, min_compatibility).storage.unwrap();
            assert_eq!(storage.kind.version, expected, "{plural} as 1.{emulation}");
        }
    }

    /// A write drops the entries of `managedFields` whose version has no schema.
    #[test]
    fn managers_of_later_api_versions_are_known() {
        let rules = resource("devicetaintrules", 36, 35);

        assert!(rules.schema("resource.k8s.io/v1").is_some());
        assert!(rules.schema("resource.k8s.io/v1beta2").is_none(), "1.36 has it, but it is off");
    }

    #[test]
    fn autoscalers_have_a_generation_since_1_37() {
        let generation = |minor: u8| resource("horizontalpodautoscalers", minor, minor - 1).flags.generation;
        assert_eq!(generation(36), Generation::Unmanaged);
        assert_ne!(generation(37), Generation::Unmanaged);
    }

    #[test]
    fn warning_begins_with_the_release_that_deprecates_the_version() {
        let warns = |minor: u8| {
            let classes = resource("deviceclasses", minor, minor - 1);
            classes.version("v1beta1").unwrap().deprecated.is_some()
        };
        assert_eq!([34, 35].map(warns), [false, true]);
    }
}
