//! Damage to logs that the sweep can't cause or judge: files of earlier releases, and deleted or foreign logs.

use crate::steps::{await_rejoin, contents, local_value, write_file};
use pintle_raftstore::files::Files;
use pintle_raftstore::log::WITNESS_FILE;
use pintle_raftstore::node::{FatalError, MEMBER_FILE, MemberFile, Part, StartError};
use pintle_simulation::{Address, World, WorldBuilder};
use pintle_wire::etcdserverpb::RangeRequest;
use rand::rngs::StdRng;
use rand::{RngCore, SeedableRng};
use std::time::Duration;

const PRECIOUS: &[u8] = b"acknowledged-to-the-client";

/// Members whose logs have the only copy of the last writes.
fn cluster(members: usize) -> WorldBuilder {
    World::new().members(members).unannounced().options(|options| {
        options.resource_limits.log.segment_bytes = 1 << 16;
        options.resource_limits.store.write_after = Duration::from_secs(3600);
        options.resource_limits.scrub_rest = Duration::from_secs(2);
    })
}

/// The newest segment of a member's log, and the offset of [`PRECIOUS`] in it.
fn find_precious(world: &World, member: Address) -> (String, usize) {
    let log = &world.disk(member).log;
    let name = log.list().unwrap().pop().unwrap();
    let offset = log.bytes(&name).windows(PRECIOUS.len()).position(|bytes| bytes == PRECIOUS).unwrap();
    (name, offset)
}

/// Fills the segment with zeros from [`PRECIOUS`] on, including its end marker.
fn tear(world: &mut World, member: Address) {
    let (name, offset) = find_precious(world, member);
    world.tamper(member).log.damage(&name, |bytes| bytes[offset..].fill(0));
}

#[test]
fn a_damaged_member_changes_nothing_until_a_majority_gives_it_a_new_id() {
    let mut world = cluster(3).start();
    let (holder, [damaged, lagging]) = world.roles();
    let old = world.id(damaged);
    world.kill(lagging);
    world.put(holder, "precious", PRECIOUS).unwrap();
    world.kill(damaged);
    world.kill(holder);
    let (name, offset) = find_precious(&world, damaged);
    world.tamper(damaged).log.flip(&name, offset);

    let before = contents(&world, damaged);
    world.restart(lagging);
    let Err(StartError::Waiting(advice)) = world.try_restart(damaged, |_| {}) else {
        panic!("it has not waited")
    };
    for words in ["is damaged at byte", "waits for a majority", "pintle ctl accept-loss"] {
        assert!(advice.contains(words), "{words} is missing in: {advice}");
    }
    assert!(contents(&world, damaged) == before);

    world.restart(holder);
    world.restart(damaged);
    await_rejoin(&mut world, damaged);
    assert_ne!(world.id(damaged), old);
    assert_eq!(world.get(damaged, "precious").unwrap().unwrap(), PRECIOUS);
    assert_eq!(world.node(damaged).repairs(Part::Log), 1);

    let names = world.disk(damaged).log.list().unwrap();
    assert!(names.iter().any(|name| name.ends_with(".log.damaged")), "the damaged log is gone: {names:?}");
}

#[test]
fn a_single_member_drops_an_incomplete_record_only_if_nothing_says_that_it_was_synced() {
    let mut noise = [0; 4000];
    StdRng::seed_from_u64(1).fill_bytes(&mut noise);

    for is_witnessed in [false, true] {
        let mut world = cluster(1).start();
        world.put(0, "early", "1").unwrap();
        let before = world.disk(0).root.bytes(WITNESS_FILE);
        world.put(0, "torn", [PRECIOUS, &noise].concat()).unwrap();
        world.kill(0);
        tear(&mut world, 0);
        // The index of the lost entry is used again.
        world.allow_divergence();

        if is_witnessed {
            let started = world.try_restart(0, |_| {});
            assert!(matches!(started, Err(StartError::Refused(FatalError::NotWhole(_)))), "{started:?}");
        } else {
            world.tamper(0).root.damage(WITNESS_FILE, |bytes| *bytes = before);
            world.try_restart(0, |_| {}).unwrap();
            assert_eq!(world.get(0, "early").unwrap().unwrap(), "1");
        }
    }
}

#[test]
fn members_that_all_have_an_incomplete_last_record_elect_a_leader() {
    let mut world = cluster(3).start();
    world.put(0, "early", "1").unwrap();
    world.put(0, "torn", [PRECIOUS, &[b'x'; 2000]].concat()).unwrap();
    world.settle();

    for member in 0..3 {
        world.kill(member);
        tear(&mut world, member);

        // As an earlier release leaves it: without markers, a witness or a checksum.
        let disk = world.disk(member);
        let identity = MemberFile::open(disk).unwrap().identity().unwrap();
        let json = format!(
            r#"{{"format": 2, "cluster": "{:x}", "member": "{:x}", "token": "{}", "log": true}}"#,
            identity.cluster, identity.member, identity.token
        );
        disk.root.list().unwrap().iter().for_each(|name| disk.root.delete(name));
        write_file(&disk.root, MEMBER_FILE, json.as_bytes());
    }
    // The index of the lost entry is used again.
    world.allow_divergence();

    for member in 0..3 {
        world.try_restart(member, |_| {}).unwrap();
        assert_eq!(world.node(member).repairs(Part::Log), 0, "an interrupted write is no damage");
    }
    world.run_until(|world| (0..3).all(|member| world.node(member).is_in_raft()));
    world.retry(|world| world.put(0, "later", "1"));
    assert_eq!(world.get(0, "early").unwrap().unwrap(), "1");
}

#[test]
fn a_member_whose_log_is_deleted_stays_outside_raft_and_keeps_its_data() {
    let mut world = cluster(3).start();
    let (leader, [follower, _]) = world.roles();
    world.put(leader, "precious", PRECIOUS).unwrap();
    world.settle();

    let (segment, _) = find_precious(&world, leader);
    world.tamper(leader).log.delete(&segment);
    world.run_until(|world| {
        world.node(leader).recovery_status().is_some_and(|status| status.contains("save a backup now"))
    });

    assert!(!world.node(leader).is_in_raft());
    let request = RangeRequest { key: "precious".into(), ..RangeRequest::default() };
    assert_eq!(world.node(leader).store().range(&request).unwrap().kvs.len(), 1);
    world.retry(|world| world.put(follower, "later", "1"));
    assert_eq!(local_value(&mut world, follower, "precious"), PRECIOUS);
}

#[test]
fn a_member_refuses_the_log_of_another_directory_with_the_same_ids() {
    let killed_member = |seed| {
        let mut world = cluster(1).seed(seed).start();
        world.put(0, "key", "value").unwrap();
        world.kill(0);
        world
    };
    let other_log = killed_member(1).disk(0).log.clone();
    let mut world = killed_member(2);

    world.tamper(0).log = other_log;

    let error = world.try_restart(0, |_| {}).unwrap_err().to_string();
    assert!(error.contains("belong to different data directories"), "{error}");
}
