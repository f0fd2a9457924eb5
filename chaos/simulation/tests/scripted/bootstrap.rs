//! First start of a cluster: new members initialize it and agree on its version, and a member that lost its data
//! directory does not vote.

use crate::steps::{await_advice, await_rejoin, local_value};
use pintle_raftstore::node::{CLUSTER_VERSION_MAX, CLUSTER_VERSION_MIN, NodeError};
use pintle_raftstore::state_machine::auth::AuthError;
use pintle_simulation::{Address, World};
use pintle_wire::pintle::command::auth_change::Change;
use pintle_wire::pintle::peer::VoteRequest;
use std::num::NonZeroU32;

#[track_caller]
fn assert_does_not_vote(world: &mut World, member: Address) {
    let error =
        world.call(member, async move |node| node.vote_for_peer(VoteRequest::default()).await).unwrap_err();
    assert!(error.to_string().contains("does not vote"), "{error}");
}

#[test]
fn a_member_that_lost_its_data_does_not_vote_even_if_it_starts_first() {
    let mut world = World::new().members(3).start();
    let (last, [behind, lost]) = world.roles();

    // Two of three members have the write. With the votes of the other two it could be lost.
    world.stop(behind);
    world.put(lost, "key", "v").unwrap();
    world.stop_all();
    world.wipe(lost);

    world.restart(lost);
    assert_does_not_vote(&mut world, lost);

    // There is no leader while only the member that lags could become one.
    world.restart(behind);
    await_advice(&mut world, lost, "the data directory has no member ID");
    world.advance(3 * World::ELECTION);
    assert!(!world.node(behind).leadership().is_leader);

    world.stop(lost);
    world.restart(last);
    world.leader();
    assert_eq!(world.get(behind, "key").unwrap().unwrap(), "v");

    world.restart(lost);
    await_rejoin(&mut world, lost);
    assert_eq!(world.get(lost, "key").unwrap().unwrap(), "v");
}

#[test]
fn a_member_that_starts_late_is_accepted_by_the_leader_and_votes() {
    let mut world = World::new().members(3).unannounced().start();
    let (leader, [late, other]) = world.roles();
    // It has not announced its client URLs, like a member that never started.
    world.wipe(late);
    world.put(other, "key", "v").unwrap();

    world.restart(late);
    await_rejoin(&mut world, late);
    world.announce(late);
    assert_eq!(world.get(late, "key").unwrap().unwrap(), "v");

    // It votes now, otherwise the last two would have no quorum.
    world.stop(leader);
    world.leader();
    world.put(late, "other", "v").unwrap();

    // It remembers this after a restart, without the other members.
    world.stop_all();
    world.restart(late);
    world.announce(late);
}

#[test]
fn two_members_without_data_do_not_initialize_a_cluster_while_the_third_may_have_data() {
    let mut world = World::new().members(3).start();
    let (leader, emptied) = world.roles::<2>();
    world.put(leader, "key", "v").unwrap();

    world.stop_all();
    for member in emptied {
        world.wipe(member);
        world.restart(member);
    }

    // Long enough for elections, if there were any.
    world.advance(10 * World::ELECTION);
    for member in emptied {
        assert_eq!(world.node(member).leadership().leader, None);
        assert_eq!(world.node(member).progress().last, 0);
    }

    world.restart(leader);
    world.advance(3 * World::ELECTION);
    // It knows them, and none of its data is erased.
    for member in emptied {
        await_advice(&mut world, member, "the data directory has no member ID");
    }
    assert_eq!(local_value(&mut world, leader, "key"), "v");
}

#[test]
fn an_unproven_member_does_not_vote_when_its_flags_say_that_it_was_added() {
    let mut world = World::new().members(3).unannounced().start();
    world.stop_all();
    world.wipe(0);
    world.restart(0);
    world.stop(0);

    world.restart_with(0, |options| options.existing = true);

    assert_does_not_vote(&mut world, 0);
}

#[test]
fn a_new_cluster_has_its_version_before_any_announcement() {
    let world = World::new().members(3).unannounced().start();
    for member in 0..3 {
        assert_eq!(world.node(member).store().cluster_version(), CLUSTER_VERSION_MIN);
    }
}

#[test]
fn one_member_holds_the_version_back() {
    let mut world = World::new().members(3).unannounced().start();

    for limit in [NonZeroU32::new(CLUSTER_VERSION_MIN), None] {
        world.stop(2);
        world.restart_with(2, |options| options.resource_limits.max_cluster_version = limit);
        for member in 0..3 {
            world.announce(member);
        }

        let added = world.call(0, async move |node| node.change_rights(Change::AddRole("blue".into())).await);
        assert_eq!(matches!(added, Err(NodeError::Auth(AuthError::VersionHeldBack))), limit.is_some());
        assert_eq!(
            world.node(0).store().cluster_version(),
            limit.map_or(CLUSTER_VERSION_MAX, NonZeroU32::get)
        );
    }
}
