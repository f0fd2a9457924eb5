//! Paged and incremental lists from cached objects, past revisions, and storage.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use pintle_storage::{KeyRange, Revision, key};
use pintle_watchcache::{
    Config, Delivery, Entry, Error, Filter, Freshness, ListReader, ListRequest, NextPage, ResourceView,
    Start, WatchRequest,
};

use crate::fixture::{Fixture, app_is, config, pod, settle};

/// Names of all objects that a reader returns.
async fn read(mut objects: ListReader) -> Vec<String> {
    let mut names = Vec::new();
    while let Some(entry) = objects.next().await.unwrap() {
        names.push(entry.name().to_owned());
    }
    names
}

fn remaining_range(view: &ResourceView, after: Option<&NextPage>) -> KeyRange {
    let KeyRange::Between { start, end } = view.range(None) else { panic!("a prefix has an end") };
    KeyRange::between(after.map_or(start, |page| key::successor(&page.after)), end)
}

/// All pages of at most `limit` objects, with their `remaining` counts.
async fn pages(
    view: &ResourceView,
    mut freshness: Freshness,
    limit: u64,
    filter: Option<fn(&Entry) -> bool>,
) -> Vec<(Vec<String>, Option<u64>)> {
    let mut pages = Vec::new();
    let mut next: Option<NextPage> = None;
    loop {
        let request = ListRequest::new(remaining_range(view, next.as_ref()), freshness).limit(limit);
        let filter = filter.map(|filter| Arc::new(filter) as Arc<dyn Filter>);
        let objects = view.read_list(&request, filter).await.unwrap();
        freshness = Freshness::Exact(objects.revision());

        let page = objects.page(limit).await.unwrap();
        pages.push((read(page.objects).await, page.next.as_ref().and_then(|next| next.remaining)));
        match page.next {
            Some(more) => next = Some(more),
            None => return pages,
        }
    }
}

fn numbers(numbers: impl IntoIterator<Item = u32>) -> Vec<String> {
    numbers.into_iter().map(|number| format!("p{number:03}")).collect()
}

/// 300 objects of 3 KB, every tenth with the app `rare`.
async fn filled(prefix: &str, config: Config) -> (Fixture, Revision) {
    let fixture = Fixture::with_config(config).await;
    let mut last = Revision::ZERO;
    for number in 0..300 {
        let object = pod(if number % 10 == 0 { "rare" } else { "other" }, &"n".repeat(3000));
        last = fixture.put(&format!("/registry/{prefix}/ns/p{number:03}"), object).await;
    }
    (fixture, last)
}

async fn change_all(fixture: &Fixture, prefix: &str) {
    for number in 0..300 {
        let key = format!("/registry/{prefix}/ns/p{number:03}");
        match number % 2 {
            0 => fixture.delete(&key).await,
            _ => fixture.put(&key, "{}").await,
        };
    }
}

#[tokio::test(start_paused = true)]
async fn pages_contain_every_object_once_from_any_source() {
    let no_past = Config { ring_bytes: 0, checkpoint_bytes: 0, ..config() };
    for (prefix, config, changes) in [
        ("pods", config(), false),
        ("pods", config(), true),
        ("pods", no_past, true),
        ("events", config(), true),
    ] {
        let (fixture, revision) = filled(prefix, config).await;
        let view = fixture.cache.resource(prefix);
        let freshness = if changes { Freshness::Exact(revision) } else { Freshness::Latest };
        if changes {
            change_all(&fixture, prefix).await;
            settle(&view).await;
        }

        let all = pages(&view, freshness, 70, None).await;
        let remaining: Vec<_> = all.iter().map(|(_, remaining)| *remaining).collect();
        assert_eq!(remaining, [Some(230), Some(160), Some(90), Some(20), None], "{prefix} {changes}");
        assert_eq!(all.into_iter().flat_map(|(names, _)| names).collect::<Vec<_>>(), numbers(0..300));

        // Pages are full even if many objects are not selected.
        let rare = |entry: &Entry| app_is("rare")(entry);
        let filtered = pages(&view, freshness, 12, Some(rare)).await;
        assert_eq!(filtered.iter().map(|(names, _)| names.len()).collect::<Vec<_>>(), [12, 12, 6]);
        assert_eq!(filtered.iter().filter_map(|(_, remaining)| *remaining).count(), 0);
        let filtered: Vec<_> = filtered.into_iter().flat_map(|(names, _)| names).collect();
        assert_eq!(filtered, numbers((0..300).step_by(10)), "{prefix} {changes}");

        // One page with more objects than it keeps in memory.
        let [(names, None)] = &pages(&view, freshness, 1000, None).await[..] else { panic!("one page") };
        assert_eq!(*names, numbers(0..300));
    }
}

#[tokio::test(start_paused = true)]
async fn slow_list_reader_gets_all_objects_without_keeping_them_in_memory() {
    let (fixture, revision) = filled("pods", Config { ring_bytes: 0, ..config() }).await;
    let pods = fixture.pods();
    settle(&pods).await;

    let request = ListRequest::new(pods.range(None), Freshness::Latest);
    let mut slow = pods.read_list(&request, None).await.unwrap();
    let mut late = slow.clone();
    let first = slow.next().await.unwrap().unwrap();
    let old = Arc::downgrade(&first);
    drop(first);

    change_all(&fixture, "pods").await;
    settle(&pods).await;
    assert_eq!(slow.revision(), revision);
    assert_eq!(read(slow).await, numbers(1..300));

    // Objects that the slow reader has not reached are not kept for it.
    assert_eq!(old.strong_count(), 1, "it is in the batch of the other reader");

    fixture.storage.compact().await;
    let mut read = 0;
    let error = loop {
        match late.next().await {
            Ok(entry) => read += usize::from(entry.is_some()),
            Err(error) => break error,
        }
    };
    assert!(matches!(error, Error::Expired { .. }), "{error}");
    assert!(read < 100, "{read}");
}

#[tokio::test(start_paused = true)]
async fn page_by_indexed_field_reads_no_other_objects() {
    let fixture = Fixture::new().await;
    for number in 0..300 {
        let object = pod("a", &format!("node-{}", number % 100));
        fixture.put(&format!("/registry/pods/ns/p{number:03}"), object).await;
    }
    let pods = fixture.pods();
    settle(&pods).await;

    let visited = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&visited);
    let filter: Arc<dyn Filter> = Arc::new(move |_: &Entry| counted.fetch_add(1, Ordering::SeqCst) < 300);
    let field = Some(("spec.nodeName".into(), "node-7".into()));
    let request = ListRequest::new(pods.range(None), Freshness::Latest).limit(2).field(field);

    let page = pods.read_list(&request, Some(filter)).await.unwrap().page(2).await.unwrap();
    assert_eq!(visited.load(Ordering::SeqCst), 2);
    assert_eq!(page.next.map(|next| next.after), Some(b"/registry/pods/ns/p107".to_vec()));
    assert_eq!(read(page.objects).await, ["p007", "p107"]);
}

/// Polls until the future is ready. Also returns the largest number of objects that one poll visited.
async fn most_visited_per_poll<T>(
    visited: &AtomicUsize,
    mut poll: impl FnMut(&mut Context<'_>) -> Poll<T>,
) -> (T, usize) {
    let mut most = 0;
    let found = poll_fn(|context| {
        let before = visited.load(Ordering::SeqCst);
        let polled = poll(context);
        most = most.max(visited.load(Ordering::SeqCst) - before);
        polled
    });
    (found.await, most)
}

#[tokio::test(start_paused = true)]
async fn selector_without_matches_yields_to_other_tasks() {
    const COUNT: usize = 2000;
    for prefix in ["pods", "events"] {
        let fixture = Fixture::new().await;
        for number in 0..COUNT {
            fixture.put(&format!("/registry/{prefix}/ns/p{number:04}"), "{}").await;
        }
        let view = fixture.cache.resource(prefix);
        settle(&view).await;

        let visited = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&visited);
        let none = move |_: &Entry| counted.fetch_add(1, Ordering::SeqCst) > 1_000_000;
        let request = ListRequest::new(view.range(None), Freshness::Latest);
        let mut list = view.read_list(&request, Some(Arc::new(none.clone()))).await.unwrap();

        let mut next = std::pin::pin!(list.next());
        let (found, most) = most_visited_per_poll(&visited, |context| next.as_mut().poll(context)).await;
        assert!(found.unwrap().is_none());
        assert!(most <= COUNT / 10, "a list looked at {most} objects at once");

        let request = WatchRequest::new(Start::InitialThenLive(Freshness::Latest)).filter(none);
        let mut watcher = view.watch(request).await.unwrap();
        let (item, most) = most_visited_per_poll(&visited, |context| watcher.poll_next(context)).await;
        assert!(matches!(item, Delivery::InitialEventsEnd(_)), "{item:?}");
        assert!(most <= COUNT / 10, "a watch looked at {most} objects at once");
        assert_eq!(visited.load(Ordering::SeqCst), 2 * COUNT);
    }
}
