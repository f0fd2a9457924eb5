//! URLs without client certificates, where the answer depends on the stored data.

use pintle_testkit::eventually;
use pintle_tests::member::Plan;
use pintle_tests::{Directory, issue};
use std::net::TcpStream;

/// The members of other tests allow it.
const NOT_ALLOWED: &str = "--allow-open-storage=false";

#[tokio::test]
async fn open_peer_url_and_users_exclude_each_other() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let plan = Plan::new(1, "users");

    let member = plan.start_with(0, &data, &[NOT_ALLOWED]);
    plan.healthy().await;
    plan.ctl("user add root:secret").await.assert_success();
    plan.ctl("auth enable").await.assert_failure("set --allow-open-storage");
    member.stop().await;

    let member = plan.start_with(0, &data, &[]);
    plan.healthy().await;
    plan.ctl("auth enable").await.assert_success();
    member.stop().await;

    let (code, log) = plan.start_with(0, &data, &[NOT_ALLOWED]).ended().await;
    assert!(code == Some(1) && log.contains("authentication needs closed peer URLs"), "{log}");
}

#[tokio::test]
async fn only_member_with_client_certificates_leaves_an_open_peer_url_closed() {
    let directory = Directory::new();
    issue(directory.path(), &["server"]);
    let mut plan = Plan::new(1, "alone");
    let peer_address = plan.peers[0].replace("http://", "");
    plan.peers[0] = plan.peers[0].replace("127.0.0.1", "0.0.0.0");

    let flags = [
        NOT_ALLOWED,
        &directory.flag("--cert-file", "server.crt"),
        &directory.flag("--key-file", "server.key"),
        &directory.flag("--trusted-ca-file", "ca.crt"),
    ];
    let _member = plan.start_with(0, &directory.path().join("data"), &flags);
    eventually!(plan.ctl("put key value").await.code == Some(0)).await;

    assert!(TcpStream::connect(peer_address).is_err());
    let add = format!("member add second --learner --peer-urls={}", Plan::new(1, "").peers[0]);
    plan.ctl(&add).await.assert_failure("does not listen on its peer URLs");
}
