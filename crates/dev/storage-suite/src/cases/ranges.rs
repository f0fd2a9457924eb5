//! Reads: which keys, how many, and at which revision.

use crate::Subject;
use crate::steps::{all_keys, delete, everything, get, keys, put, range, range_error, revision, text, value};
use futures_util::TryStreamExt;
use futures_util::future::join_all;
use pintle_storage::key::successor;
use pintle_storage::{Error, KeyRange, KeyValue, Op, RangeRequest, Revision, Storage, Txn};

pub(super) async fn get_returns_revisions_and_version(subject: &dyn Subject) {
    let storage = subject.storage();
    let at = put(&*storage, "/a", "1").await;
    let last = put(&*storage, "/b", "1").await;

    let response = range(&*storage, RangeRequest::new(KeyRange::key("/a"))).await;
    assert_eq!((response.revision, response.count, response.more), (last, 1, false));

    let kv = &response.kvs[0];
    assert_eq!((kv.create_revision, kv.mod_revision, kv.version), (at, at, 1));
    assert_eq!(text(kv.bytes().expect("readable")), "1");
}

pub(super) async fn get_of_missing_key_returns_nothing(subject: &dyn Subject) {
    let storage = subject.storage();
    let at = put(&*storage, "/a", "1").await;
    for missing in ["/", "/a/", "/b"] {
        let response = range(&*storage, RangeRequest::new(KeyRange::key(missing))).await;
        assert_eq!((response.revision, response.count, response.more), (at, 0, false));
        assert!(response.kvs.is_empty());
    }
}

pub(super) async fn keys_are_sorted_by_bytes(subject: &dyn Subject) {
    let storage = subject.storage();
    for key in ["/b", "/a/b", "/a", "/B", "/a-b", "/ab", "/ä"] {
        put(&*storage, key, "1").await;
    }
    assert_eq!(all_keys(&*storage).await, ["/B", "/a", "/a-b", "/a/b", "/ab", "/b", "/ä"]);
}

pub(super) async fn prefix_range_excludes_other_keys(subject: &dyn Subject) {
    let storage = subject.storage();
    for key in ["/a", "/a/", "/a/1", "/a/\u{10ffff}", "/a0", "/ab/1"] {
        put(&*storage, key, "1").await;
    }

    let request = RangeRequest::new(KeyRange::prefix("/a/"));
    assert_eq!(keys(&*storage, request).await, ["/a/", "/a/1", "/a/\u{10ffff}"]);
}

pub(super) async fn range_excludes_its_end(subject: &dyn Subject) {
    let storage = subject.storage();
    fill(&*storage).await;
    assert_eq!(keys(&*storage, RangeRequest::new(KeyRange::between("/b", "/d"))).await, ["/b", "/c"]);
    assert_eq!(keys(&*storage, RangeRequest::new(KeyRange::between("/bb", "/c0"))).await, ["/c"]);
}

pub(super) async fn unbounded_range_includes_last_key(subject: &dyn Subject) {
    let storage = subject.storage();
    fill(&*storage).await;
    assert_eq!(keys(&*storage, RangeRequest::new(KeyRange::starting_at("/d"))).await, ["/d", "/e"]);
    assert_eq!(keys(&*storage, RangeRequest::new(KeyRange::starting_at("/f"))).await, [""; 0]);
    assert_eq!(all_keys(&*storage).await.len(), 5);
}

pub(super) async fn range_with_end_before_start_is_empty(subject: &dyn Subject) {
    let storage = subject.storage();
    fill(&*storage).await;
    for (start, end) in [("/d", "/b"), ("/b", "/b"), ("/b", "")] {
        let response = range(&*storage, RangeRequest::new(KeyRange::between(start, end))).await;
        assert_eq!((response.count, response.kvs.len(), response.more), (0, 0, false), "{start}..{end}");
    }

    let nothing = Txn::new().then(Op::delete_range(KeyRange::between("/d", "")));
    storage.txn(nothing).await.expect("deleting nothing succeeds");
    assert_eq!(all_keys(&*storage).await.len(), 5);
}

pub(super) async fn limit_truncates_and_sets_more(subject: &dyn Subject) {
    let storage = subject.storage();
    fill(&*storage).await;

    let response = range(&*storage, everything().limit(2)).await;
    let found: Vec<_> = response.kvs.iter().map(|kv| text(&kv.key)).collect();
    assert_eq!(found, ["/a", "/b"]);
    assert_eq!((response.more, response.count), (true, 5));
}

pub(super) async fn limit_above_count_returns_all_keys(subject: &dyn Subject) {
    let storage = subject.storage();
    fill(&*storage).await;
    for limit in [0, 5, 6, u64::from(u32::MAX)] {
        let response = range(&*storage, everything().limit(limit)).await;
        assert_eq!((response.kvs.len(), response.more, response.count), (5, false, 5), "limit {limit}");
    }
}

pub(super) async fn pages_at_a_revision_exclude_later_writes(subject: &dyn Subject) {
    let storage = subject.storage();
    fill(&*storage).await;
    let first = range(&*storage, everything().limit(2)).await;
    let at = first.revision;

    put(&*storage, "/bb", "new").await;
    delete(&*storage, "/d").await;
    put(&*storage, "/e", "changed").await;

    let rest = RangeRequest::new(KeyRange::starting_at(successor(&first.kvs[1].key))).at(at);
    let second = range(&*storage, rest.limit(10)).await;
    let found: Vec<_> = second.kvs.iter().map(|kv| text(kv.bytes().expect("readable"))).collect();
    assert_eq!(found, ["c", "d", "e"]);
    assert_eq!((second.more, second.count), (false, 3));
    assert_eq!(second.revision, revision(&*storage).await);
}

pub(super) async fn keys_only_returns_no_values(subject: &dyn Subject) {
    let storage = subject.storage();
    let at = put(&*storage, "/a", "1").await;

    let response = range(&*storage, everything().keys_only()).await;
    let kv = &response.kvs[0];
    assert_eq!((text(&kv.key), kv.mod_revision, kv.version), ("/a".to_owned(), at, 1));
    assert!(kv.bytes().expect("readable").is_empty());
}

pub(super) async fn count_only_returns_no_keys(subject: &dyn Subject) {
    let storage = subject.storage();
    let at = fill(&*storage).await;
    for request in [everything().count_only(), everything().limit(2).count_only()] {
        let response = range(&*storage, request).await;
        assert_eq!((response.count, response.kvs.len(), response.more), (5, 0, false));
        assert_eq!(response.revision, at);
    }
}

pub(super) async fn past_revisions_can_be_read(subject: &dyn Subject) {
    let storage = subject.storage();
    let one = put(&*storage, "/a", "1").await;
    let two = put(&*storage, "/a", "2").await;
    let three = put(&*storage, "/b", "1").await;

    for (at, expected) in [(one, "1"), (two, "2"), (three, "2")] {
        let response = range(&*storage, RangeRequest::new(KeyRange::key("/a")).at(at)).await;
        assert_eq!(text(response.kvs[0].bytes().expect("readable")), expected);
        assert_eq!(response.revision, three, "the response has the current revision");
    }

    assert_eq!(range(&*storage, everything().at(Revision::FIRST)).await.count, 0);
    assert_eq!(range(&*storage, everything().at(two).count_only()).await.count, 1);
}

pub(super) async fn deleted_key_can_be_read_at_past_revision(subject: &dyn Subject) {
    let storage = subject.storage();
    let created = put(&*storage, "/a", "1").await;
    let deleted = delete(&*storage, "/a").await;
    let recreated = put(&*storage, "/a", "2").await;

    for (at, expected) in [(created, 1), (deleted, 0), (recreated, 1)] {
        assert_eq!(range(&*storage, everything().at(at)).await.count, expected, "at {at}");
    }
}

pub(super) async fn read_at_future_revision_is_rejected(subject: &dyn Subject) {
    let storage = subject.storage();
    let at = put(&*storage, "/a", "1").await;

    let error = range_error(&*storage, everything().at(at.next())).await;
    assert_eq!(error, Error::FutureRevision);
    assert_eq!(error.to_string(), "etcdserver: mvcc: required revision is a future revision");
}

pub(super) async fn serializable_read_succeeds(subject: &dyn Subject) {
    let storage = subject.storage();
    let at = fill(&*storage).await;
    let response = range(&*storage, everything().serializable()).await;
    assert!(response.revision <= at);
    assert!(response.kvs.iter().all(|kv| kv.mod_revision <= response.revision));
}

pub(super) async fn value_may_be_empty(subject: &dyn Subject) {
    let storage = subject.storage();
    put(&*storage, "/a", "").await;
    assert_eq!(value(&*storage, "/a").await, "");
    assert_eq!(get(&*storage, "/a").await.expect("it exists").version, 1);
}

pub(super) async fn keys_may_contain_any_bytes(subject: &dyn Subject) {
    let storage = subject.storage();
    let binary_keys: [&[u8]; 5] = [b"\0", b"\0\0", b"a\0b", b"\xff", b"\xff\xff"];
    for key in binary_keys {
        let put = Txn::new().then(Op::put(key, key));
        storage.txn(put).await.expect("a key may contain any bytes");
    }

    let response = range(&*storage, everything()).await;
    let found: Vec<_> = response.kvs.iter().map(|kv| &kv.key[..]).collect();
    assert_eq!(found, binary_keys);
    assert!(response.kvs.iter().all(|kv| kv.bytes() == Ok(&kv.key)));

    let last = range(&*storage, RangeRequest::new(KeyRange::prefix(&b"\xff"[..]))).await;
    assert_eq!(last.count, 2);
}

/// Puts `/a`=a to `/e`=e.
async fn fill(storage: &dyn Storage) -> Revision {
    for name in ["a", "b", "c", "d", "e"] {
        put(storage, &format!("/{name}"), name).await;
    }
    revision(storage).await
}

/// A scan returns all keys of a range at one revision, each once, whatever changes later. Stores without scans pass.
pub(super) async fn scan_returns_each_key_once_at_its_revision(subject: &dyn Subject) {
    let storage = subject.storage();
    for round in 0..3 {
        let keys: Vec<_> = (0..120).map(|key| format!("/a/{key:03}")).collect();
        let value = round.to_string();
        join_all(keys.iter().map(|key| put(&*storage, key, &value))).await;
    }

    delete(&*storage, "/a/007").await;
    let at = put(&*storage, "/a/008", "then").await;
    put(&*storage, "/a/008", "later").await;
    put(&*storage, "/a/new", "later").await;
    put(&*storage, "/b", "elsewhere").await;

    for (key_range, at) in [
        (KeyRange::prefix("/a/"), at),
        (KeyRange::key("/a/008"), at),
        (KeyRange::starting_at("/a/0"), at),
        // No key existed at that revision.
        (KeyRange::prefix("/a/"), Revision::ZERO),
    ] {
        let Some(scan) = storage.scan(key_range.clone(), at).await.expect("it can be read") else { return };
        let parts: Vec<Vec<KeyValue>> = scan.try_collect().await.expect("it can be read");
        let mut scanned = parts.concat();
        scanned.sort_by(|a, b| a.key.cmp(&b.key));
        assert_eq!(scanned, range(&*storage, RangeRequest::new(key_range).at(at)).await.kvs);
    }
}

/// A revision that cannot be read cannot be scanned.
pub(super) async fn scan_rejects_the_same_requests_as_range(subject: &dyn Subject) {
    let storage = subject.storage();
    fill(&*storage).await;
    let last = revision(&*storage).await;
    storage.compact(last).await.expect("it can be compacted");

    for (key, at, expected) in [
        ("/a", Revision::new(last.get() - 1), "compacted"),
        ("/a", last.next(), "future"),
        ("", last, "empty"),
    ] {
        let outcome = match storage.scan(KeyRange::starting_at(key), at).await {
            Ok(None) => return,
            Ok(Some(scan)) => scan.try_collect::<Vec<_>>().await.map(drop),
            Err(error) => Err(error),
        };

        match expected {
            "compacted" => assert!(matches!(outcome, Err(Error::Compacted { .. })), "{outcome:?}"),
            "future" => assert_eq!(outcome, Err(Error::FutureRevision)),
            _ => assert_eq!(outcome, Err(Error::EmptyKey)),
        }
    }
}
