//! `--load` in a process: standard input, URLs and kustomizations, its requests and its messages.

use pintle_testkit::eventually;
use pintle_tests::{Directory, Kubectl, Planned, WebhookServer, pintle, program};
use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

const START_TIMEOUT: Duration = Duration::from_secs(180);
const LOADED: &str = "get configmaps --selector=loaded --output=jsonpath={.items[*].metadata.name}";

fn config_map(name: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, labels: {{loaded: 'true'}}}}\n")
}

/// A project whose kustomization `overlay` adds a prefix to the object of `base`, which also has files that
/// are no manifests.
fn project() -> Directory {
    let project = Directory::new();
    for directory in ["base", "overlay", "bin"] {
        fs::create_dir(project.path().join(directory)).unwrap();
    }

    project.write("base/kustomization.yaml", "resources: [soup.yaml]");
    project.write("base/soup.yaml", &config_map("soup"));
    project.write("base/kustomizeconfig.yaml", "nameReference: []");
    project.write("overlay/Kustomization", "resources: [../base]\nnamePrefix: hot-");
    project
}

/// `pintle dev` in a project. It finds only the programs in `bin`.
fn dev(project: &Directory, flags: &[&str]) -> Command {
    let mut command = Command::new(pintle());
    command.args(["dev", "--port=0", "--in-memory", "--no-controllers"]).args(flags);
    command.current_dir(project.path()).env("PATH", project.path().join("bin")).kill_on_drop(true);
    command
}

/// Server that is ready; killed on drop.
struct Running {
    child: Child,
    /// The server needs a reader for the rest of its greeting.
    _output: Lines<BufReader<ChildStdout>>,
}

async fn start(project: &Directory, mut command: Command) -> Running {
    command.stdout(Stdio::piped()).stderr(File::create(project.path().join("log")).unwrap());
    let mut child = command.spawn().unwrap();

    let mut output = BufReader::new(child.stdout.take().unwrap()).lines();
    let first_line = timeout(START_TIMEOUT, output.next_line()).await.unwrap().unwrap();
    assert!(first_line.is_some(), "the server has ended: {}", log(project));
    Running { child, _output: output }
}

/// Sends SIGTERM and waits for a successful exit. Only then are the log and the audit log complete.
async fn stop(project: &Directory, child: &mut Child) {
    pintle_testkit::process::signal(child.id().unwrap(), pintle_launcher::Signal::TERM);
    let status = timeout(START_TIMEOUT, child.wait()).await.unwrap().unwrap();
    assert!(status.success(), "{}", log(project));
}

fn log(project: &Directory) -> String {
    fs::read_to_string(project.path().join("log")).unwrap()
}

async fn loaded(project: &Directory) -> String {
    let kubectl = Kubectl::with_config(&project.path().join(".pintle/kubeconfig"));
    kubectl.run(LOADED).await.assert_success().to_owned()
}

/// Puts the kubectl of the tests into `bin`.
pub(crate) async fn install_kubectl(project: &Directory) {
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"command -v "${KUBECTL:-kubectl}""#]);
    let found = program::run(shell, "", START_TIMEOUT).await;

    let path = std::path::absolute(found.stdout.trim_end()).unwrap();
    symlink(path, project.path().join("bin/kubectl")).unwrap();
}

#[tokio::test]
async fn kustomization_standard_input_and_url_are_loaded() {
    if !Kubectl::is_installed().await {
        return;
    }
    let project = project();
    install_kubectl(&project).await;
    let web = WebhookServer::start(Planned::Body(200, config_map("downloaded"))).await;
    let url = format!("http://{}/all.yaml?ref=main", web.address());

    let mut command = dev(&project, &["--load", "overlay", "--load", "-", "--load", &url]);
    command.env("PATH", format!("{0}/bin:{1}", project.path().display(), std::env::var("PATH").unwrap()));
    command.stdin(File::open(project.write("input", &config_map("piped"))).unwrap());
    let _server = start(&project, command).await;

    assert_eq!(loaded(&project).await, "downloaded hot-soup piped");
}

#[tokio::test]
async fn without_kubectl_the_listed_resources_are_loaded_with_a_warning() {
    if !Kubectl::is_installed().await {
        return;
    }
    let project = project();

    let mut server = start(&project, dev(&project, &["--load", "overlay"])).await;

    assert_eq!(loaded(&project).await, "soup");
    stop(&project, &mut server.child).await;
    let log = log(&project);
    assert!(log.contains("overlay/Kustomization: neither kubectl nor kustomize is installed"), "{log}");
    assert!(log.contains("overlay/Kustomization: ignoring namePrefix"), "{log}");
}

#[tokio::test]
async fn kustomize_is_used_if_kubectl_is_missing_and_its_error_is_shown() {
    let project = project();
    // A link, because a script that was just written may be open in a forked process, and then can't run.
    symlink("/bin/sh", project.path().join("bin/kustomize")).unwrap();
    project.write("build", "echo \"cannot build $1\" >&2; exit 3");

    let ended = program::run(dev(&project, &["--load", "overlay"]), "", START_TIMEOUT).await;

    ended.assert_failure("cannot build ./overlay");
    ended.assert_failure("`kustomize` can't build the kustomization (exit status: 3)");
}

#[tokio::test]
async fn unusable_sources_end_the_start_before_anything_is_written() {
    let project = project();
    project.write("base/kustomization.yaml", "resources: [../overlay]");
    project.write("kustomization.yaml", "resources: ['github.com/example/config']");
    let web = WebhookServer::start(Planned::Body(404, String::new())).await;
    let url = format!("http://{}/all.yaml", web.address());

    for (source, error) in [
        ("overlay", "is there a cycle?"),
        ("kustomization.yaml", "it has remote resources; install kubectl or kustomize"),
        ("-", "standard input: no objects found"),
        (&format!("{url}?token=secret"), &format!("{url}: the server responded with 404 Not Found")),
    ] {
        let ended = program::run(dev(&project, &["--load", source]), "", START_TIMEOUT).await;

        ended.assert_failure(error);
    }
    assert!(!project.path().join(".pintle").exists());
}

#[tokio::test]
async fn objects_arrive_unchanged_from_the_agent_pintle_and_warnings_are_shown() {
    if !Kubectl::is_installed().await {
        return;
    }
    let project = project();
    project.write("text.yaml", &(config_map("text") + r#"data: {text: "a\u0085b\u007f"}"#));
    project.write("old.yaml", "{apiVersion: v1, kind: Endpoints, metadata: {name: old}}");

    let mut server = start(&project, dev(&project, &["--audit", "--load", "text.yaml,old.yaml"])).await;

    let kubectl = Kubectl::with_config(&project.path().join(".pintle/kubeconfig"));
    kubectl.run("get configmap text --output=jsonpath={.data.text}").await.is("a\u{85}b\u{7f}");
    let managers =
        "get clusterrolebinding pintle-dev:viewer --output=jsonpath={.metadata.managedFields[*].manager}";
    kubectl.run(managers).await.is("pintle-dev");

    stop(&project, &mut server.child).await;
    let log = log(&project);
    assert!(log.contains(r#"warning: old.yaml:1: Endpoints "old": v1 Endpoints is deprecated"#), "{log}");

    let audit_log = fs::read_to_string(project.path().join(".pintle/audit.log")).unwrap();
    let setup: Vec<&str> =
        audit_log.lines().filter(|line| line.contains("fieldManager=pintle-dev")).collect();
    assert!(!setup.is_empty(), "{audit_log}");
    for event in setup {
        assert!(event.contains(r#""userAgent":"pintle/"#), "{event}");
    }
}

#[tokio::test]
async fn rejections_have_no_secret_value_and_no_control_character() {
    let project = project();
    let manifests = [
        "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {pin: 987654321}}",
        r#"{apiVersion: v1, kind: "\e[2J", metadata: {name: a}}"#,
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: default/services/web/proxy}}",
    ];
    project.write("all.yaml", &manifests.join("\n---\n"));

    let ended = program::run(dev(&project, &["--load", "all.yaml"]), "", START_TIMEOUT).await;

    ended.assert_failure(".stringData.pin: expected string\n");
    ended.assert_failure(r#"\u{1b}[2J "a": v1 has no such kind"#);
    ended.assert_failure(r#""default/services/web/proxy" may not contain '/'"#);
    assert!(!ended.stderr.contains("987654321"), "{ended:#?}");
}

#[tokio::test]
async fn server_keeps_running_if_nobody_reads_its_greeting() {
    let project = project();
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut command = dev(&project, &["--kubeconfig=ready"]);
    command.stdout(writer).stderr(File::create(project.path().join("log")).unwrap());
    let mut child = command.spawn().unwrap();

    // The greeting follows this file at once.
    eventually!({
        assert!(child.try_wait().unwrap().is_none(), "{}", log(&project));
        project.path().join("ready").exists()
    })
    .await;
    stop(&project, &mut child).await;
}
