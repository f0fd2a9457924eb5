//! A member with history on a real file system that runs out of bytes or inodes.

use super::members::archive_in;
use crate::support::{put, run};
use pintle_storage::Storage;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::Directory;
use pintle_tests::member::Plan;
use std::fs::{self, File};
use std::io::Read;
use std::path::PathBuf;
use std::process::Command;

const MIB: u64 = 1 << 20;
const RESERVE: u64 = 32 * MIB;

/// A member on a tmpfs of its own.
struct SmallDisk {
    directory: Directory,
    plan: Plan,
}

impl SmallDisk {
    /// `None` if this user can't mount a file system.
    async fn mount() -> Option<SmallDisk> {
        let directory = Directory::new();
        let path = directory.path().join("disk");
        fs::create_dir(&path).unwrap();

        let words = ["-t", "tmpfs", "-o", "size=400m,nr_inodes=200", "small", path.to_str().unwrap()];
        if run("mount", &words).await.code != Some(0) {
            pintle_tests::skip("run as root, who can mount a tmpfs");
            return None;
        }

        // The log of the member is beside its data directory, and must not be on the full disk.
        fs::create_dir(path.join("data")).unwrap();
        std::os::unix::fs::symlink(path.join("data"), directory.path().join("data")).unwrap();
        Some(SmallDisk { directory, plan: Plan::new(1, "small") })
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join("disk").join(name)
    }

    fn start(&self) -> Process {
        let reserve = format!("--disk-reserve-bytes={RESERVE}");
        let cluster = format!("--initial-cluster={}", self.plan.initial_cluster());
        let flags = [&*reserve, &cluster, "--history-retention=24h", "--log-segment-bytes=2097152"];
        self.plan.start_with(0, &self.directory.path().join("data"), &flags)
    }

    /// Writes a value that does not compress. Returns its revision.
    async fn write(&self, bytes: u64) -> pintle_storage::Result<u64> {
        let mut value = Vec::new();
        File::open("/dev/urandom").unwrap().take(bytes).read_to_end(&mut value).unwrap();
        Ok(self.plan.storage().txn(put("key".to_owned(), value)).await?.revision.get())
    }

    /// The first revision of the history, once that has a new write.
    async fn history_begins(&self) -> u64 {
        let revision = eventually!(self.write(1).await).await;
        archive_in(&self.path("data")).until(revision).await[0]["firstRevision"].as_u64().unwrap()
    }

    /// Writes until the history has several snapshots, and much more than the data.
    async fn grow_history(&self) {
        while fs::read_dir(self.path("data/history/packs")).map_or(0, Iterator::count) < 8 {
            for _ in 0..6 {
                eventually!(self.write(MIB).await).await;
            }
            self.history_begins().await;
            let storage = self.plan.storage();
            storage.compact(storage.revision().await.unwrap()).await.unwrap();
        }
    }

    /// Takes all but this many bytes at once, as another program.
    async fn leave_bytes(&self, bytes: u64) {
        let filler = self.path("filler");
        eventually!({
            let free = run("df", &["--output=avail", "-B1", self.path("").to_str().unwrap()]).await.stdout;
            let free: u64 = free.lines().last().unwrap().trim().parse().unwrap();
            let length = (free - bytes).to_string();
            run("fallocate", &["--length", &length, filler.to_str().unwrap()]).await.code == Some(0)
        })
        .await;
    }

    /// Takes all free inodes, as another program.
    fn take_inodes(&self) {
        fs::create_dir(self.path("empty-files")).unwrap();
        let created = (0..).map(|number| File::create(self.path(&format!("empty-files/{number}"))));
        assert!(created.take_while(Result::is_ok).count() > 0);
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let unmounted = Command::new("umount").arg("--lazy").arg(self.path("")).status();
        assert!(std::thread::panicking() || unmounted.unwrap().success());
    }
}

#[tokio::test]
async fn files_that_were_set_aside_and_the_oldest_history_give_way_to_writes() {
    let Some(disk) = SmallDisk::mount().await else { return };
    let member = disk.start();
    let began = disk.history_begins().await;
    disk.grow_history().await;
    let newest = disk.write(1).await.unwrap();
    member.stop().await;

    let set_aside = disk.path("data/state/damaged");
    fs::create_dir_all(&set_aside).unwrap();
    // With the reserved space, which a start releases, a few MiB are missing.
    disk.leave_bytes(RESERVE / 2 + 4 * MIB).await;
    let _member = disk.start();

    let first = disk.history_begins().await;
    assert!(began < first && first < newest, "the history begins at {first} of {newest}");
    assert!(!set_aside.exists());
}

#[tokio::test]
async fn history_outlasts_a_disk_that_is_full_without_it_too() {
    let Some(disk) = SmallDisk::mount().await else { return };
    let _member = disk.start();
    let began = disk.history_begins().await;

    disk.leave_bytes(0).await;
    eventually!(disk.write(1).await.is_err(), "writes are accepted on a full disk").await;
    fs::remove_file(disk.path("filler")).unwrap();

    assert_eq!(disk.history_begins().await, began);
}

#[tokio::test]
async fn member_without_inodes_rejects_puts_but_not_deletes() {
    let Some(disk) = SmallDisk::mount().await else { return };
    let cluster = format!("--initial-cluster={}", disk.plan.initial_cluster());
    let flags = [&*cluster, &format!("--disk-reserve-bytes={RESERVE}")];
    let _member = disk.plan.start_with(0, &disk.directory.path().join("data"), &flags);
    eventually!(disk.write(1).await).await;

    disk.take_inodes();
    eventually!(disk.write(1).await.is_err(), "writes are accepted without inodes").await;
    assert_eq!(disk.plan.ctl("del key").await.assert_success().trim(), "1");
}

#[tokio::test]
async fn member_starts_without_bytes_or_inodes_and_reports_no_damage() {
    let Some(disk) = SmallDisk::mount().await else { return };
    let member = disk.start();
    let began = disk.history_begins().await;
    disk.plan.ctl("defrag --purge-log").await.assert_success();
    member.stop().await;

    for filler in ["empty-files", "filler"] {
        if filler == "filler" {
            disk.leave_bytes(0).await;
        } else {
            disk.take_inodes();
        }

        let member = disk.start();
        eventually!(disk.plan.ctl("get key --keys-only").await.stdout.contains("key"), "no read").await;
        eventually!(disk.write(1).await.is_err(), "writes are accepted on a full disk").await;

        run("rm", &["--recursive", disk.path(filler).to_str().unwrap()]).await.assert_success();
        assert_eq!(disk.history_begins().await, began);
        let log = member.log();
        assert!(!log.contains("damage") && !log.contains("repair"), "{log}");
        member.stop().await;
    }
}
