//! Slow readers: limited queues, no effect on other watches, no lost events.

use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::{Error, Revision, Storage, WatchStream, WatchUpdate};

use futures_util::StreamExt;
use pintle_wire::etcdserverpb as wire;

use super::fake::Fake;
use super::watches::{
    WatchCall, accept, cancel, create, created, events, everything, open, open_stream, revisions,
};
use crate::new_client;

const QUEUE: usize = 10_000;

/// A member, a client with small event queues, and its first watch with the ID and the stream.
async fn with_small_queues() -> (Fake, Etcd, WatchStream, i64, WatchCall) {
    let mut fake = Fake::start();
    let client = new_client(Options { watch_buffer_bytes: QUEUE, ..fake.options() });
    let (watch, id, call) = open_stream(&mut fake, &client, everything()).await;
    (fake, client, watch, id, call)
}

/// Sends events of 1 KB, one revision each, until the client cancels the watch.
async fn flood(call: &mut WatchCall, id: i64) {
    for revision in 8..108 {
        call.send(events(id, &[revision], 1000)).await;
    }
    assert_eq!(cancel(call).await, id);
}

#[tokio::test]
async fn full_queue_pauses_only_its_watch_which_resumes_without_loss() {
    let (_fake, client, mut slow, slow_id, mut call) = with_small_queues().await;
    let (mut quick, quick_id) = open(&client, &mut call, everything()).await;

    flood(&mut call, slow_id).await;
    call.send(events(quick_id, &[8], 1)).await;
    assert_eq!(revisions(&mut quick).await, [8]);

    // The queue holds events up to its limit. The client requests the rest when the queue is empty.
    let mut seen = Vec::new();
    let read = async {
        while seen.len() < 100 {
            seen.extend(revisions(&mut slow).await);
        }
    };
    let replay = async {
        let again = create(&mut call).await;
        assert!(again.watch_id != slow_id);
        let from = again.start_revision;
        assert!((9..30).contains(&from), "the queue is bounded: {from}");
        call.send(created(again.watch_id, 107)).await;

        // Late events for the old watch ID are ignored.
        call.send(events(slow_id, &[107], 1)).await;
        let rest: Vec<_> = (from..108).collect();
        call.send(events(again.watch_id, &rest, 1)).await;
    };

    tokio::join!(read, replay);
    assert!(seen.into_iter().eq(8..108), "nothing is missed and nothing repeated");
}

#[tokio::test]
async fn paused_watch_ends_when_compacted() {
    let (_fake, _client, mut slow, id, mut call) = with_small_queues().await;
    flood(&mut call, id).await;

    let read = async {
        loop {
            match slow.next().await {
                Some(Ok(_)) => {}
                end => return end,
            }
        }
    };
    let compact = async {
        let watch_id = accept(&mut call, 107).await;
        let cancelled = wire::WatchResponse { watch_id, canceled: true, ..Default::default() };
        call.send(wire::WatchResponse { compact_revision: 100, ..cancelled }).await;
    };

    let (end, ()) = tokio::join!(read, compact);
    assert_eq!(end, Some(Err(Error::Compacted { revision: Revision::new(100) })));
}

#[tokio::test]
async fn paused_watch_delivers_queued_events_before_stream_end() {
    let (fake, _client, mut slow, id, mut call) = with_small_queues().await;
    flood(&mut call, id).await;
    drop(fake);

    let mut expected = 8;
    loop {
        match slow.next().await {
            Some(Ok(WatchUpdate::Events(events))) => {
                assert!(events.iter().all(|event| event.revision() == Revision::new(expected)));
                expected += 1;
            }
            end => {
                assert_eq!(end, Some(Err(Error::LeaderLost)));
                break;
            }
        }
    }
    assert!(expected > 8);
}

#[tokio::test]
async fn dropped_paused_watch_sends_no_request() {
    let (_fake, client, slow, id, mut call) = with_small_queues().await;
    let _other = open(&client, &mut call, everything()).await;

    flood(&mut call, id).await;
    drop(slow);

    let (next, _) = tokio::join!(client.watch(everything()), accept(&mut call, 107));
    assert!(next.is_ok(), "the next request was for the next watch");
}
