//! Output, exit status and shutdown of the program.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use pintle_testkit::process::Process;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Command, Output};
use tempfile::TempDir;

fn pintle(words: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_pintle"));
    command.args(words);
    command
}

fn run(words: &[&str]) -> Output {
    pintle(words).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

/// Starts `pintle dev`. Returns it with its first line, which it prints when it serves requests.
fn start_dev(data_dir: &str) -> (Process, String) {
    let command = pintle(&["dev", "--port=0", "--data-dir", data_dir]);
    let dev = Process::spawn(command, PathBuf::from("/dev/null"));
    let first_line = dev.line().unwrap();
    (dev, first_line)
}

#[test]
fn invalid_flags_exit_with_status_1_and_an_error_on_standard_error() {
    let cases = [
        (&["apiserver", "--no-such-flag"][..], "error: unknown flag: --no-such-flag\n"),
        (
            &["apiserver", "--secure-port=https"],
            "error: invalid argument \"https\" for \"--secure-port\" flag: expected a whole number\n",
        ),
        (
            &["apiserver", "--etcd-server=a"],
            "error: unknown flag: --etcd-server\nhelp: a similar flag exists: '--etcd-servers'\n",
        ),
        (&["apiserver"], "error: no authorizer is configured: set --authorization-mode=Node,RBAC"),
        (
            &["apiserver", "--authorization-mode=RBAC"],
            "error: no storage is configured: set --etcd-servers=URL,...",
        ),
        (
            &[
                "apiserver",
                "--authorization-mode=RBAC",
                "--etcd-servers=http://127.0.0.1:2379",
                "--embedded-storage=/data",
            ],
            "error: --embedded-storage and --etcd-servers can not be combined\n",
        ),
    ];
    for (words, expected) in cases {
        let output = run(words);
        assert_eq!(output.status.code(), Some(1), "{words:?}");
        assert!(text(&output.stderr).starts_with(expected), "{words:?}: {}", text(&output.stderr));
        assert_eq!(text(&output.stdout), "");
    }
}

#[test]
fn version_and_help_are_printed_to_standard_output() {
    for (words, expected) in [
        (&["version"][..], "pintle "),
        (&["--help"], "A Kubernetes API server"),
        (&["apiserver", "--version"], "Kubernetes v1.36."),
    ] {
        let output = run(words);
        assert!(output.status.success());
        assert!(text(&output.stdout).starts_with(expected), "{words:?}: {}", text(&output.stdout));
        assert_eq!(text(&output.stderr), "");
    }
}

#[test]
fn port_in_use_is_an_error_that_suggests_another_port() {
    let directory = TempDir::new().unwrap();
    let data_dir = directory.path().to_str().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();

    let output = run(&["dev", "--data-dir", data_dir, "--port", &port.to_string()]);
    assert_eq!(output.status.code(), Some(1));
    let stderr = text(&output.stderr);
    assert!(
        stderr.contains(&format!("can't listen on 127.0.0.1:{port}: Address already in use")),
        "{stderr}"
    );
    assert!(stderr.contains("choose another with --port="), "{stderr}");
}

#[test]
fn dev_ignores_an_empty_version_variable() {
    let directory = TempDir::new().unwrap();
    let data_dir = directory.path().to_str().unwrap();
    let mut command = pintle(&["dev", "--in-memory", "--port=0", "--data-dir", data_dir]);
    command.env("PINTLE_KUBERNETES_VERSION", "");

    let dev = Process::spawn(command, PathBuf::from("/dev/null"));
    assert!(dev.line().unwrap().starts_with("export KUBECONFIG="));
}

#[test]
fn dev_reuses_its_data_directory_and_stops_on_sigterm() {
    let parent = TempDir::new().unwrap();
    let directory = parent.path().join("data");
    let data_dir = directory.to_str().unwrap();
    let kubeconfig = directory.join("kubeconfig");

    let (mut dev, first_line) = start_dev(data_dir);
    assert_eq!(first_line, format!("export KUBECONFIG={}", kubeconfig.canonicalize().unwrap().display()));

    let second = run(&["dev", "--port=0", "--data-dir", data_dir]);
    assert!(text(&second.stderr).contains("is in use by another `pintle dev`"), "{}", text(&second.stderr));

    let written = std::fs::read_to_string(&kubeconfig).unwrap();
    dev.terminate();
    let rest: String = std::iter::from_fn(|| dev.line()).collect();
    assert!(dev.wait().success(), "exit status after SIGTERM");
    for example in ["kubectl get namespaces", "pintle trace", "pintle history", "pintle undelete"] {
        assert!(rest.contains(example), "{rest}");
    }
    drop(dev);

    // A restart uses the same certificates, and another port.
    let again = start_dev(data_dir);
    let rewritten = std::fs::read_to_string(&kubeconfig).unwrap();
    let without_server =
        |text: &str| text.lines().filter(|line| !line.contains("server:")).collect::<Vec<_>>().join("\n");
    assert_eq!(without_server(&rewritten), without_server(&written));
    drop(again);
}

/// Exit status of a command whose two outputs go to a pipe without a reader.
fn status_without_reader(words: &[&str]) -> Option<i32> {
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    pintle(words).stdout(writer.try_clone().unwrap()).stderr(writer).status().unwrap().code()
}

#[test]
fn closed_outputs_do_not_change_the_exit_status() {
    let directory = TempDir::new().unwrap();
    let data_dir = directory.path().to_str().unwrap();
    let _dev = start_dev(data_dir);
    let kubeconfig = format!("--kubeconfig={data_dir}/kubeconfig");

    for (words, expected) in [
        (&["--help"][..], 0),
        (&["completion", "bash"], 0),
        (&["ctl", "version"], 0),
        (&["top", "--sort=denied", &kubeconfig], 0),
        (&["trace", "get", "namespaces", &kubeconfig], 0),
        (&["--no-such-flag"], 1),
        (&["apiserver"], 1),
    ] {
        assert_eq!(status_without_reader(words), Some(expected), "{words:?}");
    }
}

#[test]
fn commands_that_connect_without_tls_give_the_same_advice() {
    const ADVICE: &str = "if the member uses TLS, use an https:// endpoint and --cacert; if it requires client \
                          certificates, also --cert and --key";

    // Any server with TLS will do, because no command gets past the handshake.
    let directory = TempDir::new().unwrap();
    let _dev = start_dev(directory.path().to_str().unwrap());
    let kubeconfig = std::fs::read_to_string(directory.path().join("kubeconfig")).unwrap();
    let (_, rest) = kubeconfig.split_once("https://").unwrap();
    let address = rest.split(['"', '\n']).next().unwrap();

    for line in [
        "alarm list",
        "archive run copy --archive-key-file=pki/archive.key --dial-timeout=300ms --command-timeout=300ms",
        "auth status",
        "defrag",
        "endpoint hashkv",
        "endpoint health",
        "endpoint health --cluster",
        "endpoint status",
        "get key",
        "get key --user=name:password",
        "lease list",
        "member list",
        &format!("move-resources /events --to={address} --dial-timeout=300ms --command-timeout=300ms"),
        "snapshot rotate backups --keep=1",
        "snapshot save backup.db",
        "tenant list",
        "watch key",
    ] {
        let mut command = pintle(&["ctl", "--endpoints", address]);
        let output = command.args(line.split(' ')).current_dir(&directory).output().unwrap();

        assert_eq!(output.status.code(), Some(1), "{line}");
        assert!(text(&output.stderr).contains(ADVICE), "{line}: {}", text(&output.stderr));
    }
}

#[test]
fn top_warns_of_missing_servers_only_if_there_can_be_others() {
    let warnings = |flags: &[&str]| {
        let directory = TempDir::new().unwrap();
        let data_dir = directory.path().to_str().unwrap();
        let mut command = pintle(&["dev", "--port=0", "--data-dir", data_dir]);
        command.args(flags);
        let mut dev = Process::spawn(command, PathBuf::from("/dev/null"));
        dev.line().unwrap();

        let output = run(&["top", &format!("--kubeconfig={data_dir}/kubeconfig")]);
        dev.terminate();
        dev.wait();
        assert!(output.status.success(), "{output:?}");
        text(&output.stderr)
    };

    assert_eq!(warnings(&[]), "");
    let of_cluster = warnings(&["--nodes=1"]);
    assert!(of_cluster.contains("--apiservers: the Service kubernetes has no endpoints"), "{of_cluster}");
}
