//! What optional values do to the rendered objects.

use super::cli::{self, ALL_VALUES, find, template};
use super::pods::{Pod, template_of};
use crate::releases::fixture;
use pintle_meta::{Object, Value};
use pintle_skip::releases::{PREVIOUS_RELEASE, PREVIOUS_VERSION};

const APISERVER: (&str, &str) = ("Deployment", "pintle-apiserver");
const STORAGE: (&str, &str) = ("StatefulSet", "pintle-storage");

fn container<'a>(objects: &'a [Value], owner: (&str, &str)) -> &'a Value {
    Pod::of(objects, owner, "pod").container()
}

fn has_flag(container: &Value, flag: &str) -> bool {
    container.texts_at(&["args"]).any(|argument| argument == flag)
}

/// Components of the release that the NetworkPolicy lets connect to a port.
fn allowed<'a>(objects: &'a [Value], policy: &str, port: &str) -> Vec<&'a str> {
    let rules = find(objects, "NetworkPolicy", policy).items_at(&["spec", "ingress"]);
    let rule = rules.iter().find(|rule| rule.items_at(&["ports"])[0].text_at(&["port"]) == port).unwrap();
    let labels = rule.items_at(&["from"]).iter().filter_map(|peer| peer.at(&["podSelector", "matchLabels"]));
    labels.map(|labels| labels.text_at(&["app.kubernetes.io/component"])).collect()
}

#[tokio::test]
async fn member_with_an_empty_claim_replaces_itself() {
    if !cli::is_installed().await {
        return;
    }
    assert!(has_flag(container(&template(&[]).await, STORAGE), "--replace-lost-member=true"));
}

#[tokio::test]
async fn common_labels_are_everywhere_but_in_immutable_fields() {
    if !cli::is_installed().await {
        return;
    }
    let objects = template(&[ALL_VALUES]).await;

    for object in objects.iter().chain(objects.iter().filter_map(template_of)) {
        assert_eq!(object.text_at(&["metadata", "labels", "cost-center"]), "0123", "{object:?}");
    }
    for object in &objects {
        assert_eq!(object.at(&["spec", "selector", "matchLabels", "team"]), None, "{}", object.name());
        for claim in object.items_at(&["spec", "volumeClaimTemplates"]) {
            assert_eq!(claim.at(&["metadata", "labels", "team"]), None);
        }
    }
}

#[tokio::test]
async fn revocation_lists_are_mounted() {
    if !cli::is_installed().await {
        return;
    }
    let objects = template(&["--set=apiserver.crlConfigMap=clients,storage.crlConfigMap=members"]).await;

    for (owner, flag, name) in [(APISERVER, "client", "clients"), (STORAGE, "peer", "members")] {
        assert!(has_flag(container(&objects, owner), &format!("--{flag}-crl-file=/etc/pintle/crl/crl.pem")));
        let volumes = find(&objects, owner.0, owner.1).items_at(&["spec", "template", "spec", "volumes"]);
        assert!(volumes.iter().any(|volume| volume.text_at(&["configMap", "name"]) == name));
    }
}

#[tokio::test]
async fn apiservers_get_the_archive() {
    if !cli::is_installed().await {
        return;
    }
    let archive = "--set=archive.enabled=true,archive.url=s3://backups/prod,archive.keySecretName=key";
    let credentials = "--set=archive.credentialsSecretName=write,archive.historyCredentialsSecretName=read";
    let objects = template(&[archive, credentials]).await;

    let apiserver = container(&objects, APISERVER);
    assert!(has_flag(apiserver, "--archive-url=s3://backups/prod"));
    let secret = &apiserver.items_at(&["envFrom"])[0]["secretRef"];
    assert_eq!((secret.text_at(&["name"]), secret["optional"].as_bool()), ("read", Some(true)));

    let objects = template(&[archive, "--set=archive.credentialsSecretName=write"]).await;
    let apiserver = container(&objects, APISERVER);
    assert!(apiserver["envFrom"].is_null() && !has_flag(apiserver, "--archive-url=s3://backups/prod"));
}

/// Argo CD only renders the chart, and runs the hooks for an upgrade also in its first sync.
#[tokio::test]
async fn first_sync_of_argo_cd_waits_for_nothing() {
    if !cli::is_installed().await {
        return;
    }
    let objects = template(&["--set=events.enabled=true"]).await;

    let annotations = objects.iter().map(|object| &object["metadata"]["annotations"]);
    let hooks = Vec::from_iter(annotations.filter(|annotations| annotations.get("helm.sh/hook").is_some()));
    assert_eq!(
        Vec::from_iter(hooks.iter().map(|hook| hook.text_at(&["argocd.argoproj.io/hook"]))),
        ["PostSync"; 2]
    );
}

#[tokio::test]
async fn own_tag_of_a_component_drops_the_common_digest() {
    if !cli::is_installed().await {
        return;
    }
    let objects = template(&[ALL_VALUES]).await;

    let pinned = format!("pintle:{}@sha256:{}", env!("CARGO_PKG_VERSION"), "1".repeat(64));
    assert_eq!(container(&objects, STORAGE).text_at(&["image"]), pinned);
    assert_eq!(container(&objects, ("CronJob", "pintle-backup")).text_at(&["image"]), pinned);
    assert_eq!(container(&objects, APISERVER).text_at(&["image"]), "pintle:0.0.9");
}

#[tokio::test]
async fn earlier_release_gets_no_flag_to_balance_connections() {
    if !cli::is_installed().await {
        return;
    }

    for (values, expected) in
        [("--set=apiserver.imageTag=old", true), ("--set=apiserver.balanceConnections=false", false)]
    {
        let objects = template(&[values]).await;
        assert_eq!(
            has_flag(container(&objects, APISERVER), "--balance-connections=true"),
            expected,
            "{values}"
        );
    }
}

/// During an upgrade, the new chart runs the API servers of the previous release.
#[tokio::test]
async fn previous_release_has_all_flags_that_it_gets() {
    if !cli::is_installed().await {
        return;
    }

    let commands = std::fs::read_to_string(fixture(PREVIOUS_RELEASE, "commands.txt")).unwrap();
    let objects = template(&[&format!("--set=apiserver.imageTag={PREVIOUS_VERSION}")]).await;

    let arguments = container(&objects, APISERVER).texts_at(&["args"]);
    for argument in arguments.filter(|argument| argument.starts_with("--")) {
        let flag = argument.split('=').next().unwrap();
        assert!(commands.contains(&format!("pintle apiserver {flag}\n")), "{PREVIOUS_VERSION} lacks {flag}");
    }
}

#[tokio::test]
async fn autoscaler_owns_the_replicas_unless_the_servers_are_stopped() {
    if !cli::is_installed().await {
        return;
    }
    let enabled = "--set=apiserver.autoscaling.enabled=true";
    let replicas = |objects: &[Value]| find(objects, APISERVER.0, APISERVER.1)["spec"]["replicas"].as_int();

    let objects = template(&[enabled]).await;
    let autoscaler = find(&objects, "HorizontalPodAutoscaler", APISERVER.1);
    assert_eq!(autoscaler["spec"]["minReplicas"].as_int(), Some(2));
    assert_eq!(replicas(&objects), None);

    let objects = template(&[enabled, "--set=apiserver.replicas=0"]).await;
    assert!(objects.iter().all(|object| object.kind() != "HorizontalPodAutoscaler"));
    assert_eq!(replicas(&objects), Some(0));
}

#[tokio::test]
async fn servers_listen_on_the_families_of_their_services() {
    if !cli::is_installed().await {
        return;
    }
    let flags = [
        "--set=ipFamilyPolicy=RequireDualStack,ipFamilies={IPv6,IPv4}",
        "--set=apiserver.service.type=NodePort,apiserver.service.nodePort=30443",
    ];
    let objects = template(&flags).await;

    assert!(has_flag(container(&objects, APISERVER), "--bind-address=::"));
    assert!(has_flag(container(&objects, STORAGE), "--listen-peer-urls=https://[::]:2380"));
    for name in ["pintle-apiserver", "pintle-storage"] {
        let service = find(&objects, "Service", name);
        assert_eq!(service.text_at(&["spec", "ipFamilyPolicy"]), "RequireDualStack");
        assert_eq!(service.texts_at(&["spec", "ipFamilies"]).collect::<Vec<_>>(), ["IPv6", "IPv4"]);
    }
    let ports = find(&objects, "Service", "pintle-apiserver").items_at(&["spec", "ports"]);
    assert_eq!(ports[0].get("nodePort"), Some(&Value::Int(30443)));
}

#[tokio::test]
async fn peer_proxy_needs_the_certificate_of_the_front_proxy() {
    if !cli::is_installed().await {
        return;
    }
    let peer_flags = async |value: &str| -> Vec<String> {
        let objects = template(&[value]).await;
        let flags = container(&objects, APISERVER).texts_at(&["args"]);
        flags.filter(|flag| flag.starts_with("--peer-")).map(str::to_owned).collect()
    };
    let address = ["--peer-advertise-ip=$(POD_IP)", "--peer-advertise-port=6443"];

    // A load balancer could send a proxied request back to the server that lacks the resource.
    let flags = peer_flags("--set=apiserver.advertiseAddress=192.0.2.7").await;
    assert_eq!(flags, [address[0], address[1], "--peer-ca-file=/etc/pintle/tls/ca/ca.crt"]);
    assert_eq!(peer_flags("--set=certificates.source=secrets").await, address);
}

#[tokio::test]
async fn network_policies_allow_the_connections_of_the_release() {
    if !cli::is_installed().await {
        return;
    }
    let objects = template(&[ALL_VALUES, "--set-json=networkPolicy.metricsFrom=[]"]).await;

    assert_eq!(
        allowed(&objects, "pintle-apiserver", "https"),
        ["apiserver", "controller-manager", "scheduler"]
    );
    assert_eq!(
        allowed(&objects, "pintle-storage", "client"),
        ["apiserver", "archive", "backup", "events", "health-check", "storage"]
    );
    assert_eq!(allowed(&objects, "pintle-storage", "peer"), ["storage"]);
    assert_eq!(allowed(&objects, "pintle-events", "peer"), ["events"]);
    for policy in objects.iter().filter(|object| object.kind() == "NetworkPolicy") {
        let is_open = |rule: &Value| rule.items_at(&["from"]).is_empty();
        assert!(!policy.items_at(&["spec", "ingress"]).iter().any(is_open), "{}", policy.name());
    }
}

#[tokio::test]
async fn names_stay_strings_and_maps_may_be_null() {
    if !cli::is_installed().await {
        return;
    }
    let flags = [
        "--set-string=storage.priorityClassName=1000,storage.volume.storageClassName=2",
        "--set=apiserver.extraArgs=null,certificates.secrets=null",
    ];
    let objects = template(&flags).await;

    let storage = find(&objects, "StatefulSet", "pintle-storage");
    assert_eq!(template_of(storage).unwrap().text_at(&["spec", "priorityClassName"]), "1000");
    let claims = storage.items_at(&["spec", "volumeClaimTemplates"]);
    assert_eq!(claims[0].text_at(&["spec", "storageClassName"]), "2");
}

fn variable<'a>(container: &'a Value, name: &str) -> Option<&'a str> {
    let found = container.items_at(&["env"]).iter().find(|variable| variable.text_at(&["name"]) == name)?;
    Some(found.text_at(&["value"]))
}

#[tokio::test]
async fn only_a_new_release_keeps_history_unasked() {
    if !cli::is_installed().await {
        return;
    }

    for (flags, retention) in [
        (&[][..], Some("24h")),
        (&["--set=storage.historyRetention=0s"], Some("0s")),
        (&["--is-upgrade"], None),
        (&["--is-upgrade", "--set=storage.historyRetention=2h"], Some("2h")),
    ] {
        let objects = template(flags).await;
        assert_eq!(variable(container(&objects, STORAGE), "ETCD_HISTORY_RETENTION"), retention, "{flags:?}");
    }
}

#[tokio::test]
async fn archive_has_a_private_ca_and_a_service_account() {
    if !cli::is_installed().await {
        return;
    }
    let archiver = ("Deployment", "pintle-archive");
    let objects = template(&[
        "--set=archive.enabled=true,archive.url=s3://a/b,archive.keySecretName=key",
        "--set=archive.caConfigMap=private,archive.serviceAccountName=writer",
    ])
    .await;

    for owner in [archiver, APISERVER] {
        let pod = &template_of(find(&objects, owner.0, owner.1)).unwrap()["spec"];
        let volume = pod
            .items_at(&["volumes"])
            .iter()
            .find(|volume| volume.text_at(&["configMap", "name"]) == "private");
        let container = container(&objects, owner);
        let mount = container
            .items_at(&["volumeMounts"])
            .iter()
            .find(|mount| mount["name"] == volume.unwrap()["name"]);

        let file = format!("{}/ca.crt", mount.unwrap().text_at(&["mountPath"]));
        assert_eq!(variable(container, "AWS_CA_BUNDLE"), Some(file.as_str()));
        assert_eq!(pod.text_at(&["serviceAccountName"]) == "writer", owner == archiver);
    }
}
