//! The chart is installed on our own server and upgraded. The server has no controllers, so the test reports
//! the result of the hook's Job.

use super::cli::{self, ALL_VALUES, chart};
use pintle_meta::time::Time;
use pintle_testkit::eventually;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Directory, Kubectl, Server, kubectl_here};
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;

/// Time limit for Helm.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Saves the download of the OpenAPI documents, where another command has validated the objects.
const NO_OPENAPI: &str = "--disable-openapi-validation";

const PLAIN: &str = "--set=apiserver.encryption.allowPlainSecrets=true";

/// Time limit of the commands.
const NOTES_TIMEOUT: Duration = Duration::from_secs(60);

const SUCCEEDED: &str = r#"{"status":{"startTime":"2026-01-01T00:00:00Z","completionTime":"2026-01-01T00:00:01Z","succeeded":1,
    "conditions":[{"type":"SuccessCriteriaMet","status":"True"},{"type":"Complete","status":"True"}]}}"#;
const FAILED: &str = r#"{"status":{"startTime":"2026-01-01T00:00:00Z","failed":1,
    "conditions":[{"type":"FailureTarget","status":"True"},{"type":"Failed","status":"True"}]}}"#;

/// Installed objects, with the state for members that have an empty volume, and the image.
const INSTALLED: &str = "deployment.apps/pintle-apiserver
statefulset.apps/pintle-storage
service/pintle-apiserver
service/pintle-storage
configmap/pintle-apiserver
configmap/pintle-dashboard
configmap/pintle-restores
configmap/pintle-storage
poddisruptionbudget.policy/pintle-apiserver
poddisruptionbudget.policy/pintle-storage
";

#[tokio::test]
async fn chart_is_installed_and_upgraded() {
    if !cli::is_installed().await {
        return;
    }
    kubectl_here!(kubectl, server);

    let values = [
        PLAIN,
        "--set=certificates.source=secrets",
        "--set=monitoring.dashboard.enabled=true",
        "--set=apiserver.configFiles.audit\\.yaml=rules",
    ];
    let installed = run(&server, &[&["install", "pintle", chart().to_str().unwrap()], &values[..]].concat())
        .await
        .assert_success();
    assert!(installed.contains("    pintle-storage-client\n"), "{installed}");
    let get = "get deployments,statefulsets,services,configmaps,pdb -l app.kubernetes.io/name=pintle -o name";
    kubectl.run(get).await.is(INSTALLED);
    assert_state_and_image(&kubectl, concat!("new ", env!("CARGO_PKG_VERSION"))).await;
    let until = kubectl.run("get configmap pintle-storage -o jsonpath={.data.ETCD_NEW_CLUSTER_UNTIL}").await;
    let created = kubectl.run("get configmap pintle-storage -o jsonpath={.metadata.creationTimestamp}").await;
    let [until, created] = [until, created].map(|time| Time::parse(time.assert_success()).unwrap().unix());
    assert!((1..=3600).contains(&(until - created)), "the consent to found a cluster must end");

    // A newer version of the chart. Most fields of a StatefulSet can't be changed.
    let directory = Directory::new();
    let path = directory.path().to_str().unwrap();
    let newer = ["--version=9.9.9", "--app-version=9.9.9", "--destination", path];
    cli::run(&[&["package", chart().to_str().unwrap()], &newer[..]].concat()).await.assert_success();
    let package = format!("{path}/pintle-9.9.9.tgz");
    let upgrade = ["upgrade", "pintle", &package, "--reset-then-reuse-values"];

    let (stopped, ()) = tokio::join!(run(&server, &upgrade), finish(&kubectl, FAILED));
    stopped.assert_failure("pre-upgrade hooks failed");
    assert_state_and_image(&kubectl, concat!("new ", env!("CARGO_PKG_VERSION"))).await;

    let (upgraded, ()) = tokio::join!(run(&server, &upgrade), finish(&kubectl, SUCCEEDED));
    upgraded.assert_success();
    assert_state_and_image(&kubectl, "existing 9.9.9").await;

    run(&server, &["uninstall", "pintle"]).await.assert_success();
    server.stop().await;
}

/// The server validates each object. The chart reads the number of restores from it.
#[tokio::test]
async fn all_parts_are_installed_and_a_restore_is_not_forgotten() {
    if !cli::is_installed().await {
        return;
    }
    kubectl_here!(kubectl, server);

    let chart = chart();
    let chart = chart.to_str().unwrap();
    let install = ["install", "pintle", chart, ALL_VALUES, PLAIN, "--set=certificates.source=secrets"];
    let restore = ["--set=backup.restore.file=a.db,backup.restore.count=2"];
    run(&server, &[&install[..], &restore].concat()).await.assert_success();

    let raise = ["--set=backup.restore.file=,backup.restore.count=3"];
    upgrade(&server, &raise).await.assert_failure("backup.restore.file: name the backup");

    let end = ["--set=backup.restore.file="];
    upgrade(&server, &end).await.assert_failure("until the Job pintle-restore-2-0 is complete");

    for job in ["pintle-restore-2-0", "pintle-restore-2-1", "pintle-restore-2-2"] {
        set_status(&kubectl, job, SUCCEEDED).await;
    }
    upgrade(&server, &end).await.assert_success();
    let repeat = ["--set=backup.restore.file=b.db"];
    upgrade(&server, &repeat).await.assert_failure("backup.restore.count: set it to 3");

    // Only Helm writes the count, or its next apply would conflict.
    let lower = "--set=backup.restore.count=0";
    let cancel = "--set=storage.extraArgs.cancel-restore=/var/lib/pintle/data-2";
    upgrade(&server, &[lower]).await.assert_failure(cancel.trim_start_matches("--set="));
    upgrade(&server, &[lower, cancel]).await.assert_success();
    upgrade(&server, &[]).await.assert_success();
    let next = ["--set=backup.restore.file=b.db,backup.restore.count=3"];
    upgrade(&server, &next).await.assert_success();
    run(&server, &["rollback", "pintle", "--no-hooks"]).await.assert_success();
    upgrade(&server, &[]).await.assert_success();
    upgrade(&server, &next).await.assert_success();

    run(&server, &["uninstall", "pintle"]).await.assert_success();
    run(&server, &install).await.assert_failure("backup.restore.count: set it to 3");
    server.stop().await;
}

#[tokio::test]
async fn second_storage_cluster_is_not_added_in_a_rolling_update() {
    if !cli::is_installed().await {
        return;
    }
    kubectl_here!(kubectl, server);

    let chart = chart();
    let chart = chart.to_str().unwrap();
    let install = ["install", "pintle", chart, NO_OPENAPI, "--set=certificates.source=secrets"];
    run(&server, &install).await.assert_failure("would keep Secrets in plain text");
    run(&server, &[&install[..], &[PLAIN]].concat()).await.assert_success();

    // The upgrades are those of a release that has never decided about encryption.
    let enable = "--set=events.enabled=true,apiserver.encryption.allowPlainSecrets=false";
    upgrade(&server, &[enable]).await.assert_failure("stop the API servers with apiserver.replicas=0");

    let state = "get configmap pintle-events -o jsonpath={.data.ETCD_INITIAL_CLUSTER_STATE}";
    for (replicas, expected) in
        [("--set=apiserver.replicas=0", "new"), ("--set=apiserver.replicas=2", "existing")]
    {
        upgrade(&server, &[enable, replicas]).await.assert_success();
        assert_eq!(kubectl.run(state).await.assert_success(), expected);
    }
    server.stop().await;
}

async fn run(server: &Server, words: &[&str]) -> ProgramOutput {
    let mut command = cli::command(words);
    command.env("KUBECONFIG", server.kubeconfig());
    program::run(command, "", TIMEOUT).await
}

/// Upgrades the release with these flags, without the health check.
async fn upgrade(server: &Server, flags: &[&str]) -> ProgramOutput {
    let chart = chart();
    let words = ["upgrade", "pintle", chart.to_str().unwrap(), "--reuse-values", "--no-hooks", NO_OPENAPI];
    run(server, &[&words, flags].concat()).await
}

/// Waits for a new Job of the hook, and sets its status.
async fn finish(kubectl: &Kubectl<'_>, status: &str) {
    let get = "get job pintle-storage-health -o jsonpath=conditions:{.status.conditions}";
    eventually!(kubectl.run(get).await.ended.stdout == "conditions:", "there is no new Job").await;

    set_status(kubectl, "pintle-storage-health", status).await;
}

async fn set_status(kubectl: &Kubectl<'_>, job: &str, status: &str) {
    let words = ["patch", "job", job, "--subresource=status", "--type=merge", "-p", status];
    kubectl.words(&words, "").await.assert_success();
}

/// Compares the state for members with an empty volume, and the tag of the storage image.
async fn assert_state_and_image(kubectl: &Kubectl<'_>, expected: &str) {
    let get_state = "get configmap pintle-storage -o jsonpath={.data.ETCD_INITIAL_CLUSTER_STATE}";
    let get_image = "get statefulset pintle-storage -o jsonpath={.spec.template.spec.containers[0].image}";
    let state = kubectl.run(get_state).await;
    let image = kubectl.run(get_image).await;
    assert_eq!(
        format!("{} {}", state.assert_success(), image.assert_success().trim_start_matches("pintle:")),
        expected
    );
}

/// Indented lines after the one that contains `title`.
fn commands(notes: &str, title: &str) -> String {
    let (_, after) = notes.split_once(title).unwrap();
    let lines = after.lines().skip(1).skip_while(|line| line.is_empty());
    lines.take_while(|line| line.starts_with("    ")).map(|line| format!("{}\n", line.trim())).collect()
}

/// The commands that Helm prints after an installation.
#[tokio::test]
async fn printed_commands_create_a_kubeconfig() {
    if !cli::is_installed().await {
        return;
    }
    kubectl_here!(kubectl, server);

    let secret = "create secret generic pintle-admin --from-literal=ca.crt=the-ca --from-literal=tls.crt=the-certificate \
                  --from-literal=tls.key=the-key";
    kubectl.run(secret).await.assert_success();

    let address = "--set=apiserver.advertiseAddress=fd00::7";
    let notes = cli::run(&["install", "pintle", chart().to_str().unwrap(), "--dry-run=client", address])
        .await
        .assert_success();

    assert!(notes.contains("deleted Secrets stay on the volumes of the members for 24h"), "{notes}");

    let directory = Directory::new();
    let mut shell = Command::new("sh");
    shell.args(["-e", "-c", &commands(&notes, "Create a kubeconfig")]);
    shell.current_dir(directory.path()).env("KUBECONFIG", server.kubeconfig());
    if let Some(kubectl) = std::env::var_os("KUBECTL").filter(|program| !program.is_empty()) {
        let directory = Path::new(&kubectl).parent().unwrap().to_str().unwrap().to_owned();
        shell.env("PATH", format!("{directory}:{}", std::env::var("PATH").unwrap()));
    }
    program::run(shell, "", NOTES_TIMEOUT).await.assert_success();

    let created = std::fs::read_to_string(directory.path().join("pintle.kubeconfig")).unwrap();
    // In base64: the-ca, the-certificate, the-key.
    for part in ["https://[fd00::7]:6443", "dGhlLWNh", "dGhlLWNlcnRpZmljYXRl", "dGhlLWtleQ=="] {
        assert!(created.contains(part), "no {part} in {created}");
    }
    server.stop().await;
}
