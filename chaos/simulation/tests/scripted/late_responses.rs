//! Slow disks and distant members, with the timeouts of production.

use futures_util::{StreamExt, stream};
use pintle_raftstore::executor::{Device, Speed};
use pintle_raftstore::raft::RaftTimeouts;
use pintle_simulation::{Address, World};
use pintle_wire::pintle::peer::{AppendRequest, ReadIndexRequest};
use pintle_wire::pintle::raft::{LogId, Vote};
use std::time::Duration;
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);
const MILLISECOND: Duration = Duration::from_millis(1);

/// A cluster of three, whose network and disks have become slow after its start.
fn slow_cluster(seed: u32, round_trip_millis: u32, sync_millis: u32) -> World {
    let mut world = World::new().members(3).seed(seed.into()).timeouts(RaftTimeouts::default()).start();
    world.set_round_trip(round_trip_millis * MILLISECOND);
    for member in 0..3 {
        world.set_speed(member, Device::Log, Speed::Slow(sync_millis * MILLISECOND));
    }
    world
}

/// The highest term of the running members.
fn term(world: &World) -> u64 {
    let running = (0..3).filter(|member| world.is_running(*member));
    running.map(|member| world.node(member).leadership().term).max().unwrap()
}

/// Time until a write on a member succeeds.
fn time_to_write(world: &mut World, member: Address) -> Duration {
    let begun = world.now();
    world.retry(|world| world.put(member, "key", "value"));
    world.now() - begun
}

/// Drops all that the leader sends. The responses that are on their way still arrive.
fn mute(world: &mut World, leader: Address) {
    for follower in 0..3 {
        world.cut_one_way(leader, follower);
    }
}

#[test]
fn quiet_distant_members_keep_their_leader_and_serve_reads() {
    let mut world = slow_cluster(1, 300, 0);
    let before = term(&world);

    for member in 0..3 {
        world.advance(2 * SECOND);
        assert_eq!(world.linearize(member), Ok(()));
    }
    assert_eq!(term(&world), before);
}

#[test]
fn busy_members_with_slow_disks_keep_their_leader_and_fail_no_write() {
    for (round_trip, sync) in [(300, 600), (0, 1500)] {
        let mut world = slow_cluster(1, round_trip, sync);
        let before = term(&world);

        let mut writes = Vec::new();
        for member in (0..3).cycle().take(30) {
            writes.push(world.begin_put(member, "key", "value"));
            world.advance(150 * MILLISECOND);
        }

        for write in writes {
            assert_eq!(world.finish(write).map(drop), Ok(()), "syncs of {sync} ms");
        }
        assert_eq!(term(&world), before, "syncs of {sync} ms");
    }
}

#[test]
fn dead_leader_is_replaced_in_spite_of_slow_disks_and_distance() {
    for (round_trip, sync, limit) in [(0, 600, 6 * SECOND), (300, 0, 6 * SECOND), (300, 600, 12 * SECOND)] {
        let mut world = slow_cluster(1, round_trip, sync);
        let (leader, [follower, _]) = world.roles();
        world.advance(SECOND);

        world.kill(leader);

        let outage = time_to_write(&mut world, follower);
        assert!(outage < limit, "{outage:?} with round trips of {round_trip} ms and syncs of {sync} ms");
    }
}

#[test]
fn distant_followers_do_not_split_the_vote() {
    for seed in 1..=4 {
        let mut world = slow_cluster(seed, 300, 0);
        let (leader, [follower, _]) = world.roles();
        world.advance(SECOND + seed * 70 * MILLISECOND);
        let before = term(&world);

        world.kill(leader);

        time_to_write(&mut world, follower);
        assert_eq!(term(&world), before + 1, "seed {seed}");
    }
}

#[test]
fn leader_stays_while_its_slow_disk_purges_the_log() {
    let mut world = slow_cluster(1, 0, 0);
    let leader = world.leader();
    let before = term(&world);
    world.snapshot(leader);
    world.put(leader, "key", "value").unwrap();
    world.advance(100 * MILLISECOND);

    // The second snapshot lets it purge the log up to the first.
    world.set_speed(leader, Device::Log, Speed::Slow(3 * SECOND));
    assert_eq!(world.call(leader, async move |node| node.snapshot_now().await), Ok(()));
    world.advance(5 * SECOND);

    assert!(world.node(leader).progress().purged > 0);
    assert_eq!(term(&world), before);
}

#[test]
fn alarm_of_a_distant_member_is_known() {
    let mut world = slow_cluster(1, 700, 0);
    let (leader, [follower, _]) = world.roles();

    world.disk(follower).set_full(true);
    world.advance(5 * SECOND);

    let members: Vec<_> = world.node(leader).alarms().iter().map(|alarm| alarm.member).collect();
    assert_eq!(members, [world.id(follower)]);
}

#[test]
fn hung_leader_is_replaced_within_two_seconds() {
    let mut world = slow_cluster(1, 0, 0);
    let (leader, [follower, _]) = world.roles();

    world.pause(leader);

    let outage = time_to_write(&mut world, follower);
    assert!(outage < 2 * SECOND, "{outage:?}");
}

#[test]
fn late_response_does_not_confirm_a_read_that_began_after_its_request() {
    let mut world = slow_cluster(1, 300, 0);
    let leader = world.leader();
    world.advance(SECOND);

    // The heartbeats of both followers have arrived, and their responses are on the way.
    assert_eq!(world.linearize(leader), Ok(()));
    world.advance(200 * MILLISECOND);
    mute(&mut world, leader);

    assert!(world.linearize(leader).is_err());
}

#[test]
fn late_response_to_entries_does_not_answer_a_later_request_with_the_commit_index() {
    let mut world = slow_cluster(1, 300, 0);
    let (leader, [follower, _]) = world.roles();
    world.set_speed(follower, Device::Log, Speed::Slow(200 * MILLISECOND));
    world.put(leader, "key", "value").unwrap();
    world.advance(SECOND);

    // Both followers have the entry when the read begins. The first response commits it, and the leader announces that
    // before the second one arrives.
    let write = world.begin_put(leader, "key", "value");
    world.advance(200 * MILLISECOND);
    mute(&mut world, leader);
    let read = world.begin(leader, async move |node| node.linearize().await);

    world.finish(write).unwrap();
    assert!(world.finish(read).is_err());
}

#[test]
fn read_on_a_follower_takes_one_round_trip() {
    let mut world = slow_cluster(1, 300, 0);
    let (_, [follower, _]) = world.roles();
    world.advance(SECOND);
    let begun = world.now();

    assert_eq!(world.linearize(follower), Ok(()));

    let time = world.now() - begun;
    assert!(time < 600 * MILLISECOND, "{time:?}");
}

#[test]
fn request_for_the_read_index_confirms_the_leader_only_with_a_voter_of_its_term() {
    let mut world = slow_cluster(1, 0, 0);
    let (leader, [follower, _]) = world.roles();
    let (term, voter) = (term(&world), world.id(follower));
    // No heartbeat can confirm a read.
    mute(&mut world, leader);

    let requests = [(voter, term), (voter, term + 1), (world.id(leader), term), (0xabc, term), (0, 0)];
    let reads = requests.map(|(follower, term)| {
        let request = ReadIndexRequest { follower, term };
        world.begin(leader, async move |node| node.read_index_for_peer(request).await)
    });

    assert_eq!(reads.map(|read| world.finish(read).is_ok()), [true, false, false, false, false]);
}

#[test]
fn heartbeat_does_not_acknowledge_entries_that_are_not_durable() {
    let mut world = slow_cluster(1, 0, 0);
    let (leader, followers @ [follower, _]) = world.roles();
    for follower in followers {
        world.set_speed(follower, Device::Log, Speed::Hung);
    }

    let write = world.begin_put(leader, "key", "value");
    world.advance(SECOND);

    let heartbeat_behind_last_entry = |entries: u64| {
        world.begin(follower, async move |node| {
            let leadership = node.leadership();
            let term = leadership.term;
            let vote = Some(Vote { term, node: leadership.leader.unwrap(), committed: true });
            let previous = Some(LogId { term, index: node.progress().last - entries });
            let request = AppendRequest { vote, previous, ..AppendRequest::default() };
            node.append_for_peer(stream::iter([Ok(request)]).boxed()).next().await
        })
    };
    let of_durable_entry = heartbeat_behind_last_entry(1);
    let of_pending_entry = heartbeat_behind_last_entry(0);
    world.advance(SECOND);

    assert!(matches!(world.finish(of_durable_entry), Some(Ok(_))));
    assert!(!of_pending_entry.is_finished());
    assert!(!write.is_finished());
}

#[test]
fn lease_does_not_expire_while_its_keep_alive_waits_for_the_quorum() {
    let mut world = slow_cluster(1, 300, 0);
    let leader = world.leader();

    let renewal = world.call(leader, async move |node| {
        let (id, _, _) = node.lease_grant(2, 0).await?;
        node.lease_keep_alive(id).await?;
        sleep(1900 * MILLISECOND).await;
        node.lease_keep_alive(id).await
    });

    assert_eq!(renewal, Ok(2));
}

#[test]
fn leader_hands_over_without_failing_a_forwarded_write() {
    let mut world = slow_cluster(1, 300, 600);
    let (leader, [successor, third]) = world.roles();

    // The leader has appended the entry when the transfer begins, and not committed it.
    let write = world.begin_put(third, "key", "value");
    world.advance(200 * MILLISECOND);

    assert_eq!(world.move_leader(leader, successor), Ok(()));
    world.finish(write).unwrap();
}
