//! The compressed files of cluster version 3 still open. `data/README.md` describes them.

use super::extract;
use crate::support::{all_keys, json_output, restore_members};
use pintle_storage::KeyValue;
use pintle_tests::Directory;
use pintle_tests::member::Plan;
use std::fs;
use std::path::{Path, PathBuf};

/// Directories in `formats/`, by the program that wrote them: the first build with version 3, 0.2.0 and 0.3.0.
const WRITERS: [&str; 3] = ["3", "77a1644", "df989f4"];

/// The first 30 are in the snapshot, and the others in the log.
pub(crate) const KEYS: usize = 40;

pub(crate) fn fixture(writer: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("operations/releases/formats").join(writer).join(name)
}

/// Text that shrinks by about half, so that its blocks are long enough for a value file.
fn value(number: usize) -> String {
    let word = |position| format!("{:08x}", (position as u32).wrapping_mul(2_654_435_761));
    (200 * number..200 * (number + 1)).map(word).collect()
}

pub(crate) fn unpack(writer: &str, name: &str, directory: &Directory) {
    extract(&fixture(writer, name), directory);
}

/// Returns the path of the data directory.
pub(crate) fn unpack_member(writer: &str, directory: &Directory) -> PathBuf {
    unpack(writer, "directory.tar.gz", directory);
    directory.path().join("data")
}

/// Asserts that `found` is exactly the first `count` keys, with their values.
pub(crate) fn assert_first_keys(found: &[KeyValue], count: usize) {
    assert_eq!(found.len(), count);
    for (number, stored) in found.iter().enumerate() {
        let key = format!("key-{number:02}");
        assert_eq!(stored.key, key);
        assert_eq!(*stored.bytes().unwrap(), value(number));
    }
}

/// Starts a member that can't raise the cluster version, so the version that it reports comes from its files.
async fn assert_opens_at_version_3(data: &Path) {
    let plan = Plan::new(1, "formats");
    let _member = plan.start_with(0, data, &["--max-cluster-version=2"]);
    plan.healthy().await;

    assert_first_keys(&all_keys(&plan.storage()).await, KEYS);
    let statuses = json_output(plan.ctl("endpoint status -w json").await);
    assert_eq!(statuses[0]["Status"]["clusterVersion"], 3);
}

#[tokio::test]
async fn state_database_opens() {
    for writer in WRITERS {
        let directory = Directory::new();
        let data = unpack_member(writer, &directory);
        assert!(data.join("state/state-2/values-0").is_file());
        // The member could rebuild it from these.
        fs::remove_dir_all(data.join("snapshots")).unwrap();

        assert_opens_at_version_3(&data).await;
    }
}

#[tokio::test]
async fn snapshot_and_log_open() {
    for writer in WRITERS {
        let directory = Directory::new();
        let data = unpack_member(writer, &directory);
        fs::remove_dir_all(data.join("state")).unwrap();

        assert_opens_at_version_3(&data).await;
    }
}

#[tokio::test]
async fn backup_is_restored() {
    for writer in WRITERS {
        let directory = Directory::new();
        let plan = Plan::new(1, "formats");

        let _members = restore_members(&fixture(writer, "backup.db"), &plan, &directory).await;

        assert_first_keys(&all_keys(&plan.storage()).await, KEYS);
    }
}
