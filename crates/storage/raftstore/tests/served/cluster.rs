//! A client that has the endpoints of all members.

use super::members::Members;
use crate::fixtures::get_all;
use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::{Op, Storage, Txn};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_continue_while_any_one_member_is_down() {
    let mut members = Members::start(3).await;
    let storage = Etcd::new(Options::new(members.client_urls())).unwrap();
    let mut expected = Vec::new();

    for round in 0..3 {
        let leaving = if round == 0 { members.leader().await } else { round };
        members.stop(leaving).await;
        members.leader().await;

        for number in 0..10 {
            let key = format!("{round}-{number}");
            storage.txn(Txn::new().then(Op::put(key.clone(), "value"))).await.unwrap();
            expected.push(key);
        }

        members.restart(leaving).await;
        members.leader().await;
        let found = members.node(leaving).range(&get_all()).await.unwrap();
        let keys: Vec<_> = found.kvs.iter().map(|kv| String::from_utf8(kv.key.to_vec()).unwrap()).collect();
        expected.sort();
        assert_eq!(keys, expected, "round {round}");
    }
}
