//! When a stop returns, the member no longer uses its files, even if clones of its handle still exist.

use crate::fixtures::{TIMEOUT, count_keys, get_all, in_process_options, put};
use crate::{contents_below, files_below};
use pintle_raftstore::node::{DataDirError, Node, StartError};
use pintle_raftstore::peers::InProcessTransport;
use pintle_raftstore::state_machine::ApplyError;
use pintle_raftstore::store::{ReadError, Store};
use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use tempfile::TempDir;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::Instant;

const KEYS: usize = 20;

async fn start(directory: &Path) -> Result<Node, StartError> {
    Node::start(in_process_options(directory, 0, 1), &InProcessTransport::default()).await
}

/// A member that has written [`KEYS`] keys.
async fn written(directory: &Path) -> Node {
    let node = start(directory).await.unwrap();
    for number in 0..KEYS {
        node.put(put(&format!("key-{number}"), vec![number as u8; 4000])).await.unwrap();
    }
    node
}

/// Repeats blocking work on a thread until it fails, at the latest when the store has stopped. Returns after the first round.
async fn repeat<E: Send + 'static>(node: &Node, work: fn(&Store) -> Result<(), E>) -> JoinHandle<E> {
    let store = Arc::clone(node.store());
    let (report, has_worked) = oneshot::channel();
    let repeating = tokio::task::spawn_blocking(move || {
        report.send(work(&store).is_ok()).unwrap();
        let deadline = Instant::now() + TIMEOUT;
        loop {
            assert!(Instant::now() < deadline, "the work goes on");
            if let Err(error) = work(&store) {
                return error;
            }
        }
    });
    assert!(has_worked.await.unwrap());
    repeating
}

#[tokio::test(flavor = "multi_thread")]
async fn another_member_starts_at_once_and_the_old_handle_changes_nothing() {
    let directory = TempDir::new().unwrap();
    let old = written(directory.path()).await;
    let second = start(directory.path()).await;
    assert!(matches!(second, Err(StartError::DataDir(DataDirError::InUse(_)))), "{second:?}");

    tokio::join!(old.stop(), old.stop());

    for path in files_below(directory.path()) {
        assert!(File::open(&path).unwrap().try_lock().is_ok(), "{} is locked", path.display());
    }
    let stopped = contents_below(directory.path());
    assert!(old.put(put("late", "")).await.is_err());
    assert!(old.snapshot_now().await.is_err());
    assert!(matches!(old.store().apply(Vec::new()), Err(ApplyError::Closed)));
    assert!(old.store().defragment().is_err());
    assert!(old.store().receive().is_err());
    assert!(old.make_room_for_history(1).is_err());
    assert!(contents_below(directory.path()) == stopped, "the stopped member has changed a file");

    let new = start(directory.path()).await.unwrap();
    assert_eq!(new.revision(), old.revision(), "the state database has all entries");
    assert_eq!(count_keys(&new, get_all()).await, KEYS);
    new.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_ends_the_work_on_other_threads() {
    let directory = TempDir::new().unwrap();
    let old = written(directory.path()).await;
    // In this order, because a defragmentation waits for a moment without a hash.
    let defragmenting = repeat(&old, Store::defragment).await;
    let hashing = repeat(&old, |store| store.hash_kv(0).map(drop)).await;

    old.stop().await;

    let stopped = contents_below(directory.path());
    assert_eq!(old.store().hash(), Err(ReadError::Stopped));
    assert_eq!(hashing.await.unwrap(), ReadError::Stopped, "a closed file is no damage");
    defragmenting.await.unwrap();
    drop(old);
    assert!(contents_below(directory.path()) == stopped, "the stopped member has changed a file");

    let new = start(directory.path()).await.unwrap();
    assert_eq!(count_keys(&new, get_all()).await, KEYS);
    new.stop().await;
}
