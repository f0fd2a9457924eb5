//! Watches that start at an older revision: replay, the change from replay to new events, and slow readers.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use tokio::task::JoinSet;

use crate::Subject;
use crate::steps::{delete, put, put_op, revision, txn};
use crate::test_watch::{TestWatch, lines};
use pintle_storage::{KeyRange, Op, Revision, Storage, Txn, WatchRequest};

pub(super) async fn watch_from_past_revision_replays_events(subject: &dyn Subject) {
    let storage = subject.storage();
    put(&*storage, "/a", "1").await;
    let two = put(&*storage, "/b", "2").await;
    let three = delete(&*storage, "/a").await;

    let mut watch = TestWatch::all_from(&*storage, two).await;
    let expected = [format!("put /b=2 @{two}"), format!("delete /a @{three}")];
    assert_eq!(lines(&watch.all_events(&*storage).await), expected);
}

pub(super) async fn replay_excludes_other_keys(subject: &dyn Subject) {
    let storage = subject.storage();
    let first = put(&*storage, "/a", "1").await;
    let second = put(&*storage, "/b", "1").await;
    put(&*storage, "/c", "1").await;

    let request = WatchRequest::new(KeyRange::key("/b")).from(first);
    let mut watch = TestWatch::open(&*storage, request).await;
    assert_eq!(lines(&watch.all_events(&*storage).await), [format!("put /b=1 @{second}")]);
}

pub(super) async fn replay_includes_previous_values(subject: &dyn Subject) {
    let storage = subject.storage();
    let first = put(&*storage, "/a", "1").await;
    let second = put(&*storage, "/a", "2").await;
    delete(&*storage, "/a").await;

    let request = WatchRequest::new(KeyRange::all()).from(first).with_prev();
    let events = TestWatch::open(&*storage, request).await.events(3).await;
    let prevs: Vec<_> = events.iter().map(|event| event.prev().map(|prev| prev.mod_revision)).collect();
    assert_eq!(prevs, [None, Some(first), Some(second)]);
}

pub(super) async fn replay_continues_with_new_events(subject: &dyn Subject) {
    let storage = subject.storage();
    let first = put(&*storage, "/a", "1").await;
    let mut watch = TestWatch::all_from(&*storage, first).await;

    let second = put(&*storage, "/a", "2").await;
    let expected = [format!("put /a=1 @{first}"), format!("put /a=2 @{second}")];
    assert_eq!(lines(&watch.events(2).await), expected);

    let third = put(&*storage, "/a", "3").await;
    assert_eq!(lines(&watch.events(1).await), [format!("put /a=3 @{third}")]);
}

pub(super) async fn watch_from_future_revision_skips_earlier_events(subject: &dyn Subject) {
    let storage = subject.storage();
    let now = put(&*storage, "/a", "1").await;
    let mut watch = TestWatch::all_from(&*storage, now.next().next()).await;

    put(&*storage, "/a", "early").await;
    let at = put(&*storage, "/a", "in time").await;
    assert_eq!(lines(&watch.events(1).await), [format!("put /a=in time @{at}")]);
}

pub(super) async fn watch_resumes_after_last_revision(subject: &dyn Subject) {
    let storage = subject.storage();
    let first = put(&*storage, "/a", "1").await;
    let first_batch = TestWatch::all_from(&*storage, first).await.batch().await;
    let reached = first_batch.last().expect("a batch is not empty").revision();
    assert_eq!(reached, first);

    let second = put(&*storage, "/a", "2").await;
    let mut resumed = TestWatch::all_from(&*storage, reached.next()).await;
    assert_eq!(lines(&resumed.all_events(&*storage).await), [format!("put /a=2 @{second}")]);
}

pub(super) async fn slow_reader_gets_all_events(subject: &dyn Subject) {
    // More revisions than any store queues for a watch or delivers in one batch: at most 1024.
    let writes = if subject.uses_short_form() { 1200 } else { 3000 };
    let writers = if subject.uses_short_form() { 40 } else { 1 };

    let storage = subject.storage();
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::key("/a"))).await;
    let start = revision(&*storage).await;

    for round in 0..writes / writers {
        let value = round.to_string();
        join_all((0..writers).map(|_| put(&*storage, "/a", &value))).await;
    }

    let events = watch.events(writes).await;
    let expected = (1..).map(|step| Revision::new(start.get() + step));
    assert!(events.iter().map(pintle_storage::Event::revision).eq(expected.take(writes)));
}

pub(super) async fn large_revisions_are_delivered_completely(subject: &dyn Subject) {
    let storage = subject.storage();
    let start = revision(&*storage).await;
    for round in 0..30 {
        let mut write = Txn::new();
        for number in 0..100 {
            write = write.then(put_op(&format!("/{round}/{number:03}"), "1"));
        }
        txn(&*storage, write).await;
    }
    txn(&*storage, Txn::new().then(Op::delete_range(KeyRange::all()))).await;

    let mut watch = TestWatch::all_from(&*storage, start.next()).await;
    let mut sizes = BTreeMap::new();
    for event in watch.all_events(&*storage).await {
        *sizes.entry(event.revision()).or_insert(0) += 1;
    }

    let sizes: Vec<_> = sizes.into_values().collect();
    let expected: Vec<_> = std::iter::repeat_n(100, 30).chain([3000]).collect();
    assert_eq!(sizes, expected);
}

pub(super) async fn no_event_is_lost_or_repeated_during_writes(subject: &dyn Subject) {
    const WRITERS: usize = 8;
    const WRITES: usize = 50;

    let storage = subject.storage();
    let start = revision(&*storage).await;
    let mut writers = JoinSet::new();
    for writer in 0..WRITERS {
        let storage = subject.storage();
        writers.spawn(async move { write_many(&*storage, writer, WRITES).await });
    }

    let mut readers = JoinSet::new();
    for _ in 0..4 {
        let storage = subject.storage();
        let from = revision(&*storage).await.next();
        readers.spawn(async move {
            let mut watch = TestWatch::all_from(&*storage, from).await;
            let remaining = start.get() + (WRITERS * WRITES) as u64 + 1 - from.get();
            (from, watch.events(usize::try_from(remaining).expect("it is small")).await)
        });
        tokio::task::yield_now().await;
    }

    writers.join_all().await;
    for (from, events) in readers.join_all().await {
        let revisions = events.iter().map(|event| event.revision().get());
        assert!(revisions.eq(from.get()..from.get() + events.len() as u64), "one event for each revision");
    }
}

async fn write_many(storage: &dyn Storage, writer: usize, count: usize) {
    for number in 0..count {
        put(storage, &format!("/{writer}"), &number.to_string()).await;
        tokio::task::yield_now().await;
    }
}
