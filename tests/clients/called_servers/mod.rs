//! The API server as a client of servers in Python, Node.js and Go, all with TLS.
//!
//! Each program in `programs/` reads `webhook.crt` and `webhook.key` in its working directory, listens on a
//! loopback port, and prints that port.

mod credentials;
mod extension;
mod responses;

use pintle_meta::base64;
use pintle_testkit::eventually;
use pintle_tests::program::{self, RunningProgram};
use pintle_tests::{Cluster, Directory, issue};
use serde_json::{Value, json};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use tokio::process::Command;

const MEMORY: &str = "--embedded-storage=memory";
const CREATE: &str = "/api/v1/namespaces/default/configmaps?dryRun=All";

/// Running program; killed on drop.
struct Program {
    port: u16,
    _process: RunningProgram,
}

impl Program {
    async fn start(mut command: Command, directory: &Directory) -> Program {
        command.current_dir(directory.path());
        let mut process = RunningProgram::start(command);
        Program { port: process.line().await.parse().unwrap(), _process: process }
    }

    /// Runs a file of `programs/`.
    async fn script(
        interpreter: impl AsRef<OsStr>,
        file: &str,
        args: &[&str],
        directory: &Directory,
    ) -> Program {
        let mut command = Command::new(interpreter);
        command.arg(source(file)).args(args);
        Program::start(command, directory).await
    }
}

fn source(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/called_servers/programs").join(file)
}

/// Whether an interpreter is installed; prints `SKIPPED` when it is not.
fn has(interpreter: &str) -> bool {
    let exists = program::exists(interpreter);
    if !exists {
        pintle_tests::skip(format_args!("install {interpreter}"));
    }
    exists
}

/// Directory with `ca.crt`, and with the certificate of the programs, for 127.0.0.1 and `webhook.local`.
fn certificates() -> Directory {
    let directory = Directory::new();
    issue(directory.path(), &["webhook"]);
    directory
}

/// `clientConfig` of a webhook at this URL.
fn at_url(url: &str, directory: &Directory) -> Value {
    let ca = std::fs::read(directory.path().join("ca.crt")).unwrap();
    json!({"url": url, "caBundle": base64::encode(&ca)})
}

/// Adds a webhook for the ConfigMaps in `default`, and waits until it is called.
async fn add_webhook(cluster: &mut Cluster, client_config: Value) {
    let configuration = json!({"metadata": {"name": "w"}, "webhooks": [{
        "name": "w.example.com", "clientConfig": client_config,
        "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": 30,
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "default"}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}],
    }]});
    let path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
    cluster.ok("POST", path, &configuration.to_string()).await;

    eventually!(cluster.status("POST", CREATE, r#"{"metadata":{"name":"first"}}"#).await != 201).await;
}

/// Message with which the webhook denies a ConfigMap of this name.
async fn denial(cluster: &mut Cluster, name: &str) -> String {
    let message = cluster.error(400, "POST", CREATE, &json!({"metadata": {"name": name}}).to_string()).await;
    message.split_once("denied the request: ").unwrap().1.to_owned()
}
