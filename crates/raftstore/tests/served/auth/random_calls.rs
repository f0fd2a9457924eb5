//! Random calls. They share few names, keys and leases, so that one call often decides the result of another.

use super::{Call, PASSWORD};
use crate::fixtures::{get, operation};
use pintle_testkit::random::Rng;
use pintle_wire::authpb::{Permission, UserAddOptions};
use pintle_wire::etcdserverpb as pb;
use pintle_wire::etcdserverpb::compare::TargetUnion;
use pintle_wire::etcdserverpb::request_op::Request;

/// Names of users and of roles.
pub(super) const NAMES: [&str; 4] = ["root", "ann", "bob", "eve"];
pub(super) const PASSWORDS: [&str; 2] = [PASSWORD, "other"];
const KEYS: [&str; 6] = ["a", "b", "b\0", "c", "d", "e"];

pub(super) fn auth_call(rng: &mut Rng) -> Call {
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

pub(super) fn other_call(rng: &mut Rng) -> Call {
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
