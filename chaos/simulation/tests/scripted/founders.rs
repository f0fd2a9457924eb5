//! The member that has founded a cluster alone, and whose flags name nobody else.

use crate::steps::{add_learner, grown, write_file};
use pintle_raftstore::node::{FatalError, MEMBER_FILE, StartError};
use pintle_raftstore::raft::RaftTimeouts;
use pintle_simulation::{World, url};

const FOUNDER: usize = 0;

/// Restarts the founder with an empty disk. It must stop before it has founded anything.
#[track_caller]
fn assert_wiped_founder_stops(world: &mut World) {
    world.restart(FOUNDER);
    let node = world.node(FOUNDER).clone();

    let why = world.await_failure(FOUNDER).to_string();
    assert!(why.contains("has been in this cluster before"), "{why}");
    assert_eq!(node.leadership().leader, None);
    assert_eq!(node.progress().last, 0);
}

#[test]
fn a_wiped_founder_does_not_found_a_second_cluster() {
    let mut world = grown(3);
    world.put(FOUNDER, "key", "old").unwrap();
    world.wipe(FOUNDER);
    world.leader();

    assert_wiped_founder_stops(&mut world);

    // It remembers that when nobody contacts it.
    world.stop_all();
    let started = world.try_restart(FOUNDER, |_| {});
    assert!(matches!(started, Err(StartError::Refused(FatalError::LostDataDir { .. }))), "{started:?}");
}

/// The first vote request can come later than the founder waits, and a learner sends none.
#[test]
fn a_wiped_founder_is_contacted_before_any_election() {
    let mut world = World::new().members(1).timeouts(RaftTimeouts::default()).start();
    world.put(FOUNDER, "key", "old").unwrap();
    add_learner(&mut world, FOUNDER, 1).unwrap();
    world.join(1);
    world.announce(1);
    world.linearize(1).unwrap();

    world.wipe(FOUNDER);

    assert_wiped_founder_stops(&mut world);
}

#[test]
fn a_second_cluster_stops_when_the_first_one_contacts_it() {
    let mut world = grown(2);
    world.put(FOUNDER, "key", "old").unwrap();
    world.stop(1);
    world.wipe(FOUNDER);
    world.allow_divergence();
    world.restart(FOUNDER);
    world.put(FOUNDER, "key", "new").unwrap();
    let revision = world.node(FOUNDER).revision();

    world.restart(1);
    let why = world.await_failure(FOUNDER).to_string();
    assert!(why.contains("has founded a cluster of its own"), "{why}");

    // An operator can decide for its data.
    world.stop(1);
    world.restart(FOUNDER);
    world.put(FOUNDER, "key", "kept").unwrap();
    assert_eq!(world.node(FOUNDER).revision(), revision + 1);
}

/// Earlier releases have left `unproven` in the data directory of a founder.
#[test]
fn a_founder_of_an_earlier_release_starts_with_the_flags_of_its_grown_cluster() {
    let mut world = grown(2);
    world.put(FOUNDER, "key", "old").unwrap();
    world.stop(FOUNDER);
    let root = &world.tamper(FOUNDER).root;
    #[expect(clippy::disallowed_types, reason = "this crate has no other document type")]
    let current: serde_json::Value = serde_json::from_slice(&root.bytes(MEMBER_FILE)).unwrap();
    let fields =
        ["format", "cluster", "member", "token"].map(|name| format!(r#""{name}": {}"#, current[name]));
    write_file(root, MEMBER_FILE, format!(r#"{{"unproven": true, {}}}"#, fields.join(", ")).as_bytes());

    world.restart_with(FOUNDER, |options| {
        options.members.insert("1".to_owned(), vec![url(1)]);
    });

    world.retry(|world| world.put(FOUNDER, "key", "new"));
    assert!(world.node(FOUNDER).is_in_raft());
}
