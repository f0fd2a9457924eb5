//! The rendered objects, with several values.

use super::cli::{self, ALL_VALUES, chart, find, template};
use super::pods::{Node, Pod, template_of};
use crate::support::run;
use pintle_meta::Object;
use pintle_meta::value::to_json;
use pintle_schema::yaml;
use pintle_tests::{Directory, program};
use std::collections::BTreeSet;
use std::time::Duration;

/// Time limit for one command.
const COMMAND_MAX: Duration = Duration::from_secs(60);

/// Values, as flags of Helm, with which the chart must work.
const VALUES: [&[&str]; 8] = [
    &[],
    &["--set=archive.enabled=true,archive.url=s3://backups/prod,archive.keySecretName=archive-key"],
    &[ALL_VALUES],
    &["--set=certificates.source=secrets", "--set=fullnameOverride=control-plane", "--namespace=tenants"],
    &["--set=storage.replicas=1", "--set=storage.antiAffinity=preferred", "--is-upgrade"],
    &[
        "--set=apiserver.service.type=LoadBalancer",
        "--set=apiserver.service.loadBalancerSourceRanges={192.0.2.0/24}",
        "--set=apiserver.advertiseAddress=2001:db8::7",
        "--set=apiserver.port=443",
        "--set=apiserver.certSANs={api.example.com,192.0.2.8}",
        "--set=apiserver.serviceClusterIPRange=fd00:10:96::/112",
    ],
    &[
        "--set=storage.enabled=false",
        "--set=apiserver.etcdServers={https://10.0.0.1:2379,https://10.0.0.2:2379}",
        "--set=monitoring.serviceMonitor.enabled=true",
        "--set=monitoring.rules.enabled=true",
        "--set=monitoring.dashboard.enabled=true",
    ],
    &[
        "--set=storage.extraArgs.quota-backend-bytes=8589934592",
        "--set=storage.extraArgs.auto-compaction-retention=5m",
        "--set=apiserver.extraArgs.goaway-chance=0.001",
        "--set=apiserver.extraArgs.allow-privileged=false",
        "--set=apiserver.extraArgs.service-account-issuer={https://new.example.com,https://old.example.com}",
        "--set=apiserver.priorityClassName=system-cluster-critical",
        "--set=apiserver.nodeSelector.role=control-plane",
        "--set=storage.volume.storageClassName=fast",
        "--set=imagePullSecrets[0].name=registry",
        "--set-string=storage.podAnnotations.a=1",
        "--set-string=apiserver.podLabels.b=2",
    ],
];

/// Pods, by the kind of their owner and the end of its name.
const PODS: [(&str, &str); 5] = [
    ("Deployment", "-archive"),
    ("StatefulSet", "-storage"),
    ("StatefulSet", "-events"),
    ("Deployment", "-apiserver"),
    ("Job", "-storage-health"),
];

#[tokio::test]
async fn program_accepts_the_rendered_command_lines() {
    if !cli::is_installed().await {
        return;
    }

    for values in VALUES {
        let chart = chart();
        let lint =
            cli::run(&[&["lint", "--strict", chart.to_str().unwrap()], &lintable(values)[..]].concat()).await;
        assert_eq!(lint.code, Some(0), "{values:?}: {lint:#?}");

        let objects = template(values).await;
        let mut names = BTreeSet::new();
        assert!(objects.iter().all(|object| names.insert((object.kind(), object.name()))), "{names:?}");

        for object in &objects {
            if PODS.iter().any(|(kind, end)| *kind == object.kind() && object.name().ends_with(end)) {
                let name = format!("{}-0", object.name());
                assert_command_is_accepted(&Pod::of(&objects, (object.kind(), object.name()), &name)).await;
            }
        }
    }
}

/// Flags that `helm lint` has, too.
fn lintable<'a>(values: &[&'a str]) -> Vec<&'a str> {
    values.iter().copied().filter(|flag| *flag != "--is-upgrade").collect()
}

/// Asserts that only the certificates are missing to run the container.
async fn assert_command_is_accepted(pod: &Pod<'_>) {
    let command = Node::new().command(pod);
    let line = format!("{command:?}");
    let ended = program::run(command.into(), "", COMMAND_MAX).await;
    let lacks_a_file = ended.code == Some(1) && ended.stderr.contains("No such file or directory");
    assert!(lacks_a_file && !ended.stderr.contains("no effect"), "{line}\n{ended:#?}");
}

#[tokio::test]
async fn cert_manager_creates_all_mounted_secrets() {
    if !cli::is_installed().await {
        return;
    }

    let objects = template(&[ALL_VALUES, "--set=monitoring.serviceMonitor.enabled=true"]).await;
    let certificates = objects.iter().filter(|object| object.kind() == "Certificate");
    let created: BTreeSet<&str> =
        certificates.map(|object| object.text_at(&["spec", "secretName"])).collect();

    let volumes = objects.iter().filter_map(template_of).flat_map(|pod| pod.items_at(&["spec", "volumes"]));
    let mounted: BTreeSet<&str> =
        volumes.filter_map(|volume| volume.at(&["secret", "secretName"])?.as_str()).collect();
    assert_eq!(mounted.difference(&created).count(), 0, "{mounted:?} {created:?}");

    // Used outside the chart: by administrators, by Prometheus, and by cert-manager itself.
    let others: Vec<_> = created.difference(&mounted).collect();
    assert_eq!(
        others,
        [&"pintle-admin", &"pintle-front-proxy-ca", &"pintle-monitoring", &"pintle-storage-ca"]
    );

    let serving = find(&objects, "Certificate", "pintle-apiserver");
    assert_eq!(serving.texts_at(&["spec", "ipAddresses"]).collect::<Vec<_>>(), ["127.0.0.1", "10.96.0.1"]);
}

#[tokio::test]
async fn rules_select_the_jobs_of_the_release() {
    if !cli::is_installed().await {
        return;
    }

    let flags = [
        "--set=monitoring.rules.enabled=true,monitoring.rules.docsURL=https://example.com/pintle/",
        "--set=monitoring.jobs.storage=etcd-b",
    ];
    let objects = template(&flags).await;
    let spec = &find(&objects, "PrometheusRule", "pintle")["spec"];
    let text = String::from_utf8(to_json(spec)).unwrap();

    for job in ["pintle-apiserver", "pintle-apiserver-health", "etcd-b"] {
        assert!(text.contains(&format!(r#"job=\"{job}\""#)), "{job}");
    }
    assert!(!text.contains(r#"job=\"apiserver"#) && !text.contains(r#"job=\"etcd\""#));
    assert!(text.contains(r#""runbook_url":"https://example.com/pintle/operations/troubleshooting.md#"#));

    if !program::exists("promtool") {
        pintle_tests::skip("install promtool (Debian: prometheus)");
        return;
    }

    let directory = Directory::new();
    let rules = directory.write("rules.yaml", &text);
    run("promtool", &["check", "rules", rules.to_str().unwrap()]).await.assert_success();
}

#[tokio::test]
async fn only_the_storage_of_the_chart_must_have_metrics() {
    if !cli::is_installed().await {
        return;
    }
    let external = "--set=storage.enabled=false,apiserver.etcdServers={https://etcd.example.com:2379}";

    for (flag, has_alert) in [("--set=storage.enabled=true", true), (external, false)] {
        let objects = template(&["--set=monitoring.rules.enabled=true", flag]).await;
        let text = String::from_utf8(to_json(find(&objects, "PrometheusRule", "pintle"))).unwrap();
        assert_eq!(text.contains("PintleNoStorage"), has_alert, "{flag}");
        assert!(text.contains("PintleStorageNoLeader"), "{flag}");
    }
}

#[test]
fn chart_has_the_version_of_the_program() {
    let text = std::fs::read(chart().join("Chart.yaml")).unwrap();
    let chart = yaml::parse(&text).unwrap().value;
    assert_eq!(chart.text_at(&["version"]), env!("CARGO_PKG_VERSION"));
    assert_eq!(chart.text_at(&["appVersion"]), env!("CARGO_PKG_VERSION"));
}
