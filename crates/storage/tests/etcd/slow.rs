//! Slow reader whose event queue overflows.

use futures_util::StreamExt;
use pintle_storage::etcd::Options;
use pintle_storage::{KeyRange, Op, Storage, Txn, WatchRequest, WatchUpdate};

use super::server::{Server, version_or_skip};

const WRITES: usize = 1000;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_reader_gets_all_events_without_delaying_others() {
    let Some(_) = version_or_skip() else { return };
    let server = Server::start();
    let client = server.client(Options { watch_buffer_bytes: 10_000, ..server.options() }).await;
    let everything = || WatchRequest::new(KeyRange::all());
    let mut slow = client.watch(everything()).await.expect("it is opened");
    let mut quick = client.watch(everything()).await.expect("it is opened");
    let before = client.revision().await.expect("it is known").get();

    for round in 0..WRITES {
        let write = Txn::new().then(Op::put("/a", vec![b'x'; 1000])).then(Op::put("/b", round.to_string()));
        client.txn(write).await.expect("it is written");
        assert_eq!(next(&mut quick).await, [before + 1 + round as u64; 2], "it comes at once");
    }

    let mut seen = Vec::new();
    while seen.len() < 2 * WRITES {
        let batch = next(&mut slow).await;
        assert_eq!(batch.len() % 2, 0, "revisions are not split");
        seen.extend(batch);
    }
    let expected = (before + 1..).flat_map(|revision| [revision; 2]).take(2 * WRITES);
    assert!(seen.into_iter().eq(expected), "nothing is missed and nothing repeated");
}

/// Revisions of the next events.
async fn next(watch: &mut pintle_storage::WatchStream) -> Vec<u64> {
    loop {
        let update = watch.next().await.expect("the watch has not ended").expect("it does not fail");
        if let WatchUpdate::Events(events) = update {
            return events.iter().map(|event| event.revision().get()).collect();
        }
    }
}
