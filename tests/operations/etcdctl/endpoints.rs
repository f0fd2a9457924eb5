//! Commands for single endpoints. etcdctl sends the endpoint as it was given in `:authority`, where it is not
//! valid.

use super::side::Side;
use crate::support::has_etcdctl;
use pintle_tests::program;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn endpoint_commands_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    both.run("put k v").await;
    for line in [
        "endpoint health",
        "endpoint health -w json",
        "endpoint health --cluster",
        "endpoint status",
        "endpoint status -w json",
        "endpoint status -w table",
        "endpoint status -w fields",
        "endpoint status --cluster",
        "endpoint hashkv",
        "endpoint hashkv -w fields",
        "endpoint hashkv --cluster -w json",
    ] {
        both.run(line).await;
    }
    both.end();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_work_over_a_unix_socket() {
    if !has_etcdctl().await {
        return;
    }

    let directory = pintle_tests::Directory::new();
    let socket = format!("unix://{}", directory.path().join("etcd.sock").display());
    let side = Side::pintle_with("http", &["--listen-client-urls", &socket], &[]).await;

    for (line, part) in [
        ("put k v", "OK"),
        ("get k", "v"),
        ("endpoint status", "3.6"),
        ("endpoint hashkv", ""),
        ("member list", "started"),
        ("defrag", "Finished"),
        ("endpoint health", "is healthy"),
    ] {
        let words: Vec<&str> = line.split(' ').collect();
        let command = side.command_at(&socket, &words);
        let ended = program::run(command, "", Duration::from_secs(60)).await;

        assert_eq!(ended.code, Some(0), "{line}: {ended:#?}");
        let output = ended.stdout + &ended.stderr;
        assert!(output.contains(part), "{line}: {output}");
    }
}
