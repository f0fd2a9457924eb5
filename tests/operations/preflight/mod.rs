//! `pintle preflight` with a real etcd that requires TLS. `peers::runbook` runs it on a cluster of kubeadm.

mod expressions;
mod kine;
mod manifests;
mod settings;
mod values;
mod versions;

use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_storage::etcd::{Etcd as Client, Options, TlsFiles};
use pintle_storage::{Op, Storage, Txn};
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Directory, Etcd, issue, pintle};
use serde_json::json;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::timeout;

/// Time limit for a command, and for the start of etcd.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Text that is in files and stored values, and must be in no output.
const SECRET: &str = "hunter2";

/// File with the Pod of kube-apiserver.
const MANIFEST: &str = "kube-apiserver.json";

/// etcd with one object, and the files of an API server.
struct Installation {
    etcd: Etcd,
    client: Client,
    files: Directory,
}

impl Installation {
    async fn start() -> Installation {
        let files = Directory::new();
        issue(files.path(), &["server", "client"]);
        let etcd = Etcd::start_with_tls(files.path());

        let file = |name: &str| Some(files.path().join(name).into());
        let tls = TlsFiles { ca: file("ca.crt"), certificate: file("client.crt"), key: file("client.key") };
        let client =
            Client::new(Options { tls, call_timeout: TIMEOUT, ..Options::new([etcd.url()]) }).unwrap();
        let serving = async { while client.revision().await.is_err() {} };
        timeout(TIMEOUT, serving).await.expect("etcd responds");

        let installation = Installation { etcd, client, files };
        installation.put(&[("/registry/configmaps/default/first".to_owned(), config_map("first"))]).await;
        installation
    }

    async fn put(&self, entries: &[(String, String)]) {
        // etcd accepts 128 operations in a transaction.
        for entries in entries.chunks(128) {
            let puts = entries.iter().map(|(key, value)| Op::put(key.clone(), value.clone()));
            self.client.txn(puts.fold(Txn::new(), Txn::then)).await.unwrap();
        }
    }

    fn path(&self, name: &str) -> String {
        self.files.path().join(name).display().to_string()
    }

    fn etcd_flags(&self) -> Vec<String> {
        vec![
            format!("--etcd-servers={}", self.etcd.url()),
            format!("--etcd-cafile={}", self.path("ca.crt")),
            format!("--etcd-certfile={}", self.path("client.crt")),
            format!("--etcd-keyfile={}", self.path("client.key")),
        ]
    }

    /// Runs `pintle preflight` with these arguments, for a kube-apiserver with these further flags.
    async fn preflight(&self, arguments: &[&str], flags: &[&str]) -> ProgramOutput {
        self.write_manifest(flags, &json!({}));
        self.run(&[&[MANIFEST], arguments].concat()).await
    }

    /// Command line of a kube-apiserver with these further flags.
    fn command(&self, flags: &[&str]) -> Vec<String> {
        let words = [
            "kube-apiserver",
            "--advertise-address=192.0.2.1",
            "--authorization-mode=RBAC",
            "--tls-cert-file=server.crt",
            "--tls-private-key-file=server.key",
        ];
        let mut command = Vec::from(words.map(str::to_owned));
        command.extend(self.etcd_flags());
        command.extend(flags.iter().map(ToString::to_string));
        command
    }

    /// Writes [`MANIFEST`], with further flags and further fields of the container.
    fn write_manifest(&self, flags: &[&str], fields: &serde_json::Value) {
        let mut container = json!({"image": "kube-apiserver:v1.36.2", "command": self.command(flags)});
        container.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        self.files.write(MANIFEST, &json!({"kind": "Pod", "spec": {"containers": [container]}}).to_string());
    }

    /// Runs `pintle preflight` with only these arguments.
    async fn run(&self, arguments: &[&str]) -> ProgramOutput {
        let mut command = Command::new(pintle());
        command.current_dir(self.files.path()).arg("preflight").args(arguments);

        let ended = program::run(command, "", TIMEOUT).await;
        assert!(!ended.stdout.contains(SECRET) && !ended.stderr.contains(SECRET), "{ended:#?}");
        ended
    }

    /// Runs a program with the flags of etcdctl for this etcd, and a command line.
    async fn ctl(&self, mut command: Command, line: &str) {
        command.current_dir(self.files.path()).arg(format!("--endpoints={}", self.etcd.url()));
        command.args(["--cacert=ca.crt", "--cert=client.crt", "--key=client.key"]);
        command.args(["--dial-timeout=60s", "--command-timeout=60s"]).args(line.split(' '));
        program::run(command, "", TIMEOUT).await.assert_success();
    }

    async fn save_snapshot(&self, name: &str) {
        let mut command = Command::new(pintle());
        command.arg("ctl");
        self.ctl(command, &format!("snapshot save {name}")).await;
    }
}

fn config_map(name: &str) -> String {
    json!({"kind": "ConfigMap", "apiVersion": "v1", "metadata": {"name": name, "namespace": "default"}})
        .to_string()
}

/// The report of `--output=json`, whose verdict must be that of the exit status.
fn report(ended: &ProgramOutput) -> Value {
    let report = parse(ended.stdout.as_bytes()).unwrap_or_else(|_| panic!("{ended:#?}"));
    let is_safe = report.get("safe").and_then(Value::as_bool).unwrap();
    assert_eq!(ended.code, Some(if is_safe { 0 } else { 1 }), "{ended:#?}");
    report
}

/// Messages of the findings with this severity.
fn messages<'a>(report: &'a Value, severity: &str) -> Vec<&'a str> {
    let findings = report.items_at(&["findings"]).iter();
    let findings = findings.filter(|finding| finding.text_at(&["severity"]) == severity);
    findings.map(|finding| finding.text_at(&["message"])).collect()
}

/// Asserts that there is one message for each of these parts, and no other.
#[track_caller]
fn assert_messages(report: &Value, severity: &str, parts: &[&str]) {
    let messages = messages(report, severity);
    assert_eq!(messages.len(), parts.len(), "{messages:#?}");
    for part in parts {
        assert!(messages.iter().any(|message| message.contains(part)), "no {part:?} in {messages:#?}");
    }
}
