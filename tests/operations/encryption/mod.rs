//! Encryption at rest. Starts are expensive, so each scenario is one test with several checks.

mod files;
mod history;
mod kms;
mod kube_apiserver;
mod readiness;
mod released;
mod rotation;
mod unreadable;

use pintle_meta::base64;
use pintle_testkit::eventually;
use pintle_testkit::pki::replace_file;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Apiserver, Cluster, Directory, Protocol, TOKEN, pintle};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::process::Command;

const SECRETS: &str = "/api/v1/namespaces/default/secrets";

const RELOAD: &str = "--encryption-provider-config-automatic-reload";
const IDENTITY: &str = "identity: {}";

/// Options of a delete.
const UNSAFE: &str = r#"{"ignoreStoreReadErrorWithClusterBreakingPotential": true}"#;

/// Time limit for each condition that a test waits for.
const TIMEOUT: Duration = Duration::from_secs(60);

/// File of `--encryption-provider-config`.
struct ConfigFile(PathBuf);

impl ConfigFile {
    fn new(path: PathBuf, providers: &[&str]) -> ConfigFile {
        let file = ConfigFile(path);
        file.set(providers);
        file
    }

    fn flag(&self) -> String {
        format!("--encryption-provider-config={}", self.0.display())
    }

    /// Lists these providers for Secrets.
    fn set(&self, providers: &[&str]) {
        self.set_rules(&[("secrets", providers.join(", "))]);
    }

    /// Replaces the file at once. Each rule has resources and providers.
    fn set_rules(&self, rules: &[(&str, String)]) {
        let mut text =
            "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n".to_owned();
        for (resources, providers) in rules {
            text += &format!("- {{resources: [{resources}], providers: [{providers}]}}\n");
        }

        replace_file(&self.0, &text);
    }
}

/// Provider with one key, whose secret follows from its name.
fn key(provider: &str, name: &str) -> String {
    let secret = base64::encode(format!("{name:32}").as_bytes());
    format!("{provider}: {{keys: [{{name: {name}, secret: '{secret}'}}]}}")
}

fn kms_provider(socket: &Path, timeout: &str) -> String {
    let socket = socket.display();
    format!("kms: {{apiVersion: v2, name: plugin, endpoint: 'unix://{socket}', timeout: {timeout}}}")
}

/// Object of any kind without required fields. Its [`marker`] is plain text in every storage encoding.
fn object(name: &str) -> String {
    json!({"metadata": {"name": name, "annotations": {"a": marker(name)}}}).to_string()
}

fn marker(name: &str) -> String {
    format!("plain-text-of-{name}")
}

/// Runs `pintle encryption COMMAND` as the administrator of a server.
async fn encryption(server: &Apiserver, command: &str) -> ProgramOutput {
    let directory = Directory::new();
    let url = format!("https://{}", server.address());
    let cluster = json!({"server": url, "certificate-authority": server.certificate()});
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [{"name": "a", "cluster": cluster}],
        "users": [{"name": "a", "user": {"token": TOKEN.trim_start_matches("Bearer ")}}],
    });
    let kubeconfig = directory.write("kubeconfig", &kubeconfig.to_string());

    let mut program = Command::new(pintle());
    program.args(["encryption", command, "--kubeconfig"]).arg(kubeconfig);
    program::run(program, "", TIMEOUT).await
}

/// Rows of the table of `pintle encryption` for Secrets, with single spaces.
fn rows(output: &str) -> Vec<String> {
    let rows = output.lines().filter(|line| line.starts_with("secrets "));
    rows.map(|row| row.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

/// Starts a server that lacks a key. Checks that it is alive, and that this check of `/readyz` fails.
async fn start_unready(flags: &[&str], check: &str) -> Cluster {
    let server = Apiserver::start(flags);
    server.until("/livez", 200).await;
    until_text(&server, &format!("/readyz/{check}"), |text| {
        assert_ne!(text, "ok", "the server is ready without its keys");
        text.contains("need a key that this server lacks")
    })
    .await;

    Cluster { client: server.connect(Protocol::H2).await, server }
}

/// Waits until the response for a path meets a condition.
async fn until_text(server: &Apiserver, path: &str, condition: impl Fn(&str) -> bool) {
    eventually!(every = Duration::from_millis(100), condition(server.get(path).await.text()), "{path}").await;
}
