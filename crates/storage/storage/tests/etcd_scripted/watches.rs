//! Watches on a scripted member: requests, responses, and shared streams.

use futures_util::StreamExt;
use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::{
    Error, Event, KeyRange, Reason, Revision, Storage, WatchRequest, WatchStream, WatchUpdate,
};
use pintle_wire::etcdserverpb as wire;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use pintle_wire::mvccpb;

use super::fake::{Call, Fake, header};
use crate::new_client;

pub(crate) type WatchCall = Call<wire::WatchRequest, wire::WatchResponse>;

/// Watch ID that means all watches of a stream.
const ALL: i64 = -1;

/// The next request, which must create a watch.
pub(crate) async fn create(call: &mut WatchCall) -> wire::WatchCreateRequest {
    match call.request().await.request_union {
        Some(RequestUnion::CreateRequest(create)) => create,
        other => panic!("a watch was to be created, not {other:?}"),
    }
}

/// The next request, which must cancel a watch. Returns its ID.
pub(crate) async fn cancel(call: &mut WatchCall) -> i64 {
    match call.request().await.request_union {
        Some(RequestUnion::CancelRequest(cancel)) => cancel.watch_id,
        other => panic!("a watch was to be cancelled, not {other:?}"),
    }
}

async fn progress_request(call: &mut WatchCall) {
    let request = call.request().await.request_union;
    assert!(matches!(request, Some(RequestUnion::ProgressRequest(_))), "{request:?}");
}

/// Accepts the next create request at `revision`. Returns the watch ID.
pub(crate) async fn accept(call: &mut WatchCall, revision: i64) -> i64 {
    let watch_id = create(call).await.watch_id;
    call.send(created(watch_id, revision)).await;
    watch_id
}

/// Accepts the next stream, and its first watch at `revision`. Returns the watch ID and the stream.
pub(crate) async fn accept_stream(fake: &mut Fake, revision: i64) -> (i64, WatchCall) {
    let mut call = fake.watches.next().await;
    (accept(&mut call, revision).await, call)
}

pub(crate) fn created(watch_id: i64, revision: i64) -> wire::WatchResponse {
    wire::WatchResponse { created: true, ..progress(watch_id, revision) }
}

/// One event per revision, with a value of `bytes` bytes.
pub(crate) fn events(watch_id: i64, revisions: &[i64], bytes: usize) -> wire::WatchResponse {
    let event = |revision: &i64| mvccpb::Event {
        kv: Some(mvccpb::KeyValue {
            key: "/a".into(),
            value: vec![b'x'; bytes].into(),
            mod_revision: *revision,
            ..mvccpb::KeyValue::default()
        }),
        ..mvccpb::Event::default()
    };
    let at = revisions.last().copied().unwrap_or_default();
    wire::WatchResponse { events: revisions.iter().map(event).collect(), ..progress(watch_id, at) }
}

fn fragment(watch_id: i64, revisions: &[i64]) -> wire::WatchResponse {
    wire::WatchResponse { fragment: true, ..events(watch_id, revisions, 1) }
}

fn progress(watch_id: i64, revision: i64) -> wire::WatchResponse {
    wire::WatchResponse { header: header(revision), watch_id, ..wire::WatchResponse::default() }
}

fn cancelled(watch_id: i64, reason: &str, compact_revision: i64) -> wire::WatchResponse {
    let cancel_reason = reason.to_owned();
    wire::WatchResponse { canceled: true, compact_revision, cancel_reason, ..progress(watch_id, 9) }
}

/// Opens a watch on a new stream. The member accepts it at revision 7.
pub(crate) async fn open_stream(
    fake: &mut Fake,
    client: &Etcd,
    request: WatchRequest,
) -> (WatchStream, i64, WatchCall) {
    let (watch, (id, call)) = tokio::join!(client.watch(request), accept_stream(fake, 7));
    (watch.expect("it is accepted"), id, call)
}

/// Opens a further watch on a stream. The member accepts it at revision 7.
pub(crate) async fn open(client: &Etcd, call: &mut WatchCall, request: WatchRequest) -> (WatchStream, i64) {
    let (watch, id) = tokio::join!(client.watch(request), accept(call, 7));
    (watch.expect("it is accepted"), id)
}

/// Opens `count` watches of a client that has two for each stream.
async fn open_in_pairs(
    fake: &mut Fake,
    client: &Etcd,
    count: usize,
) -> (Vec<(WatchStream, i64)>, Vec<WatchCall>) {
    let mut watches = Vec::new();
    let mut calls = Vec::new();
    for index in 0..count {
        if index.is_multiple_of(2) {
            let (watch, id, call) = open_stream(fake, client, everything()).await;
            watches.push((watch, id));
            calls.push(call);
        } else {
            watches.push(open(client, &mut calls[index / 2], everything()).await);
        }
    }
    (watches, calls)
}

pub(crate) fn everything() -> WatchRequest {
    WatchRequest::new(KeyRange::all())
}

/// Revisions of the next events.
pub(crate) async fn revisions(watch: &mut WatchStream) -> Vec<u64> {
    match watch.next().await {
        Some(Ok(WatchUpdate::Events(events))) => events.iter().map(|event| event.revision().get()).collect(),
        other => panic!("events were to come, not {other:?}"),
    }
}

async fn reached(watch: &mut WatchStream) -> u64 {
    match watch.next().await {
        Some(Ok(WatchUpdate::Progress(revision))) => revision.get(),
        other => panic!("progress was to come, not {other:?}"),
    }
}

#[tokio::test]
async fn watch_request_has_all_fields() {
    let mut fake = Fake::start();
    let client = fake.client();
    let member = async {
        let mut call = fake.watches.next().await;
        assert!(call.wants_leader);
        let create = create(&mut call).await;
        call.send(created(create.watch_id, 7)).await;
        (create, call)
    };

    let request = WatchRequest::new(KeyRange::prefix("/a/")).from(Revision::new(5)).with_prev();
    let (watch, (create, _call)) = tokio::join!(client.watch(request), member);

    assert!(watch.is_ok());
    assert_eq!(
        (&create.key[..], &create.range_end[..], create.start_revision),
        (&b"/a/"[..], &b"/a0"[..], 5)
    );
    assert!(!create.fragment && create.prev_kv && create.progress_notify);
}

#[tokio::test]
async fn progress_during_fragments_is_ignored() {
    let mut fake = Fake::start();
    let client = fake.client();
    let (mut watch, id, call) = open_stream(&mut fake, &client, everything()).await;

    call.send(fragment(id, &[8, 9, 10])).await;
    call.send(fragment(id, &[10, 10])).await;
    call.send(progress(ALL, 12)).await;
    call.send(progress(id, 12)).await;
    call.send(events(id, &[10, 11], 1)).await;
    call.send(progress(ALL, 12)).await;

    assert_eq!(revisions(&mut watch).await, [8, 9]);
    assert_eq!(revisions(&mut watch).await, [10, 10, 10, 10, 11]);
    assert_eq!(reached(&mut watch).await, 12);
}

#[tokio::test]
async fn events_include_previous_values() {
    let mut fake = Fake::start();
    let client = fake.client();
    let (mut watch, id, call) = open_stream(&mut fake, &client, everything().with_prev()).await;

    let mut response = events(id, &[8, 9], 3);
    response.events[1].r#type = mvccpb::event::EventType::Delete.into();
    response.events[1].prev_kv = response.events[0].kv.clone();
    call.send(response).await;

    let Some(Ok(WatchUpdate::Events(events))) = watch.next().await else { panic!("no events") };
    assert!(
        matches!(&events[0], Event::Put { kv, prev: None } if kv.bytes().is_ok_and(|bytes| bytes == "xxx"))
    );
    assert!(
        matches!(&events[1], Event::Delete { prev: Some(prev), .. } if prev.mod_revision == Revision::new(8))
    );
}

#[tokio::test]
async fn cancelled_watch_ends_with_the_reason() {
    let denied = "etcdserver: permission denied";
    let compacted = "etcdserver: mvcc: required revision has been compacted";
    let cases = [
        (cancelled(1, compacted, 40), Error::Compacted { revision: Revision::new(40) }),
        (cancelled(1, "", 40), Error::Compacted { revision: Revision::new(40) }),
        (cancelled(1, "etcdserver: no leader", 0), Error::LeaderLost),
        (cancelled(1, denied, 0), Error::NotApplied(pintle_storage::Reason::Denied(denied.into()))),
        (cancelled(1, "", 0), Error::LeaderLost),
    ];
    let mut fake = Fake::start();
    let client = fake.client();

    for (mut response, expected) in cases {
        let (mut watch, id, mut call) = open_stream(&mut fake, &client, everything()).await;
        response.watch_id = id;
        call.send(response).await;
        assert_eq!(watch.next().await, Some(Err(expected)));
        assert_eq!(watch.next().await, None);
        drop(watch);
        call.closed_by_client().await;
    }
}

#[tokio::test]
async fn rejected_watch_does_not_affect_others() {
    let mut fake = Fake::start();
    let client = fake.client();
    let (mut other, other_id, mut call) = open_stream(&mut fake, &client, everything()).await;

    let reject = async {
        create(&mut call).await;
        let rejection = cancelled(ALL, "etcdserver: permission denied", 0);
        call.send(wire::WatchResponse { created: true, ..rejection }).await;
    };
    let (result, ()) = tokio::join!(client.watch(everything()), reject);
    let expected = Error::NotApplied(Reason::Denied("etcdserver: permission denied".into()));
    assert_eq!(result.err(), Some(expected));

    call.send(events(other_id, &[8], 1)).await;
    assert_eq!(revisions(&mut other).await, [8]);
}

#[tokio::test]
async fn watches_share_streams_up_to_the_limit() {
    let mut fake = Fake::start();
    let client = new_client(Options { watches_per_stream: 2, ..fake.options() });
    let (mut watches, mut calls) = open_in_pairs(&mut fake, &client, 5).await;

    for (index, (watch, id)) in watches.iter_mut().enumerate() {
        calls[index / 2].send(events(*id, &[8], 1)).await;
        assert_eq!(revisions(watch).await, [8]);
    }
    assert!(fake.watches.is_empty());

    // The client reuses free capacity of a stream.
    drop(watches.remove(0));
    let first = &mut calls[0];
    cancel(first).await;
    let (again, _) = tokio::join!(client.watch(everything()), accept(first, 7));
    assert!(again.is_ok());
}

#[tokio::test]
async fn dropped_watch_is_cancelled_and_last_one_closes_stream() {
    let mut fake = Fake::start();
    let client = fake.client();
    let (first, first_id, mut call) = open_stream(&mut fake, &client, everything()).await;
    let (second, _) = open(&client, &mut call, everything()).await;

    drop(first);
    assert_eq!(cancel(&mut call).await, first_id);

    drop(second);
    call.closed_by_client().await;
}

#[tokio::test]
async fn progress_request_reaches_all_streams_and_watches() {
    let mut fake = Fake::start();
    let client = new_client(Options { watches_per_stream: 2, ..fake.options() });
    let (mut watches, mut calls) = open_in_pairs(&mut fake, &client, 3).await;

    client.request_progress().await.expect("progress can be requested");
    for call in &mut calls {
        progress_request(call).await;
        call.send(progress(ALL, 9)).await;
    }
    for (watch, _) in &mut watches {
        assert_eq!(reached(watch).await, 9);
    }
}

#[tokio::test]
async fn replaying_watch_ignores_response_to_earlier_progress_request() {
    let mut fake = Fake::start();
    let client = fake.client();
    let (mut older, _, mut call) = open_stream(&mut fake, &client, everything()).await;

    client.request_progress().await.expect("progress can be requested");
    progress_request(&mut call).await;
    let (mut replays, id) = open(&client, &mut call, everything().from(Revision::new(3))).await;

    // Response to the earlier request. The member has not replayed any event yet.
    call.send(progress(ALL, 7)).await;
    assert_eq!(reached(&mut older).await, 7);

    call.send(events(id, &[3, 4], 1)).await;
    client.request_progress().await.expect("progress can be requested");
    progress_request(&mut call).await;
    call.send(progress(ALL, 7)).await;
    assert_eq!(revisions(&mut replays).await, [3, 4]);
    assert_eq!(reached(&mut replays).await, 7);
}

#[tokio::test]
async fn no_progress_is_requested_from_unreliable_versions() {
    let mut fake = Fake::start();
    *fake.script.version.lock() = "3.4.23";
    let client = fake.client();
    let (mut watch, id, mut call) = open_stream(&mut fake, &client, everything()).await;

    client.request_progress().await.expect("a request without watches succeeds");
    call.send(progress(ALL, 9)).await;
    call.send(progress(id, 8)).await;
    assert_eq!(reached(&mut watch).await, 8);

    let (second, _) = tokio::join!(client.watch(everything()), accept(&mut call, 7));
    assert!(second.is_ok(), "and the next request was not for progress");
}
