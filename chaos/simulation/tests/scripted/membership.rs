//! Adding, removing and replacing members.

use futures_util::{StreamExt, stream};
use pintle_raftstore::node::FatalError;
use pintle_simulation::World;
use pintle_wire::pintle::peer::AppendRequest;
use pintle_wire::pintle::raft::entry::Payload;
use pintle_wire::pintle::raft::{Entry, LogId, Membership, Vote, Voters};
use prost::Message;
use std::collections::BTreeSet;

#[test]
fn leader_that_has_removed_itself_makes_no_further_change() {
    let mut world = World::new().members(3).start();
    world.add_voter(3);
    let (old, [other, _, _]) = world.roles();
    let (id, other_id) = (world.id(old), world.id(other));

    // The second change waits for the first.
    world.begin(
        old,
        async move |node| tokio::join!(biased; node.remove_member(id), node.remove_member(other_id)),
    );

    assert_eq!(world.await_failure(old), FatalError::Removed { member: id });
    let new = world.leader();
    world.linearize(new).unwrap();
    assert!(world.node(new).voter_sets().iter().all(|voters| voters.contains(&other_id)));
}

#[test]
fn joint_consensus_of_a_dead_leader_is_completed() {
    let mut world = World::new().members(3).start();
    let (old, followers @ [follower, _]) = world.roles();
    let leader = world.id(old);
    let members = world.node(follower).introduce_for_peer().members;
    let before: Vec<u64> = members.iter().map(|member| member.id).collect();
    let after: Vec<u64> = before.iter().copied().filter(|id| *id != leader).collect();

    // A leader of 0.4 removes itself with two entries. It dies when one follower has the first.
    world.kill(old);
    let term = world.node(follower).leadership().term;
    let last = world.node(follower).progress().last;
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
    world.begin(follower, move |node| node.append_for_peer(stream::iter([Ok(request)]).boxed()).count());

    let completed = [BTreeSet::from_iter(after)];
    world.run_until(|world| followers.iter().all(|member| world.node(*member).voter_sets() == completed));
}
