//! Reads of a key range in pages.

use futures_util::TryStreamExt;
use pintle_storage::memory::Memory;
use pintle_storage::{KeyRange, Op, RangeRequest, Revision, Storage, Txn, read_pages};

async fn put(storage: &Memory, key: &'static str) -> Revision {
    storage.txn(Txn::new().then(Op::put(key, "value"))).await.expect("the put succeeds").revision
}

#[tokio::test]
async fn pages_keep_the_end_and_the_revision_of_the_request() {
    let storage = Memory::new();
    for key in ["a", "b", "c"] {
        put(&storage, key).await;
    }
    let earlier = put(&storage, "d").await;
    put(&storage, "e").await;

    for (request, expected) in [
        (RangeRequest::new(KeyRange::all()), vec!["ab", "cd", "e"]),
        (RangeRequest::new(KeyRange::all()).at(earlier), vec!["ab", "cd"]),
        (RangeRequest::new(KeyRange::between("a", "d")), vec!["ab", "c"]),
        (RangeRequest::new(KeyRange::key("b")), vec!["b"]),
    ] {
        let mut pages = read_pages(&storage, request.limit(2));
        let mut found = Vec::new();
        while let Some(page) = pages.try_next().await.unwrap() {
            found.push(page.iter().map(|kv| char::from(kv.key[0])).collect::<String>());
        }
        assert_eq!(found, expected);
    }
}
