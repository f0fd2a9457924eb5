//! A new leader, and what was committed before its term.

use futures_util::{StreamExt, stream};
use pintle_raftstore::executor::{Device, Speed};
use pintle_simulation::{Address, World};
use pintle_wire::pintle::peer::AppendRequest;
use pintle_wire::pintle::peer::append_response::Outcome;
use pintle_wire::pintle::raft::{LogId, Vote};
use std::time::Duration;

/// Kills all members, and turns their disks back by some committed writes. Returns the former followers, and the last
/// heartbeat that they have received.
fn go_back_in_time(world: &mut World) -> ([Address; 2], AppendRequest) {
    let (leader, followers) = world.roles();
    world.put(leader, "key", "kept").unwrap();
    world.settle();
    let copies = [0, 1, 2].map(|member| world.disk(member).after_exit());

    for _ in 0..10 {
        world.put(leader, "key", "lost").unwrap();
    }
    let term = world.node(leader).leadership().term;
    let last = Some(LogId { term, index: world.node(leader).progress().last });
    let vote = Some(Vote { term, node: world.id(leader), committed: true });

    world.allow_divergence();
    for (member, copy) in copies.into_iter().enumerate() {
        world.kill(member);
        *world.tamper(member) = copy;
    }
    (followers, AppendRequest { vote, previous: last, committed: last, ..AppendRequest::default() })
}

fn deliver(world: &mut World, member: Address, request: &AppendRequest) -> Outcome {
    let requests = stream::iter([Ok(request.clone())]).boxed();
    let response = world.call(member, async move |node| node.append_for_peer(requests).next().await);
    response.unwrap().unwrap().outcome.unwrap()
}

fn assert_serves(world: &mut World, members: [Address; 2]) {
    for member in members {
        assert_eq!(world.get(member, "key").unwrap().unwrap(), "kept");
    }

    // No member takes itself for one that is behind, although it never reaches the lost commit.
    world.advance(World::ELECTION);
    for (writer, reader) in [(members[0], members[1]), (members[1], members[0])] {
        world.put(writer, "key", writer.to_string()).unwrap();
        assert_eq!(world.get(reader, "key").unwrap().unwrap(), writer.to_string());
    }
}

#[test]
fn new_leader_does_not_pass_on_a_commit_that_all_disks_have_lost() {
    let mut world = World::new().members(3).start();
    let (members, heartbeat) = go_back_in_time(&mut world);

    for member in members {
        world.restart(member);
        assert!(matches!(deliver(&mut world, member, &heartbeat), Outcome::Conflict(_)));
    }

    world.leader();
    assert_serves(&mut world, members);
}

#[test]
fn new_leader_ignores_a_lost_commit_that_arrives_before_its_first_sync() {
    let mut world = World::new().members(3).start();
    let (members, heartbeat) = go_back_in_time(&mut world);
    for member in members {
        world.restart(member);
        world.set_speed(member, Device::Log, Speed::Slow(Duration::from_millis(30)));
    }

    let leader =
        |world: &World| members.into_iter().find(|member| world.node(*member).leadership().is_leader);
    world.run_until(|world| leader(world).is_some());
    let leader = leader(&world).unwrap();
    assert!(matches!(deliver(&mut world, leader, &heartbeat), Outcome::HigherVote(_)));

    assert_serves(&mut world, members);
}

#[test]
fn last_write_of_a_dead_leader_is_applied_and_read_without_a_further_write() {
    let mut world = World::new().members(3).start();
    let (old, followers) = world.roles::<2>();
    let round_trip = Duration::from_millis(10);
    world.set_round_trip(round_trip);

    // The followers don't learn that the write is committed.
    let writing = world.begin_put(old, "key", "last");
    let before = world.node(old).progress().last;
    world.run_until(|world| followers.iter().all(|member| world.node(*member).progress().last > before));
    for follower in followers {
        world.cut_one_way(old, follower);
    }
    let revision = world.finish(writing).unwrap().header.unwrap().revision.cast_unsigned();
    world.kill(old);
    assert!(followers.iter().all(|member| world.node(*member).revision() < revision));

    let reads = followers.map(|member| {
        world.begin(member, async move |node| node.linearize().await.map(|()| node.revision()))
    });
    world.leader();
    let elected = world.now();
    world.run_until(|world| followers.iter().all(|member| world.node(*member).revision() == revision));
    assert!(world.now() - elected < 3 * round_trip, "applied after {:?}", world.now() - elected);

    for read in reads {
        assert_eq!(world.finish(read), Ok(revision));
    }
}
