//! Network partitions: a member without a quorum returns no linearizable reads, writes nothing, and disconnects its
//! clients.

use crate::steps::local_value;
use futures_util::StreamExt;
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::node::NodeError;
use pintle_simulation::World;
use pintle_storage::{Error, KeyRange, Reason, Revision, Storage, WatchRequest, WatchUpdate};

const LEADER_FAILURE: NodeError = NodeError::Storage(Error::Unknown(Reason::TimedOutByLeaderFailure));

#[test]
fn an_isolated_leader_serves_no_linearizable_reads_and_no_writes() {
    let mut world = World::new().members(3).start();
    let old = world.leader();
    world.put(old, "key", "before").unwrap();

    world.isolate(old);
    // It still regards itself as the leader.
    let read = world.begin(old, async move |node| node.linearize().await);
    let write = world.begin_put(old, "key", "lost");
    assert!(world.finish(read).is_err(), "a read without a quorum");
    assert!(world.finish(write).unwrap_err().to_string().contains("timed out"));
    let status = world.call(old, async move |node| Embedded::new(node).status().await).unwrap();
    assert_eq!(status.leader, None);

    let new = world.leader_without(old);
    world.put(new, "key", "after").unwrap();
    assert_eq!(local_value(&mut world, old, "key"), "before", "serializable reads return its own state");

    world.heal();
    assert_eq!(world.get(old, "key").unwrap().unwrap(), "after", "its unfinished write was dropped");
    assert_eq!(world.leader(), new, "a returning member does not cause an election");
}

#[test]
fn watches_of_an_isolated_member_end_and_continue_elsewhere() {
    let mut world = World::new().members(3).start();
    let leader = world.leader();

    for isolated in [leader, (leader + 1) % 3] {
        let elsewhere = (isolated + 2) % 3;
        let first_update = world.begin(isolated, async move |node| {
            let storage = Embedded::new(node);
            storage.watch(WatchRequest::new(KeyRange::all())).await.unwrap().next().await
        });
        world.settle();

        world.isolate(isolated);
        world.leader_without(isolated);
        let written = world.put(elsewhere, "key", "value").unwrap();
        assert_eq!(world.finish(first_update), Some(Err(Error::LeaderLost)));

        let revision = Revision::new(written.header.unwrap().revision.cast_unsigned());
        let update = world.call(elsewhere, async move |node| {
            let storage = Embedded::new(node);
            storage.watch(WatchRequest::new(KeyRange::all()).from(revision)).await.unwrap().next().await
        });
        let Some(Ok(WatchUpdate::Events(events))) = update else { panic!("{update:?} has no events") };
        assert_eq!(events[0].revision(), revision);

        world.heal();
        world.linearize(isolated).unwrap();
        assert!(world.node(isolated).has_leader());
    }
}

#[test]
fn a_forwarded_write_does_not_wait_for_a_replaced_leader() {
    let mut world = World::new().members(5).start();
    let (old, [follower, others @ ..]) = world.roles::<4>();
    world.put(old, "key", "before").unwrap();

    // One member can still reach the old leader, but no quorum can.
    for other in others {
        world.cut(old, other);
    }
    assert_eq!(world.put(follower, "key", "lost"), Err(LEADER_FAILURE));

    world.leader_without(old);
    world.put(follower, "key", "after").unwrap();
}

/// Another member may have received the entry, and commit it later.
#[test]
fn a_write_that_a_former_leader_drops_has_an_unknown_outcome() {
    let mut world = World::new().members(3).start();
    let old = world.leader();
    world.put(old, "key", "before").unwrap();

    world.isolate(old);
    let dropped = world.begin_put(old, "key", "dropped");
    let new = world.leader_without(old);
    world.put(new, "key", "after").unwrap();
    world.heal();

    assert_eq!(world.finish(dropped), Err(LEADER_FAILURE));
}

#[test]
fn a_leader_that_its_followers_cannot_reach_gives_way() {
    let mut world = World::new().members(3).start();
    let (old, followers) = world.roles::<2>();
    for follower in followers {
        world.refuse_calls(follower, old);
    }

    // No request of a client is needed for that.
    world.leader_without(old);
    for follower in followers {
        world.put(follower, "key", "after").unwrap();
        world.linearize(follower).unwrap();
    }
    world.run_until(|world| !world.node(old).follows_leader());

    world.heal();
    assert_eq!(world.retry(|world| world.get(old, "key")).unwrap(), "after");
}

#[test]
fn a_leader_stays_if_the_fault_is_with_its_followers() {
    let mut world = World::new().members(3).start();
    let (leader, [one, other]) = world.roles();
    let before = world.node(leader).leadership();

    // One follower can't reach the leader, and the other one reaches nobody.
    for (from, to) in [(one, leader), (other, leader), (other, one)] {
        world.refuse_calls(from, to);
    }

    // A read times out later than a leader gives way.
    world.linearize(one).unwrap_err();
    world.put(leader, "key", "value").unwrap();
    assert_eq!(world.node(leader).leadership(), before);
}

#[test]
fn without_a_quorum_only_serializable_reads_succeed() {
    let mut world = World::new().members(3).start();
    let (leader, [survivor, other]) = world.roles();
    world.put(0, "before", "v").unwrap();
    world.linearize(survivor).unwrap();

    world.stop(leader);
    world.stop(other);

    assert_eq!(local_value(&mut world, survivor, "before"), "v");
    let write = world.begin_put(survivor, "after", "v");
    world.get(survivor, "before").unwrap_err();
    world.finish(write).unwrap_err();

    world.restart(leader);
    world.leader();
    for member in [leader, survivor] {
        assert_eq!(world.get(member, "before").unwrap().unwrap(), "v");
    }
}
