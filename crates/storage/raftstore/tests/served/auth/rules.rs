//! Revocations, certificates, the durability of users, and their cluster version.

use super::client::{next, watch_response};
use super::{Call, Client, DENIED, Members, grant_prefix, with_users};
use crate::fixtures::{get, put, txn};
use crate::served::members::{Tls, socket};
use crate::served::pki::{Pki, subject};
use pintle_raftstore::node::NodeError;
use pintle_raftstore::serve::AllowedClients;
use pintle_testkit::eventually;
use pintle_testkit::pki::Authority;
use pintle_wire::authpb::permission::Type;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::pintle::command::auth_change::Change;
use pintle_wire::pintle::command::{AuthError, Command, command};
use pintle_wire::pintle::peer::ProposeRequest;
use prost::Message;
use std::num::NonZeroU32;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revoked_right_ends_its_watches_before_any_later_event() {
    let members = with_users(Members::start(3).await).await;
    let node = members.node(members.leader().await);

    for revocation in [grant_prefix("blue", Type::Write), Change::DeleteUser("blue".into())] {
        node.change_rights(grant_prefix("blue", Type::Read)).await.unwrap();
        let mut watches = Vec::new();
        for (index, name) in [(0, "blue"), (1, "blue"), (2, "blue"), (0, "root")] {
            let client = Client::of(&members, index).log_in(name).await;
            let mut watch = client.open(&Call::watch(get("/blue/key"))).await.unwrap();
            watch_response(&next(&mut watch).await.unwrap().unwrap()).unwrap();
            watches.push((name, watch));
        }

        node.change_rights(revocation).await.unwrap();
        node.put(put("/blue/key", "later")).await.unwrap();
        for (name, mut watch) in watches {
            let response = watch_response(&next(&mut watch).await.unwrap().unwrap());
            let expected = if name == "root" { Ok(1) } else { Err(DENIED.to_owned()) };
            assert_eq!(response.map(|response| response.events.len()), expected);
        }
    }
}

/// A follower that has not yet applied a revocation forwards such writes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forwarded_write_is_checked_when_it_is_applied() {
    let members = with_users(Members::start(1).await).await;
    let node = members.node(0);

    for (user, revision) in [("", 1), ("green", 1), ("blue", 2)] {
        let command = Some(command::Command::Txn(txn([Request::RequestPut(put("/blue/key", "1"))])));
        let command = Command { command, user: user.into(), is_from_member: false }.encode_to_vec().into();
        node.propose_for_peer(ProposeRequest { command }).await.unwrap();
        assert_eq!(node.revision(), revision, "{user}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_certificate_names_the_user_unless_there_is_a_token() {
    let authority = Authority::generate();
    let pki = Pki::new(&authority);
    pki.issue(&authority, "blue", subject("blue"));
    let members =
        with_users(Members::start_with_tls(1, Tls { pki, members: AllowedClients::Any }).await).await;

    let blue = Client::with_certificate(&members, "blue");
    assert_confined(&blue, "blue").await;
    assert_confined(&blue.log_in("green").await, "green").await;
    assert_confined(&Client::with_certificate(&members, "client"), "no user").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_survive_restarts_and_reach_a_new_member() {
    let mut members = with_users(Members::start(1).await).await;
    let rights = members.node(0).rights();

    for step in ["restart", "rebuild from the log", "defragment", "rebuild from a snapshot", "restart"] {
        if step == "defragment" {
            members.node(0).purge_log().await.unwrap();
            let root = Client::of(&members, 0).log_in("root").await;
            root.send(&Call::new("Maintenance/Defragment", ())).await.unwrap();
        }
        members.stop(0).await;
        if step.starts_with("rebuild") {
            std::fs::remove_dir_all(members.path(0).join("state")).unwrap();
        }
        members.restart(0).await;
        eventually!(members.node(0).linearize().await).await;

        assert_eq!(members.node(0).rights().state(), rights.state(), "{step}");
        assert_confined(&Client::of(&members, 0).log_in("blue").await, "blue").await;
    }

    // The log no longer has the users, so the new member gets them in a snapshot.
    let peer = socket("http").await;
    members.node(0).add_member(vec![peer.url.clone()], true).await.unwrap();
    let new = members.join(peer).await;
    for _ in 0..2 {
        eventually!(members.node(new).revision() == members.node(0).revision()).await;
        assert_eq!(members.node(new).rights().state(), rights.state());
        let usage = |index| members.node(index).tenant_usage(&rights.state().tenants[0]);
        assert_eq!(
            (usage(new).current_bytes, usage(new).history_bytes),
            (usage(0).current_bytes, usage(0).history_bytes)
        );
        members.stop(new).await;
        members.restart(new).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_first_change_raises_the_cluster_version_unless_it_is_held_back() {
    let mut members = Members::start(1).await;
    for limit in [NonZeroU32::new(3), None] {
        members.stop(0).await;
        members.restart_with(0, |options| options.resource_limits.max_cluster_version = limit).await;
        members.announce(0).await;
        let node = members.node(0);

        node.change_rights(Change::Enabled(false)).await.unwrap();
        node.change_rights(Change::Enabled(true)).await.unwrap_err();
        assert_eq!(node.store().cluster_version(), 3);

        let added = node.change_rights(Change::AddRole("blue".into())).await;
        assert_eq!(matches!(added, Err(NodeError::Auth(AuthError::VersionHeldBack))), limit.is_some());
        assert_eq!(node.rights().role("blue").is_some(), limit.is_none());
        assert_eq!(node.store().cluster_version(), limit.map_or(4, NonZeroU32::get));
    }
}

/// Checks that a client can write and read only the keys of this tenant.
async fn assert_confined(client: &Client, tenant: &str) {
    for owner in ["blue", "green"] {
        let key = format!("/{owner}/key");
        for call in [Call::new("KV/Put", put(&key, "1")), Call::new("KV/Range", get(&key))] {
            assert_eq!(client.send(&call).await.err().as_deref(), (owner != tenant).then_some(DENIED));
        }
    }
}
