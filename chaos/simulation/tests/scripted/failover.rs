//! A leader that is dead, paused or hard to reach is replaced in time.

use pintle_raftstore::executor::{Device, Speed};
use pintle_simulation::World;

#[test]
fn dead_leader_is_replaced_within_half_an_election_timeout() {
    let mut world = World::new().members(3).start();
    let (dead, followers) = world.roles::<2>();

    world.kill(dead);
    world.advance(World::ELECTION / 2);

    assert!(followers.iter().any(|member| world.node(*member).leadership().is_leader));
}

#[test]
fn frozen_leader_is_replaced_soon_after_an_election_timeout() {
    let mut world = World::new().members(3).start();
    let (frozen, followers) = world.roles::<2>();

    world.pause(frozen);
    world.advance(World::ELECTION * 14 / 10);

    assert!(followers.iter().any(|member| world.node(*member).leadership().is_leader));
}

#[test]
fn leader_stays_after_a_pause_shorter_than_the_election_timeout() {
    let mut world = World::new().members(3).start();
    let leader = world.leader();
    let before = world.node(leader).leadership();

    world.pause(leader);
    world.advance(World::ELECTION * 7 / 10);
    world.resume(leader);
    world.advance(3 * World::ELECTION);

    assert_eq!(world.node(leader).leadership(), before);
}

#[test]
fn members_with_slow_logs_elect_a_leader() {
    let mut world = World::new().members(3).start();
    let dead = world.leader();
    for member in 0..3 {
        world.set_speed(member, Device::Log, Speed::Slow(World::ELECTION * 4 / 10));
    }

    world.kill(dead);

    world.leader();
}

#[test]
fn leader_that_reaches_only_one_follower_is_replaced() {
    let mut world = World::new().members(3).start();
    world.add_voter(3);
    let (old, [_, second, third]) = world.roles();

    world.cut(old, second);
    world.cut(old, third);

    world.leader_without(old);
}
