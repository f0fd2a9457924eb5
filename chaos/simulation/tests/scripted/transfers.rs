//! A leader hands its leadership to another member, or finds none that can take it.

use pintle_raftstore::node::NodeError;
use pintle_raftstore::raft::{PeerError, Rejection};
use pintle_simulation::World;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{PutRequest, RequestOp, TxnRequest};
use pintle_wire::pintle::command::{Command, command};
use pintle_wire::pintle::peer::ProposeRequest;
use prost::Message;

#[test]
fn leadership_can_be_transferred() {
    let mut world = World::new().members(3).start();
    let (leader, [next, third]) = world.roles();
    // A member refuses the leadership while it lacks entries.
    world.put(leader, "before", "v").unwrap();
    world.linearize(next).unwrap();

    world.move_leader(third, next).unwrap();

    assert_eq!(world.leader(), next);
    world.put(leader, "after", "v").unwrap();
}

#[test]
fn a_new_leader_reports_itself_before_its_followers_respond() {
    let mut world = World::new().members(3).start();
    let (old, [next, _]) = world.roles();
    world.put(old, "key", "before").unwrap();

    let first_report = world.begin(next, async move |node| {
        let mut seen = node.leadership();
        while !seen.is_leader {
            seen = node.leadership_after(seen).await.unwrap();
        }
        node.reported_leader()
    });
    world.move_leader(old, next).unwrap();

    assert_eq!(world.finish(first_report), Some(world.id(next)));
}

#[test]
fn the_last_member_offers_its_leadership_to_nobody() {
    let mut world = World::new().members(3).start();
    let (leader, followers) = world.roles::<2>();
    world.put(leader, "key", "before").unwrap();
    let before = world.node(leader).leadership();

    // The followers are gone. If they were only cut off from the leader, they would elect one of their own.
    for follower in followers {
        world.kill(follower);
    }
    world.call(leader, async move |node| node.resign().await);
    for follower in followers {
        world.restart(follower);
    }

    // A leader that has begun a transfer accepts no more writes in its term.
    world.put(leader, "key", "after").unwrap();
    assert_eq!(world.node(leader).leadership(), before);
}

#[test]
fn a_leader_begins_no_transfer_to_a_member_that_does_not_respond() {
    let mut world = World::new().members(3).start();
    let (leader, [dead, _]) = world.roles();
    world.put(leader, "key", "before").unwrap();
    world.linearize(dead).unwrap();
    let before = world.node(leader).leadership();

    // It has all entries, and has acknowledged a recent heartbeat.
    world.isolate(dead);
    assert_eq!(world.move_leader(leader, dead), Err(NodeError::BadLeaderTransferee));

    world.put(leader, "key", "after").unwrap();
    assert_eq!(world.node(leader).leadership(), before);
}

#[test]
fn a_leader_campaigns_after_a_transfer_that_nobody_else_can_end() {
    let mut world = World::new().members(3).start();
    let (leader, [successor, third]) = world.roles();
    world.put(leader, "key", "before").unwrap();

    // The successor responds, but its own requests for votes reach nobody.
    world.isolate(third);
    world.refuse_calls(successor, leader);
    world.move_leader(leader, successor).unwrap_err();

    world.retry(|world| world.put(leader, "key", "after"));
}

#[test]
fn a_leader_that_has_resigned_and_stopped_lets_forwarded_writes_be_repeated() {
    let mut world = World::new().members(3).start();
    let former = world.leader();
    world.call(former, async move |node| node.resign().await);
    assert!(!world.node(former).leadership().is_leader);

    let put = Request::RequestPut(PutRequest { key: "key".into(), ..PutRequest::default() });
    let txn = TxnRequest { success: vec![RequestOp { request: Some(put) }], ..TxnRequest::default() };
    let command =
        Command { command: Some(command::Command::Txn(txn)), ..Command::default() }.encode_to_vec().into();
    world.ignore_failure(former);
    let proposed = world.call(former, async move |node| {
        node.stop().await;
        node.propose_for_peer(ProposeRequest { command }).await
    });

    assert!(matches!(proposed, Err(PeerError::Rejected(Rejection::NotLeader(_)))), "{proposed:?}");
}
