//! The limits of tenants, which etcd does not have.

use super::client::{next, watch_response};
use super::{Call, Client, DENIED, Members, add_user_with_role, put_tenant, with_users};
use crate::fixtures::{delete, get, put, txn};
use futures_util::{StreamExt, stream};
use pintle_raftstore::key_index::Span;
use pintle_raftstore::node::tenants::{Limit, closed_key};
use pintle_raftstore::node::{Node, NodeError};
use pintle_storage::Error;
use pintle_testkit::eventually;
use pintle_testkit::random::Rng;
use pintle_wire::authpb::Permission;
use pintle_wire::authpb::permission::Type;
use pintle_wire::etcdserverpb as pb;
use pintle_wire::etcdserverpb::request_op::Request::{RequestPut, RequestRange, RequestTxn};
use pintle_wire::pintle::command::AuthError;
use pintle_wire::pintle::command::auth_change::Change;
use pintle_wire::pintle::scan::ScanRequest;
use pintle_wire::pintle::tenants::{ChangeRequest, Tenant, change_request};

/// Bytes that a stored version takes in addition to its key and value.
const OVERHEAD: usize = 33;

/// Writes a value of this size in a nested transaction. Returns false if the tenant is at its limit.
async fn fits(node: &Node, key: &str, bytes: usize) -> bool {
    match node.txn(txn([RequestTxn(txn([RequestPut(put(key, vec![0; bytes]))]))])).await {
        Ok(_) => true,
        Err(NodeError::AtLimit { error, .. }) if *error == Error::NoSpace.into() => false,
        Err(error) => panic!("{key}: {error}"),
    }
}

async fn compact(node: &Node, revision: u64) {
    node.compact(pb::CompactionRequest { revision: revision.cast_signed(), physical: true }).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_tenant_can_clean_up_and_stops_nobody_else() {
    let members = with_users(Members::start(1).await).await;
    let node = members.node(0);
    put_tenant(node, "blue", 80_000, 0).await;
    let [blue, green] = ["blue", "green"].map(|name| node.for_user(name.into()));

    assert!(fits(&blue, "/blue/large", 79_000).await);
    assert!(!fits(&blue, "/blue/new", 2000).await);
    assert!(fits(&green, "/green/new", 200_000).await && node.alarms().is_empty());

    // Updates get an eighth more, and Leases a quarter.
    assert!(!fits(&blue, "/blue/large", 91_000).await && fits(&blue, "/blue/large", 89_000).await);
    assert!(!fits(&blue, "/blue/leases/a", 12_000).await && fits(&blue, "/blue/leases/a", 10_000).await);

    // With its history, the tenant would exceed three times its limit, until a compaction.
    blue.delete_range(delete("/blue/large")).await.unwrap();
    assert!(!fits(&blue, "/blue/new", 65_000).await && fits(&blue, "/blue/leases/a", 100).await);
    compact(node, node.revision()).await;
    assert!(fits(&blue, "/blue/new", 65_000).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_small_transaction_of_a_tenant_cannot_read_much() {
    let members = with_users(Members::start(1).await).await;
    let [blue, green] = ["blue", "green"].map(|name| members.node(0).for_user(name.into()));
    assert!(fits(&blue, "/blue/large", 1 << 20).await);

    let reads = txn(vec![RequestRange(get("/blue/large")); 9]);
    for request in [txn([RequestTxn(reads.clone())]), reads] {
        assert_eq!(blue.txn(request.clone()).await.err(), Some(Error::TooLarge.into()));
        assert_eq!(green.txn(request.clone()).await.err(), Some(AuthError::PermissionDenied.into()));
        members.node(0).txn(request).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sizes_match_a_model_after_writes_compactions_and_restarts() {
    let mut members = with_users(Members::start(1).await).await;
    let mut rng = Rng::new(1);
    // The key, the revision and the length of each stored version. A deletion has no length.
    let mut versions: Vec<(&str, u64, Option<usize>)> = Vec::new();

    for step in 1..=600 {
        if step % 150 == 0 {
            members.stop(0).await;
            members.restart(0).await;
            eventually!(members.node(0).linearize().await).await;
        }
        let node = members.node(0);
        let key = rng.choose(&["/blue/", "/blue/a", "/blue/b/c", "/blue", "/blue0", "/blue-2/a", "/green/a"]);
        match rng.below(20) {
            0 if node.compacted() < node.revision() => {
                compact(node, rng.range(node.compacted()..node.revision()) + 1).await;
            }
            1 => {
                node.change_rights(Change::DeleteTenant("blue".into())).await.unwrap();
                put_tenant(node, "blue", 0, 0).await;
            }
            2..8 => {
                let deleted = node.delete_range(delete(key)).await.unwrap().deleted;
                versions.extend((deleted > 0).then_some((key, node.revision(), None)));
            }
            _ => {
                let length = rng.below(500) as usize;
                assert!(fits(node, key, length).await);
                versions.push((key, node.revision(), Some(length)));
            }
        }

        let (mut current, mut history) = (0, 0);
        for &(key, revision, length) in versions.iter().filter(|version| version.0.starts_with("/blue/")) {
            let successor = versions.iter().find(|later| later.0 == key && later.1 > revision);
            let bytes = (OVERHEAD + key.len() + length.unwrap_or(0)) as u64;
            match (length, successor) {
                (Some(_), None) => current += bytes,
                (Some(_), Some((_, replaced, _))) if *replaced > node.compacted() => history += bytes,
                (None, _) if revision >= node.compacted() => history += bytes,
                _ => {}
            }
        }
        let usage = node.tenant_usage(&node.rights().state().tenants[0]);
        assert_eq!((usage.current_bytes, usage.history_bytes), (current, history), "step {step}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lease_belongs_to_its_tenant_before_it_has_keys() {
    let members = with_users(Members::start(1).await).await;
    let id = members.node(0).for_user("green".into()).lease_grant(100_000, 0).await.unwrap().0;

    for name in ["nobody", "blue", "green"] {
        let node = members.node(0).for_user(name.into());
        for error in [
            node.lease_grant(100_000, id ^ 1).await.err(),
            node.lease_keep_alive(id).await.err(),
            node.put(pb::PutRequest { lease: id, ..put(&format!("/{name}/key"), "1") }).await.err(),
            node.lease_revoke(id).await.err(),
        ] {
            let is_denied = matches!(error, Some(NodeError::Auth(AuthError::PermissionDenied)));
            assert!(if name == "green" { error.is_none() } else { is_denied }, "{name}: {error:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revisions_below_the_oldest_are_compacted_only_for_that_tenant() {
    let members = with_users(Members::start(1).await).await;
    for key in ["/blue/key", "/blue/key", "/green/key"] {
        members.node(0).put(put(key, "1")).await.unwrap();
    }
    put_tenant(members.node(0), "blue", 0, 3).await;

    for (name, revision, is_compacted) in [("blue", 3, false), ("green", 2, false), ("blue", 2, true)] {
        let client = Client::of(&members, 0).log_in(name).await;
        let range = pb::RangeRequest { revision, ..get(&format!("/{name}/key")) };

        let mut watch = client.open(&Call::watch(range.clone())).await.unwrap();
        next(&mut watch).await.unwrap();
        let response = watch_response(&next(&mut watch).await.unwrap().unwrap()).unwrap();
        assert_eq!(
            (response.compact_revision, response.events.len()),
            if is_compacted { (3, 0) } else { (0, 1) }
        );

        let write = RequestPut(put(&format!("/{name}/other"), "1"));
        for call in [
            Call::new("Scan/Scan", ScanRequest { key: range.key.clone(), revision, ..Default::default() }),
            Call::new("KV/Range", range.clone()),
            Call::new("KV/RangeStream", range.clone()),
            Call::new("KV/Txn", txn([RequestRange(range.clone())])),
            Call::new("KV/Txn", txn([write, RequestTxn(txn([RequestRange(range)]))])),
        ] {
            let expected = is_compacted
                .then_some("OutOfRange desc = etcdserver: mvcc: required revision has been compacted");
            assert_eq!(client.send(&call).await.err().as_deref(), expected, "{}", call.description);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_object_can_be_marked_for_deletion_at_each_limit() {
    let members = with_users(Members::start(1).await).await;
    let node = members.node(0);
    let blue = node.for_user("blue".into());
    put_tenant(node, "blue", 80_000, 0).await;
    assert!(fits(&blue, "/blue/pod", 1000).await);

    for _ in 0..10 {
        node.put(put("/blue/state", vec![0; 70_000])).await.unwrap();
    }
    assert!(fits(&blue, "/blue/state", 70_100).await);
    eventually!(matches!(
        blue.put(put("/blue/state", vec![0; 70_000])).await,
        Err(NodeError::AtLimit { limit: Limit::History, .. })
    ))
    .await;
    assert!(fits(&blue, "/blue/pod", 1100).await);

    put_tenant(node, "blue", 1000, 0).await;
    let rejected = blue.put(put("/blue/new", "1")).await;
    assert!(matches!(rejected, Err(NodeError::AtLimit { limit: Limit::Size, .. })), "{rejected:?}");
    assert!(fits(&blue, "/blue/pod", 1200).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_tenant_is_denied_whatever_its_roles_are() {
    let members = with_users(Members::start(1).await).await;
    members.node(0).put(pb::PutRequest { key: closed_key("blue"), ..Default::default() }).await.unwrap();

    for (name, expected) in [("blue", Some(DENIED)), ("green", None)] {
        let client = Client::of(&members, 0).log_in(name).await;
        let key = format!("/{name}/key");
        for call in [
            Call::new("KV/Put", put(&key, "1")),
            Call::new("KV/Range", get(&key)),
            Call::new("KV/RangeStream", get(&key)),
            Call::new("KV/Txn", txn([RequestRange(get(&key))])),
            Call::new("Scan/Scan", ScanRequest { key: key.clone().into(), ..Default::default() }),
            Call::new("Lease/LeaseGrant", pb::LeaseGrantRequest { id: 0, ttl: 100 }),
            Call::watch(get(&key)),
        ] {
            assert_eq!(client.send(&call).await.err().as_deref(), expected, "{}", call.description);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_users_are_denied_exactly_the_keys_of_a_closed_tenant() {
    let members = with_users(Members::start(1).await).await;
    let node = members.node(0);
    let everything =
        Permission { perm_type: Type::Readwrite.into(), key: "\0".into(), range_end: "\0".into() };
    let grant = pb::AuthRoleGrantPermissionRequest { name: "nobody".into(), perm: Some(everything) };
    node.change_rights(Change::GrantPermission(grant)).await.unwrap();
    node.put(pb::PutRequest { key: closed_key("blue"), ..Default::default() }).await.unwrap();

    let client = Client::of(&members, 0).log_in("nobody").await;
    for (id, key, expected) in [(1, "/blue/leased", Some(DENIED)), (2, "/green/leased", None)] {
        node.lease_grant(100, id).await.unwrap();
        node.put(pb::PutRequest { lease: id, ..put(key, "1") }).await.unwrap();
        for call in [
            Call::new("Lease/LeaseTimeToLive", pb::LeaseTimeToLiveRequest { id, keys: true }),
            Call::new("Lease/LeaseRevoke", pb::LeaseRevokeRequest { id }),
        ] {
            assert_eq!(client.send(&call).await.err().as_deref(), expected, "{}", call.description);
        }
    }

    for (range, has_blue_keys) in ranges_around_blue() {
        let pb::RangeRequest { key, range_end, .. } = range.clone();
        let deletion =
            pb::DeleteRangeRequest { key: key.clone(), range_end: range_end.clone(), prev_kv: false };
        // A deletion of the closed key itself would open the tenant.
        let may_delete = !Span::of(&key, &range_end).contains(&closed_key("blue"));
        let compare = pb::Compare { key, range_end, ..Default::default() };
        let mut calls = vec![
            Call::new("KV/Range", range.clone()),
            Call::new("KV/RangeStream", range.clone()),
            Call::new("KV/Txn", txn([RequestRange(range.clone())])),
            Call::new(
                "KV/Txn",
                pb::TxnRequest { compare: vec![compare], ..txn([RequestPut(put("/a", "1"))]) },
            ),
            Call::watch(range),
        ];
        calls.extend(may_delete.then(|| Call::new("KV/DeleteRange", deletion)));

        for call in calls {
            let error = client.send(&call).await.err();
            assert_eq!(error.as_deref(), has_blue_keys.then_some(DENIED), "{}", call.description);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_of_rights_is_made_only_while_its_condition_holds() {
    let members = with_users(Members::start(1).await).await;
    let node = members.node(0);
    node.put(pb::PutRequest { key: closed_key("blue"), ..Default::default() }).await.unwrap();
    let closed_at = node.revision();
    let calls = || {
        let tenant = Tenant { name: "red".into(), ..Tenant::default() };
        add_user_with_role("red").into_iter().chain([
            change_tenant(change_request::Change::Put(tenant)),
            change_tenant(change_request::Change::Delete("blue".into())),
            Call::new("Auth/UserDelete", pb::AuthUserDeleteRequest { name: "blue".into() }),
            Call::new("Auth/RoleDelete", pb::AuthRoleDeleteRequest { role: "blue".into() }),
        ])
    };

    let root = Client::of(&members, 0).log_in("root").await;
    for (overtaken, current) in calls().zip(calls()) {
        let before = node.rights();
        let error = root.send(&overtaken.if_unchanged(closed_key("blue"), closed_at - 1)).await.unwrap_err();
        assert!(error.contains("another command"), "{error}");
        assert_eq!(node.rights(), before);

        root.send(&current.if_unchanged(closed_key("blue"), closed_at)).await.unwrap();
        assert_ne!(node.rights(), before);
    }

    node.lease_grant(100, 1).await.unwrap();
    let revoke = || Call::new("Lease/LeaseRevoke", pb::LeaseRevokeRequest { id: 1 });
    root.send(&revoke().if_unchanged(closed_key("blue"), closed_at - 1)).await.unwrap_err();
    root.send(&revoke().if_unchanged(closed_key("blue"), closed_at)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_oldest_revision_holds_for_each_user_who_reads_keys_of_the_tenant() {
    let members = with_users(Members::start(1).await).await;
    let node = members.node(0);
    for key in ["/blue/key", "/blue/key"] {
        node.put(put(key, "1")).await.unwrap();
    }
    put_tenant(node, "blue", 0, 3).await;
    let everything = Permission { perm_type: Type::Read.into(), key: "\0".into(), range_end: "\0".into() };
    let grant = pb::AuthRoleGrantPermissionRequest { name: "nobody".into(), perm: Some(everything) };
    node.change_rights(Change::GrantPermission(grant)).await.unwrap();

    assert_only_blue_is_hidden(node).await;

    let root = Client::of(&members, 0).log_in("root").await;
    root.send(&change_tenant(change_request::Change::Delete("blue".into()))).await.unwrap();
    assert_only_blue_is_hidden(node).await;
}

fn change_tenant(change: change_request::Change) -> Call {
    Call::new("Tenants/Change", ChangeRequest { change: Some(change) })
}

async fn assert_only_blue_is_hidden(node: &Node) {
    let reader = node.for_user("nobody".into());
    for (range, has_blue_keys) in ranges_around_blue() {
        let read = reader.range(&pb::RangeRequest { revision: 2, ..range.clone() }).await;
        let is_hidden = matches!(read, Err(NodeError::Storage(Error::Compacted { .. })));
        assert_eq!(is_hidden, has_blue_keys, "{range:?}");
    }
}

/// Each range between the keys around `/blue/`, and whether it has keys below that prefix.
fn ranges_around_blue() -> Vec<(pb::RangeRequest, bool)> {
    let keys = ["/", "/blu/a", "/blue", "/blue-a/", "/blue/", "/blue/key", "/blue0", "/blue0/", "/green/a"];
    let mut ranges = Vec::new();
    for (position, key) in keys.into_iter().enumerate() {
        for end in ["", "\0"].iter().chain(&keys[position + 1..]) {
            let range = pb::RangeRequest { range_end: (*end).into(), ..get(key) };
            let span = Span::of(&range.key, &range.range_end);
            ranges.push((range, span.contains(b"/blue/") || span.contains(b"/blue/key")));
        }
    }
    ranges
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_user_of_a_tenant_sees_nothing_of_the_former_one() {
    let members = with_users(Members::start(1).await).await;
    let node = members.node(0);
    node.put(put("/blue/secret", "1")).await.unwrap();
    node.delete_range(delete("/blue/secret")).await.unwrap();
    let revision = node.revision().cast_signed();
    node.change_rights(Change::DeleteUser("blue".into())).await.unwrap();

    let root = Client::of(&members, 0).log_in("root").await;
    let [add_user, _, grant_role] = add_user_with_role("blue");
    root.send(&add_user).await.unwrap();
    root.send(&grant_role).await.unwrap();

    let read =
        node.for_user("blue".into()).range(&pb::RangeRequest { revision, ..get("/blue/secret") }).await;
    assert!(matches!(read, Err(NodeError::Storage(Error::Compacted { .. }))), "{read:?}");
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn leases_are_limited_by_size_and_short_ones_still_work() {
        let members = with_users(Members::start(1).await).await;
        let blue = members.node(0).for_user("blue".into());
        put_tenant(members.node(0), "blue", 1000, 0).await;

        let grant = async |_| _ = blue.lease_grant(86_400, 0).await.unwrap();
        stream::iter(0..8192).for_each_concurrent(32, &grant).await;
        assert!(matches!(
            blue.lease_grant(86_400, 0).await,
            Err(NodeError::AtLimit { limit: Limit::Leases, .. })
        ));
        blue.lease_grant(15, 0).await.unwrap();

        put_tenant(members.node(0), "blue", 500_000_000, 0).await;
        grant(0).await;
    }
}
