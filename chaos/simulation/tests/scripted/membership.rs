//! Adding, removing and replacing members.

use crate::steps::{NOWHERE, add_learner, keys, member_ids, remove_member};
use futures_util::{StreamExt, stream};
use pintle_raftstore::node::{FatalError, StartError};
use pintle_simulation::{World, url};
use pintle_wire::pintle::peer::change_membership_request::Change;
use pintle_wire::pintle::peer::{AppendRequest, ChangeMembershipRequest, MemberPart};
use pintle_wire::pintle::raft::entry::Payload;
use pintle_wire::pintle::raft::{Entry, LogId, Member, Membership, Vote, Voters};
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
fn a_stored_joint_consensus_serves_and_ends_with_the_repeated_change() {
    let mut world = World::new().members(3).start();
    let (old, followers @ [follower, _]) = world.roles();
    let leader = world.id(old);
    let members = world.node(follower).introduce_for_peer().members;
    let before: Vec<u64> = members.iter().map(|member| member.id).collect();
    let after: Vec<u64> = before.iter().copied().filter(|id| *id != leader).collect();

    // A leader of 0.4 removed itself with two entries, so a log may end with the first.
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

    world.retry(|world| world.put(follower, "key", "value"));
    assert_eq!(world.node(follower).voter_sets().len(), 2);

    remove_member(&mut world, follower, leader).unwrap();
    let completed = [BTreeSet::from_iter(after)];
    world.run_until(|world| followers.iter().all(|member| world.node(*member).voter_sets() == completed));
}

#[test]
fn an_added_member_gets_all_data_and_a_removed_one_is_gone() {
    let mut world = World::new().members(3).start();
    for number in 0..20 {
        world.put(0, &format!("before-{number}"), "v").unwrap();
    }

    let id = add_learner(&mut world, 1, 3).unwrap();
    world.join(3);
    assert_eq!(world.id(3), id);
    assert_eq!(world.node(3).identity().cluster, world.node(0).identity().cluster);
    world.put(0, "after", "v").unwrap();

    // Promote the learner when it has caught up.
    world.retry(|world| {
        world.call(2, async move |node| node.promote_member(id).await).inspect_err(|error| {
            let not_ready = "etcdserver: can only promote a learner member which is in sync with leader";
            assert_eq!(error.to_string(), not_ready);
        })
    });
    assert_eq!(keys(&mut world, 3).len(), 21);

    let gone = world.id(0);
    remove_member(&mut world, 3, gone).unwrap();
    assert_eq!(world.await_failure(0), FatalError::Removed { member: gone });
    world.leader();
    world.put(3, "without", "v").unwrap();
    let left = member_ids(&mut world, 1);
    assert!(left.len() == 3 && left.contains(&id) && !left.contains(&gone), "{left:x?}");
}

#[test]
fn a_removed_member_stops_and_says_why() {
    let mut world = World::new().members(5).start();
    let (leader, [stopped, remaining, other, _]) = world.roles();

    // A stopped member learns it from the others when it starts.
    let gone = world.id(stopped);
    world.stop(stopped);
    remove_member(&mut world, remaining, gone).unwrap();
    let why = world.try_restart(stopped, |_| {}).unwrap_err().to_string();
    assert!(why.contains(&format!("member {gone:x} was removed")), "{why}");

    // The same applies to the leader, which the others replace.
    let gone = world.id(leader);
    remove_member(&mut world, remaining, gone).unwrap();
    let why = world.await_failure(leader).to_string();
    assert!(why.contains(&format!("member {gone:x} was removed")), "{why}");

    // The remaining members continue.
    world.leader();
    world.put(remaining, "left", "v").unwrap();
    assert_eq!(member_ids(&mut world, other).len(), 3);
}

#[test]
fn an_unknown_member_must_be_added_first() {
    let mut world = World::new().members(1).start();

    let started = world.try_restart(1, |options| {
        options.members.insert("1".to_owned(), vec![url(1)]);
        options.existing = true;
    });

    assert!(matches!(started, Err(StartError::NotAdded(_))), "{started:?}");
}

#[test]
fn only_one_directory_can_claim_an_id() {
    let mut world = World::new().members(3).start();
    let leader = world.leader();
    let id = add_learner(&mut world, leader, NOWHERE).unwrap();

    let is_accepted = |claimant| {
        let member =
            Member { id, peer_urls: vec![url(NOWHERE)], understands: 4, claimant, ..Member::default() };
        let request = ChangeMembershipRequest {
            change: Some(Change::Update(member)),
            updated: MemberPart::Attributes.into(),
        };
        world.call(leader, async move |node| node.change_for_peer(request).await).unwrap().refused.is_empty()
    };
    assert_eq!([7, 8, 7].map(is_accepted), [true, false, true]);
}

#[test]
fn a_process_with_copied_flags_does_not_replace_a_running_member() {
    let mut world = World::new().members(3).start();
    let (leader, [follower, _]) = world.roles();

    let copied = world.options(follower);
    let error = world.try_restart(3, |options| *options = copied).unwrap_err();

    assert!(error.to_string().contains("Peer URLs already exists"), "{error}");
    assert!(member_ids(&mut world, leader).contains(&world.id(follower)));
}
