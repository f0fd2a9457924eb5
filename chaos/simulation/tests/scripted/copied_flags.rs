//! A process with the flags of a member and an empty disk asks the leader to replace that member.

use pintle_raftstore::node::NodeError;
use pintle_simulation::{Address, World};
use pintle_wire::pintle::peer::change_membership_request::Change;
use pintle_wire::pintle::peer::{ChangeMembershipRequest, Replacement};
use std::time::Duration;

const NEW_ID: u64 = 77;

/// Asks for the replacement, and pauses the leader for longer than it listens for the member, but not until the others
/// elect another leader. Returns why the leader refuses, or an empty text.
fn replace_with_pause(world: &mut World, leader: Address, member: Address) -> String {
    let change = Change::Replace(Replacement { old: world.id(member), new: NEW_ID });
    let request = ChangeMembershipRequest { change: Some(change), ..ChangeMembershipRequest::default() };
    let replacing = world.begin(leader, async move |node| node.change_for_peer(request).await);
    world.advance(Duration::from_millis(2));

    world.pause(leader);
    world.advance(World::ELECTION * 2 / 3);
    world.resume(leader);
    world.finish(replacing).unwrap().refused
}

#[test]
fn paused_leader_does_not_replace_a_running_member() {
    let mut world = World::new().members(3).start();
    let (leader, [member, _]) = world.roles();
    let voters = world.node(leader).voter_sets();

    // The pause begins at different moments between two heartbeats.
    for delay in [0, 10, 20, 30, 40] {
        world.advance(World::ELECTION + Duration::from_millis(delay));
        assert_eq!(replace_with_pause(&mut world, leader, member), NodeError::PeerUrlExists.to_string());
        assert_eq!(world.node(leader).voter_sets(), voters);
    }
}

#[test]
fn paused_leader_replaces_a_member_that_stays_silent() {
    let mut world = World::new().members(3).start();
    let (leader, [member, _]) = world.roles();
    world.kill(member);

    assert_eq!(replace_with_pause(&mut world, leader, member), "");

    let members = world.node(leader).introduce_for_peer().members;
    assert!(members.iter().any(|known| known.id == NEW_ID));
    assert!(members.iter().all(|known| known.id != world.id(member)));
}
