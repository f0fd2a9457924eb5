//! Watches from past revisions, up to a last event.

use super::both::Both;

const LAST: &str = "the-last-one";

async fn history(both: &mut Both) {
    for line in [
        "put a 1",
        "put a 2",
        "put a/b 3",
        "put b 4",
        "del a/b",
        "put c 5",
        "del a --prefix",
        "put a 6",
        "put last x",
    ] {
        both.run(line).await;
    }
    both.run(&format!("put a/last {LAST}")).await;
    both.run(&format!("put zlast {LAST}")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watches_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    history(&mut both).await;
    both.stream("watch a --prefix --rev=1", LAST).await;
    both.stream("watch a --prefix --rev=3 --prev-kv", LAST).await;
    both.stream("watch a zz --rev=1", LAST).await;
    both.stream("watch a b --rev=5", LAST).await;
    both.stream("watch a/last --rev=1", LAST).await;
    both.stream("watch a --prefix --rev=2 --prev-kv -w fields", LAST).await;
    // Base64 of the value.
    both.stream("watch a/last --rev=1 -w json", "dGhlLWxhc3Qtb25l").await;
    both.stream(
        "watch a --prefix --rev=9 -- sh -c echo~$ETCD_WATCH_EVENT_TYPE:$ETCD_WATCH_KEY:$ETCD_WATCH_VALUE",
        LAST,
    )
    .await;
    both.end();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watches_of_compacted_revisions_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    history(&mut both).await;
    both.run("compaction 6").await;
    both.run("watch a --prefix --rev=2").await;
    // At the compacted revision itself, etcd 3.4 omits deletions; etcd 3.6 and pintle return them.
    both.stream("watch a --prefix --rev=7", LAST).await;
    both.end();
}
