//! Sends the same random calls to a real etcd and to Pintle, and compares errors and responses. `$PINTLE_TEST_ETCD`
//! chooses the etcd, and `$PINTLE_TEST_AUTH_SEEDS` the number of seeds.
//!
//! The calls share few names, keys and leases, so that one call often decides the result of another.

use super::client::{Reply, decode};
use super::{ANONYMOUS, Call, Client, DENIED, INVALID_TOKEN, Members, PASSWORD, add_user_with_role};
use crate::fixtures::{get, get_all, operation};
use bytes::Bytes;
use pintle_launcher::{Log, Process, etcd, free_ports};
use pintle_raftstore::node::Node;
use pintle_testkit::eventually;
use pintle_testkit::random::Rng;
use pintle_wire::authpb::{Permission, UserAddOptions};
use pintle_wire::etcdserverpb as pb;
use pintle_wire::etcdserverpb::compare::TargetUnion;
use pintle_wire::etcdserverpb::request_op::Request;
use std::collections::BTreeMap;
use std::fmt::Debug;

/// The release of etcd whose checks Pintle has.
const REFERENCE: [u32; 3] = [3, 6, 13];

/// Names of users and of roles.
const NAMES: [&str; 4] = ["root", "ann", "bob", "eve"];
const PASSWORDS: [&str; 2] = [PASSWORD, "other"];
const KEYS: [&str; 6] = ["a", "b", "b\0", "c", "d", "e"];

/// Pintle and etcd, in this order.
struct Pair {
    node: Node,
    /// Whether etcd is older than [`REFERENCE`].
    is_old: bool,
    clients: BTreeMap<&'static str, [Client; 2]>,
    differences: Vec<String>,
    /// Number of compared calls that were denied, and of all others.
    counts: [u32; 2],
}

impl Pair {
    async fn run(&mut self, rng: &mut Rng) {
        for step in 0..2000 {
            // Otherwise most users would be deleted for most of the time.
            if step % 200 == 20 {
                self.log_in("root").await;
                let calls = NAMES.into_iter().flat_map(add_user_with_role);
                for call in calls.chain([Call::new("Auth/AuthEnable", ()), Call::new("KV/Range", get_all())])
                {
                    self.compare("root", &call).await;
                }
            }

            let user = if rng.one_in(6) { rng.choose(&["anonymous", "stale"]) } else { rng.choose(&NAMES) };
            match rng.below(20) {
                0 => self.log_in(user).await,
                1..5 => drop(self.compare("root", &auth_call(rng)).await),
                5..7 => drop(self.compare(user, &auth_call(rng)).await),
                _ => drop(self.compare(user, &other_call(rng)).await),
            }
        }
    }

    /// Tries all passwords. The previous token goes to the client `stale`.
    async fn log_in(&mut self, user: &'static str) {
        // An old etcd ends only one token of a user who is deleted or gets a new password.
        if self.is_old && self.clients[user][0].send(&Call::new("Cluster/MemberList", ())).await.is_ok() {
            return;
        }

        for password in PASSWORDS {
            let Some(responses) = self.compare("anonymous", &Call::login(user, password)).await else {
                continue;
            };
            let token = |side: usize| decode::<pb::AuthenticateResponse>(&responses[side]).token;
            let clients = [0, 1].map(|side| self.clients[user][side].with_token(token(side)));
            let previous = self.clients.insert(user, clients).unwrap();
            self.clients.insert("stale", previous);
        }
    }

    /// Sends a call to both. Returns the responses if both have succeeded.
    async fn compare(&mut self, user: &str, call: &Call) -> Option<[Bytes; 2]> {
        if self.would_duplicate_permission(call) {
            return None;
        }
        // An old etcd checks tokens also while authentication is disabled.
        let etcd_user = if self.is_old && !self.node.rights().is_enabled() { "anonymous" } else { user };

        // A call that is left out here has changed nothing in Pintle, so both still have the same state.
        let ours = self.clients[user][0].send(call).await;
        if is_stricter(call, &ours) || (self.is_old && differs_in_old_etcd(call, &ours)) {
            return None;
        }
        let theirs = self.clients[etcd_user][1].send(call).await;

        let [found, expected] =
            [&ours, &theirs].map(|reply| reply.as_ref().map(|body| content(call.method, body)));
        if found != expected {
            self.differences
                .push(format!("{user}: {}\n  Pintle: {found:?}\n  etcd: {expected:?}", call.description));
        }
        self.counts[usize::from(!is_denied(&ours))] += 1;
        Some([ours.ok()?, theirs.ok()?])
    }

    /// Whether etcd may keep the old permission for a range beside the new one. Pintle replaces it.
    fn would_duplicate_permission(&self, call: &Call) -> bool {
        if call.method != "Auth/RoleGrantPermission" {
            return false;
        }
        let grant: pb::AuthRoleGrantPermissionRequest = decode(&call.body);
        let rights = self.node.rights();
        let (Some(role), Some(new)) = (rights.role(&grant.name), grant.perm) else { return false };

        let same_key: Vec<_> = role.key_permission.iter().filter(|held| held.key == new.key).collect();
        same_key.len() > 1 && same_key.iter().any(|held| held.range_end == new.range_end)
    }
}

fn is_denied(reply: &Reply) -> bool {
    reply.as_ref().is_err_and(|error| [DENIED, ANONYMOUS, INVALID_TOKEN].contains(&error.as_str()))
}

/// Whether Pintle has denied a call that etcd may permit. docs/reference/compatibility.md lists these.
fn is_stricter(call: &Call, ours: &Reply) -> bool {
    match (call.method, ours.as_ref().map_err(String::as_str)) {
        ("KV/Txn", Err(ANONYMOUS)) => has_no_key(&decode(&call.body)),
        ("Auth/UserGet", Err(ANONYMOUS)) => call.body.is_empty(),
        // The last field is `range_end`. Of a watch from a key on, etcd checks only that key.
        ("Watch/Watch", Err(DENIED)) => call.body.ends_with(b"\x12\x01\0"),
        _ => false,
    }
}

fn has_no_key(txn: &pb::TxnRequest) -> bool {
    txn.compare.is_empty()
        && requests(txn).all(|request| matches!(request, Request::RequestTxn(inner) if has_no_key(inner)))
}

fn requests(txn: &pb::TxnRequest) -> impl Iterator<Item = &Request> {
    txn.success.iter().chain(&txn.failure).flat_map(|operation| &operation.request)
}

/// Whether etcd 3.4 lacks the method, or the check by which Pintle has rejected the call, or has another text for it.
fn differs_in_old_etcd(call: &Call, ours: &Reply) -> bool {
    let error = ours.as_ref().err().map_or("", String::as_str);
    match call.method.split_once('/').unwrap() {
        (_, "AuthStatus") => true,
        (_, "RoleGet") => ours.is_ok() && decode::<pb::AuthRoleGetRequest>(&call.body).role == "root",
        (_, "RoleGrantPermission") => {
            error.ends_with("not given") || error.ends_with("invalid auth management")
        }
        _ if !is_denied(ours) => false,
        (_, "Txn") => requests(&decode(&call.body)).any(|request| match request {
            Request::RequestPut(put) => put.prev_kv || put.lease != 0,
            other => matches!(other, Request::RequestTxn(_)),
        }),
        (_, "Watch") => error != DENIED,
        (_, "LeaseGrant" | "LeaseRevoke") => error == ANONYMOUS,
        ("Lease" | "Maintenance", _) | (_, "Compact" | "MemberList") => true,
        _ => false,
    }
}

/// What two servers must agree on: a response without headers, hashes, sizes and remaining times.
fn content(method: &str, body: &Bytes) -> String {
    let content: Box<dyn Debug> = match method {
        "KV/Range" => Box::new(decode::<pb::RangeResponse>(body)),
        "KV/Put" => Box::new(decode::<pb::PutResponse>(body)),
        "KV/DeleteRange" => Box::new(decode::<pb::DeleteRangeResponse>(body)),
        "KV/Txn" => Box::new(decode::<pb::TxnResponse>(body)),
        "Watch/Watch" => Box::new(decode::<pb::WatchResponse>(body)),
        "Lease/LeaseGrant" => Box::new(decode::<pb::LeaseGrantResponse>(body)),
        "Lease/LeaseKeepAlive" => Box::new(decode::<pb::LeaseKeepAliveResponse>(body)),
        "Lease/LeaseLeases" => Box::new(sorted(&decode::<pb::LeaseLeasesResponse>(body).leases)),
        "Lease/LeaseTimeToLive" => {
            let lease: pb::LeaseTimeToLiveResponse = decode(body);
            Box::new((lease.granted_ttl, sorted(&lease.keys)))
        }
        "Auth/AuthStatus" => Box::new(decode::<pb::AuthStatusResponse>(body)),
        "Auth/UserGet" => Box::new(decode::<pb::AuthUserGetResponse>(body)),
        "Auth/UserList" => Box::new(decode::<pb::AuthUserListResponse>(body)),
        "Auth/RoleList" => Box::new(decode::<pb::AuthRoleListResponse>(body)),
        "Auth/RoleGet" => Box::new(sorted(&decode::<pb::AuthRoleGetResponse>(body).perm)),
        _ => Box::new(()),
    };

    let mut text = format!("{content:?}");
    while let Some((before, header)) = text.split_once("Some(ResponseHeader") {
        text = [before, header.split_once(')').unwrap().1].concat();
    }
    text
}

fn sorted(items: &[impl Debug]) -> Vec<String> {
    let mut texts: Vec<_> = items.iter().map(|item| format!("{item:?}")).collect();
    texts.sort();
    texts
}

fn auth_call(rng: &mut Rng) -> Call {
    let [name, role] = [(); 2].map(|()| if rng.one_in(12) { "" } else { rng.choose(&NAMES) }.to_owned());
    let password = rng.choose(&PASSWORDS).to_owned();
    let pb::RangeRequest { key, range_end, .. } = any_range(rng);

    match rng.below(40) {
        0 if rng.one_in(3) => Call::new("Auth/AuthDisable", ()),
        0..3 => Call::new("Auth/AuthEnable", ()),
        3..6 => Call::new(rng.choose(&["Auth/AuthStatus", "Auth/UserList", "Auth/RoleList"]), ()),
        6..8 => {
            let options = Some(UserAddOptions { no_password: name == "eve" && rng.one_in(2) });
            Call::new(
                "Auth/UserAdd",
                pb::AuthUserAddRequest { name, password, options, ..Default::default() },
            )
        }
        8 => Call::new("Auth/UserDelete", pb::AuthUserDeleteRequest { name }),
        9 => {
            let request = pb::AuthUserChangePasswordRequest { name, password, ..Default::default() };
            Call::new("Auth/UserChangePassword", request)
        }
        10..12 => Call::new("Auth/UserGet", pb::AuthUserGetRequest { name }),
        12..14 => Call::new("Auth/UserGrantRole", pb::AuthUserGrantRoleRequest { user: name, role }),
        14..18 => Call::new("Auth/UserRevokeRole", pb::AuthUserRevokeRoleRequest { name, role }),
        18 => Call::new("Auth/RoleAdd", pb::AuthRoleAddRequest { name }),
        19 => Call::new("Auth/RoleDelete", pb::AuthRoleDeleteRequest { role }),
        20..23 => Call::new("Auth/RoleGet", pb::AuthRoleGetRequest { role }),
        23..28 => Call::new(
            "Auth/RoleRevokePermission",
            pb::AuthRoleRevokePermissionRequest { role, key, range_end },
        ),
        _ => {
            // There is no type 3.
            let permission = Permission { perm_type: rng.choose(&[0, 0, 1, 1, 2, 2, 2, 3]), key, range_end };
            let perm = (!rng.one_in(30)).then_some(permission);
            Call::new("Auth/RoleGrantPermission", pb::AuthRoleGrantPermissionRequest { name, perm })
        }
    }
}

fn other_call(rng: &mut Rng) -> Call {
    let id = rng.choose(&[1, 2, 3]);
    match rng.below(40) {
        0..5 => Call::new("KV/Range", range(rng)),
        5..12 => Call::new("KV/Put", put(rng)),
        12..14 => Call::new("KV/DeleteRange", delete(rng)),
        14..25 => Call::new("KV/Txn", txn(rng, 2)),
        25..28 => Call::watch(range(rng)),
        28..30 => Call::new("Lease/LeaseGrant", pb::LeaseGrantRequest { id, ttl: 100_000 }),
        30 => Call::new("Lease/LeaseRevoke", pb::LeaseRevokeRequest { id }),
        31 => Call::new("Lease/LeaseKeepAlive", pb::LeaseKeepAliveRequest { id }),
        32..34 => Call::new("Lease/LeaseTimeToLive", pb::LeaseTimeToLiveRequest { id, keys: !rng.one_in(3) }),
        34 => Call::new("Lease/LeaseLeases", ()),
        35 => Call::new(
            "KV/Compact",
            pb::CompactionRequest { revision: rng.range(1..99) as i64, physical: true },
        ),
        36 => Call::new(
            "Maintenance/Alarm",
            pb::AlarmRequest { action: rng.choose(&[0, 2]), member_id: 1, alarm: 1 },
        ),
        37 => Call::new(
            rng.choose(&["Cluster/MemberList", "Cluster/MemberRemove", "Cluster/MemberPromote"]),
            (),
        ),
        38 if rng.one_in(3) => Call::new(rng.choose(&["Maintenance/Snapshot", "Maintenance/Defragment"]), ()),
        38 => Call::new(rng.choose(&["Maintenance/Hash", "Maintenance/HashKV"]), ()),
        _ => Call::new(rng.choose(&["Maintenance/Status", "Maintenance/MoveLeader"]), ()),
    }
}

/// A range that is not reversed. Whether etcd permits a reversed one depends on the shape of its tree of permissions.
fn range(rng: &mut Rng) -> pb::RangeRequest {
    let drawn = any_range(rng);
    if matches!(drawn.range_end[..], [] | [0]) || drawn.key < drawn.range_end { drawn } else { range(rng) }
}

/// One key, all keys from one on, or a range that may be reversed.
fn any_range(rng: &mut Rng) -> pb::RangeRequest {
    let range_end = rng.choose(&["", "", "", "", "\0", "b", "c", "d", "e", "f"]).into();
    pb::RangeRequest {
        range_end,
        serializable: rng.one_in(3),
        count_only: rng.one_in(8),
        ..get(rng.choose(&KEYS))
    }
}

fn put(rng: &mut Rng) -> pb::PutRequest {
    let (ignore_value, ignore_lease) = (rng.one_in(8), rng.one_in(8));
    pb::PutRequest {
        key: rng.choose(&KEYS).into(),
        value: rng.bytes(usize::from(!ignore_value)),
        lease: if ignore_lease { 0 } else { rng.choose(&[0, 0, 0, 1, 2, 3]) },
        prev_kv: rng.one_in(3),
        ignore_value,
        ignore_lease,
    }
}

fn delete(rng: &mut Rng) -> pb::DeleteRangeRequest {
    let pb::RangeRequest { key, range_end, .. } = range(rng);
    pb::DeleteRangeRequest { key, range_end, prev_kv: rng.one_in(3) }
}

/// A transaction with at most one write in each branch, so that it is never invalid for a duplicate key.
fn txn(rng: &mut Rng, levels: u32) -> pb::TxnRequest {
    let pb::RangeRequest { key, range_end, .. } = range(rng);
    let target_union = Some(TargetUnion::Version(rng.choose(&[0, 1, 2])));
    let compare = pb::Compare { key, range_end, target_union, result: rng.below(4) as i32, target: 0 };

    let [success, failure] = [rng.choose(&[0, 1, 1, 1, 2]), rng.choose(&[0, 0, 1])].map(|count: u32| {
        let requests = (0..count).map(|index| match (index, rng.below(6)) {
            (0, 0 | 1) => Request::RequestPut(put(rng)),
            (0, 2) => Request::RequestDeleteRange(delete(rng)),
            (0, 3 | 4) if levels > 0 => Request::RequestTxn(txn(rng, levels - 1)),
            _ => Request::RequestRange(range(rng)),
        });
        requests.map(operation).collect()
    });
    pb::TxnRequest { compare: Vec::from_iter(rng.one_in(2).then_some(compare)), success, failure }
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn random_calls_get_the_responses_of_etcd() {
        let Ok(version) = etcd::version(&etcd::program()) else {
            return pintle_skip::skip("etcd is not installed");
        };
        let is_old = version.split('.').map_while(|number| number.parse::<u32>().ok()).lt(REFERENCE);

        let mut differences = Vec::new();
        let count = std::env::var("PINTLE_TEST_AUTH_SEEDS");
        for seed in count.map_or(crate::seeds(5), |count| 1..=count.parse().unwrap()) {
            let directory = tempfile::TempDir::new().unwrap();
            let url = format!("http://127.0.0.1:{}", free_ports(1).unwrap()[0]);
            let mut command = etcd::single_member_command(directory.path(), &url);
            command.args(["--bcrypt-cost=4", "--auth-token-ttl=100000", "--log-level=error"]);
            let _etcd = Process::spawn(command, Log::named("etcd", directory.path())).unwrap();

            let mut members = Members::start(1).await;
            members.announce(0).await;
            let anonymous = [Client::of(&members, 0), Client::new(url)];
            eventually!(anonymous[1].send(&Call::new("KV/Range", get_all())).await).await;

            let clients =
                ["anonymous", "stale"].into_iter().chain(NAMES).map(|name| (name, anonymous.clone()));
            let node = members.node(0).clone();
            let mut pair =
                Pair { node, is_old, clients: clients.collect(), differences: Vec::new(), counts: [0; 2] };
            pair.run(&mut Rng::new(seed)).await;

            let [denied, others] = pair.counts;
            println!("seed {seed}: compared {denied} denied and {others} other calls with etcd {version}");
            // Later differences may only follow from the first.
            differences.extend(pair.differences.iter().take(3).map(|text| format!("seed {seed}: {text}")));
            assert!(denied > 100 && others > 100);
            members.stop_all().await;
        }
        assert!(differences.is_empty(), "{}", differences.join("\n"));
    }
}
