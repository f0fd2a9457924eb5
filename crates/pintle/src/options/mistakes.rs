//! Combinations of flags that kube-apiserver refuses or warns of. Earlier releases start with them, so they are warnings.

use super::Options;
use crate::flags::FlagValues;
use pintle_meta::KubernetesVersion;
use std::time::Duration;

const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);
/// Time for which the server remembers any valid token.
const TOKEN_CACHE_TTL: Duration = Duration::from_secs(10);

/// `version` is that of Kubernetes which the server emulates.
pub(super) fn warnings(flags: &FlagValues, options: &Options, version: KubernetesVersion) -> Vec<String> {
    let is_set = |flag: &str| !flags.text(flag).is_empty();
    let issuers = flags.texts("service-account-issuer");
    let has_signing_key = is_set("service-account-signing-key-file");
    let max_expiration = flags.duration("service-account-max-token-expiration");

    let advertised = flags.ip("advertise-address").filter(|address| !address.is_unspecified());
    let families_differ = advertised
        .zip(options.service_cidrs.first())
        .is_some_and(|(address, range)| address.is_ipv6() != range.network.is_ipv6());

    let switches = flags.switches("runtime-config");
    let is_off = |value: &str| pintle_command::go_syntax::bool(value) == Some(false);
    let flow_control =
        ["flowcontrol.apiserver.k8s.io/v1", "api/ga", "api/all"].iter().find_map(|key| switches.get(*key));
    let has_alpha_api = switches.iter().any(|(key, value)| key.contains("alpha") && !is_off(value));

    let checks = [
        (
            families_differ && flags.text("endpoint-reconciler-type") != "none",
            "--advertise-address and the first --service-cluster-ip-range have different IP families, so Pods can't reach this \
             server through the Service kubernetes",
        ),
        (
            !issuers.is_empty() && !has_signing_key && !is_set("service-account-signing-endpoint"),
            "--service-account-issuer is set without --service-account-signing-key-file, so this server issues no tokens",
        ),
        (
            has_signing_key && flags.texts("service-account-key-file").is_empty(),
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
            "--admission-control is deprecated, and turns off all plugins that no flag enables; use only \
             --enable-admission-plugins and --disable-admission-plugins",
        ),
        (
            flags.bool("enable-priority-and-fairness") && flow_control.is_some_and(|value| is_off(value)),
            "--runtime-config turns off flowcontrol.apiserver.k8s.io/v1, so nobody can configure --enable-priority-and-fairness",
        ),
        (
            has_alpha_api && version < KubernetesVersion::DEFAULT,
            "--runtime-config turns on an alpha API, which may differ from that of the emulated version",
        ),
    ];
    checks.into_iter().filter(|(is_made, _)| *is_made).map(|(_, warning)| warning.to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_mistake_has_its_warning() {
        for (line, expected) in [
            ("--service-cluster-ip-range=fd00::/112", "different IP families"),
            ("--service-account-issuer=a", "issues no tokens"),
            ("--service-account-issuer=a --service-account-signing-key-file=k", "reject its own tokens"),
            ("--service-account-max-token-expiration=2h", "extends to a year"),
            (
                "--authentication-token-webhook-config-file=f --authentication-token-webhook-cache-ttl=1s",
                "is shorter",
            ),
            ("--admission-control=LimitRanger", "is deprecated"),
            ("--runtime-config=flowcontrol.apiserver.k8s.io/v1=false", "nobody can configure"),
            ("--runtime-config=api/alpha --emulated-version=1.34", "an alpha API"),
        ] {
            let line = format!("--embedded-storage=memory --advertise-address=192.0.2.7 {line}");
            let flags = FlagValues::from_words(&Vec::from_iter(line.split(' '))).unwrap();
            let (_, warnings) = crate::options::read(&flags).unwrap();
            assert!(warnings.iter().any(|warning| warning.contains(expected)), "{line}: {warnings:?}");
        }
    }
}
