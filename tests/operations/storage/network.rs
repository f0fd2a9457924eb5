//! Members on networks that change. `cargo cluster names` has DNS and IPv6 between machines.

use pintle_storage::Storage;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::{ALLOW_OPEN_STORAGE, Plan, ctl};
use pintle_tests::{Directory, pintle};
use std::net::{Ipv6Addr, TcpListener, TcpStream};
use std::process::Command;

fn address(url: &str) -> &str {
    url.trim_start_matches("http://")
}

/// Starts the only member of a plan, with a limit of 512 open files.
fn start(plan: &Plan, directory: &Directory, client_urls: &str) -> Process {
    let mut command = Command::new("sh");
    command.args(["-c", r#"ulimit -n 512 && exec "$0" "$@""#]).arg(pintle());
    command.args(["storage", "--disk-reserve-bytes=0", &directory.flag("--data-dir", "data")]);
    command.env(ALLOW_OPEN_STORAGE, "true");
    command.args(["--listen-client-urls", client_urls, "--advertise-client-urls", &plan.clients[0]]);
    command.args(["--listen-peer-urls", &plan.peers[0], "--initial-advertise-peer-urls", &plan.peers[0]]);
    Process::spawn(command, directory.path().join("member.log"))
}

#[tokio::test]
async fn all_members_move_without_a_restore() {
    let directory = Directory::new();
    let old = Plan::new(3, "moved");
    let start_all = |plan: &Plan, moved: &str| {
        let flags = ["--initial-cluster", &plan.initial_cluster(), &format!("--moved-peer-urls={moved}")];
        [0, 1, 2].map(|index| plan.start_with(index, &directory.path().join(Plan::name(index)), &flags))
    };
    let stop_all = async |members: [Process; 3]| {
        for member in members {
            member.stop().await;
        }
    };

    let members = start_all(&old, "");
    old.healthy().await;
    old.ctl("put key kept").await.assert_success();
    let mut new = old.clone();
    new.peers = Vec::from_iter((0..3).flat_map(|_| Plan::new(1, "").peers));
    stop_all(members).await;

    let pairs = Vec::from_iter(old.peers.iter().zip(&new.peers));
    let members =
        start_all(&new, &Vec::from_iter(pairs.iter().map(|(old, new)| format!("{old}={new}"))).join(","));
    new.healthy().await;
    let listed = new.ctl("member list").await.assert_success();
    for (old_url, new_url) in pairs {
        let (id, _) = listed.lines().find(|line| line.contains(old_url)).unwrap().split_once(',').unwrap();
        new.reconfigure(&format!("member update {id} --peer-urls {new_url}")).await.assert_success();
    }
    new.healthy().await;
    stop_all(members).await;

    let _members = start_all(&new, "");
    new.healthy().await;
    assert_eq!(new.ctl("get key --print-value-only").await.assert_success().trim(), "kept");
}

#[tokio::test]
async fn own_peer_url_may_be_a_name_in_one_flag() {
    let directory = Directory::new();
    let plan = Plan::new(1, "named");
    let named = plan.initial_cluster().replace("127.0.0.1", "localhost");
    let _member = plan.start_with(0, &directory.path().join("data"), &["--initial-cluster", &named]);

    plan.healthy().await;
    assert!(plan.ctl("member list").await.assert_success().contains("localhost"));
}

#[tokio::test]
async fn wildcard_address_serves_ipv6_unless_another_url_does() {
    if TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_err() {
        pintle_tests::skip("enable IPv6 on the loopback device");
        return;
    }

    let directory = Directory::new();
    let plan = Plan::new(1, "");
    let [wildcard, ipv6] = ["0.0.0.0", "[::1]"].map(|host| plan.clients[0].replace("127.0.0.1", host));
    for urls in [wildcard.clone(), format!("{wildcard},{ipv6}")] {
        let member = start(&plan, &directory, &urls);
        plan.healthy().await;
        ctl(&["--endpoints", &ipv6, "endpoint", "health"]).await.assert_success();
        member.stop().await;
    }
}

#[tokio::test]
async fn leaked_connections_leave_descriptors_for_files() {
    let directory = Directory::new();
    let plan = Plan::new(1, "");
    let member = start(&plan, &directory, &plan.clients[0]);
    plan.healthy().await;
    let storage = plan.storage();
    storage.revision().await.unwrap();

    let leaked = Vec::from_iter((0..520).map(|_| TcpStream::connect(address(&plan.clients[0])).unwrap()));
    let has_none_left = || member.log().contains("Too many open files");
    eventually!(has_none_left() || member.log().contains("descriptors are running out"), "it still accepts")
        .await;
    storage.revision().await.unwrap();
    assert!(!has_none_left());

    drop(leaked);
    plan.healthy().await;
}
