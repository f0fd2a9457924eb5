//! Combinations of flags that kube-apiserver refuses or warns of.

use super::{OptionErrors, Options};
use crate::flags::FlagValues;
use pintle_meta::KubernetesVersion;
use std::time::Duration;

const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);
/// Time for which the server remembers any valid token.
const TOKEN_CACHE_TTL: Duration = Duration::from_secs(10);

/// Adds an error for each combination with which kube-apiserver does not start.
///
/// Upstream: options.CompletedOptions.Validate
pub(super) fn check(flags: &FlagValues, options: &Options, errors: &mut OptionErrors) {
    let advertised = flags.ip("advertise-address").filter(|address| !address.is_unspecified());
    let families_differ = advertised
        .zip(options.service_cidrs.first())
        .is_some_and(|(address, range)| address.is_ipv6() != range.network.is_ipv6());
    if families_differ && flags.text("endpoint-reconciler-type") != "none" {
        errors.add(
            "--advertise-address and the first --service-cluster-ip-range must have the same IP family, or Pods can't reach \
             this server through the Service kubernetes",
        );
    }

    let has_issuer = !flags.texts("service-account-issuer").is_empty();
    let has_signer = ["service-account-signing-key-file", "service-account-signing-endpoint"]
        .iter()
        .any(|flag| !flags.text(flag).is_empty());
    if has_issuer && !has_signer {
        errors.add("--service-account-issuer needs --service-account-signing-key-file or --service-account-signing-endpoint");
    }

    let switches = flags.switches("runtime-config");
    let flow_control =
        ["flowcontrol.apiserver.k8s.io/v1", "api/ga", "api/all"].iter().find_map(|key| switches.get(*key));
    if flags.bool("enable-priority-and-fairness") && flow_control.is_some_and(|value| is_off(value)) {
        errors.add(
            "--runtime-config turns off flowcontrol.apiserver.k8s.io/v1; turn that API on, or add \
             --enable-priority-and-fairness=false",
        );
    }

    // kube-apiserver would serve /logs, so a client may depend on it.
    if flags.bool("enable-logs-handler") {
        errors.add("--enable-logs-handler: this server does not serve /logs; remove the flag");
    }
}

/// A warning for each combination that works, but hardly as intended. `version` is that of Kubernetes which the server
/// emulates.
pub(super) fn warnings(flags: &FlagValues, version: KubernetesVersion) -> Vec<String> {
    let is_set = |flag: &str| !flags.text(flag).is_empty();
    let max_expiration = flags.duration("service-account-max-token-expiration");
    let switches = flags.switches("runtime-config");
    let has_alpha_api = switches.iter().any(|(key, value)| key.contains("alpha") && !is_off(value));

    let checks = [
        (
            is_set("service-account-signing-key-file") && flags.texts("service-account-key-file").is_empty(),
            "--service-account-signing-key-file is set without --service-account-key-file, so this server may reject its own tokens",
        ),
        (
            flags.bool("service-account-extend-token-expiration")
                && !max_expiration.is_zero()
                && max_expiration < YEAR,
            "--service-account-max-token-expiration does not limit the tokens that --service-account-extend-token-expiration \
             extends to a year",
        ),
        (
            is_set("authentication-token-webhook-config-file")
                && flags.duration("authentication-token-webhook-cache-ttl") < TOKEN_CACHE_TTL,
            "--authentication-token-webhook-cache-ttl is shorter than the 10 s for which any valid token is cached",
        ),
        (
            !flags.list("admission-control").is_empty(),
            "--admission-control is deprecated, and turns off all other plugins; use --enable-admission-plugins and \
             --disable-admission-plugins",
        ),
        (
            has_alpha_api && version < KubernetesVersion::DEFAULT,
            "--runtime-config turns on an alpha API, which may differ from that of the emulated version",
        ),
    ];
    checks.into_iter().filter(|(is_made, _)| *is_made).map(|(_, warning)| warning.to_owned()).collect()
}

fn is_off(value: &str) -> bool {
    pintle_command::go_syntax::bool(value) == Some(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Vec<String>, OptionErrors> {
        let line = format!(
            "--embedded-storage=memory --advertise-address=192.0.2.7 --authorization-mode=RBAC {line}"
        );
        let flags = FlagValues::from_words(&Vec::from_iter(line.split(' '))).unwrap();
        crate::options::read(&flags).map(|(_, warnings)| warnings)
    }

    #[test]
    fn setting_that_can_not_be_honored_is_an_error() {
        for (line, expected) in [
            ("--service-cluster-ip-range=fd00::/112", "the same IP family"),
            ("--service-account-issuer=a", "needs --service-account-signing-key-file"),
            ("--service-account-signing-endpoint=s", "needs --service-account-issuer"),
            ("--service-account-signing-endpoint=s --service-account-key-file=k", "can't be used with"),
            ("--runtime-config=flowcontrol.apiserver.k8s.io/v1=false", "turn that API on"),
            ("--max-requests-inflight=0 --max-mutating-requests-inflight=0", "leaves no seats"),
            ("--encryption-provider-config-automatic-reload", "needs --encryption-provider-config"),
            ("--admission-control= --enable-admission-plugins=NodeRestriction", "can't be used with"),
            ("--feature-gates=wardle:WatchList=true", "the only component"),
            ("--tls-curve-preferences=0", "is not a key exchange"),
            ("--enable-logs-handler", "does not serve /logs"),
        ] {
            let errors = read(line).unwrap_err().0;
            assert!(errors.iter().any(|error| error.contains(expected)), "{line}: {errors:?}");
        }
    }

    #[test]
    fn each_mistake_has_its_warning() {
        for (line, expected) in [
            ("--service-account-issuer=a --service-account-signing-key-file=k", "reject its own tokens"),
            ("--service-account-max-token-expiration=2h", "extends to a year"),
            (
                "--authentication-token-webhook-config-file=f --authentication-token-webhook-cache-ttl=1s",
                "is shorter",
            ),
            ("--admission-control=LimitRanger", "is deprecated"),
            ("--runtime-config=api/alpha --emulated-version=1.34", "an alpha API"),
        ] {
            let warnings = read(line).unwrap();
            assert!(warnings.iter().any(|warning| warning.contains(expected)), "{line}: {warnings:?}");
        }
    }
}
