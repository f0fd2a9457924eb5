//! The alarm CORRUPT takes effect in the order of the log.

use super::members::Members;
use crate::fixtures::put;
use futures_util::future::join_all;
use pintle_raftstore::node::{Alarm, AlarmKind, Node, NodeError};
use pintle_storage::{Error, Reason};

const CORRUPT: NodeError = NodeError::Storage(Error::NotApplied(Reason::Corrupt));

async fn write_until_rejected(node: &Node) {
    loop {
        if let Err(error) = node.put(put("key", "value")).await {
            return assert_eq!(error, CORRUPT);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_write_follows_an_alarm_in_the_log() {
    let members = Members::start(3).await;
    let leader = members.leader().await;
    let follower = members.node((leader + 1) % 3);
    let alarm = Alarm { member: members.id(0), kind: AlarmKind::Corrupt };

    for _ in 0..5 {
        let writers = (0..12).map(|index| write_until_rejected(members.node(index % 3)));
        let (_, raised) = tokio::join!(join_all(writers), follower.raise_alarm(alarm));
        raised.unwrap();
        let store = members.node(leader).store();
        let (alarm_entry, _) = store.membership().unwrap();
        assert_eq!(store.applied(), Some(alarm_entry));

        assert!(follower.disarm(alarm).await.unwrap());
        for index in 0..3 {
            members.node(index).put(put("key", "disarmed")).await.unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_returning_leader_obeys_an_alarm_of_its_predecessor() {
    let members = Members::start(3).await;
    let leader = members.leader().await;
    let first = members.node(leader);
    let second = members.node((leader + 1) % 3);
    first.put(put("key", "before")).await.unwrap();
    second.linearize().await.unwrap();
    first.move_leader(second.identity().member).await.unwrap();

    second.raise_alarm(Alarm { member: members.id(0), kind: AlarmKind::Corrupt }).await.unwrap();
    first.linearize().await.unwrap();
    second.move_leader(first.identity().member).await.unwrap();
    assert_eq!(first.put(put("key", "after")).await, Err(CORRUPT));
}
