//! Watch streams that end: errors for readers, and new streams.

use futures_util::StreamExt;
use pintle_storage::etcd::Options;
use pintle_storage::{Error, Reason, Revision, Storage};
use pintle_wire::etcdserverpb as wire;
use tonic::Status;

use super::fake::{Fake, SHORT_TIMEOUT, header, until};
use super::watches::{cancel, create, created, events, everything, open, open_stream, revisions};
use crate::new_client;

#[tokio::test]
async fn watches_end_with_their_stream_and_next_opens_another() {
    let mut fake = Fake::start();
    let client = fake.client();
    let (mut first, first_id, mut call) = open_stream(&mut fake, &client, everything()).await;
    let (mut second, _) = open(&client, &mut call, everything()).await;

    call.send(events(first_id, &[8], 1)).await;
    call.fail(Status::unavailable("etcdserver: no leader")).await;
    assert_eq!(revisions(&mut first).await, [8]);
    for watch in [&mut first, &mut second] {
        assert_eq!(watch.next().await, Some(Err(Error::LeaderLost)));
        assert_eq!(watch.next().await, None);
    }

    let _another = open_stream(&mut fake, &client, everything()).await;
}

#[tokio::test]
async fn watch_can_be_reopened_after_member_restart() {
    let mut fake = Fake::start();
    let address = fake.address();
    let client = fake.client();
    let (mut watch, _, _call) = open_stream(&mut fake, &client, everything()).await;

    drop(fake);
    assert_eq!(watch.next().await, Some(Err(Error::LeaderLost)));

    let mut fake = Fake::start_at(address);
    until(|| client.connected() == 1).await;
    let _another = open_stream(&mut fake, &client, everything()).await;
}

#[tokio::test]
async fn dropping_the_client_ends_its_watches() {
    let mut fake = Fake::start();
    let client = fake.client();
    let (mut watch, _, _call) = open_stream(&mut fake, &client, everything()).await;

    drop(client);
    assert_eq!(watch.next().await, Some(Err(Error::LeaderLost)));
}

#[tokio::test]
async fn watch_request_is_cancelled_after_timeout() {
    let mut fake = Fake::start();
    let client = new_client(Options { call_timeout: SHORT_TIMEOUT, ..fake.options() });
    until(|| client.connected() == 1).await;

    let result = client.watch(everything()).await;
    assert_eq!(result.err(), Some(Error::NotApplied(Reason::TimedOut)));
    fake.watches.next().await.closed_by_client().await;
}

#[tokio::test]
async fn invalid_responses_end_the_stream() {
    let invalid = [
        wire::WatchResponse { watch_id: 1000, created: true, header: header(7), ..Default::default() },
        wire::WatchResponse { watch_id: -1, header: None, ..Default::default() },
    ];
    let mut fake = Fake::start();
    let client = fake.client();

    for response in invalid {
        let (mut watch, _, mut call) = open_stream(&mut fake, &client, everything()).await;
        call.send(response).await;
        assert_eq!(watch.next().await, Some(Err(Error::LeaderLost)));
        call.closed_by_client().await;
    }
}

#[tokio::test]
async fn too_large_revision_ends_only_its_watch() {
    let mut fake = Fake::start();
    let client = new_client(Options { response_bytes: 50_000, ..fake.options() });
    let (mut watch, id, mut call) = open_stream(&mut fake, &client, everything()).await;
    let (mut other, other_id) = open(&client, &mut call, everything()).await;

    call.send(wire::WatchResponse { fragment: true, ..events(id, &[8, 9], 10_000) }).await;
    for _ in 0..2 {
        call.send(wire::WatchResponse { fragment: true, ..events(id, &[9], 30_000) }).await;
    }
    assert_eq!(revisions(&mut watch).await, [8], "events before it are complete");
    assert_eq!(watch.next().await, Some(Err(Error::TooLarge)));
    assert_eq!(cancel(&mut call).await, id);

    call.send(events(other_id, &[8], 1)).await;
    assert_eq!(revisions(&mut other).await, [8]);
}

/// etcd needs very long to split a revision with many small events.
#[tokio::test]
async fn fragments_are_requested_after_too_large_response() {
    let mut fake = Fake::start();
    let client = new_client(Options { response_bytes: 50_000, ..fake.options() });
    for wants_fragments in [false, true] {
        let open = client.watch(everything().from(Revision::new(8)));
        let member = async {
            let mut call = fake.watches.next().await;
            let create = create(&mut call).await;
            assert_eq!(create.fragment, wants_fragments);
            call.send(created(create.watch_id, 7)).await;
            call.send(events(create.watch_id, &[8], 60_000)).await;
            call
        };
        let (watch, _call) = tokio::join!(open, member);
        assert_eq!(watch.expect("it is opened").next().await, Some(Err(Error::LeaderLost)));
    }
}

#[tokio::test]
async fn watch_dropped_before_creation_is_cancelled() {
    let mut fake = Fake::start();
    let client = fake.client();
    let (mut other, other_id, mut call) = open_stream(&mut fake, &client, everything()).await;

    let dropped_id = tokio::select! {
        _ = client.watch(everything()) => panic!("the member does not respond"),
        create = create(&mut call) => create.watch_id,
    };
    assert_eq!(cancel(&mut call).await, dropped_id);

    call.send(created(dropped_id, 7)).await;
    call.send(events(dropped_id, &[8], 1)).await;
    call.send(events(other_id, &[8], 1)).await;
    assert_eq!(revisions(&mut other).await, [8]);
}
