//! Progress notifications, which tell a watch without events up to which revision there are none.

use crate::Subject;
use crate::steps::{put, revision};
use crate::test_watch::{TestWatch, lines};
use pintle_storage::{KeyRange, WatchRequest};

pub(super) async fn idle_watch_gets_progress(subject: &dyn Subject) {
    let storage = subject.storage();
    let at = put(&*storage, "/a", "1").await;
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;
    assert_eq!(watch.all_events_and_progress(&*storage).await, (vec![], at));
}

pub(super) async fn progress_arrives_after_all_events(subject: &dyn Subject) {
    let storage = subject.storage();
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;
    let rounds = if subject.uses_short_form() { 8 } else { 20 };

    for round in 0..rounds {
        for number in 0..round {
            put(&*storage, "/a", &number.to_string()).await;
        }

        let (events, reached) = watch.all_events_and_progress(&*storage).await;
        assert_eq!(events.len(), round);
        assert_eq!(reached, revision(&*storage).await);
    }
}

pub(super) async fn progress_includes_revisions_of_other_keys(subject: &dyn Subject) {
    let storage = subject.storage();
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::key("/a"))).await;
    let watched = put(&*storage, "/a", "1").await;
    let other = put(&*storage, "/b", "1").await;

    let (events, reached) = watch.all_events_and_progress(&*storage).await;
    assert_eq!(lines(&events), [format!("put /a=1 @{watched}")]);
    assert_eq!(reached, other);
}

pub(super) async fn all_watches_get_progress(subject: &dyn Subject) {
    let storage = subject.storage();
    let first = put(&*storage, "/a", "1").await;
    let mut replaying = TestWatch::all_from(&*storage, first).await;
    let mut idle = TestWatch::open(&*storage, WatchRequest::new(KeyRange::key("/b"))).await;
    let at = put(&*storage, "/a", "2").await;

    let (events, reached) = replaying.all_events_and_progress(&*storage).await;
    assert_eq!((events.len(), reached), (2, at));
    assert_eq!(idle.all_events_and_progress(&*storage).await, (vec![], at));
}

pub(super) async fn progress_can_be_requested_repeatedly(subject: &dyn Subject) {
    let storage = subject.storage();
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::key("/a"))).await;
    for _ in 0..3 {
        let at = put(&*storage, "/b", "1").await;
        assert_eq!(watch.all_events_and_progress(&*storage).await, (vec![], at));
        assert_eq!(watch.all_events_and_progress(&*storage).await, (vec![], at));
    }
}
