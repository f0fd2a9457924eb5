//! No method gives anything to a client without the right. A new method fails this test until it has a case.

use super::client::short_name;
use super::{
    ANONYMOUS, Call, Client, DENIED, INVALID_TOKEN, Members, add_user_with_role, grant_prefix, with_users,
};
use crate::fixtures::{delete, get, operation, put, txn};
use pintle_raftstore::node::Node;
use pintle_wire::authpb::permission::Type;
use pintle_wire::etcdserverpb as pb;
use pintle_wire::etcdserverpb::request_op::Request::{
    RequestDeleteRange, RequestPut, RequestRange, RequestTxn,
};
use pintle_wire::pintle::batch::{CallRequest, call_request};
use pintle_wire::pintle::scan::ScanRequest;

/// Methods that everybody may call.
const OPEN: [&str; 3] = ["Auth/Authenticate", "Health/Check", "Health/Watch"];
/// Methods that every user may call.
const FOR_USERS: [&str; 3] = ["Cluster/MemberList", "Maintenance/Status", "Lease/LeaseGrant"];
/// Methods that must be denied before the request is looked at, so that an empty one will do.
const FOR_ROOT: &str = "KV/Compact Tenants/Get Tenants/Change History/Read
    Cluster/MemberAdd Cluster/MemberRemove Cluster/MemberUpdate Cluster/MemberPromote
    Maintenance/Defragment Maintenance/Hash Maintenance/HashKV Maintenance/Snapshot Maintenance/MoveLeader
    Maintenance/Downgrade Auth/AuthEnable Auth/AuthDisable Auth/AuthStatus
    Auth/UserList Auth/UserDelete Auth/UserChangePassword Auth/UserRevokeRole
    Auth/RoleList Auth/RoleDelete Auth/RoleGrantPermission Auth/RoleRevokePermission";

/// A key of the tenant `green`, and its lease.
const SECRET: &str = "/green/secret";
const LEASE: i64 = 7;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_method_denies_a_client_without_the_right() {
    let calls = forbidden_calls();
    for name in pintle_wire::METHODS.iter().map(short_name) {
        let has_case = calls.iter().any(|call| call.method == name);
        assert!(has_case || OPEN.contains(&name.as_str()), "{name} needs a case");
    }

    let members = with_users(Members::start(3).await).await;
    let node = members.node(0);
    node.lease_grant(100_000, LEASE).await.unwrap();
    node.put(pb::PutRequest { lease: LEASE, ..put(SECRET, "1") }).await.unwrap();
    let before = state(node).await;

    let mut failures = Vec::new();
    for index in 0..3 {
        let anonymous = Client::of(&members, index);
        let clients = [
            (anonymous.log_in("nobody").await, DENIED),
            (anonymous.log_in("blue").await, DENIED),
            // It has the form of a token of root.
            (anonymous.with_token("A".repeat(32) + "cm9vdA"), INVALID_TOKEN),
            (anonymous, ANONYMOUS),
        ];
        for (client, error) in clients {
            for call in calls.iter().filter(|call| error != DENIED || !FOR_USERS.contains(&call.method)) {
                let reply = client.send(call).await;
                if reply != Err(error.to_owned()) {
                    failures
                        .push(format!("member {index}: {}: {reply:?} instead of {error}", call.description));
                }
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert_eq!(state(node).await, before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_right_to_write_does_not_reveal_previous_values() {
    let members = with_users(Members::start(1).await).await;
    members.node(0).change_rights(grant_prefix("green", Type::Write)).await.unwrap();
    let green = Client::of(&members, 0).log_in("green").await;

    for prev_kv in [false, true] {
        let put = RequestPut(pb::PutRequest { prev_kv, ..put(SECRET, "1") });
        for request in [put, RequestDeleteRange(pb::DeleteRangeRequest { prev_kv, ..delete(SECRET) })] {
            let reply = green.send(&Call::new("KV/Txn", txn([request]))).await;
            assert_eq!(reply.err().as_deref(), prev_kv.then_some(DENIED));
        }
    }
}

async fn state(node: &Node) -> String {
    let members = node.members(true).await.unwrap().len();
    let leases = node.leases().await.unwrap();
    format!(
        "{:?}",
        (members, leases, node.revision(), node.compacted(), node.alarms(), node.rights().state())
    )
}

/// Calls that the tenant `blue` must not make, and those of [`FOR_USERS`].
fn forbidden_calls() -> Vec<Call> {
    let batch = |request| {
        Call::new("Batch/Calls", CallRequest { id: 1, request: Some(request), ..Default::default() })
    };
    let mut calls = vec![
        Call::new("Lease/LeaseRevoke", pb::LeaseRevokeRequest { id: LEASE }),
        Call::new("Lease/LeaseKeepAlive", pb::LeaseKeepAliveRequest { id: LEASE }),
        Call::new("Lease/LeaseTimeToLive", pb::LeaseTimeToLiveRequest { id: LEASE, keys: true }),
        Call::new("Lease/LeaseLeases", ()),
        Call::new("Maintenance/Alarm", pb::AlarmRequest { action: 1, member_id: 1, alarm: 2 }),
        Call::new("Maintenance/Alarm", pb::AlarmRequest { action: 2, member_id: 1, alarm: 1 }),
        Call::new("Auth/UserGet", pb::AuthUserGetRequest { name: "green".into() }),
        Call::new("Auth/RoleGet", pb::AuthRoleGetRequest { role: "green".into() }),
    ];
    calls.extend(add_user_with_role("new"));
    calls.extend(FOR_ROOT.split_whitespace().chain(FOR_USERS).map(|method| Call::new(method, ())));

    let mut txns = Vec::new();
    for put in [put(SECRET, "2"), pb::PutRequest { lease: LEASE, ..put("/blue/key", "2") }] {
        txns.push(txn([RequestPut(put.clone())]));
        calls.push(Call::new("KV/Put", put));
    }
    for (key, end) in [(SECRET, ""), ("/blue/", "/green0"), ("/blue/", "\0")] {
        let range = pb::RangeRequest { range_end: end.into(), ..get(key) };
        let delete = pb::DeleteRangeRequest { range_end: end.into(), ..delete(key) };
        calls.extend([
            Call::new("KV/Range", pb::RangeRequest { serializable: true, count_only: true, ..range.clone() }),
            Call::new("KV/Range", range.clone()),
            Call::new("KV/RangeStream", range.clone()),
            Call::new("KV/DeleteRange", delete.clone()),
            Call::new("Scan/Scan", ScanRequest { key: key.into(), range_end: end.into(), revision: 0 }),
            Call::watch(range.clone()),
            batch(call_request::Request::Range(range.clone())),
        ]);

        let compare = vec![pb::Compare { key: key.into(), range_end: end.into(), ..Default::default() }];
        txns.extend([
            txn([RequestRange(range)]),
            txn([RequestDeleteRange(delete)]),
            pb::TxnRequest { compare, ..txn([]) },
        ]);
    }

    for plain in txns {
        let nested = RequestTxn(plain.clone());
        let beside_own_write = pb::TxnRequest {
            failure: vec![operation(nested.clone())],
            ..txn([RequestPut(put("/blue/own", "1"))])
        };
        for txn in [plain, txn([nested]), beside_own_write] {
            calls.extend([Call::new("KV/Txn", txn.clone()), batch(call_request::Request::Txn(txn))]);
        }
    }
    calls
}
