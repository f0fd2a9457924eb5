//! Disks that stop completing writes.

use pintle_raftstore::executor::{Device, Speed};
use pintle_raftstore::node::NodeError;
use pintle_raftstore::raft::DiskStall;
use pintle_simulation::{Address, World};

#[test]
fn leader_resigns_when_its_state_database_hangs() {
    let mut world = World::new().members(3).small_limits().start();
    world.start_clients();
    let hung = world.leader();

    world.set_speed(hung, Device::State, Speed::Hung);
    world.leader_without(hung);

    assert!(world.node(hung).disk_stall().is_some());
}

/// Makes the log of a member hang, and runs until the member reports it.
fn stall(world: &mut World, member: Address, writer: Address) {
    world.set_speed(member, Device::Log, Speed::Hung);
    world.begin_put(writer, "stalled", "1");
    world.run_until(|world| world.node(member).disk_stall() == Some(DiskStall::Log));
}

fn recover(world: &mut World, member: Address) {
    world.set_speed(member, Device::Log, Speed::Normal);
    world.run_until(|world| world.node(member).disk_stall().is_none());
    world.retry(|world| world.put(member, "after", "1"));
}

#[test]
fn a_leader_whose_disk_hangs_resigns() {
    let mut world = World::new().members(3).start();
    let (old, [other, _]) = world.roles();
    stall(&mut world, old, old);

    world.leader_without(old);
    world.put(other, "key", "1").unwrap();
    world.run_until(|world| world.node(old).is_lagging());
    assert_eq!(world.put(old, "key", "1"), Err(NodeError::NotServing));

    recover(&mut world, old);
}

#[test]
fn a_follower_whose_disk_hangs_rejects_clients_and_entries() {
    let mut world = World::new().members(3).start();
    let (leader, [follower, _]) = world.roles();
    stall(&mut world, follower, leader);

    assert_eq!(world.put(follower, "key", "1"), Err(NodeError::NotServing));
    assert!(!world.node(follower).follows_leader());
    let last = world.node(follower).progress().last;
    world.put(leader, "key", "1").unwrap();
    world.settle();
    assert_eq!(world.node(follower).progress().last, last);

    recover(&mut world, follower);
}
