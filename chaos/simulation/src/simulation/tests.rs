//! The simulation's own operator, and its check of progress. `tests/scripted` has the tests of the members.

use super::{HOSTS, PROGRESS_WITHIN, SECOND, Simulation, World};
use crate::checks::FIRST_REVISION;
use crate::host::MEMBERS;

/// A cluster of three that has begun with this many members, under the supervisor of random runs.
fn settled(initial: usize) -> World {
    let mut world = World::for_random_script(1, false);
    world.simulation.start_initial_members(initial);
    world.run_until(|world| {
        world.simulation.is_settled() && world.simulation.healthy_members().len() == MEMBERS
    });
    world
}

#[test]
fn wiped_founder_stops_and_is_replaced() {
    let mut world = settled(1);
    let simulation = &mut world.simulation;
    let founder = simulation.hosts[0].disk.member();

    // It is possible as soon as all members have announced themselves.
    simulation.active.fragile = Some(0);
    while !simulation.wipe_member(0) {
        assert!(simulation.net.now() < 10 * SECOND);
        simulation.step();
    }
    simulation.run_until("the founder was not replaced", Simulation::is_settled);

    assert_eq!(simulation.violations, Vec::<String>::new());
    assert_eq!(simulation.nodes().count(), MEMBERS);
    assert_ne!(simulation.hosts[0].disk.member(), founder);
}

#[test]
fn outage_is_a_violation_only_if_no_fault_explains_it() {
    let mut world = settled(MEMBERS);
    let simulation = &mut world.simulation;
    let workload = simulation.start_workload(FIRST_REVISION);
    let deadline = simulation.net.now() + PROGRESS_WITHIN + SECOND;

    // The simulation does not know of these partitions.
    for from in 0..HOSTS {
        for to in 0..HOSTS {
            simulation.net.cut(from, to);
        }
    }
    while simulation.violations.is_empty() && simulation.net.now() < deadline {
        simulation.step();
        simulation.check_progress(&workload.records);
    }
    assert!(
        simulation.violations.concat().contains("no write was acknowledged"),
        "{:?}",
        simulation.violations
    );

    simulation.violations.clear();
    simulation.active.isolated = vec![vec![0]];
    simulation.run_until("node 0 counts", |simulation| simulation.healthy_members() == [1, 2]);
    assert!(simulation.has_healthy_majority());

    simulation.hosts[1].pause(false);
    simulation.run_until("node 1 counts", |simulation| simulation.healthy_since().is_none());
    assert_eq!(simulation.violations, Vec::<String>::new());
}
