//! The program under the names `etcd` and `kube-apiserver`, started as controller-runtime's envtest starts
//! them, and the directory that `pintle envtest` creates for that.

use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::Plan;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Apiserver, Connection, Directory, MEMORY, Protocol, issue, pintle};
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test]
async fn both_programs_get_healthy_with_the_flags_of_envtest() {
    let assets = Directory::new();
    for name in ["etcd", "kube-apiserver"] {
        symlink(pintle(), assets.path().join(name)).unwrap();
    }
    start_as_envtest(assets.path(), "36").await;
}

#[tokio::test]
async fn created_directory_has_the_layout_and_the_version_that_envtest_asks_for() {
    let project = Directory::new();
    let kubectl = project.write("kubectl", "");

    let created = create_assets(&project, "v1.35.7").await.assert_success();
    let assets = PathBuf::from(created.trim_end());
    assert_eq!(assets.parent().unwrap(), project.path().canonicalize().unwrap().join("bin"));
    if cfg!(all(target_os = "linux", target_arch = "x86_64")) {
        assert!(assets.ends_with("1.35.7-linux-amd64"), "{created}");
    }
    assert_eq!(fs::read_link(assets.join("kubectl")).unwrap(), kubectl);

    assert_eq!(create_assets(&project, "1.35.7").await.assert_success(), created);
    start_as_envtest(&assets, "35").await;
}

#[tokio::test]
async fn other_servers_are_never_replaced() {
    let project = Directory::new();
    let created = create_assets(&project, "1.36").await;
    assert!(created.stderr.contains("kubectl is not in PATH"), "{created:?}");
    let assets = PathBuf::from(created.assert_success().trim_end());

    fs::remove_file(assets.join("kube-apiserver")).unwrap();
    fs::write(assets.join("etcd"), "the real etcd").unwrap();
    create_assets(&project, "1.36")
        .await
        .assert_failure("etcd exists, and `pintle envtest` did not write it");
    assert_eq!(fs::read_to_string(assets.join("etcd")).unwrap(), "the real etcd");
    assert!(!assets.join("kube-apiserver").exists());

    create_assets(&project, "1.33.0").await.assert_failure("expected one of 1.34");
    create_assets(&project, "1.36.x").await.assert_failure("the patch version is not a number");
}

#[tokio::test]
async fn variable_turns_the_controllers_on_unless_the_flag_is_set() {
    let server = Apiserver::ready_with_env(&[MEMORY], &[("PINTLE_CONTROLLERS", "true")]).await;
    server.until("/api/v1/namespaces/default/serviceaccounts/default", 200).await;

    let server =
        Apiserver::ready_with_env(&[MEMORY, "--controllers=false"], &[("PINTLE_CONTROLLERS", "true")]).await;
    let flags = server.until("/flagz", 200).await;
    flags.assert_contains(200, "\ncontrollers=false\n");

    let mut mistyped = tokio::process::Command::new(pintle());
    mistyped.arg("apiserver").env("PINTLE_CONTROLLERS", "yes");
    program::run(mistyped, "", TIMEOUT).await.assert_failure(r#"invalid value "yes" in PINTLE_CONTROLLERS"#);
}

/// Runs `pintle envtest bin` in a project, which is also the only directory in `PATH`.
async fn create_assets(project: &Directory, version: &str) -> ProgramOutput {
    let mut command = tokio::process::Command::new(pintle());
    command.args(["envtest", "bin", "--kubernetes-version", version]);
    command.current_dir(project.path()).env("PATH", project.path());
    program::run(command, "", TIMEOUT).await
}

/// Starts and stops both programs of a directory. The API server must report this minor version.
async fn start_as_envtest(assets: &Path, minor: &str) {
    let data = Directory::new();
    let certificates = Directory::new();
    let start = |name: &str, flags: String| {
        let mut command = Command::new(assets.join(name));
        command.args(flags.split_whitespace());
        Process::spawn(command, assets.join(format!("{name}.log")))
    };

    // envtest passes a flag if the help text has it.
    for (name, flag, is_listed) in
        [("etcd", "--unsafe-no-fsync", true), ("kube-apiserver", "--insecure-port", false)]
    {
        let mut help = tokio::process::Command::new(assets.join(name));
        help.arg("--help");
        let help = program::run(help, "", TIMEOUT).await.assert_success();
        assert_eq!(help.contains(flag), is_listed, "{flag}");
    }

    let ports = Plan::new(1, "envtest");
    let url = &ports.clients[0];
    let address = ports.peers[0].trim_start_matches("http://");
    let flags = format!(
        "--advertise-client-urls={url} --listen-client-urls={url} --listen-peer-urls=http://localhost:0 --unsafe-no-fsync=true"
    );
    let etcd = start("etcd", format!("{flags} --data-dir={}", data.path().display()));
    eventually!({
        let Ok(mut connection) = Connection::plain(url, Protocol::H1).await else { return false };
        connection.get("/health", &[]).await.status == 200
    })
    .await;

    issue(certificates.path(), &["apiserver", "sa-signer"]);
    let directory = certificates.path().display();
    let (host, port) = address.split_once(':').unwrap();
    let apiserver = start(
        "kube-apiserver",
        format!(
            "--allow-privileged=true --authorization-mode=RBAC --bind-address={host} --secure-port={port} --cert-dir={directory}
             --client-ca-file={directory}/ca.crt --disable-admission-plugins=ServiceAccount --etcd-servers={url}
             --service-account-issuer=https://{address}/ --service-account-key-file={directory}/sa-signer.crt
             --service-account-signing-key-file={directory}/sa-signer.key --service-cluster-ip-range=10.0.0.0/24"
        ),
    );

    let trusted = certificates.path().join("ca.crt");
    eventually!({
        let connected = Connection::to(address.parse().unwrap(), &trusted, Protocol::H1).await;
        let Ok(mut connection) = connected else { return false };
        connection.get("/healthz", &[]).await.status == 200
    })
    .await;

    let mut connection = Connection::to(address.parse().unwrap(), &trusted, Protocol::H1).await.unwrap();
    assert_eq!(connection.get("/version", &[]).await.json().text_at(&["minor"]), minor);

    apiserver.stop().await;
    etcd.stop().await;
}
