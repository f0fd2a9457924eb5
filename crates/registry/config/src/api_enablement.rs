//! Selection of the served versions of built-in resources: those that the Kubernetes version has, if
//! `--runtime-config` and the feature gates that some resources need as well turn them on.
//!
//! Upstream: resourceconfig.MergeAPIResourceConfigs, storage.ResourceConfig

use crate::{FeatureGates, Gate};
use pintle_catalog::{catalog, catalog_of};
use pintle_meta::{GroupVersion, KubernetesVersion};
use pintle_schema::Resource;
use std::collections::BTreeMap;

const ALL: &str = "api/all";
const GA: &str = "api/ga";
const BETA: &str = "api/beta";
const ALPHA: &str = "api/alpha";
/// Key without effect, which kube-apiserver still accepts.
const LEGACY: &str = "api/legacy";
/// Key of the core group, whose name is empty.
const CORE: &str = "/v1";

/// API versions and resources that are turned on or off. By default, the stable versions are on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuntimeConfig {
    keys: BTreeMap<String, bool>,
    /// `--emulation-forward-compatible`: a served beta or stable version brings the preferred ones of its resource with
    /// it, even from later Kubernetes versions.
    pub serves_successors: bool,
    /// `--runtime-config-emulation-forward-compatible`: a key serves the API that it names, even from a later version.
    pub serves_named: bool,
}

/// Which Kubernetes versions have an API that the served one lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OtherRelease {
    /// The API was removed. kube-apiserver ignores its key.
    Earlier,
    /// The API comes later. kube-apiserver refuses its key.
    Later,
}

/// Key of `--runtime-config` that selects nothing.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum RuntimeConfigKeyError {
    /// It has none of the possible forms.
    #[error("expected GROUP/VERSION, GROUP/VERSION/RESOURCE, v1, api/all, api/ga, api/beta or api/alpha")]
    Syntax,
    /// kube-apiserver does not know the group or the version.
    #[error("there is no built-in API version {0}")]
    UnknownVersion(String),
    /// It turns on a version that only kube-apiserver serves.
    #[error("the API version {0} is not implemented")]
    Unimplemented(String),
    /// It names a kind instead of a resource.
    #[error("a resource is named by its plural in lower case")]
    NotLowerCase,
    /// The version has no such resource. This is the only case that kube-apiserver accepts.
    #[error("this version has no resource {0:?}")]
    UnknownResource(String),
}

impl RuntimeConfig {
    /// Turns on or off what `key` selects.
    ///
    /// # Errors
    /// If it selects nothing. Nothing is changed then.
    pub fn set(&mut self, key: &str, is_enabled: bool) -> Result<(), RuntimeConfigKeyError> {
        let key = match key {
            LEGACY => return Ok(()),
            ALL | GA | BETA | ALPHA => key,
            _ if RuntimeConfig::is_alias_of_core(key) => CORE,
            _ => {
                check_key(key, is_enabled)?;
                key
            }
        };

        self.keys.insert(key.to_owned(), is_enabled);
        Ok(())
    }

    /// Whether `key` is another name of the whole core group. As in kube-apiserver, `v1/pods` is one, too.
    ///
    /// Upstream: options.Options.Complete
    pub fn is_alias_of_core(key: &str) -> bool {
        let key = key.strip_prefix("api/").unwrap_or(key);
        key == "v1" || key.starts_with("v1/")
    }

    /// Whether the flag enables a built-in resource in this version. The most specific key decides.
    pub fn enables(&self, group: &str, version: &str, plural: &str) -> bool {
        let stage = stage(version);
        let of_stage = || [stage, ALL].into_iter().find_map(|key| self.keys.get(key).copied());
        self.named(group, version, plural).or_else(of_stage).unwrap_or(stage == GA)
    }

    /// Value of the key that names the resource in this version, or else of the one that names the version.
    fn named(&self, group: &str, version: &str, plural: &str) -> Option<bool> {
        let of_version = format!("{group}/{version}");
        let of_resource = format!("{of_version}/{plural}");
        self.keys.get(&of_resource).or(self.keys.get(&of_version)).copied()
    }

    /// Whether a server with these gates serves a built-in resource in this version: its Kubernetes version has it, the
    /// flag enables it, and the gate that it needs is on.
    pub fn serves(&self, gates: FeatureGates, group: &str, version: &str, plural: &str) -> bool {
        let has_gate = RuntimeConfig::required_gate(group, plural).is_none_or(|gate| gates.is_enabled(gate));
        let resource = catalog_of(gates.version()).resource(group, plural);

        has_gate
            && resource.is_some_and(|resource| self.selected(resource, gates.version()).contains(&version))
    }

    /// Versions of a resource that are served if its gate is on.
    ///
    /// Upstream: apiserver/server.resourceExpirationEvaluator, resourceconfig.EmulationForwardCompatibleResourceConfig
    pub fn selected<'a>(&self, resource: &'a Resource, release: KubernetesVersion) -> Vec<&'a str> {
        let group = resource.group.as_str();
        let plural = resource.names.plural.as_str();
        let mut selected = Vec::new();
        let mut is_successor = false;

        for version in resource.versions.iter().rev().filter(|version| !version.lifecycle.is_removed(release))
        {
            let name = version.name.as_str();
            let named = self.named(group, name, plural);

            let is_enabled = named.unwrap_or(is_successor || self.enables(group, name, plural));
            let is_early = is_successor || (self.serves_named && named == Some(true));
            if is_enabled && (is_early || version.lifecycle.is_introduced(release)) {
                selected.push(name);
                is_successor |= self.serves_successors && stage(name) != ALPHA;
            }
        }
        selected
    }

    /// Keys that turn on nothing, because only other Kubernetes versions than `release` have what they name.
    pub fn keys_of_other_releases(&self, release: KubernetesVersion) -> Vec<(&str, OtherRelease)> {
        let other_release = |key: &str| {
            let mut found = None;
            for resource in catalog_of(release).resources() {
                for version in &resource.versions {
                    let of_version = format!("{}/{}", resource.group, version.name);
                    if key != of_version && key != format!("{of_version}/{}", resource.names.plural) {
                        continue;
                    }

                    let is_selected = self.selected(resource, release).contains(&version.name.as_str());
                    if is_selected || version.lifecycle.exists_in(release) {
                        return None;
                    }
                    let is_removed = version.lifecycle.is_removed(release);
                    found =
                        found.max(Some(if is_removed { OtherRelease::Earlier } else { OtherRelease::Later }));
                }
            }
            found
        };

        let enabled = self.keys.iter().filter(|(_, is_enabled)| **is_enabled).map(|(key, _)| key.as_str());
        enabled.filter_map(|key| Some((key, other_release(key)?))).collect()
    }

    /// Gate without which a built-in resource is served in no version.
    ///
    /// Upstream: RESTStorageProvider.NewRESTStorage of each group
    pub fn required_gate(group: &str, plural: &str) -> Option<Gate> {
        match (group, plural) {
            ("certificates.k8s.io", "clustertrustbundles") => Some(Gate::ClusterTrustBundle),
            ("certificates.k8s.io", "podcertificaterequests") => Some(Gate::PodCertificateRequest),
            ("scheduling.k8s.io", "podgroups" | "workloads") => Some(Gate::GenericWorkload),
            ("storagemigration.k8s.io", "storageversionmigrations") => Some(Gate::StorageVersionMigrator),
            _ => None,
        }
    }
}

/// Key of all versions that are as stable as this version, or as the one in this key.
fn stage(version: &str) -> &'static str {
    if version.contains("alpha") {
        ALPHA
    } else if version.contains("beta") {
        BETA
    } else {
        GA
    }
}

/// Checks `GROUP/VERSION` or `GROUP/VERSION/RESOURCE`.
fn check_key(key: &str, is_enabled: bool) -> Result<(), RuntimeConfigKeyError> {
    let parts: Vec<&str> = key.split('/').collect();
    let (group, version, plural) = match parts[..] {
        [group, version] => (group, version, None),
        [group, version, plural] => (group, version, Some(plural)),
        _ => return Err(RuntimeConfigKeyError::Syntax),
    };

    let group_version = GroupVersion { group: group.into(), version: version.into() };
    if !catalog().is_registered(&group_version) {
        return Err(RuntimeConfigKeyError::UnknownVersion(group_version.to_string()));
    }
    if is_enabled && catalog().is_unimplemented(&group_version) {
        return Err(RuntimeConfigKeyError::Unimplemented(group_version.to_string()));
    }

    let Some(plural) = plural else { return Ok(()) };
    if plural.chars().any(char::is_uppercase) {
        return Err(RuntimeConfigKeyError::NotLowerCase);
    }

    let exists =
        catalog().resource(group, plural).is_some_and(|resource| resource.version(version).is_some());
    if exists { Ok(()) } else { Err(RuntimeConfigKeyError::UnknownResource(plural.to_owned())) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(keys: &[(&str, bool)]) -> RuntimeConfig {
        let mut config = RuntimeConfig::default();
        for (key, is_enabled) in keys {
            config.set(key, *is_enabled).unwrap();
        }
        config
    }

    #[test]
    fn defaults_are_those_of_the_catalog() {
        let config = RuntimeConfig::default();
        for resource in catalog().resources() {
            let plural = &resource.names.plural;
            for version in &resource.versions {
                let is_served =
                    config.serves(FeatureGates::default(), &resource.group, &version.name, plural);
                assert_eq!(is_served, version.served, "{}", version.kind);
            }
        }
    }

    #[test]
    fn most_specific_key_decides() {
        const VERSION: &str = "resource.k8s.io/v1beta1";
        const RESOURCE: &str = "resource.k8s.io/v1beta1/deviceclasses";
        let cases: [(&[(&str, bool)], bool); 8] = [
            (&[(ALL, true)], true),
            (&[(GA, true), (ALPHA, true), (LEGACY, true)], false),
            (&[(BETA, false), (ALL, true)], false),
            (&[(VERSION, true), (BETA, false)], true),
            (&[(RESOURCE, false), (VERSION, true)], false),
            (&[(RESOURCE, true), (VERSION, false), (ALL, false)], true),
            (&[("resource.k8s.io/v1beta1/resourceslices", true)], false),
            (&[("resource.k8s.io/v1beta2", true)], false),
        ];

        for (keys, wanted) in cases {
            assert_eq!(
                config(keys).enables("resource.k8s.io", "v1beta1", "deviceclasses"),
                wanted,
                "{keys:?}"
            );
        }
    }

    #[test]
    fn only_keys_with_an_empty_group_select_single_core_resources() {
        for key in ["v1", "/v1", "api/v1", "v1/pods", "api/v1/pods", GA] {
            assert!(!config(&[(key, false)]).enables("", "v1", "secrets"), "{key}");
        }

        let without_pods = config(&[("/v1/pods", false)]);
        assert!(!without_pods.enables("", "v1", "pods"));
        assert!(without_pods.enables("", "v1", "secrets"));
    }

    #[test]
    fn resource_with_a_gate_needs_the_gate_and_its_version() {
        let serves = |config: &RuntimeConfig, is_enabled: bool| {
            let gates = FeatureGates::default().with(Gate::GenericWorkload, is_enabled);
            config.serves(gates, "scheduling.k8s.io", "v1alpha2", "workloads")
        };

        assert!(serves(&config(&[(ALPHA, true)]), true));
        assert!(!serves(&config(&[(ALPHA, true)]), false));
        assert!(!serves(&config(&[]), true));
    }

    /// Served versions of MutatingAdmissionPolicies as 1.35, which has no v1.
    fn policy_versions(config: &RuntimeConfig) -> Vec<&'static str> {
        let gates = crate::default_gates(pintle_meta::EffectiveVersion::of(KubernetesVersion::new(35)));
        let serves = |version: &&str| {
            config.serves(gates, "admissionregistration.k8s.io", version, "mutatingadmissionpolicies")
        };
        ["v1", "v1beta1", "v1alpha1"].into_iter().filter(serves).collect()
    }

    #[test]
    fn later_version_is_served_only_if_a_flag_asks_for_it() {
        const STABLE: &str = "admissionregistration.k8s.io/v1/mutatingadmissionpolicies";
        assert_eq!(policy_versions(&config(&[])), [""; 0]);
        assert_eq!(policy_versions(&config(&[(ALL, true)])), ["v1beta1", "v1alpha1"]);

        let with_successors =
            |keys: &[(&str, bool)]| RuntimeConfig { serves_successors: true, ..config(keys) };
        assert_eq!(policy_versions(&with_successors(&[(BETA, true)])), ["v1", "v1beta1"]);
        assert_eq!(policy_versions(&with_successors(&[(BETA, true), (STABLE, false)])), ["v1beta1"]);
        assert_eq!(policy_versions(&with_successors(&[(ALPHA, true)])), ["v1alpha1"]);

        let mut named = config(&[(STABLE, true), ("admissionregistration.k8s.io/v1", true)]);
        assert_eq!(policy_versions(&named), [""; 0]);
        assert_eq!(named.keys_of_other_releases(KubernetesVersion::new(35)), [(STABLE, OtherRelease::Later)]);

        named.serves_named = true;
        assert_eq!(policy_versions(&named), ["v1"]);
        assert_eq!(named.keys_of_other_releases(KubernetesVersion::new(35)), []);
    }

    #[test]
    fn keys_that_select_nothing_are_errors() {
        use RuntimeConfigKeyError::{NotLowerCase, Syntax, UnknownResource, UnknownVersion};

        for (key, error) in [
            ("", Syntax),
            ("batch", Syntax),
            ("apps/v1/deployments/scale", Syntax),
            ("batch/v2alpha1", UnknownVersion("batch/v2alpha1".to_owned())),
            ("example.com/v1", UnknownVersion("example.com/v1".to_owned())),
            ("apps/v1/Deployment", NotLowerCase),
            ("apps/v1/deployment", UnknownResource("deployment".to_owned())),
            ("apps/v1beta1/deployments", UnknownResource("deployments".to_owned())),
        ] {
            let mut config = RuntimeConfig::default();
            assert_eq!(config.set(key, false), Err(error), "{key}");
            assert_eq!(config, RuntimeConfig::default());
        }
    }

    #[test]
    fn unimplemented_version_can_only_be_turned_off() {
        for key in ["lifecycle.k8s.io/v1alpha1", "scheduling.k8s.io/v1alpha3", "scheduling.k8s.io/v1beta1"] {
            let error = RuntimeConfigKeyError::Unimplemented(key.to_owned());
            assert_eq!(RuntimeConfig::default().set(key, true), Err(error));
            assert_eq!(RuntimeConfig::default().set(key, false), Ok(()));
        }
    }

    #[test]
    fn removed_versions_that_kube_apiserver_knows_are_accepted() {
        for key in ["extensions/v1beta1", "authentication.k8s.io/v1beta1", "apiextensions.k8s.io/v1beta1"] {
            assert_eq!(RuntimeConfig::default().set(key, true), Ok(()), "{key}");
        }
    }
}
