//! Members that come back without their data directory, or with an older copy of it.

use crate::steps::{
    add_learner, add_member, await_advice, await_rejoin, contents, grown, member_ids, remove_member,
    write_file,
};
use pintle_fakedisk::Disk;
use pintle_raftstore::files::MemoryFiles;
use pintle_raftstore::node::recovery::CONSENT_FILE;
use pintle_raftstore::node::{FatalError, Options, StartError};
use pintle_simulation::World;

fn is_not_told(options: &mut Options) {
    options.replaces_lost_member = false;
}

#[test]
fn a_member_without_its_data_gets_it_from_the_others() {
    let mut world = World::new().members(3).start();
    world.put(0, "key", "v").unwrap();
    let lost = 2;
    let old = world.id(lost);
    world.wipe(lost);

    // Only a majority without it can give it a new ID.
    world.stop(1);
    world.restart(lost);
    await_advice(&mut world, lost, "waits for a majority");

    world.restart(1);
    await_rejoin(&mut world, lost);
    assert_eq!(world.get(lost, "key").unwrap().unwrap(), "v");
    let listed = member_ids(&mut world, lost);
    assert!(listed.len() == 3 && !listed.contains(&old), "{listed:x?}");
}

#[test]
fn a_wiped_member_does_not_take_its_old_id_from_a_member_that_is_behind() {
    let mut world = grown(3);
    let (behind, added) = (2, 3);
    add_learner(&mut world, 0, added).unwrap();
    world.linearize(behind).unwrap();
    world.stop(behind);
    world.join(added);
    world.announce(added);

    world.wipe(added);
    world.stop_all();

    world.restart(behind);
    world.restart(added);
    await_advice(&mut world, added, "waits for a majority");
}

#[test]
fn a_member_with_an_older_copy_of_its_data_restarts_and_recovers() {
    let mut world = World::new().members(3).start();
    let (leader, [follower, third]) = world.roles();
    let old = world.id(follower);
    world.stop(follower);
    let copy = world.disk(follower).after_exit();

    // This write needs the follower.
    world.restart(follower);
    world.linearize(follower).unwrap();
    world.stop(third);
    world.put(leader, "key", "acknowledged").unwrap();
    world.stop(follower);
    *world.tamper(follower) = copy;

    world.restart(follower);
    let outdated = world.await_failure(follower);
    assert!(
        matches!(outdated, FatalError::Outdated { .. }) && outdated.is_repaired_by_restart(),
        "{outdated}"
    );

    // It remembers that, and no longer counts for the quorum.
    let before = contents(&world, follower);
    let error = world.try_restart(follower, |_| {}).unwrap_err();
    assert!(
        matches!(&error, StartError::Waiting(advice) if advice.contains("waits for a majority")),
        "{error}"
    );
    assert!(contents(&world, follower) == before);

    // Only an empty directory needs a word from the operator.
    world.restart(third);
    world.restart_with(follower, is_not_told);
    await_rejoin(&mut world, follower);
    assert_ne!(world.id(follower), old);
    assert_eq!(world.get(follower, "key").unwrap().unwrap(), "acknowledged");
}

#[test]
fn an_empty_directory_or_log_replaces_its_member_only_when_it_is_told_to_and_only_once() {
    let mut world = World::new().members(3).options(is_not_told).start();
    let (leader, [lost, _]) = world.roles();
    world.put(leader, "key", "kept").unwrap();

    let empty_log: fn(&mut Disk) = |disk| disk.log = MemoryFiles::new();
    for empty in [empty_log, |disk| *disk = Disk::default(), empty_log] {
        let old = world.id(lost);
        world.stop(lost);
        empty(world.tamper(lost));

        let before = contents(&world, lost);
        let error = world.try_restart(lost, |_| {}).unwrap_err().to_string();
        assert!(error.contains("mount it") && error.contains(CONSENT_FILE), "{error}");
        assert!(contents(&world, lost) == before);
        assert!(member_ids(&mut world, leader).contains(&old));

        write_file(&world.disk(lost).root, CONSENT_FILE, b"");
        world.restart(lost);
        await_rejoin(&mut world, lost);
        world.announce(lost);
        assert_ne!(world.id(lost), old);
        assert_eq!(world.get(lost, "key").unwrap().unwrap(), "kept");
    }
}

#[test]
fn a_member_that_an_operator_has_removed_does_not_add_itself() {
    let mut world = World::new().members(3).start();
    let (leader, [lost, _]) = world.roles();
    let old = world.id(lost);
    world.wipe(lost);
    remove_member(&mut world, leader, old).unwrap();

    world.restart(lost);
    await_advice(&mut world, lost, "The cluster has no member with the peer URLs");

    let new = add_member(&mut world, leader, lost).unwrap();
    await_rejoin(&mut world, lost);
    assert_eq!(world.id(lost), new);
}

/// Starts the members 0 and 1, and lets them take turns until one leads in `term`.
fn start_majority(world: &mut World, term: u64) {
    world.restart(0);
    world.restart(1);
    loop {
        for member in 0..2 {
            world.retry(|world| world.linearize(member));
        }
        let (leader, [follower]) = world.roles();
        if world.node(leader).leadership().term >= term {
            return assert_eq!(world.node(leader).leadership().term, term);
        }
        world.move_leader(leader, follower).unwrap();
    }
}

/// A majority whose disks went back in time uses a term again, so different entries get the same term and index.
#[test]
fn a_member_with_other_entries_of_the_same_term_stops() {
    let mut world = World::new().members(3).unannounced().start();
    world.put(0, "key", "early").unwrap();
    // This leaves room for a split vote.
    let term = world.node(0).leadership().term + 2;
    world.stop_all();
    let copies = [0, 1].map(|member| world.disk(member).after_exit());

    start_majority(&mut world, term);
    world.restart(2);
    world.put(0, "key", "lost").unwrap();
    world.retry(|world| world.linearize(2));
    world.snapshot(2);
    let revision = world.node(2).revision();
    world.stop_all();

    for (member, copy) in copies.into_iter().enumerate() {
        *world.tamper(member) = copy;
    }
    world.allow_divergence();
    start_majority(&mut world, term);
    for _ in 0..5 {
        world.put(0, "other", "value").unwrap();
    }

    // The second round shows that a restart does not make the member forget.
    for _ in 0..2 {
        world.restart(2);
        let node = world.node(2).clone();
        world.begin(2, async move |node| assert!(node.linearize().await.is_err(), "it has served a read"));

        let error = world.await_failure(2);
        assert!(matches!(error, FatalError::Contradicted { .. }), "{error}");
        assert!(node.revision() <= revision, "it has applied entries of the others");
    }
    world.put(0, "key", "later").unwrap();
}
