//! `pintle top` with two API servers. They need no common storage for that.

use super::{ALICE, CLIENTS, count, start};
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Cluster, Directory, Protocol, pintle};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::process::Command;

const TIMEOUT: Duration = Duration::from_secs(180);
const ATTEMPTS: usize = 10;
const ADMIN_TOKEN: &str = "a-token-for-tests";

async fn top(kubeconfig: &Path, arguments: &str) -> ProgramOutput {
    let mut command = Command::new(pintle());
    command.args(["top", "--window=5m", "--kubeconfig"]).arg(kubeconfig).args(arguments.split_whitespace());
    program::run(command, "", TIMEOUT).await
}

/// Runs the command again while a connection or a request times out, as it can on a busy machine.
async fn settled(kubeconfig: &Path, arguments: &str) -> ProgramOutput {
    for _ in 1..ATTEMPTS {
        let ended = top(kubeconfig, arguments).await;
        let output = format!("{}{}", ended.stdout, ended.stderr);
        if !["i/o timeout", "no response in time"].iter().any(|text| output.contains(text)) {
            return ended;
        }
    }
    top(kubeconfig, arguments).await
}

async fn json(kubeconfig: &Path, arguments: &str) -> Value {
    let ended = settled(kubeconfig, &format!("--output=json {arguments}")).await;
    assert_eq!(ended.code, Some(0), "{ended:?}");
    parse(ended.stdout.as_bytes()).unwrap()
}

fn url(cluster: &Cluster) -> String {
    format!("https://{}", cluster.server.address())
}

/// `trust` is the line of the cluster that says how its server is verified.
fn kubeconfig(directory: &Directory, cluster: &Cluster, trust: &str, token: &str) -> PathBuf {
    let server = url(cluster);
    let text = format!(
        "apiVersion: v1\nkind: Config\ncurrent-context: c\n\
         contexts: [{{name: c, context: {{cluster: c, user: u}}}}]\n\
         users: [{{name: u, user: {{token: {token}}}}}]\n\
         clusters: [{{name: c, cluster: {{server: '{server}', {trust}}}}}]\n"
    );
    directory.write("kubeconfig", &text)
}

fn trusting(directory: &Directory, clusters: &[&Cluster]) -> String {
    let read = |cluster: &&Cluster| std::fs::read_to_string(cluster.server.certificate()).unwrap();
    let bundle = directory.write("ca.crt", &clusters.iter().map(read).collect::<String>());
    format!("certificate-authority: '{}'", bundle.display())
}

/// Sends one forbidden request as alice, and waits until it is counted.
async fn deny_alice(cluster: &mut Cluster) {
    let mut client = cluster.server.connect(Protocol::H1).await;
    assert_eq!(client.get("/api/v1/pods", &[ALICE, ("user-agent", "probe")]).await.status, 403);
    cluster.until(CLIENTS, |report| count(report, ["alice", "probe", "list", "pods"], "denied") == 1).await;
}

fn denied_of_alice(document: &Value) -> Option<i64> {
    let alice = document.items_at(&["rows"]).iter().find(|row| row.text_at(&["user"]) == "alice");
    alice?["denied"].as_int()
}

#[tokio::test]
async fn command_adds_up_the_servers_that_it_can_verify() {
    let directory = Directory::new();
    let mut first = start(&directory).await;
    let mut second = start(&directory).await;
    deny_alice(&mut first).await;
    deny_alice(&mut second).await;
    let second_is_missing = format!("{} is not included: ", url(&second));

    let config = kubeconfig(&directory, &first, &trusting(&directory, &[&first]), ADMIN_TOKEN);
    let table = settled(&config, "--sort denied --by user,verb,resource --limit 1").await;
    let row: Vec<&str> = table.stdout.lines().last().unwrap().split_whitespace().collect();
    assert_eq!(row[6..], ["1", "alice", "list", "pods"], "{table:?}");

    let denied = json(&config, "--sort denied").await;
    assert_eq!(denied_of_alice(&denied), Some(1));
    assert!(denied.items_at(&["rows"]).iter().all(|row| row["denied"].as_int() > Some(0)), "{denied:?}");

    let empty = settled(&config, "--sort rejected").await;
    assert!(empty.stderr.contains("No request was rejected in the last 5m."), "{empty:?}");

    let resources = json(&config, "resources --sort objects").await;
    let rows = resources.items_at(&["rows"]);
    assert!(rows.len() > 1 && rows.iter().rev().is_sorted_by_key(|row| row["objects"].as_int()), "{rows:?}");

    let unsorted = top(&config, "resources --sort cpu").await;
    assert_eq!(unsorted.code, Some(1));
    assert!(unsorted.stderr.contains("help: sort it by one of size, objects, writes"), "{unsorted:?}");

    // Only this type of slice can have a loopback address.
    let slice = json!({
        "metadata": {"name": "kubernetes"}, "addressType": "FQDN",
        "endpoints": [{"addresses": ["127.0.0.1"]}], "ports": [{"port": second.server.address().port()}],
    });
    first.ok("POST", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", &slice).await;

    for trust in [trusting(&directory, &[&first]), "insecure-skip-tls-verify: true".to_owned()] {
        let document = json(&kubeconfig(&directory, &first, &trust, ADMIN_TOKEN), "--by user").await;
        let warnings: Vec<&str> = document.texts_at(&["warnings"]).collect();
        assert!(warnings[0].starts_with(&second_is_missing), "{warnings:?}");
        assert_eq!(denied_of_alice(&document), Some(1));
    }

    let trust = trusting(&directory, &[&first, &second]);
    let config = kubeconfig(&directory, &first, &trust, ADMIN_TOKEN);
    for arguments in [String::new(), format!("--apiservers {},{}", url(&first), url(&second))] {
        let document = json(&config, &format!("--by user {arguments}")).await;
        assert!(document.items_at(&["warnings"]).is_empty(), "{document:?}");
        assert_eq!(document.items_at(&["servers"]).len(), 2);
        assert_eq!(denied_of_alice(&document), Some(2));
    }

    let mut client = first.server.connect(Protocol::H1).await;
    client.get("/version", &[ALICE, ("user-agent", "\u{9b}2J")]).await;
    let is_counted =
        |report: &Value| count(report, ["alice", "\u{9b}2J", "get", "/version"], "requests") == 1;
    first.until(CLIENTS, is_counted).await;
    let printed = settled(&config, "--output=json").await;
    assert!(printed.stdout.contains(r#""\u009b2J""#), "{printed:?}");

    second.server.kill();
    let table = settled(&config, "").await;
    assert!(table.stderr.contains(&second_is_missing), "{table:?}");
    assert!(table.stdout.contains("alice"), "{table:?}");
    assert_eq!(json(&config, "largest --limit 3").await.items_at(&["rows"]).len(), 3);

    let forbidden = settled(&kubeconfig(&directory, &first, &trust, "alice-token"), "").await;
    assert_eq!(forbidden.code, Some(1));
    assert!(forbidden.stderr.contains("help: the user needs the verb get"), "{forbidden:?}");
}
