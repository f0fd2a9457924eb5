//! Power cuts and I/O errors on real file systems, because a fake disk has only the faults that its author expects.
//! ext4 can be shut down without a flush: all that was not synced is then lost, and every later call fails with EIO.

use crate::support::{all_keys, put, run};
use futures_util::future::join_all;
use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::{KeyRange, Op, Storage, Txn};
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_testkit::random::Rng;
use pintle_tests::Directory;
use pintle_tests::member::Plan;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

const MEMBERS: usize = 3;
const WRITERS: u64 = 8;
/// `EXT4_IOC_SHUTDOWN` with `EXT4_GOING_FLAGS_NOLOGFLUSH`, for each argument.
const SHUT_DOWN: &str = "import fcntl, os, struct, sys
for volume in [os.open(path, os.O_RDONLY) for path in sys.argv[1:]]:
    fcntl.ioctl(volume, 0x8004587D, struct.pack('I', 2))";

/// Three members, each on an ext4 of its own.
struct Machines {
    directory: Directory,
    plan: Plan,
    members: [Option<Process>; MEMBERS],
}

/// The values of acknowledged writes, by key.
type Acknowledged = BTreeMap<String, Vec<u8>>;

impl Machines {
    /// `None` if this user can't mount a file system.
    async fn start() -> Option<Machines> {
        let plan = Plan::new(MEMBERS, "ext4");
        let mut machines = Machines { directory: Directory::new(), plan, members: Default::default() };

        for index in 0..MEMBERS {
            File::create(machines.path("image", index)).unwrap().set_len(600 << 20).unwrap();
            fs::create_dir(machines.path("volume", index)).unwrap();
            if !machines.tool("mkfs.ext4", &["-q"], &["image"], index) || !machines.mount(index) {
                pintle_tests::skip("run as root, on a machine with loop devices and mkfs.ext4");
                return None;
            }

            // The output of the member is beside its data directory, and must outlast the volume.
            let data = machines.path("volume", index).join("data");
            fs::create_dir(&data).unwrap();
            std::os::unix::fs::symlink(data, machines.path("data", index)).unwrap();
            machines.start_member(index);
        }
        machines.plan.healthy().await;
        Some(machines)
    }

    fn path(&self, name: &str, index: usize) -> PathBuf {
        self.directory.path().join(format!("{name}-{index}"))
    }

    /// Runs a program with flags, and then the named paths of a machine. Returns whether it has succeeded.
    fn tool(&self, program: &str, flags: &[&str], names: &[&str], index: usize) -> bool {
        let paths = names.iter().map(|name| self.path(name, index));
        Command::new(program).args(flags).args(paths).output().is_ok_and(|output| output.status.success())
    }

    fn mount(&self, index: usize) -> bool {
        self.tool("mount", &["-o", "loop"], &["image", "volume"], index)
    }

    /// Drops the page cache of a volume, and replays its journal. It mounts a copy, because the mount namespace of another
    /// test may keep the failed file system alive.
    fn remount(&self, index: usize) {
        assert!(self.tool("umount", &["--lazy"], &["volume"], index));
        assert!(self.tool("cp", &["--sparse=always"], &["image", "copy"], index));
        fs::rename(self.path("copy", index), self.path("image", index)).unwrap();
        assert!(self.mount(index));
    }

    fn start_member(&mut self, index: usize) {
        let flags = ["--initial-cluster", &self.plan.initial_cluster(), "--log-segment-bytes=2097152"];
        self.members[index] = Some(self.plan.start_with(index, &self.path("data", index), &flags));
    }

    fn log(&self, index: usize) -> String {
        self.members[index].as_ref().unwrap().log()
    }

    /// Shuts all volumes down while writes are under way.
    async fn shut_down_during_writes(&self, seed: u64) -> Acknowledged {
        let storage = self.plan.storage();
        let acknowledged = RefCell::new(Acknowledged::new());
        let write = async |writer: u64| {
            let mut random = Rng::new(seed * WRITERS + writer);
            for number in 0.. {
                let key = format!("{seed}-{writer}-{number}");
                let words = [10, 100, 3000][random.below(3) as usize];
                let value: Vec<u8> = (0..words).flat_map(|_| random.next_u64().to_le_bytes()).collect();
                if storage.txn(put(key.clone(), value.clone())).await.is_ok() {
                    acknowledged.borrow_mut().insert(key, value);
                }
                tokio::task::yield_now().await;
            }
        };

        let shut_down = async {
            eventually!(acknowledged.borrow().len() > 20).await;
            let volumes: Vec<String> =
                (0..MEMBERS).map(|index| self.path("volume", index).display().to_string()).collect();
            let words: Vec<&str> =
                ["-c", SHUT_DOWN].into_iter().chain(volumes.iter().map(String::as_str)).collect();
            run("python3", &words).await.assert_success();
        };
        tokio::select! {
            () = shut_down => {}
            _ = join_all((0..WRITERS).map(write)) => {}
        }
        acknowledged.into_inner()
    }

    /// Returns how long it has taken until each of these members has accepted a write.
    async fn assert_serve(&self, indexes: &[usize], acknowledged: &Acknowledged) -> Duration {
        let begun = Instant::now();
        let client =
            |index: &usize| Etcd::new(Options::new(vec![self.plan.clients[*index].clone()])).unwrap();
        let clients: Vec<Etcd> = indexes.iter().map(client).collect();
        for client in &clients {
            eventually!(client.txn(put("later", "1")).await).await;
        }
        let waited = begun.elapsed();

        for (index, client) in indexes.iter().zip(&clients) {
            let stored: BTreeMap<_, _> = all_keys(client)
                .await
                .into_iter()
                .map(|found| (found.key.clone(), found.bytes().unwrap().clone()))
                .collect();
            for (key, value) in acknowledged {
                assert!(
                    stored.get(key.as_bytes()).is_some_and(|found| found == value),
                    "{key} is lost on member {index}"
                );
            }
            assert!(!self.log(*index).contains("rejoin"), "{}", self.log(*index));
        }
        waited
    }

    /// Keeps the data small.
    async fn clear(&self) {
        let storage = self.plan.storage();
        let deleted =
            eventually!(storage.txn(Txn::new().then(Op::delete_range(KeyRange::all()))).await).await;
        storage.compact(deleted.revision).await.unwrap();
    }
}

impl Drop for Machines {
    fn drop(&mut self) {
        self.members = Default::default();
        for index in 0..MEMBERS {
            // It fails for a volume that was never mounted.
            self.tool("umount", &["--lazy"], &["volume"], index);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_exit_after_io_errors_and_return_with_their_volumes() {
    let Some(mut machines) = Machines::start().await else { return };
    let rounds = if pintle_skip::is_long_run() { 20 } else { 2 };

    for round in 0..rounds {
        let acknowledged = machines.shut_down_during_writes(round).await;
        for index in 0..MEMBERS {
            eventually!(
                machines.members[index].as_mut().unwrap().has_ended(),
                "the member blocks its volume"
            )
            .await;
            // A supervisor tries again before the volume is back.
            machines.start_member(index);
            eventually!(machines.members[index].as_mut().unwrap().has_ended(), "it runs on a failed volume")
                .await;
            machines.remount(index);
        }

        (0..MEMBERS).for_each(|index| machines.start_member(index));
        machines.assert_serve(&[0, 1, 2], &acknowledged).await;
        machines.clear().await;
    }
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn any_two_members_serve_all_acknowledged_writes_after_a_power_cut() {
        let Some(mut machines) = Machines::start().await else { return };
        let rounds = if pintle_skip::is_long_run() { 200 } else { 3 };
        let mut slowest = Duration::ZERO;

        for round in 0..rounds {
            let acknowledged = machines.shut_down_during_writes(round as u64).await;
            machines.members.iter_mut().flatten().for_each(Process::kill);
            for index in 0..MEMBERS {
                machines.remount(index);
            }

            let [absent, pair @ ..] = [0, 1, 2].map(|offset| (round + offset) % MEMBERS);
            pair.into_iter().for_each(|index| machines.start_member(index));
            slowest = slowest.max(machines.assert_serve(&pair, &acknowledged).await);

            machines.start_member(absent);
            machines.assert_serve(&[absent], &acknowledged).await;
            machines.clear().await;
        }
        println!("after each of {rounds} power cuts, two members have served within {slowest:.1?}");
    }
}
