//! Every member gets every write.

use crate::steps::keys;
use pintle_raftstore::raft::RaftTimeouts;
use pintle_simulation::World;
use pintle_wire::etcdserverpb::{CompactionRequest, RangeRequest};
use std::time::Duration;

#[test]
fn any_member_accepts_writes_and_all_others_read_them_immediately() {
    let mut world = World::new().members(3).start();
    for round in 0..30 {
        let key = format!("key-{round}");
        let written = world.put(round % 3, &key, "v").unwrap();

        let request = RangeRequest { key: key.into(), ..RangeRequest::default() };
        let read = world.call((round + 1) % 3, async move |node| node.range(&request).await).unwrap();
        assert_eq!(read.kvs.len(), 1, "round {round}");
        assert!(read.header.unwrap().revision >= written.header.unwrap().revision);
    }
}

#[test]
fn writes_continue_while_any_one_member_is_down() {
    let mut world = World::new().members(3).start();
    let first_leader = world.leader();
    let mut expected = Vec::new();

    for round in 0..3 {
        let leaving = (first_leader + round) % 3;
        world.stop(leaving);
        world.leader();

        for number in 0..10 {
            let key = format!("{round}-{number}");
            world.put((leaving + 1 + number % 2) % 3, &key, "value").unwrap();
            expected.push(key);
        }

        world.restart(leaving);
        world.leader();
        assert_eq!(keys(&mut world, leaving), expected, "round {round}");
    }
}

#[test]
fn members_return_the_same_hash_for_a_revision() {
    let mut world = World::new().members(3).start();
    for number in 0..50 {
        world.put(number % 3, &format!("key-{}", number % 7), "v").unwrap();
    }
    let compaction = CompactionRequest { revision: 30, physical: true };
    world.call(0, async move |node| node.compact(compaction).await).unwrap();

    let hashes = [0, 1, 2].map(|member| {
        world.linearize(member).unwrap();
        world.node(member).hash_kv(40).unwrap()
    });
    assert_eq!(hashes[..2], hashes[1..]);
}

/// After a failure of the leader, a snapshot of the follower would otherwise lack the last write.
#[test]
fn follower_without_clients_applies_a_write_before_the_next_heartbeat() {
    let timeouts =
        RaftTimeouts { heartbeat: Duration::from_millis(500), election: Duration::from_millis(2500) };
    let mut world = World::new().members(3).timeouts(timeouts).start();
    let (leader, [follower, _]) = world.roles();

    for write in 0..20 {
        let begun = world.now();
        world.put(leader, "/a", "1").unwrap();
        world.run_until(|world| world.node(follower).revision() == world.node(leader).revision());

        let time = world.now() - begun;
        assert!(time < timeouts.heartbeat / 10, "write {write} has taken {time:?}");
    }
}
