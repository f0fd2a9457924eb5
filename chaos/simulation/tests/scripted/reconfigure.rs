//! Membership changes that could lose the quorum, and members with new URLs.

use crate::steps::{NOWHERE, add_learner, add_member, await_rejoin, members, remove_member};
use pintle_raftstore::node::NodeError;
use pintle_simulation::{Address, World, url};
use std::time::Duration;

/// Whether a member votes, according to the member `through`.
fn votes(world: &mut World, through: Address, id: u64) -> bool {
    members(world, through).iter().any(|member| member.id == id && !member.is_learner)
}

#[test]
fn a_change_that_would_lose_the_quorum_is_rejected() {
    let mut world = World::new().members(3).unannounced().start();
    let (leader, [down, healthy]) = world.roles();
    let [leader_id, down_id, healthy_id] = [leader, down, healthy].map(|member| world.id(member));
    world.stop(down);

    let before = members(&mut world, leader);
    for through in [leader, healthy] {
        for gone in [healthy_id, leader_id] {
            assert_eq!(remove_member(&mut world, through, gone), Err(NodeError::Unhealthy));
        }
        assert_eq!(add_member(&mut world, through, NOWHERE), Err(NodeError::Unhealthy));
        assert_eq!(add_learner(&mut world, through, NOWHERE), Err(NodeError::Unhealthy));
    }
    assert_eq!(members(&mut world, leader), before);
    world.put(healthy, "after", "v").unwrap();

    // The unreachable member can be removed, and then another can be added.
    remove_member(&mut world, healthy, down_id).unwrap();
    let added = add_member(&mut world, healthy, NOWHERE).unwrap();
    world.put(healthy, "without the removed member", "v").unwrap();
    assert!(!votes(&mut world, healthy, added));
}

#[test]
fn without_the_strict_check_only_impossible_changes_are_rejected() {
    let mut world = World::new().members(3).unannounced().start();
    let (leader, [down, healthy]) = world.roles();
    let healthy_id = world.id(healthy);
    world.stop(down);

    world.call(leader, async move |node| node.set_strict_reconfig_check(false).await);

    assert_eq!(remove_member(&mut world, leader, healthy_id), Err(NodeError::Unhealthy));
    add_member(&mut world, leader, NOWHERE).unwrap();
    world.put(leader, "after", "v").unwrap();
}

#[test]
fn a_single_member_keeps_its_quorum_until_the_second_one_has_joined() {
    let mut world = World::new().members(1).unannounced().start();
    let mut add = |url: String| world.call(0, async move |node| node.add_member(vec![url], false).await);

    for bad in ["http://127.0.0.1", "http://127.0.0.1:2380/", "127.0.0.1:2380", "", "ftp://127.0.0.1:1"] {
        assert_eq!(add(bad.to_owned()), Err(NodeError::BadUrls), "{bad}");
    }
    assert_eq!(add(url(0).replace("http://", "HTTP://")), Err(NodeError::PeerUrlExists));

    let typo = add_member(&mut world, 0, NOWHERE).unwrap();
    world.put(0, "with an unreachable second member", "v").unwrap();
    let second = add_member(&mut world, 0, NOWHERE + 1);
    assert_eq!(second, Err(NodeError::NotEnoughMembers), "the first one has not started");
    remove_member(&mut world, 0, typo).unwrap();

    let added = add_member(&mut world, 0, 1).unwrap();
    assert!(!votes(&mut world, 0, added));
    world.join(1);
    await_rejoin(&mut world, 1);
    assert!(votes(&mut world, 0, added));
    assert!(!world.node(1).is_learner());
    world.put(1, "by two", "v").unwrap();
}

#[test]
fn a_member_added_again_gets_a_new_id() {
    let always_the_same_second: fn() -> Duration = || Duration::from_secs(1_000_000_000);
    let mut world =
        World::new().members(1).options(move |options| options.since_epoch = always_the_same_second).start();

    let mut ids = Vec::new();
    for _ in 0..3 {
        let added = add_learner(&mut world, 0, NOWHERE).unwrap();
        remove_member(&mut world, 0, added).unwrap();
        ids.push(added);
    }

    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids.len(), 3, "{ids:x?}");
}

#[test]
fn a_member_can_move_to_a_new_url_without_an_election() {
    const MOVED: Address = 3;
    let mut world = World::new().members(3).unannounced().start();
    for member in 0..3 {
        world.announce(member);
    }
    let (leader, [moving, _]) = world.roles();
    let id = world.id(moving);
    let move_to = |world: &mut World, machine: Address| {
        world.call(leader, async move |node| node.update_member(id, vec![url(machine)]).await)
    };
    assert_eq!(move_to(&mut world, leader), Err(NodeError::PeerUrlExists));

    world.stop(moving);
    move_to(&mut world, MOVED).unwrap();
    world.put(leader, "meanwhile", "v").unwrap();
    let term = world.node(leader).leadership().term;

    // Its stored membership is older than the update.
    *world.tamper(MOVED) = world.disk(moving).after_exit();
    world.restart_with(MOVED, |options| {
        options.name = moving.to_string();
        options.members.insert(moving.to_string(), vec![url(MOVED)]);
    });
    let client_urls = vec!["http://other-client".to_owned()];
    world.call(MOVED, async move |node| node.announce("moved", client_urls).await).unwrap();
    world.linearize(MOVED).unwrap();
    assert_eq!(world.node(MOVED).revision(), world.node(leader).revision());
    assert_eq!(world.node(leader).leadership().term, term, "there was no election");

    let known = members(&mut world, leader);
    let member = &known.iter().find(|member| member.id == id).unwrap().member;
    assert_eq!((&member.peer_urls, member.name.as_str()), (&vec![url(MOVED)], "moved"));
}
