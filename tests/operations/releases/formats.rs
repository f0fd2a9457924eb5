//! The compressed files of cluster version 3 still open. `data/README.md` describes them.

use crate::support::{all_keys, restore_members};
use flate2::read::GzDecoder;
use pintle_tests::Directory;
use pintle_tests::member::Plan;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

/// The first 30 are in the snapshot, and the others in the log.
const KEYS: usize = 40;

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("operations/releases/formats/3").join(name)
}

/// Text that shrinks by about half, so that its blocks are long enough for a value file.
fn value(number: usize) -> String {
    let word = |position| format!("{:08x}", (position as u32).wrapping_mul(2_654_435_761));
    (200 * number..200 * (number + 1)).map(word).collect()
}

/// Returns the path of the data directory.
fn unpack(directory: &Directory) -> PathBuf {
    let archive = File::open(fixture("directory.tar.gz")).unwrap();
    tar::Archive::new(GzDecoder::new(archive)).unpack(directory.path()).unwrap();
    directory.path().join("data")
}

async fn assert_has_all_keys(plan: &Plan) {
    plan.healthy().await;
    let found = all_keys(&plan.storage()).await;

    assert_eq!(found.len(), KEYS);
    for (number, stored) in found.iter().enumerate() {
        let key = format!("key-{number:02}");
        assert_eq!(stored.key, key);
        assert_eq!(*stored.bytes().unwrap(), value(number));
    }
}

#[tokio::test]
async fn state_database_opens() {
    let directory = Directory::new();
    let data = unpack(&directory);
    assert!(data.join("state/state-2/values-0").is_file());
    // The member could rebuild it from these.
    fs::remove_dir_all(data.join("snapshots")).unwrap();
    let plan = Plan::new(1, "formats");

    let _member = plan.start_with(0, &data, &[]);

    assert_has_all_keys(&plan).await;
}

#[tokio::test]
async fn snapshot_and_log_open() {
    let directory = Directory::new();
    let data = unpack(&directory);
    fs::remove_dir_all(data.join("state")).unwrap();
    let plan = Plan::new(1, "formats");

    let _member = plan.start_with(0, &data, &[]);

    assert_has_all_keys(&plan).await;
}

#[tokio::test]
async fn backup_is_restored() {
    let directory = Directory::new();
    let plan = Plan::new(1, "formats");

    let _members = restore_members(&fixture("backup.db"), &plan, &directory).await;

    assert_has_all_keys(&plan).await;
}
