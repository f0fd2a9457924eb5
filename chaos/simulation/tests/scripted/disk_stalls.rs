//! Disks that stop completing writes.

use pintle_raftstore::executor::{Device, Speed};
use pintle_simulation::World;

#[test]
fn leader_resigns_when_its_state_database_hangs() {
    let mut world = World::new().members(3).small_limits().start();
    world.start_clients();
    let hung = world.leader();

    world.set_speed(hung, Device::State, Speed::Hung);
    world.leader_without(hung);

    assert!(world.node(hung).disk_stall().is_some());
}
