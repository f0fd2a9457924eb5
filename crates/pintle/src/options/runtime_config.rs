//! `--runtime-config`: API versions and resources that are turned on or off; and the two flags that let it turn on
//! those of later Kubernetes versions.
//!
//! A resource that is off is only hidden from clients. Its stored objects keep their effect, and the server
//! still writes its own namespaces, Leases, endpoints, ServiceCIDRs, IPAddresses and APIServices. Default
//! roles, priority classes and flow control objects are not created. Namespace deletion, garbage collection,
//! expiry and quota counts skip the resource.

use super::OptionErrors;
use crate::flags::FlagValues;
use pintle_command::go_syntax;
use pintle_config::{OtherRelease, RuntimeConfig, RuntimeConfigKeyError};
use pintle_meta::KubernetesVersion;

const SERVES_SUCCESSORS: &str = "emulation-forward-compatible";
const SERVES_NAMED: &str = "runtime-config-emulation-forward-compatible";

/// Reads the flag.
pub(super) fn read(
    flags: &FlagValues,
    version: KubernetesVersion,
    errors: &mut OptionErrors,
    warnings: &mut Vec<String>,
) -> RuntimeConfig {
    let switches = flags.switches("runtime-config");
    let mut config = RuntimeConfig::default();
    config.serves_successors = flags.bool(SERVES_SUCCESSORS);
    config.serves_named = flags.bool(SERVES_NAMED);

    for (key, text) in &switches {
        let is_enabled = if text.is_empty() { Some(true) } else { go_syntax::bool(text) };
        let Some(is_enabled) = is_enabled else {
            errors.add(format!("--runtime-config: {key}={text}: expected true or false"));
            continue;
        };

        if key == "api/all" && !is_enabled && switches.len() == 1 {
            errors.add("--runtime-config: api/all=false alone leaves nothing to serve; turn on the APIs that you need");
        }
        if RuntimeConfig::is_alias_of_core(key) && !key.ends_with("v1") {
            warnings.push(format!(
                "--runtime-config: {key} stands for the whole core group, as in kube-apiserver; write /v1/RESOURCE \
                 for one resource"
            ));
        }

        match config.set(key, is_enabled) {
            Ok(()) => {}
            // Command lines often keep the beta resources of earlier Kubernetes versions, and kube-apiserver accepts them.
            Err(RuntimeConfigKeyError::UnknownResource(_)) if is_enabled => {}
            Err(RuntimeConfigKeyError::UnknownVersion(_)) if !is_enabled && is_former_version(key) => {}
            Err(error @ RuntimeConfigKeyError::UnknownResource(_)) => {
                warnings.push(format!("--runtime-config: {key} has no effect: {error}"));
            }
            Err(error) => errors.add(format!("--runtime-config: {key}: {error}")),
        }
    }

    for (key, release) in config.keys_of_other_releases(version) {
        match release {
            OtherRelease::Earlier => warnings
                .push(format!("--runtime-config: {key} has no effect: Kubernetes {version} no longer has this API")),
            OtherRelease::Later => errors.add(format!(
                "--runtime-config: {key}: Kubernetes {version} does not have this API yet; remove it, or set --{SERVES_NAMED}"
            )),
        }
    }
    for flag in [SERVES_SUCCESSORS, SERVES_NAMED] {
        if flags.bool(flag) && version == KubernetesVersion::NEWEST {
            warnings.push(format!("--{flag} has no effect: this server knows no version after {version}"));
        }
    }
    config
}

/// Whether a key names an alpha or beta version of a built-in group. An earlier Kubernetes version may have had it, and command
/// lines keep turning it off.
fn is_former_version(key: &str) -> bool {
    let Some((group, version)) = key.split_once('/') else { return false };
    let is_built_in = pintle_catalog::catalog().resources().iter().any(|resource| resource.group == group);
    is_built_in && (version.contains("alpha") || version.contains("beta"))
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Outcome {
        config: RuntimeConfig,
        errors: Vec<String>,
        warnings: Vec<String>,
    }

    fn outcome(switches: &str) -> Outcome {
        let flag = format!("--runtime-config={switches}");
        let flags = FlagValues::from_words(&[flag.as_str()]).unwrap();
        let mut errors = OptionErrors::default();
        let mut warnings = Vec::new();

        let config = read(&flags, KubernetesVersion::DEFAULT, &mut errors, &mut warnings);
        Outcome { config, errors: errors.0, warnings }
    }

    #[test]
    fn keys_that_kube_apiserver_accepts_cause_no_warning() {
        let outcome = outcome(
            "api/beta,api/legacy=false,v1=true,apps/v1=false,storage.k8s.io/v1/csinodes=0,extensions/v1beta1=false,\
             autoscaling/v2beta2=false,admissionregistration.k8s.io/v1beta1/validatingadmissionpolicies=true",
        );

        assert_eq!(outcome.errors, [""; 0]);
        assert_eq!(outcome.warnings, [""; 0]);
        assert!(outcome.config.enables("networking.k8s.io", "v1beta1", "ipaddresses"));
        assert!(!outcome.config.enables("storage.k8s.io", "v1", "csinodes"));
    }

    #[test]
    fn keys_that_may_be_mistakes_cause_a_warning() {
        let outcome = outcome("apps/v1/deployment=false,v1/pods=true");

        assert_eq!(outcome.errors, [""; 0]);
        assert_eq!(
            outcome.warnings,
            [
                "--runtime-config: apps/v1/deployment has no effect: this version has no resource \"deployment\"",
                "--runtime-config: v1/pods stands for the whole core group, as in kube-apiserver; write \
                 /v1/RESOURCE for one resource",
            ]
        );
    }

    #[test]
    fn invalid_key_is_an_error() {
        assert_eq!(
            outcome("app/v1=false").errors,
            ["--runtime-config: app/v1: there is no built-in API version app/v1"]
        );
        for switches in [
            "batch/v2alpha1",
            "storage/v1beta1=false",
            "batch=false",
            "batch/v1/Job=false",
            "batch/v1=off",
            "api/all=false",
        ] {
            assert_eq!(outcome(switches).errors.len(), 1, "{switches}");
        }
        assert_eq!(outcome("api/all=false,v1=true").errors, [""; 0]);
    }
}
