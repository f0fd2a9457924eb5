//! The files of members, and their backups, still open in each format. `data/README.md` describes them.

use super::extract;
use crate::support::{all_keys, json_output, restore_members, run};
use pintle_storage::KeyValue;
use pintle_tests::member::Plan;
use pintle_tests::{Apiserver, Directory, pintle};
use std::fs;
use std::path::{Path, PathBuf};

/// Directories in `formats/` of cluster versions 1 and 2. Each also has a lease without keys.
const EARLY_WRITERS: [&str; 2] = ["82dc5ff", "f0955a3"];
/// Those of version 3, by the program that wrote them: the first build with that version, and 0.2.0 to 0.5.0.
const WRITERS: [&str; 5] = ["3", "77a1644", "df989f4", "dd422fa", "30f378b"];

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

fn all_writers() -> impl Iterator<Item = &'static str> {
    EARLY_WRITERS.into_iter().chain(WRITERS)
}

async fn assert_has_all_data(plan: &Plan, writer: &str) {
    assert_first_keys(&all_keys(&plan.storage()).await, KEYS);
    let leases = plan.ctl("lease list").await.assert_success();
    let count = usize::from(EARLY_WRITERS.contains(&writer));
    assert!(leases.starts_with(&format!("found {count} leases")), "{writer}: {leases}");

    let statuses = json_output(plan.ctl("endpoint status -w json").await);
    assert_eq!(statuses[0]["Status"]["clusterVersion"], 3);
}

/// The second start reads what the first one has written into the old files.
async fn assert_opens(writer: &str, data: &Path) {
    let plan = Plan::new(1, "formats");
    for _ in 0..2 {
        let member = plan.start_with(0, data, &[]);
        plan.healthy().await;
        assert_has_all_data(&plan, writer).await;
        assert!(!member.log().contains("set aside"), "{writer}: {}", member.log());
        member.stop().await;
    }

    // Release 0.1.0 would take compressed data for damage, but it rejects this format.
    assert!(fs::read_to_string(data.join("member.json")).unwrap().contains(r#""format": 2"#), "{writer}");
}

#[tokio::test]
async fn state_database_opens() {
    for writer in all_writers() {
        let directory = Directory::new();
        let data = unpack_member(writer, &directory);
        assert_eq!(data.join("state/state-2/values-0").is_file(), WRITERS.contains(&writer));
        // The member could rebuild it from these.
        fs::remove_dir_all(data.join("snapshots")).unwrap();

        assert_opens(writer, &data).await;
    }
}

#[tokio::test]
async fn snapshot_and_log_open() {
    for writer in all_writers() {
        let directory = Directory::new();
        let data = unpack_member(writer, &directory);
        fs::remove_dir_all(data.join("state")).unwrap();

        assert_opens(writer, &data).await;
    }
}

#[tokio::test]
async fn backup_is_restored() {
    for writer in all_writers() {
        let directory = Directory::new();
        let plan = Plan::new(1, "formats");

        let _members = restore_members(&fixture(writer, "backup.db"), &plan, &directory).await;

        assert_has_all_data(&plan, writer).await;
    }
}

#[tokio::test]
async fn limit_below_version_3_is_refused_and_changes_nothing() {
    let directory = Directory::new();
    let data = unpack_member("f0955a3", &directory);
    let before = fs::read(data.join("member.json")).unwrap();

    let data_flag = format!("--data-dir={}", data.display());
    let member = run(pintle(), &["storage", &data_flag, "--max-cluster-version=2"]).await;
    let embedded_flag = format!("--embedded-storage={}", data.display());
    let embedded = Apiserver::run(&[&embedded_flag, "--embedded-storage-max-cluster-version=2"]).await;

    for ended in [member, embedded] {
        assert!(
            ended.code != Some(0) && ended.stderr.contains("Remove the limit on all members"),
            "{ended:?}"
        );
    }
    assert_eq!(fs::read(data.join("member.json")).unwrap(), before);
}
