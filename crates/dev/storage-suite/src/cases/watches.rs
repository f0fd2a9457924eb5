//! Watches that start at the current revision.

use crate::Subject;
use crate::steps::{delete, put, put_op, revision, text, txn};
use crate::test_watch::{TestWatch, lines};
use pintle_storage::{Compare, Error, Event, KeyRange, KeyValue, Op, Revision, Txn, WatchRequest};

pub(super) async fn watch_delivers_puts_and_deletes(subject: &dyn Subject) {
    let storage = subject.storage();
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;

    let one = put(&*storage, "/a", "1").await;
    let two = put(&*storage, "/a", "2").await;
    let three = delete(&*storage, "/a").await;

    let expected = [format!("put /a=1 @{one}"), format!("put /a=2 @{two}"), format!("delete /a @{three}")];
    assert_eq!(lines(&watch.events(3).await), expected);
}

pub(super) async fn watch_without_revision_delivers_no_past_events(subject: &dyn Subject) {
    let storage = subject.storage();
    put(&*storage, "/a", "1").await;
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;
    let at = put(&*storage, "/a", "2").await;
    assert_eq!(lines(&watch.all_events(&*storage).await), [format!("put /a=2 @{at}")]);
}

pub(super) async fn watch_of_a_key_excludes_other_keys(subject: &dyn Subject) {
    let seen = put_keys_seen_by(subject, KeyRange::key("/a/b")).await;
    assert_eq!(seen, ["/a/b"]);
}

pub(super) async fn watch_of_a_prefix_excludes_other_keys(subject: &dyn Subject) {
    let seen = put_keys_seen_by(subject, KeyRange::prefix("/a/")).await;
    assert_eq!(seen, ["/a/", "/a/b", "/a/c"]);
}

pub(super) async fn watch_of_unbounded_range(subject: &dyn Subject) {
    let seen = put_keys_seen_by(subject, KeyRange::starting_at("/a/c")).await;
    assert_eq!(seen, ["/a/c", "/a0", "/b"]);
}

pub(super) async fn events_have_revisions_and_versions(subject: &dyn Subject) {
    let storage = subject.storage();
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;

    let created = put(&*storage, "/a", "1").await;
    let modified = put(&*storage, "/a", "2").await;

    let events = watch.events(2).await;
    assert_eq!(revisions_and_version(put_kv(&events[0])), (created, created, 1));
    assert_eq!(revisions_and_version(put_kv(&events[1])), (created, modified, 2));
}

pub(super) async fn events_have_previous_values(subject: &dyn Subject) {
    let storage = subject.storage();
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all()).with_prev()).await;

    let created = put(&*storage, "/a", "1").await;
    let modified = put(&*storage, "/a", "2").await;
    delete(&*storage, "/a").await;
    put(&*storage, "/a", "3").await;

    let events = watch.events(4).await;
    assert_eq!(events[0].prev(), None);
    assert_eq!(events[1].prev(), Some(put_kv(&events[0])));
    assert_eq!(revisions_and_version(put_kv(&events[0])), (created, created, 1));
    assert_eq!(events[2].prev(), Some(put_kv(&events[1])));
    assert_eq!(revisions_and_version(put_kv(&events[1])), (created, modified, 2));
    assert_eq!(events[3].prev(), None);
}

pub(super) async fn previous_values_are_only_sent_on_request(subject: &dyn Subject) {
    let storage = subject.storage();
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;

    put(&*storage, "/a", "1").await;
    put(&*storage, "/a", "2").await;
    delete(&*storage, "/a").await;

    assert!(watch.events(3).await.iter().all(|event| event.prev().is_none()));
}

pub(super) async fn events_of_a_txn_arrive_together_in_order(subject: &dyn Subject) {
    let storage = subject.storage();
    put(&*storage, "/c", "1").await;
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;

    let write = Txn::new().then(put_op("/z", "1")).then(Op::delete("/c")).then(put_op("/a", "1"));
    let at = txn(&*storage, write).await.revision;

    let expected = [format!("put /z=1 @{at}"), format!("delete /c @{at}"), format!("put /a=1 @{at}")];
    assert_eq!(lines(&watch.batch().await), expected);
}

pub(super) async fn events_of_a_range_delete_are_sorted(subject: &dyn Subject) {
    let storage = subject.storage();
    for key in ["/c", "/a", "/b"] {
        put(&*storage, key, "1").await;
    }

    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;
    let at = txn(&*storage, Txn::new().then(Op::delete_range(KeyRange::prefix("/")))).await.revision;

    let expected = [format!("delete /a @{at}"), format!("delete /b @{at}"), format!("delete /c @{at}")];
    assert_eq!(lines(&watch.batch().await), expected);
}

pub(super) async fn failed_txn_sends_no_events(subject: &dyn Subject) {
    let storage = subject.storage();
    put(&*storage, "/a", "1").await;
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;

    txn(&*storage, Txn::new().when(Compare::absent("/a")).then(put_op("/a", "2"))).await;
    delete(&*storage, "/b").await;

    assert_eq!(lines(&watch.all_events(&*storage).await), [""; 0]);
}

pub(super) async fn concurrent_watches_each_get_all_events(subject: &dyn Subject) {
    let storage = subject.storage();
    let mut all = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;
    let mut again = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;
    let mut one = TestWatch::open(&*storage, WatchRequest::new(KeyRange::key("/b"))).await;

    put(&*storage, "/a", "1").await;
    put(&*storage, "/b", "1").await;

    let events = all.events(2).await;
    assert_eq!(again.events(2).await, events);
    assert_eq!(one.events(1).await, events[1..]);
}

pub(super) async fn dropping_a_watch_does_not_affect_others(subject: &dyn Subject) {
    let storage = subject.storage();
    let mut kept = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;
    let mut dropped = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;

    put(&*storage, "/a", "1").await;
    dropped.events(1).await;
    drop(dropped);

    put(&*storage, "/a", "2").await;
    kept.events(2).await;
    assert_eq!(kept.all_events(&*storage).await, []);
}

pub(super) async fn watch_of_empty_key_is_rejected(subject: &dyn Subject) {
    let storage = subject.storage();
    let result = storage.watch(WatchRequest::new(KeyRange::key(""))).await;
    assert_eq!(result.err(), Some(Error::EmptyKey));
}

/// The keys whose puts a watch of `range` sees, of six that are put.
async fn put_keys_seen_by(subject: &dyn Subject, range: KeyRange) -> Vec<String> {
    let storage = subject.storage();
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(range)).await;
    for key in ["/a", "/a/", "/a/b", "/a/c", "/a0", "/b"] {
        put(&*storage, key, "1").await;
    }

    let events = watch.all_events(&*storage).await;
    assert!(events.iter().all(|event| event.revision() <= Revision::new(7)));
    assert_eq!(revision(&*storage).await, Revision::new(7));
    events.iter().map(|event| text(event.key())).collect()
}

fn put_kv(event: &Event) -> &KeyValue {
    match event {
        Event::Put { kv, .. } => kv,
        Event::Delete { .. } => panic!("a put is expected, not {event:?}"),
    }
}

fn revisions_and_version(kv: &KeyValue) -> (Revision, Revision, u64) {
    (kv.create_revision, kv.mod_revision, kv.version)
}
