//! Commands whose check could not run, or not on all members, must say so.

use crate::support::{get, json_output};
use pintle_testkit::grpc::{self, Call, Message};
use pintle_tests::member::{Plan, ctl, start_single};
use pintle_tests::{Directory, pintle};
use std::process::{Command, Stdio};

/// Size of the hash at the end of a snapshot.
const SHA256_BYTES: usize = 32;

#[tokio::test]
async fn voter_that_has_never_started_fails_commands_for_the_cluster() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    plan.ctl(&format!("member add b --peer-urls {}", Plan::new(1, "voter").peers[0])).await.assert_success();

    for command in ["endpoint health", "endpoint status", "hashkv", "defrag"] {
        let ended = plan.ctl(&format!("{command} --cluster")).await;
        ended.assert_failure("voting members have published no client URLs");
    }
}

#[tokio::test]
async fn new_learner_is_a_warning_and_has_a_series_until_it_is_removed() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let count_series = async || {
        let metrics = get(&plan.clients[0], "/metrics").await;
        metrics.text().matches("pintle_storage_corrupt{").count()
    };

    let peer = Plan::new(1, "learner").peers.remove(0);
    let added = json_output(plan.ctl(&format!("member add b --learner --peer-urls {peer} -w json")).await);
    let health = plan.ctl("endpoint health --cluster").await;
    assert_eq!(count_series().await, 2);

    plan.ctl(&format!("member remove {:x}", added["member"]["ID"].as_u64().unwrap())).await.assert_success();
    assert_eq!(count_series().await, 1);
    assert!(health.stderr.contains("warning: the learner"), "{health:#?}");
    health.assert_success();
}

#[tokio::test]
async fn hashes_of_different_parts_of_the_history_are_not_equal() {
    let directories = [Directory::new(), Directory::new()];
    let (first, _first) = start_single(&directories[0]).await;
    let (second, _second) = start_single(&directories[1]).await;
    for _ in 0..2 {
        first.ctl("put key first").await.assert_success();
        second.ctl("put key second").await.assert_success();
    }
    second.ctl("compact 2").await.assert_success();

    let endpoints = format!("--endpoints={},{}", first.clients[0], second.clients[0]);
    ctl(&[&endpoints, "hashkv"]).await.assert_failure("the hashes can't be compared");
}

#[tokio::test]
async fn snapshots_without_a_hash_or_a_quorum_are_reported() {
    let directory = Directory::new();
    let path = |name: &str| directory.path().join(name).display().to_string();
    let (plan, _member) = start_single(&directory).await;
    assert_eq!(plan.ctl(&format!("snapshot save {}", path("own.db"))).await.stderr, "");
    ctl(&["snapshot", "export", &path("own.db"), &path("etcd.db")]).await.assert_success();
    assert_eq!(ctl(&["snapshot", "status", &path("etcd.db")]).await.stderr, "");

    let whole = std::fs::read(path("etcd.db")).unwrap();
    let cut = whole[..whole.len() - SHA256_BYTES].to_vec();
    std::fs::write(path("cut.db"), &cut).unwrap();
    let status = ctl(&["snapshot", "status", &path("cut.db")]).await;
    let restore = ctl(&["snapshot", "restore", &path("cut.db"), "--data-dir", &path("restored")]).await;
    for ended in [status, restore] {
        assert!(ended.stderr.contains("cut.db has no hash"), "{ended:#?}");
        ended.assert_success();
    }

    save_without_leader(cut).await.assert_failure("ends before its hash; nothing was saved");
    let saved = save_without_leader(whole).await;
    assert!(saved.stderr.contains("may lack acknowledged writes"), "{saved:#?}");
    saved.assert_success();
}

/// A first member that has lost its disk founds an empty cluster.
#[tokio::test]
async fn empty_first_endpoint_is_neither_saved_nor_equal() {
    let directories = [Directory::new(), Directory::new(), Directory::new()];
    let (empty, _empty) = start_single(&directories[0]).await;
    let (real, _real) = start_single(&directories[1]).await;
    real.ctl("put key value").await.assert_success();

    let endpoints = format!("--endpoints={},{}", empty.clients[0], real.clients[0]);
    ctl(&[&endpoints, "hashkv"]).await.assert_failure("is at revision 1, and lacks the writes");

    let health = ctl(&[&endpoints, "endpoint", "health", "--cluster"]).await.assert_success();
    assert!(health.starts_with(&format!("{} is healthy", real.clients[0])), "{health}");

    let backups = directories[2].path().to_str().unwrap();
    let rotated = ctl(&[&endpoints, "snapshot", "rotate", backups, "--keep=1"]).await.assert_success();
    assert!(rotated.ends_with("Z-2.db\n"), "{rotated}");

    let file = format!("{backups}/saved.db");
    ctl(&[&endpoints, "snapshot", "save", &file]).await.assert_success();
    assert_eq!(json_output(ctl(&["snapshot", "status", &file, "-w", "json"]).await)["totalKey"], 1);
}

#[tokio::test]
async fn output_needs_no_reader_but_must_not_be_lost() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let exit_code = |line: &str, stdout: Stdio| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let mut command = Command::new(pintle());
        command.args(["ctl", "--endpoints"]).arg(&plan.clients[0]);
        command.args(pintle_tests::member::timeout_flags(&words)).args(&words);
        command.stdout(stdout).output().unwrap().status.code()
    };

    let add = format!("member add b --learner --peer-urls {}", Plan::new(1, "unread").peers[0]);
    for line in [add.as_str(), "member list", "member list -w table", "endpoint health"] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        assert_eq!(exit_code(line, writer.into()), Some(0), "{line}");
    }

    if cfg!(target_os = "linux") {
        let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
        assert_eq!(exit_code("member list -w json", full.into()), Some(1));
    }
}

/// Runs `snapshot save` on a stand-in that sends these bytes, and rejects all else.
async fn save_without_leader(snapshot: Vec<u8>) -> pintle_tests::program::ProgramOutput {
    let directory = Directory::new();
    let socket = directory.path().join("member.sock");
    let _server = grpc::serve(&socket, move |mut call: Call| {
        let response = Message::default().bytes(3, &snapshot);
        async move {
            call.receive().await;
            if call.method != "/etcdserverpb.Maintenance/Snapshot" {
                return call.finish(14, "etcdserver: no leader");
            }
            call.send(response);
            call.finish(0, "");
        }
    });

    let file = directory.path().join("saved.db");
    let endpoints = format!("--endpoints=unix://{}", socket.display());
    ctl(&[&endpoints, "snapshot", "save", file.to_str().unwrap()]).await
}
