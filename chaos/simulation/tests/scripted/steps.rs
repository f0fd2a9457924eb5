//! Requests and steps that several topics share.

use bytes::Bytes;
use pintle_raftstore::files::{Files, MemoryFiles};
use pintle_raftstore::node::NodeError;
use pintle_raftstore::raft::MemberStatus;
use pintle_simulation::{Address, World, url};
use pintle_wire::etcdserverpb::RangeRequest;

/// The address of no machine.
pub(crate) const NOWHERE: Address = 99;

/// Starts one member, and adds others until there are `voters`.
pub(crate) fn grown(voters: usize) -> World {
    let mut world = World::new().members(1).start();
    for machine in 1..voters {
        world.add_voter(machine);
    }
    world
}

/// All keys, from a linearizable read.
#[track_caller]
pub(crate) fn keys(world: &mut World, member: Address) -> Vec<Bytes> {
    let all = RangeRequest { key: "\0".into(), range_end: "\0".into(), ..RangeRequest::default() };
    let found = world.call(member, async move |node| node.range(&all).await).unwrap();
    found.kvs.into_iter().map(|found| found.key).collect()
}

/// The value of a key, from a serializable read.
#[track_caller]
pub(crate) fn local_value(world: &mut World, member: Address, key: &'static str) -> Bytes {
    let request = RangeRequest { key: key.into(), serializable: true, ..RangeRequest::default() };
    world.call(member, async move |node| node.range(&request).await).unwrap().kvs.remove(0).value
}

/// The members, from a linearizable read.
#[track_caller]
pub(crate) fn members(world: &mut World, through: Address) -> Vec<MemberStatus> {
    world.call(through, async move |node| node.members(true).await).unwrap()
}

/// The IDs of [`members`].
#[track_caller]
pub(crate) fn member_ids(world: &mut World, through: Address) -> Vec<u64> {
    members(world, through).iter().map(|member| member.id).collect()
}

/// Adds a member that is to become a voter, and does not start it.
#[track_caller]
pub(crate) fn add_member(world: &mut World, through: Address, machine: Address) -> Result<u64, NodeError> {
    world.call(through, async move |node| node.add_member(vec![url(machine)], false).await)
}

/// Adds a learner, and does not start it.
#[track_caller]
pub(crate) fn add_learner(world: &mut World, through: Address, machine: Address) -> Result<u64, NodeError> {
    world.call(through, async move |node| node.add_member(vec![url(machine)], true).await)
}

#[track_caller]
pub(crate) fn remove_member(world: &mut World, through: Address, id: u64) -> Result<(), NodeError> {
    world.call(through, async move |node| node.remove_member(id).await)
}

/// Runs until a member that had no ID is a voter. It is restarted if it asks for that, as its program would.
#[track_caller]
pub(crate) fn await_rejoin(world: &mut World, member: Address) {
    let votes = |world: &World| {
        world.has_started(member) && {
            let node = world.node(member);
            node.is_in_raft()
                && matches!(&node.voter_sets()[..], [voters] if voters.contains(&world.id(member)))
        }
    };

    world.run_until(|world| votes(world) || !world.is_running(member));
    if !world.is_running(member) {
        let failure = world.await_failure(member);
        assert!(failure.is_repaired_by_restart(), "{failure}");
        world.restart(member);
        world.run_until(votes);
    }
}

/// Runs until a member says that it waits outside Raft, with these words.
#[track_caller]
pub(crate) fn await_advice(world: &mut World, member: Address, words: &str) {
    world
        .run_until(|world| world.node(member).recovery_status().is_some_and(|status| status.contains(words)));
    assert!(!world.node(member).is_in_raft());
}

/// Names of the complete snapshots of a member, oldest first.
pub(crate) fn snapshot_names(world: &World, member: Address) -> Vec<String> {
    let mut names = world.disk(member).snapshots.list().unwrap();
    names.retain(|name| name.ends_with(".snapshot"));
    names
}

/// All files of a member, and whether it has a state database.
pub(crate) fn contents(world: &World, member: Address) -> (Vec<(String, Vec<u8>)>, bool) {
    let of = |files: &MemoryFiles| -> Vec<_> {
        files.list().unwrap().into_iter().map(|name| (name.clone(), files.bytes(&name))).collect()
    };
    let disk = world.disk(member);
    ([&disk.root, &disk.log, &disk.snapshots].map(of).concat(), disk.volume.newest().is_some())
}

/// Creates a file, or replaces it.
pub(crate) fn write_file(files: &MemoryFiles, name: &str, bytes: &[u8]) {
    if files.open(name).is_ok() {
        files.delete(name);
    }
    files.create(name, 0).unwrap().write_at(bytes, 0).unwrap();
}
