//! Upgrades of a release that the first version of the chart has installed.

use super::cli::{self, chart, find, template, template_of_chart};
use super::pods::template_of;
use pintle_meta::Object;
use pintle_tests::Directory;
use std::collections::BTreeSet;
use std::process::Command;

/// Defaults of the first version. Never add to them.
const FIRST_VALUES: &str = include_str!("first-values.yaml");

/// `helm upgrade --reuse-values` renders the new templates with the old defaults.
#[tokio::test]
async fn first_defaults_give_the_same_objects() {
    if !cli::is_installed().await {
        return;
    }

    let directory = Directory::new();
    let copied = Command::new("cp").arg("-RL").arg(chart().join(".")).arg(directory.path()).status();
    assert!(copied.unwrap().success());
    directory.write("values.yaml", FIRST_VALUES);

    for source in ["--set=certificates.source=cert-manager", "--set=certificates.source=secrets"] {
        assert_eq!(template_of_chart(directory.path(), &[source]).await, template(&[source]).await);
    }

    let path = directory.path().to_str().unwrap();
    let ended = cli::run(&["template", "pintle", path, "--set=scheduler.enabled=true"]).await;
    ended.assert_failure("upgrade with --reset-then-reuse-values");
}

#[tokio::test]
async fn pods_need_no_new_secrets_of_the_user() {
    if !cli::is_installed().await {
        return;
    }
    let objects = template(&["--set=certificates.source=secrets", "--is-upgrade"]).await;

    let volumes = objects.iter().filter_map(template_of).flat_map(|pod| pod.items_at(&["spec", "volumes"]));
    let secrets: BTreeSet<&str> = volumes.map(|volume| volume.text_at(&["secret", "secretName"])).collect();
    let first = [
        "pintle-apiserver",
        "pintle-ca",
        "pintle-kubelet-client",
        "pintle-service-account",
        "pintle-storage",
        "pintle-storage-client",
    ];
    assert_eq!(secrets, BTreeSet::from(first));
}

#[tokio::test]
async fn front_proxy_of_the_user_gets_no_flags_of_the_chart() {
    if !cli::is_installed().await {
        return;
    }
    let objects = template(&["--set=apiserver.extraArgs.requestheader-client-ca-file=/own.crt"]).await;

    let pod = template_of(find(&objects, "Deployment", "pintle-apiserver")).unwrap();
    let flags = pod.items_at(&["spec", "containers"])[0].texts_at(&["args"]);
    let front_proxy: Vec<&str> = flags.filter(|flag| flag.starts_with("--requestheader-")).collect();
    assert_eq!(front_proxy, ["--requestheader-client-ca-file=/own.crt"]);
    assert!(objects.iter().all(|object| !object.name().contains("front-proxy")));
}
