//! Conversion of all flags to `Options`. Groups of flags that need more than one line are in the files beside this one.

use super::{
    OptionErrors, Options, admission, audit, authentication, authorization, deletion, egress, encryption,
    feature_gates, kubernetes_version, log, membership, metric_selection, network, runtime_config, serving,
    storage, tls, tracing_config,
};
use crate::flags::{FlagValues, support};
use pintle_config::{ArchiveConfig, ControllersConfig};
use std::net::SocketAddr;
use std::time::Duration;

/// Reads the options, and the warnings to log.
///
/// # Errors
/// All validation errors of the command line.
pub(crate) fn read(flags: &FlagValues) -> Result<(Options, Vec<String>), OptionErrors> {
    let mut errors = OptionErrors(Vec::new());
    let mut warnings = support::warnings(flags);

    let version = kubernetes_version::read(flags, &mut errors);
    let ip = flags.ip("bind-address").unwrap_or([0, 0, 0, 0].into());
    let bind_address = SocketAddr::new(ip, errors.take(network::port(flags)));
    let tls = tls::read(flags, &mut errors, &mut warnings);
    let authorization = authorization::read(flags, &mut errors);
    let authentication = authentication::read(flags, &tls, &authorization.modes, &mut errors, &mut warnings);
    let admission = admission::read(flags, &mut errors);
    let controllers = ControllersConfig { root_ca: flags.path("root-ca-file") };

    let mut options = Options {
        flags: flags.clone(),
        bind_address,
        advertise_address: network::advertise(flags, ip, &mut errors),
        membership: membership::read(flags, &mut errors, &mut warnings),
        expiry: membership::expiry(flags, &mut errors),
        tls,
        authentication,
        authorization,
        audit: audit::read(flags, &mut errors, &mut warnings),
        admission,
        runtime_config: runtime_config::read(flags, version.emulation, &mut errors, &mut warnings),
        aggregated_cluster_roles: flags.bool("aggregated-cluster-roles"),
        default_service_accounts: flags.bool("default-service-accounts"),
        route_to_endpoints: flags.bool("enable-aggregator-routing"),
        aggregation: network::aggregation(flags),
        controllers: flags.bool("controllers").then_some(controllers),
        service_cidrs: errors.take(network::service_ranges(flags.text("service-cluster-ip-range"))),
        service_node_ports: errors.take(network::node_ports(flags)),
        allow_privileged: flags.bool("allow-privileged"),
        feature_gates: feature_gates::read(flags, version, &mut errors, &mut warnings),
        request_timeout: errors.take(duration(flags, "request-timeout")),
        min_request_timeout: Duration::from_secs(errors.take(count(flags, "min-request-timeout")).into()),
        connections: network::connections(flags, &mut errors),
        serving: serving::read(flags, &mut errors, &mut warnings),
        egress: egress::read(flags, &mut errors, &mut warnings),
        deletion: deletion::read(flags),
        metrics: metric_selection::read(flags, &mut errors),
        kubelets: network::kubelets(flags, &mut errors),
        watch_history_bytes: flags
            .has("watch-history-bytes")
            .then(|| errors.take(bytes(flags, "watch-history-bytes"))),
        memory_limit_bytes: errors.take(bytes(flags, "memory-limit-bytes")),
        livez_grace_period: errors.take(duration(flags, "livez-grace-period")),
        shutdown_delay: errors.take(duration(flags, "shutdown-delay-duration")),
        shutdown_send_retry_after: flags.bool("shutdown-send-retry-after"),
        shutdown_watch_grace_period: errors.take(duration(flags, "shutdown-watch-termination-grace-period")),
        storage: storage::read(flags, &mut errors, &mut warnings),
        encryption: encryption::read(flags, &mut errors),
        archive: errors.take(archive(flags)),
        copy: None,
        faults: None,
        log: log::read(flags, &mut errors),
        tracing: tracing_config::read(flags, &mut errors, &mut warnings),
    };

    if let Some(tracing) = &mut options.tracing {
        tracing.instance_id = options.membership.server_id();
    }

    super::combinations::check(flags, &options, &mut errors);
    warnings.extend(super::combinations::warnings(flags, version.emulation));
    if errors.0.is_empty() { Ok((options, warnings)) } else { Err(errors) }
}

fn archive(flags: &FlagValues) -> Result<Option<ArchiveConfig>, String> {
    match (flags.text("archive-url"), flags.path("archive-key-file")) {
        ("", None) => Ok(None),
        ("", Some(_)) | (_, None) => {
            Err("--archive-url and --archive-key-file must be set together".to_owned())
        }
        (url, Some(key_file)) => Ok(Some(ArchiveConfig { url: url.to_owned(), key_file })),
    }
}

pub(super) fn duration(flags: &FlagValues, flag: &str) -> Result<Duration, String> {
    if flags.is_negative(flag) {
        return Err(format!("--{flag} can not be negative, but is {}", flags.text(flag)));
    }
    Ok(flags.duration(flag))
}

pub(super) fn count(flags: &FlagValues, flag: &str) -> Result<u32, String> {
    let number = flags.int(flag);
    u32::try_from(number)
        .map_err(|_| format!("--{flag} must be a number from 0 to {}, but is {number}", u32::MAX))
}

pub(super) fn bytes<T: TryFrom<i64>>(flags: &FlagValues, flag: &str) -> Result<T, String> {
    let number = flags.int(flag);
    T::try_from(number).map_err(|_| format!("--{flag} can not be negative, but is {number}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Certificate;
    use pintle_config::AuthorizationMode;

    fn options(words: &[&str]) -> Result<(Options, Vec<String>), Vec<String>> {
        let words = [&["--embedded-storage=memory", "--advertise-address=192.0.2.7"], words].concat();
        read(&FlagValues::from_words(&words).unwrap()).map_err(|errors| errors.0)
    }

    #[test]
    fn defaults_are_those_of_kube_apiserver() {
        let (options, warnings) = options(&["--authorization-mode=AlwaysAllow"]).unwrap();
        assert_eq!(options.bind_address.to_string(), "0.0.0.0:6443");
        assert_eq!(options.tls.certificate, Certificate::SelfSigned("/var/run/kubernetes".into()));
        assert_eq!(options.authorization.modes, [AuthorizationMode::AlwaysAllow]);
        assert_eq!(options.service_cidrs[0].to_string(), "10.0.0.0/24");
        assert_eq!(options.request_timeout, Duration::from_secs(60));
        assert_eq!(options.min_request_timeout, Duration::from_secs(1800));
        assert_eq!(options.serving.concurrency, pintle_config::ConcurrencyConfig::default());
        assert_eq!(options.storage.prefix, "/registry/");
        assert!(!options.authentication.anonymous, "off with AlwaysAllow");
        assert_eq!(
            warnings,
            [
                "--anonymous-auth is off: with --authorization-mode=AlwaysAllow anonymous users would be authorized for \
              everything"
            ]
        );
    }

    #[test]
    fn flags_override_defaults() {
        let (options, warnings) = options(&[
            "--bind-address=127.0.0.1",
            "--secure-port=0",
            "--authorization-mode=RBAC",
            "--tls-cert-file=a.crt",
            "--tls-private-key-file=a.key",
            "--etcd-prefix=/my/cluster/",
            "--storage-media-type=application/json",
            "--runtime-config=api/all,apps/v1=false",
            "--logging-format=json",
            "-v9",
        ])
        .unwrap();
        assert_eq!(options.bind_address.to_string(), "127.0.0.1:0");
        assert!(options.authentication.anonymous);
        assert_eq!(options.storage.prefix, "/my/cluster/");
        assert!(options.runtime_config.enables("storage.k8s.io", "v1beta1", "volumeattributesclasses"));
        assert!(!options.runtime_config.enables("apps", "v1", "deployments"));
        assert!(options.log.json && options.log.level == 9 && options.tracing.is_none());
        assert_eq!(warnings, [""; 0]);
    }

    #[test]
    fn all_errors_are_reported_at_once() {
        let errors = options(&[
            "--authorization-mode=RBAC",
            "--secure-port=70000",
            "--request-timeout=-1s",
            "--goaway-chance=0.5",
            "--watch-history-bytes=-1",
            "--max-requests-inflight=-1",
            "--runtime-config=apps/v1=off",
            "--logging-format=xml",
        ]);
        assert_eq!(
            errors.unwrap_err(),
            [
                "--secure-port must be from 0 to 65535, but is 70000",
                "--runtime-config: apps/v1=off: expected true or false",
                "--request-timeout can not be negative, but is -1s",
                "--goaway-chance must be from 0 to 0.02, but is 0.5",
                "--max-requests-inflight must be a number from 0 to 4294967295, but is -1",
                "--watch-history-bytes can not be negative, but is -1",
                "--logging-format must be text or json, but is \"xml\"",
            ]
        );
    }
}
