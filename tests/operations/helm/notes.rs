//! The commands that Helm prints after an installation.

use super::cli::{self, chart};
use pintle_tests::{Directory, kubectl_here, program};
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;

/// Time limit of the commands.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Indented lines after the one that contains `title`.
fn commands(notes: &str, title: &str) -> String {
    let (_, after) = notes.split_once(title).unwrap();
    let lines = after.lines().skip(1).skip_while(|line| line.is_empty());
    lines.take_while(|line| line.starts_with("    ")).map(|line| format!("{}\n", line.trim())).collect()
}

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

    let directory = Directory::new();
    let mut shell = Command::new("sh");
    shell.args(["-e", "-c", &commands(&notes, "Create a kubeconfig")]);
    shell.current_dir(directory.path()).env("KUBECONFIG", server.kubeconfig());
    if let Some(kubectl) = std::env::var_os("KUBECTL").filter(|program| !program.is_empty()) {
        let directory = Path::new(&kubectl).parent().unwrap().to_str().unwrap().to_owned();
        shell.env("PATH", format!("{directory}:{}", std::env::var("PATH").unwrap()));
    }
    program::run(shell, "", TIMEOUT).await.assert_success();

    let created = std::fs::read_to_string(directory.path().join("pintle.kubeconfig")).unwrap();
    // In base64: the-ca, the-certificate, the-key.
    for part in ["https://[fd00::7]:6443", "dGhlLWNh", "dGhlLWNlcnRpZmljYXRl", "dGhlLWtleQ=="] {
        assert!(created.contains(part), "no {part} in {created}");
    }
    server.stop().await;
}
