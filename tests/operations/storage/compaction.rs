//! Automatic compaction with etcd's flags.

use crate::support::put;
use pintle_storage::{Error, KeyRange, RangeRequest, Revision, Storage};
use pintle_testkit::eventually;
use pintle_tests::Directory;
use pintle_tests::member::Plan;
use std::time::Duration;

/// Time limit for the compaction of history that is older than a second.
const COMPACTED_MAX: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn history_older_than_the_retention_is_compacted() {
    let directory = Directory::new();
    let plan = Plan::new(1, "compaction");
    let _member = plan.start_with(0, &directory.path().join("data"), &["--auto-compaction-retention=1s"]);
    plan.healthy().await;

    let storage = plan.storage();
    let mut last = Revision::new(0);
    for number in 0..10_u8 {
        last = storage.txn(put("key", vec![number])).await.unwrap().revision;
    }

    let mut request = RangeRequest::new(KeyRange::all());
    request.revision = Some(Revision::new(last.get() - 1));
    eventually!(
        within = COMPACTED_MAX,
        matches!(storage.range(request.clone()).await, Err(Error::Compacted { .. }))
    )
    .await;

    request.revision = None;
    assert_eq!(storage.range(request).await.unwrap().kvs.len(), 1, "the last revision stays");
}
