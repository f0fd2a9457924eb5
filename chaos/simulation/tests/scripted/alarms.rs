//! The alarm CORRUPT: members with different states raise it, and it takes effect in the order of the log.

use bytes::Bytes;
use pintle_raftstore::node::{Alarm, AlarmKind, Node, NodeError};
use pintle_simulation::{Address, World};
use pintle_storage::{Error, Reason};
use pintle_wire::etcdserverpb::{CompactionRequest, PutRequest};
use std::time::Duration;

const CORRUPT: NodeError = NodeError::Storage(Error::NotApplied(Reason::Corrupt));

fn corrupt(world: &World, member: Address) -> Alarm {
    Alarm { member: world.id(member), kind: AlarmKind::Corrupt }
}

/// Returns whether the alarm was raised.
fn disarm(world: &mut World, through: Address, alarm: Alarm) -> bool {
    world.call(through, async move |node| node.disarm(alarm).await).unwrap()
}

/// Returns `None` if it is not rejected long after the alarm.
async fn write_until_rejected(node: Node) -> Option<NodeError> {
    for _ in 0..30 {
        if let Err(error) = node.put(PutRequest { key: "key".into(), ..PutRequest::default() }).await {
            return Some(error);
        }
    }
    None
}

#[test]
fn no_write_follows_an_alarm_in_the_log() {
    let mut world = World::new().members(3).unannounced().start();
    let (leader, [follower, _]) = world.roles();
    let alarm = corrupt(&world, 0);

    // The alarm meets the writes at each point of their way.
    for delay in 0..10 {
        let writers: Vec<_> = (0..12).map(|writer| world.begin(writer % 3, write_until_rejected)).collect();
        world.advance(Duration::from_millis(delay));
        world.call(follower, async move |node| node.raise_alarm(alarm).await).unwrap();
        for writer in writers {
            assert_eq!(world.finish(writer), Some(CORRUPT));
        }

        world.settle();
        let (alarm_entry, _) = world.node(leader).store().membership().unwrap();
        assert_eq!(world.node(leader).store().applied(), Some(alarm_entry));

        assert!(disarm(&mut world, follower, alarm));
        for member in 0..3 {
            world.put(member, "key", "disarmed").unwrap();
        }
    }
}

#[test]
fn a_returning_leader_obeys_an_alarm_of_its_predecessor() {
    let mut world = World::new().members(3).unannounced().start();
    let (first, [second, _]) = world.roles();
    world.put(first, "key", "before").unwrap();
    world.linearize(second).unwrap();
    world.move_leader(first, second).unwrap();

    let alarm = corrupt(&world, 0);
    world.call(second, async move |node| node.raise_alarm(alarm).await).unwrap();
    world.linearize(first).unwrap();
    world.move_leader(second, first).unwrap();

    assert_eq!(world.put(first, "key", "after"), Err(CORRUPT));
}

fn backup_with(value: &str) -> Bytes {
    let mut world = World::new().members(1).unannounced().start();
    world.put(0, "same", "in both").unwrap();
    world.put(0, "key", value).unwrap();
    world.backup(0)
}

/// Launches members from backups with the same revision, each of which has one of these values for a key.
fn restored(values: &[&str], corrupt_check_interval: Option<Duration>) -> World {
    let backups = values.iter().map(|value| backup_with(value)).collect();
    let mut world = World::new()
        .restored_from(backups)
        .unannounced()
        .options(move |options| options.resource_limits.corrupt_check_interval = corrupt_check_interval)
        .launch();
    world.run_until(|world| (0..values.len()).all(|member| world.has_started(member)));
    world
}

/// Runs until every running member knows the alarms of exactly these members.
#[track_caller]
fn await_alarms(world: &mut World, about: &[Address]) {
    let mut expected: Vec<_> = about.iter().map(|member| corrupt(world, *member)).collect();
    expected.sort_by_key(|alarm| alarm.member);
    world.run_until(|world| {
        (0..3)
            .filter(|member| world.is_running(*member))
            .all(|member| world.node(member).alarms() == expected)
    });
}

#[test]
fn a_member_that_contradicts_a_majority_stops() {
    let mut world = restored(&["right", "wrong", "right"], None);

    let why = world.await_failure(1).to_string();
    assert!(why.contains("differs from that of the majority"), "{why}");

    world.leader();
    world.put(0, "key", "more").unwrap();
    assert_eq!(world.node(2).alarms(), []);
}

#[test]
fn without_a_majority_all_members_are_corrupt_and_writes_stop_until_the_alarms_are_disarmed() {
    let mut world = restored(&["right", "wrong"], None);
    await_alarms(&mut world, &[0, 1]);

    for member in 0..2 {
        assert_eq!(world.put(member, "key", "more").unwrap_err().to_string(), "etcdserver: corrupt cluster");
    }
    assert!(world.call(1, async move |node| node.lease_grant(60, 0).await).is_err());
    // As in etcd, reads are still served.
    assert_eq!(world.get(0, "same").unwrap().unwrap(), "in both");

    for member in 0..2 {
        let alarm = corrupt(&world, member);
        assert!(disarm(&mut world, 0, alarm));
        assert!(!disarm(&mut world, 1, alarm), "it is disarmed already");
    }
    await_alarms(&mut world, &[]);
    world.put(1, "key", "more").unwrap();
}

#[test]
fn the_leader_compares_states_periodically() {
    let mut world = restored(&["right", "wrong"], Some(Duration::from_millis(200)));
    await_alarms(&mut world, &[0, 1]);

    for member in 0..2 {
        let alarm = corrupt(&world, member);
        assert!(disarm(&mut world, 0, alarm));
    }

    await_alarms(&mut world, &[0, 1]);
}

#[test]
fn a_comparison_is_repeated_when_a_missing_member_returns() {
    let mut world = restored(&["right", "wrong", "right"], None);
    world.await_failure(1);
    world.stop_all();

    world.restart(0);
    world.restart(2);
    world.leader();
    world.put(0, "other", "value").unwrap();
    assert_eq!(world.node(0).alarms(), []);

    // It does not stop for its own finding, so it is like a member that was only paused.
    world.restart(1);
    world.ignore_failure(1);
    await_alarms(&mut world, &[1]);
}

#[test]
fn identical_members_raise_no_alarm() {
    let interval = Some(Duration::from_millis(50));
    let mut world = World::new()
        .members(3)
        .options(move |options| options.resource_limits.corrupt_check_interval = interval)
        .start();

    let writes = if pintle_skip::is_long_run() { 200 } else { 100 };
    for number in 0..writes {
        world.put(number % 3, &format!("key-{}", number % 7), number.to_string()).unwrap();
        if number % 50 == 49 {
            let revision = world.node(0).revision().cast_signed() - 5;
            let compaction = CompactionRequest { revision, physical: number % 100 == 49 };
            world.call(0, async move |node| node.compact(compaction).await).unwrap();
        }
    }

    for member in 0..3 {
        world.stop(member);
        world.restart(member);
        world.leader();
        world.linearize(member).unwrap();
    }
    world.put(0, "key", "more").unwrap();
    assert_eq!(world.node(0).alarms(), []);
}
