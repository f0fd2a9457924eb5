//! A leader that is dead, paused or hard to reach is replaced in time.

use bytes::Bytes;
use pintle_raftstore::executor::{Device, Speed};
use pintle_raftstore::node::{Node, NodeError};
use pintle_simulation::World;
use pintle_storage::Error;
use pintle_wire::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest};
use std::time::Duration;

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

/// Creates keys one after the other, and reads each, until the key `enough` exists. Returns the errors of the writes.
async fn create_and_read(node: Node, prefix: String) -> Vec<NodeError> {
    let exists = async |key: Bytes| {
        let read = node.range(&RangeRequest { key, ..RangeRequest::default() }).await;
        !read.expect("a read waits for the election").kvs.is_empty()
    };

    let mut errors = Vec::new();
    for number in 0.. {
        let key = Bytes::from(format!("{prefix}-{number}"));
        match node.put(PutRequest { key: key.clone(), ..PutRequest::default() }).await {
            Ok(_) => assert!(exists(key).await),
            Err(error) => errors.push(error),
        }
        if exists("enough".into()).await {
            break;
        }
    }
    errors
}

#[test]
fn requests_on_followers_wait_for_elections() {
    let mut world = World::new().members(3).start();

    for (round, is_killed) in [false, true, false, true].into_iter().enumerate() {
        let (old, followers) = world.roles::<2>();
        let clients = followers.map(|member| {
            world.begin(member, move |node| create_and_read(node, format!("{round}-{member}")))
        });
        world.advance(Duration::from_millis(50 + round as u64));

        if is_killed {
            world.kill(old);
        } else {
            world.call(old, async move |node| node.resign().await);
            world.stop(old);
        }
        let new = world.leader();
        world.advance(Duration::from_millis(50));
        world.put(new, "enough", "").unwrap();

        for client in clients {
            // A leader that resigns finishes its requests. A killed one can take one request of a client with it.
            let errors = world.finish(client);
            assert!(errors.len() <= usize::from(is_killed), "{errors:?}");
            assert!(
                errors.iter().all(|error| matches!(error, NodeError::Storage(Error::Unknown(_)))),
                "{errors:?}"
            );
        }

        let enough = DeleteRangeRequest { key: "enough".into(), ..DeleteRangeRequest::default() };
        world.call(new, async move |node| node.delete_range(enough).await).unwrap();
        world.restart(old);
        world.linearize(old).unwrap();
    }
}
