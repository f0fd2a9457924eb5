//! Eviction, the shared limit, and the computation of missing values.

use crate::clock::CHANCES;
use crate::{Cache, CacheSize, CacheValue, Caches, Lookup};
use futures_util::FutureExt;
use std::ops::Range;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Barrier, Weak};

type Numbers = Cache<u32, Arc<u32>>;

fn numbers(bytes_max: usize) -> Numbers {
    Cache::new(&Caches::default(), "numbers", bytes_max)
}

/// Reads the keys, and offers the missing ones with one byte each. Returns how many were found.
fn scan(cache: &Numbers, keys: Range<u32>) -> usize {
    let mut found = 0;
    for key in keys {
        match cache.get(&key) {
            Some(_) => found += 1,
            None => cache.offer(key, 1, || Arc::new(key)),
        }
    }
    found
}

#[test]
fn recently_used_values_are_kept() {
    let cache = numbers(1000);
    cache.insert(0, 100, Arc::new(0));
    for key in 1..1000 {
        assert!(cache.get(&0).is_some(), "asked for before key {key}");
        cache.insert(key, 100, Arc::new(key));
        assert!(cache.size().bytes <= 1000);
    }
    assert!(cache.get(&1).is_none());
}

#[test]
fn too_large_value_is_not_kept_and_evicts_nothing() {
    let cache = numbers(1000);
    cache.insert(1, 100, Arc::new(1));
    cache.insert(2, 5000, Arc::new(2));
    cache.offer(3, 5000, || Arc::new(3));

    assert_eq!(cache.size(), CacheSize { entries: 1, bytes: 100 });
    assert!(cache.get(&1).is_some());
}

#[test]
fn value_of_a_key_is_counted_once() {
    let cache = numbers(1000);
    cache.insert(1, 100, Arc::new(1));
    cache.insert(1, 200, Arc::new(2));

    assert_eq!(cache.size(), CacheSize { entries: 1, bytes: 200 });
    assert_eq!(cache.get(&1), Some(Arc::new(2)));
}

#[test]
fn insertion_into_a_full_cache_evicts_only_what_it_needs() {
    for shards in [1, 32] {
        let cache = Numbers::with_shards(&Caches::default(), "numbers", 1000, shards);
        scan(&cache, 0..1000);

        cache.insert(1000, 3, Arc::new(1000));
        assert_eq!(cache.size(), CacheSize { entries: 998, bytes: 1000 });
        assert!(cache.get(&1000).is_some());
    }
}

#[test]
fn scans_of_more_than_fits_keep_the_same_values() {
    let cache = numbers(100);
    scan(&cache, 0..400);
    for _ in 0..10 {
        assert_eq!(scan(&cache, 0..400), 100);
    }
}

#[test]
fn offered_values_replace_those_that_are_no_longer_read() {
    let cache = numbers(100);
    scan(&cache, 0..100);
    for _ in 0..CHANCES {
        scan(&cache, 100..200);
    }
    assert_eq!(scan(&cache, 100..200), 100);
}

#[test]
fn values_that_are_not_read_leave_with_time() {
    let caches = Caches::default();
    let cache = Numbers::new(&caches, "numbers", 1000);
    scan(&cache, 0..1000);
    assert_eq!(scan(&cache, 0..1000), 1000);

    for _ in 0..CHANCES {
        caches.drop_unused();
        assert_eq!(scan(&cache, 0..10), 10);
    }
    assert_eq!(caches.bytes(), 1000);

    caches.drop_unused();
    assert_eq!(cache.size(), CacheSize { entries: 10, bytes: 10 });
}

/// A value that is of use as long as its source exists.
#[derive(Clone)]
struct Derived(Weak<()>);

impl CacheValue for Derived {
    const EXPIRES_UNREAD: bool = false;

    fn is_held(&self) -> bool {
        false
    }

    fn is_obsolete(&self) -> bool {
        self.0.strong_count() == 0
    }
}

#[test]
fn value_that_does_not_expire_stays_until_it_is_obsolete() {
    let caches = Caches::default();
    let cache: Cache<u32, Derived> = Cache::new(&caches, "derived", 1000);
    let source = Arc::new(());
    cache.insert(1, 100, Derived(Arc::downgrade(&source)));

    for _ in 0..100 {
        caches.drop_unused();
    }
    assert_eq!(caches.bytes(), 100);

    drop(source);
    assert!(matches!(cache.lookup(1), crate::Lookup::Claimed(_)));
    caches.drop_unused();
    assert_eq!(caches.bytes(), 0);
}

#[test]
fn largest_caches_give_way_and_no_insertion_exceeds_the_limit() {
    let caches = Caches::default();
    caches.set_limit(50);
    let all = [10, 1000, 1000].map(|bytes_max| Numbers::new(&caches, "numbers", bytes_max));

    for cache in &all {
        for key in 0..2000 {
            cache.insert(key, 1, Arc::new(key));
            assert!(caches.bytes() <= 50);
        }
    }
    assert_eq!(all.each_ref().map(|cache| cache.size().bytes), [10, 20, 20]);

    caches.set_limit(24);
    assert_eq!(all.each_ref().map(|cache| cache.size().bytes), [8, 8, 8]);

    drop(all);
    assert_eq!(caches.bytes(), 0);
    assert_eq!(caches.sizes(), [("numbers", CacheSize::default())]);
}

#[test]
fn held_value_is_counted_and_shared_until_its_last_holder_drops_it() {
    let caches = Caches::default();
    let cache = Numbers::new(&caches, "numbers", usize::MAX);
    let held = [1, 2, 3].map(|key| cache.get_or_compute_blocking(key, || (Arc::new(key), 100)));
    cache.insert(4, 100, Arc::new(4));

    caches.set_limit(0);
    for _ in 0..2 * CHANCES {
        caches.drop_unused();
    }
    assert_eq!(caches.bytes(), 300);
    assert!(Arc::ptr_eq(&cache.get(&1).unwrap(), &held[0]));

    drop(held);
    caches.set_limit(0);
    assert_eq!(caches.bytes(), 100, "the last value stays");
}

#[test]
fn one_thread_computes_a_value_for_all() {
    const THREADS: usize = 8;
    let cache = numbers(1000);
    let computed = AtomicUsize::new(0);
    let start = Barrier::new(THREADS);
    let compute = || {
        computed.fetch_add(1, Ordering::Relaxed);
        std::thread::sleep(std::time::Duration::from_millis(50));
        (Arc::new(7), 1)
    };

    std::thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                start.wait();
                assert_eq!(*cache.get_or_compute_blocking(1, compute), 7);
            });
        }
    });
    assert_eq!(computed.load(Ordering::Relaxed), 1);
}

#[test]
fn waiter_takes_over_when_the_computing_request_goes_away() {
    let cache = numbers(1000);
    let mut first = Box::pin(cache.get_or_compute(1, std::future::pending()));
    let mut second = pin!(cache.get_or_compute(1, async { (Arc::new(2), 1) }));
    assert_eq!(first.as_mut().now_or_never(), None);
    assert_eq!(second.as_mut().now_or_never(), None);

    drop(first);
    assert_eq!(second.now_or_never(), Some(Arc::new(2)));
}

#[test]
fn error_reaches_the_waiters_and_is_not_kept() {
    let cache: Cache<u32, Arc<u32>, &str> = Cache::new(&Caches::default(), "numbers", 1000);
    let Lookup::Claimed(claim) = cache.lookup(1) else { panic!("the cache is empty") };
    let Lookup::Pending(pending) = cache.lookup(1) else { panic!("the key is claimed") };

    claim.fail("down");
    assert_eq!(pending.outcome().now_or_never(), Some(Some(Err("down"))));
    assert!(matches!(cache.lookup(1), Lookup::Claimed(_)));
}
