//! A member that can't serve gives each call the response after which etcd's Go client tries another member.

use crate::steps::add_learner;
use bytes::{BufMut, Bytes, BytesMut};
use http_body_util::{BodyExt, Full};
use pintle_raftstore::etcd_api;
use pintle_raftstore::executor::{Device, Speed};
use pintle_raftstore::files::Files;
use pintle_raftstore::raft::RaftTimeouts;
use pintle_simulation::{Address, Call, World};
use pintle_wire::{GrpcMethod, METHODS, etcdserverpb as pb};
use prost::Message;
use std::time::Duration;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::{Code, Status};

const NO_LEADER: &str = "etcdserver: no leader";

/// Methods that the Go client sends to one member, or that every member serves from its own state.
const OF_ONE_MEMBER: [&str; 5] = ["Status", "Hash", "HashKV", "Defragment", "Snapshot"];
/// Methods that only the leader serves, and that none does.
const OF_NO_FOLLOWER: [&str; 2] = ["MoveLeader", "Downgrade"];
/// Unary methods with the policy `repeatable` in the Go client's retry.go.
const REPEATABLE: &str = "Range LeaseGrant LeaseRevoke LeaseTimeToLive LeaseLeases MemberList Alarm
    UserGet UserList RoleGet RoleList";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Leader {
    Required,
    NotRequired,
}

/// Whether the Go client with several endpoints, or else kube-apiserver, asks another member after this status.
fn goes_elsewhere(method: &str, status: &Status) -> bool {
    let is_unavailable = status.code() == Code::Unavailable;
    let is_of_learner = status.code() == Code::FailedPrecondition
        && status.message() == "etcdserver: rpc not supported for learner";

    match method {
        "RangeStream" => status.code() == Code::Unimplemented,
        // For a keep-alive, the text must be none of etcd's.
        "Watch" | "LeaseKeepAlive" => is_unavailable && !status.message().starts_with("etcdserver:"),
        // It must be repeated by itself, and must not end the stream that it precedes.
        "Authenticate" => is_unavailable && status.message() == "there is no connection available",
        _ if REPEATABLE.split_whitespace().any(|name| name == method) => is_unavailable || is_of_learner,
        _ => is_of_learner,
    }
}

/// A valid request of a method.
fn request(method: &str) -> Vec<u8> {
    let key = Bytes::from("key");
    let peer_ur_ls = vec!["http://new:2380".to_owned()];
    match method {
        "Range" | "RangeStream" => pb::RangeRequest { key, ..Default::default() }.encode_to_vec(),
        "Put" => pb::PutRequest { key, ..Default::default() }.encode_to_vec(),
        "DeleteRange" => pb::DeleteRangeRequest { key, ..Default::default() }.encode_to_vec(),
        "MemberList" => pb::MemberListRequest { linearizable: true }.encode_to_vec(),
        "MemberAdd" => pb::MemberAddRequest { peer_ur_ls, is_learner: true }.encode_to_vec(),
        "UserAdd" => {
            let options = Some(pintle_wire::authpb::UserAddOptions { no_password: true });
            pb::AuthUserAddRequest { name: "user".into(), options, ..Default::default() }.encode_to_vec()
        }
        _ => Vec::new(),
    }
}

/// Sends a request to etcd's API of a member. The call returns at its first message, or with its error.
fn begin(world: &World, member: Address, method: &str, leader: Leader) -> Call<Result<(), Status>> {
    let GrpcMethod { service, name, .. } = methods().find(|known| known.name == method).unwrap();
    let message = request(method);
    let mut frame = BytesMut::from(&[0_u8][..]);
    frame.put_u32(message.len() as u32);
    frame.put_slice(&message);

    let request = http::Request::post(format!("/{service}/{name}"))
        .header("content-type", "application/grpc")
        .header("hasleader", (leader == Leader::Required).to_string())
        .body(Body::new(Full::new(frame.freeze())))
        .unwrap();

    world.begin(member, async move |node| {
        let responding = etcd_api::routes(node, etcd_api::Options::default()).call(request);
        let Ok(mut response) = responding.await;
        if let Some(status) = Status::from_header_map(response.headers()) {
            return Err(status);
        }
        let first = response.body_mut().frame().await.unwrap()?;
        first.trailers_ref().and_then(Status::from_header_map).map_or(Ok(()), Err)
    })
}

#[track_caller]
fn call(world: &mut World, member: Address, method: &str, leader: Leader) -> Result<(), Status> {
    let call = begin(world, member, method, leader);
    world.finish(call)
}

/// The methods of etcd's API that any member may get. A new one is tested too.
fn methods() -> impl Iterator<Item = &'static GrpcMethod> {
    METHODS.iter().filter(|method| {
        method.service.starts_with("etcdserverpb.")
            && !OF_ONE_MEMBER.contains(&method.name)
            && !OF_NO_FOLLOWER.contains(&method.name)
    })
}

/// Calls all methods but the `excepted` at once. Each must send its client to another member within half a second.
#[track_caller]
fn assert_sends_elsewhere(world: &mut World, member: Address, excepted: &[&str]) {
    let names = methods().map(|method| method.name).filter(|name| !excepted.contains(name));
    let calls: Vec<_> = names.map(|name| (name, begin(world, member, name, Leader::NotRequired))).collect();
    world.advance(Duration::from_millis(500));

    let mut failures = Vec::new();
    for (name, call) in calls {
        let outcome = call.is_finished().then(|| world.finish(call));
        if !matches!(&outcome, Some(Err(status)) if goes_elsewhere(name, status)) {
            failures.push(format!("{name}: {outcome:?}"));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

/// kube-apiserver requires a leader for its watches, and for the lists with which they begin.
#[track_caller]
fn assert_watch_cache_goes_elsewhere(world: &mut World, member: Address) {
    for method in ["RangeStream", "Range", "Watch"] {
        let status = call(world, member, method, Leader::Required).unwrap_err();
        assert!(goes_elsewhere(method, &status), "{method}: {status:?}");
    }
}

/// Three members with the timeouts of production, which have all served a read.
fn cluster() -> World {
    let builder = World::new().members(3).timeouts(RaftTimeouts::default());
    // A disk counts as completely full below an eighth of the reserve.
    let mut world = builder.options(|options| options.resource_limits.reserve_bytes = 800).start();
    for member in 0..3 {
        world.linearize(member).unwrap();
    }
    world
}

#[test]
fn a_learner_sends_its_clients_elsewhere() {
    let mut world = cluster();
    add_learner(&mut world, 0, 3).unwrap();
    world.join(3);
    world.linearize(3).unwrap();

    assert_sends_elsewhere(&mut world, 3, &["MemberList"]);
    assert_watch_cache_goes_elsewhere(&mut world, 3);
}

#[test]
fn a_follower_whose_disk_hangs_sends_its_clients_elsewhere() {
    let mut world = cluster();
    let (leader, [follower, _]) = world.roles();
    let open_watch = begin(&world, follower, "Watch", Leader::Required);
    world.settle();

    world.set_speed(follower, Device::Log, Speed::Hung);
    world.put(leader, "key", "value").unwrap();
    world.run_until(|world| world.node(follower).is_lagging());

    // The list of members needs no admission. It waits, and times out with a code that is repeated.
    assert_sends_elsewhere(&mut world, follower, &["MemberList"]);
    assert_watch_cache_goes_elsewhere(&mut world, follower);
    let status = world.finish(open_watch).unwrap_err();
    assert!(goes_elsewhere("Watch", &status), "{status:?}");

    // A client with no other endpoint, such as the kube-apiserver of kubeadm, must learn that its watch is silent.
    world.advance(Duration::from_secs(6));
    assert_eq!(call(&mut world, follower, "Watch", Leader::Required).unwrap_err().message(), NO_LEADER);
    world.set_speed(follower, Device::Log, Speed::Normal);
}

#[test]
fn a_follower_whose_disk_is_full_sends_its_readers_elsewhere() {
    let mut world = cluster();
    let (leader, [follower, _]) = world.roles();
    world.disk(follower).set_free(0);
    world.run_until(|world| world.node(follower).is_full());
    world.put(leader, "key", "value").unwrap();

    for method in ["Range", "RangeStream", "Txn", "LeaseLeases", "MemberList", "AuthStatus", "Authenticate"] {
        let status = call(&mut world, follower, method, Leader::NotRequired).unwrap_err();
        assert!(goes_elsewhere(method, &status), "{method}: {status:?}");
    }
    // It still forwards writes, and reports its alarm.
    for method in ["DeleteRange", "Alarm"] {
        call(&mut world, follower, method, Leader::NotRequired).unwrap();
    }
}

#[test]
fn a_follower_whose_log_is_deleted_sends_its_clients_elsewhere() {
    let mut world = cluster();
    let (_, [follower, _]) = world.roles();
    world.ignore_failure(follower);
    let log = &world.tamper(follower).log;
    for name in log.list().unwrap() {
        log.delete(&name);
    }
    world.run_until(|world| world.node(follower).is_frozen());
    world.advance(Duration::from_millis(100));

    // An operator must still be able to log in, and to save a backup.
    assert_sends_elsewhere(&mut world, follower, &["Authenticate"]);
    assert_watch_cache_goes_elsewhere(&mut world, follower);
}

#[test]
fn a_member_that_starts_without_reaching_the_others_sends_its_clients_elsewhere() {
    let mut world = cluster();
    let (_, [follower, _]) = world.roles();
    world.stop(follower);
    world.isolate(follower);
    world.restart(follower);
    world.advance(Duration::from_millis(2500));

    // A watch that requires no leader is served from the member's own state.
    assert_sends_elsewhere(&mut world, follower, &["Watch"]);
    assert_watch_cache_goes_elsewhere(&mut world, follower);
}

#[test]
fn a_member_that_is_cut_off_ends_the_waiting_reads_and_sends_its_clients_elsewhere() {
    for is_leader in [false, true] {
        let mut world = cluster();
        let (leader, [follower, _]) = world.roles();
        let member = if is_leader { leader } else { follower };

        world.isolate(member);
        let cut = world.now();
        let methods = ["Range", "RangeStream", "Txn", "LeaseTimeToLive", "LeaseKeepAlive"];
        for (method, call) in methods.map(|name| (name, begin(&world, member, name, Leader::NotRequired))) {
            let status = world.finish(call).unwrap_err();
            assert!(goes_elsewhere(method, &status), "{method}: {status:?}");
        }
        assert!(world.now() - cut < Duration::from_millis(2500), "{:?}", world.now() - cut);

        // A leader judges a change of the members by itself, and says that the cluster is unhealthy.
        let changes = ["MemberRemove", "MemberUpdate", "MemberPromote"];
        let excepted = [&["Watch"][..], if is_leader { &changes } else { &[] }].concat();
        assert_sends_elsewhere(&mut world, member, &excepted);

        for method in ["Range", "Put", "Watch", "LeaseKeepAlive", "Authenticate"] {
            let status = call(&mut world, member, method, Leader::Required).unwrap_err();
            assert_eq!(status.message(), NO_LEADER, "{method}: the client has asked for this error");
        }

        world.heal();
        world.retry(|world| call(world, member, "Range", Leader::NotRequired));
    }
}

#[test]
fn a_follower_that_hears_its_leader_but_cannot_reach_it_sends_its_clients_elsewhere() {
    let mut world = cluster();
    let (leader, [follower, _]) = world.roles();
    world.refuse_calls(follower, leader);
    world.advance(Duration::from_secs(3));

    assert!(world.node(follower).has_leader());
    assert_sends_elsewhere(&mut world, follower, &["Watch"]);
}

#[test]
fn calls_wait_through_an_election() {
    let mut world = cluster();
    let (leader, followers) = world.roles::<2>();
    // The term is old, as in a cluster that has run for a while.
    world.advance(Duration::from_secs(3));

    world.pause(leader);
    let reads = followers.map(|follower| begin(&world, follower, "RangeStream", Leader::NotRequired));
    for read in reads {
        world.finish(read).unwrap();
    }
    world.resume(leader);
}
