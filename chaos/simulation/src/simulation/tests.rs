//! Single faults that random runs hit only now and then, and the checks of progress.

mod late_responses;

use super::{HOSTS, PROGRESS_WITHIN, SECOND, Simulation};
use crate::checks::FIRST_REVISION;
use crate::host::MEMBERS;
use crate::random::Random;
use futures_util::{StreamExt, stream};
use pintle_raftstore::executor::{self, Device, SimulationGuard, Speed};
use pintle_wire::pintle::peer::AppendRequest;
use pintle_wire::pintle::raft::entry::Payload;
use pintle_wire::pintle::raft::{Entry, LogId, Membership, Vote, Voters};
use prost::Message;
use std::collections::BTreeSet;
use std::time::Duration;

/// Election timeout of the simulated members.
const ELECTION: u64 = 3 * SECOND / 10;

/// A cluster of three that has begun with this many members.
fn settled(initial: usize) -> (SimulationGuard, Simulation) {
    let simulated = executor::simulate(1);
    let mut simulation = Simulation::new(Random::new(1), false);
    simulation.start_initial_members(initial);
    simulation.run_until("the cluster did not start", |simulation| {
        simulation.is_settled() && simulation.healthy_members().len() == MEMBERS
    });
    assert_eq!(simulation.violations, Vec::<String>::new());
    (simulated, simulation)
}

fn run_for(simulation: &mut Simulation, time: u64) {
    let end = simulation.net.now() + time;
    while simulation.net.now() < end {
        simulation.step();
    }
}

#[test]
fn dead_leader_is_replaced_within_half_an_election_timeout() {
    let (_simulated, mut simulation) = settled(MEMBERS);

    simulation.shut_down(simulation.leader().unwrap());
    run_for(&mut simulation, ELECTION / 2);

    assert!(simulation.leader().is_some());
    assert_eq!(simulation.violations, Vec::<String>::new());
}

#[test]
fn frozen_leader_is_replaced_soon_after_an_election_timeout() {
    let (_simulated, mut simulation) = settled(MEMBERS);
    let frozen = simulation.leader().unwrap();

    simulation.hosts[frozen].pause(false);
    run_for(&mut simulation, ELECTION * 14 / 10);

    // The frozen member still believes that it leads.
    let mut others = (0..HOSTS)
        .filter(|address| *address != frozen)
        .filter_map(|address| simulation.hosts[address].node());
    assert!(others.any(|node| node.leadership().is_leader));
    assert_eq!(simulation.violations, Vec::<String>::new());
}

#[test]
fn leader_stays_after_a_pause_shorter_than_the_election_timeout() {
    let (_simulated, mut simulation) = settled(MEMBERS);
    let leader = simulation.leader().unwrap();
    let before = simulation.hosts[leader].node().unwrap().leadership();

    simulation.hosts[leader].pause(false);
    run_for(&mut simulation, ELECTION * 7 / 10);
    simulation.hosts[leader].resume();
    run_for(&mut simulation, 3 * ELECTION);

    assert_eq!(simulation.hosts[leader].node().unwrap().leadership(), before);
    assert_eq!(simulation.violations, Vec::<String>::new());
}

#[test]
fn members_with_slow_logs_elect_a_leader() {
    let (_simulated, mut simulation) = settled(MEMBERS);
    let sync = Duration::from_micros(ELECTION * 4 / 10);
    for host in &mut simulation.hosts {
        host.speeds.set(Device::Log, Speed::Slow(sync));
    }

    simulation.shut_down(simulation.leader().unwrap());
    simulation.run_until("no leader was elected", |simulation| simulation.leader().is_some());

    assert_eq!(simulation.violations, Vec::<String>::new());
}

#[test]
fn leader_resigns_when_its_state_database_hangs() {
    let (_simulated, mut simulation) = settled(MEMBERS);
    let _workload = simulation.start_workload(FIRST_REVISION);
    let hung = simulation.leader().unwrap();

    simulation.hosts[hung].speeds.set(Device::State, Speed::Hung);
    simulation.run_until("the leader stays", |simulation| simulation.leader().is_some_and(|now| now != hung));

    assert_eq!(simulation.violations, Vec::<String>::new());
    assert!(simulation.hosts[hung].node().unwrap().disk_stall().is_some());
}

#[test]
fn wiped_founder_stops_and_is_replaced() {
    let (_simulated, mut simulation) = settled(1);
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
    let (_simulated, mut simulation) = settled(MEMBERS);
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

#[test]
fn leader_that_reaches_only_one_follower_is_replaced() {
    let (_simulated, mut simulation) = settled(MEMBERS);
    simulation.pending.lock().jobs.push_back(crate::operator::Job::Add(MEMBERS));
    simulation.run_until("no member was added", Simulation::is_settled);

    let old = simulation.leader().unwrap();
    let followers: Vec<_> = (0..=MEMBERS).filter(|address| *address != old).collect();
    for follower in &followers[1..] {
        simulation.net.cut(old, *follower);
        simulation.net.cut(*follower, old);
    }
    simulation.run_until("the followers elect no leader", |simulation| {
        let mut nodes = followers.iter().filter_map(|address| simulation.hosts[*address].node());
        nodes.any(|node| node.leadership().is_leader)
    });
    assert_eq!(simulation.violations, Vec::<String>::new());
}

#[test]
fn leader_that_has_removed_itself_makes_no_further_change() {
    let (_simulated, mut simulation) = settled(MEMBERS);
    simulation.pending.lock().jobs.push_back(crate::operator::Job::Add(MEMBERS));
    simulation.run_until("no member was added", Simulation::is_settled);

    let old = simulation.leader().unwrap();
    let leader = simulation.net.up(old).unwrap();
    let id = leader.node.identity().member;
    let other = simulation.hosts[(old + 1) % MEMBERS].disk.member().unwrap();
    simulation.pending.lock().unwanted.extend([id, other]);
    leader.runtime.spawn(async move {
        // The second change waits for the first.
        let _ = tokio::join!(biased; leader.node.remove_member(id), leader.node.remove_member(other));
    });

    simulation.run_until("the leader stays", |simulation| simulation.hosts[old].running.is_none());
    assert_eq!(simulation.violations, Vec::<String>::new());
}

#[test]
fn joint_consensus_of_a_dead_leader_is_completed() {
    let (_simulated, mut simulation) = settled(MEMBERS);
    run_for(&mut simulation, 2 * SECOND);
    let old = simulation.leader().unwrap();
    let leader = simulation.hosts[old].disk.member().unwrap();
    let follower = simulation.net.up((old + 1) % MEMBERS).unwrap();
    let members = follower.node.introduce_for_peer().members;
    let before: Vec<u64> = members.iter().map(|member| member.id).collect();
    let after: Vec<u64> = before.iter().copied().filter(|id| *id != leader).collect();

    // A leader of 0.4 removes itself with two entries. It dies when one follower has the first.
    simulation.shut_down(old);
    let term = follower.node.leadership().term;
    let last = follower.node.progress().last;
    let configurations = vec![Voters { nodes: before }, Voters { nodes: after.clone() }];
    let joint = Entry {
        id: Some(LogId { term, index: last + 1 }),
        payload: Some(Payload::Membership(Membership { configurations, members })),
    };
    let request = AppendRequest {
        vote: Some(Vote { term, node: leader, committed: true }),
        previous: Some(LogId { term, index: last }),
        entries: vec![joint.encode_to_vec().into()],
        ..AppendRequest::default()
    };
    let node = follower.node;
    follower
        .runtime
        .spawn(async move { node.append_for_peer(stream::iter([Ok(request)]).boxed()).count().await });

    let completed = [BTreeSet::from_iter(after)];
    simulation.run_until("the change was not completed", |simulation| {
        simulation.nodes().all(|node| node.voter_sets() == completed)
    });
    assert_eq!(simulation.violations, Vec::<String>::new());
}
