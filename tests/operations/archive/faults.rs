//! Archivers, leaders and the S3 server are killed under load. The clock of one archiver jumps, the key is changed, and
//! a second cluster is given the same URL. No revision is lost or changed.

use super::Archive;
use crate::support::{program_in, start_members};
use futures_util::{StreamExt, stream};
use pintle_launcher::free_ports;
use pintle_storage::etcd::Etcd;
use pintle_storage::{KeyRange, LeaseId, Op, RangeRequest, Revision, Storage, Txn};
use pintle_testkit::eventually;
use pintle_testkit::pki::replace_file;
use pintle_testkit::process::Process;
use pintle_testkit::random::Rng;
use pintle_tests::Directory;
use pintle_tests::member::Plan;
use std::process::Command;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

const RESTORES: usize = 100;
/// A restored member mostly waits, so several run at once.
const RESTORES_AT_ONCE: usize = 8;
/// Number of revisions for which each fault lasts.
const FAULT_REVISIONS: u64 = 50;

/// Puts and deletes random keys, several at a revision, until it is dropped.
async fn write(storage: Etcd, lease: LeaseId, seed: u64) {
    let mut rng = Rng::new(seed);
    loop {
        let mut txn = Txn::new();
        for group in 0..=rng.below(3) {
            let key = format!("/{group}/{}", rng.below(20));
            txn = txn.then(match rng.below(20) {
                0 => Op::delete_range(KeyRange::prefix(format!("/{group}/1"))),
                1..=4 => Op::delete(key),
                5..=8 => Op::put_leased(key, rng.bytes(16), lease),
                _ => Op::put(key, rng.bytes(64)),
            });
        }

        // A write to a killed leader may fail. Storage itself tells later what it held.
        if let Err(error) = storage.txn(txn).await {
            assert!(error.may_retry() || error.may_have_applied(), "{error}");
        }
        sleep(Duration::from_millis(5)).await;
    }
}

/// Waits for more writes, and returns the current revision.
async fn advance(storage: &Etcd) -> u64 {
    let current = async || storage.revision().await.ok().map(Revision::get);
    let before = eventually!(current().await).await;
    eventually!(current().await.filter(|revision| *revision >= before + FAULT_REVISIONS)).await
}

/// Index of the leader, once all members respond.
async fn leader(storage: &Etcd, plan: &Plan) -> usize {
    plan.healthy().await;
    eventually!({
        let members = storage.members().await.unwrap();
        let mut statuses = members.iter().map(|member| member.status.as_ref().ok());
        statuses.position(|status| status.is_some_and(|status| status.leader == Some(status.member)))
    })
    .await
}

/// Explicit, so that no program asks a metadata service.
const CREDENTIALS: [(&str, &str); 3] = [
    ("AWS_ACCESS_KEY_ID", "test"),
    ("AWS_SECRET_ACCESS_KEY", "secret"),
    ("AWS_EC2_METADATA_DISABLED", "true"),
];
const BACKEND_PORTS: [&str; 6] =
    ["master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc"];

/// SeaweedFS on loopback: `$WEED`, or the one in `$PATH`. Its S3 server is a process of its own, because after a start
/// of the rest, writes wait for 15 s.
///
/// Running server; killed on drop. The first write creates a bucket.
struct S3Server {
    server: Process,
    _backend: Process,
    /// Those of the backend, and then two of the server.
    ports: Vec<u16>,
    directory: Directory,
}

impl S3Server {
    /// Prints `SKIPPED` if SeaweedFS is not installed.
    fn start() -> Option<S3Server> {
        let directory = Directory::new();
        if weed(&directory).arg("version").output().is_err() {
            pintle_tests::skip("install weed (conda-forge: seaweedfs=4.18), or set WEED");
            return None;
        }

        let ports = free_ports(BACKEND_PORTS.len() + 2).unwrap();
        let mut command = weed(&directory);
        command.args(["server", "-filer", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.peers=none"]);
        command.args(["-master.telemetry=false", "-volume.minFreeSpace=0"]);
        command.arg(format!("-dir={}", directory.path().display()));
        command.arg(format!("-filer.localSocket={}", directory.path().join("filer.sock").display()));
        command.args(BACKEND_PORTS.iter().zip(&ports).map(|(flag, port)| format!("-{flag}={port}")));
        command.env("WEED_MASTER_VOLUME_GROWTH_COPY_1", "1");

        let backend = Process::spawn(command, directory.path().join("backend.log"));
        Some(S3Server { server: start_server(&directory, &ports), _backend: backend, ports, directory })
    }

    fn archive(&self) -> Archive {
        let mut variables = CREDENTIALS.map(|(name, value)| (name, value.to_owned())).to_vec();
        variables.push(("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{}", self.ports[6])));
        Archive { url: "s3://bucket/cluster".to_owned(), variables, ..Archive::in_directory(&self.directory) }
    }

    fn kill(&mut self) {
        self.server.kill();
    }

    fn restart(&mut self) {
        self.server = start_server(&self.directory, &self.ports);
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        // No flag moves these sockets. One that was never created is no error.
        for (part, index) in [("master", 1), ("volume", 3), ("filer", 5)] {
            let _ = std::fs::remove_file(format!("/tmp/seaweedfs-{part}-grpc-{}.sock", self.ports[index]));
        }
    }
}

fn weed(directory: &Directory) -> Command {
    let mut command = Command::new(program_in("WEED", "weed"));
    command.env_clear().envs(CREDENTIALS).env("PATH", std::env::var_os("PATH").unwrap_or_default());
    command.env("HOME", directory.path()).current_dir(directory.path());
    command
}

fn start_server(directory: &Directory, ports: &[u16]) -> Process {
    let mut command = weed(directory);
    command.args(["s3", "-ip.bind=127.0.0.1", "-port.iceberg=0"]);
    command.arg(format!("-filer=127.0.0.1:{}.{}", ports[4], ports[5]));
    command.args([format!("-port={}", ports[6]), format!("-port.grpc={}", ports[7])]);
    command.arg(format!("-localSocket={}", directory.path().join("s3.sock").display()));
    Process::spawn(command, directory.path().join("s3.log"))
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn restores_equal_storage_after_archivers_leaders_and_the_bucket_were_killed() {
        let Some(mut s3) = S3Server::start() else { return };
        let archive = s3.archive();
        let directory = Directory::new();
        let plan = Plan::new(3, "archived");
        let mut members = start_members(&plan, &directory).await;
        let storage = plan.storage();

        let Some((with_fake_clock, clock)) = archive.with_fake_clock(&directory) else { return };
        let start_archiver = |index: usize| {
            let log = directory.path().join(format!("archiver-{index}.log"));
            [&with_fake_clock, &archive][index].start(&plan.clients, &["--snapshot-interval=2s"], log)
        };
        let mut archivers = [start_archiver(0), start_archiver(1)];
        archive.until(1).await;

        let seed = pintle_skip::seed();
        let lease = storage.lease_grant(Duration::from_secs(3600), None).await.unwrap().id;
        let mut load = JoinSet::new();
        load.spawn(write(plan.storage(), lease, seed));

        for (index, archiver) in archivers.iter_mut().enumerate() {
            archiver.kill();
            let current = advance(&storage).await;
            archive.until(current).await;
            *archiver = start_archiver(index);

            let leader = leader(&storage, &plan).await;
            members[leader].kill();
            advance(&storage).await;
            members[leader] = plan.start(leader, &directory.path().join(Plan::name(leader)));
        }

        archive.change_key().await;
        archive.assert_rejects_second_cluster().await;

        // S3 refuses the requests of a machine whose clock is more than 15 minutes off.
        archivers[1].kill();
        // Only the archiver that has written the last segment records a jump of its clock.
        archive.until(advance(&storage).await).await;
        for (jumps, offset) in [(1, "+10m\n"), (2, "-10m\n"), (3, "+0\n")] {
            replace_file(&clock, offset);
            archive.until_status_has("the clock of the archiver jumped", jumps).await;
            archive.until(advance(&storage).await).await;
        }
        archivers[1] = start_archiver(1);

        // Writes go on without the bucket, and then without any archiver.
        s3.kill();
        advance(&storage).await;
        s3.restart();
        archive.until(advance(&storage).await).await;

        for archiver in &mut archivers {
            archiver.kill();
        }
        let last = advance(&storage).await;
        load.shutdown().await;
        let archiver = start_archiver(0);
        let spans = archive.until(last).await;
        archiver.stop().await;

        assert_eq!(spans.len(), 1, "{spans:?}");
        archive.ctl(&["archive", "verify", &archive.url]).await.assert_success();

        let mut rng = Rng::new(seed);
        let revisions: Vec<u64> = (0..RESTORES).map(|_| rng.range(1..last + 1)).collect();
        let archive = &archive;
        let storage = &storage;
        let compare = move |revision: u64| async move {
            let restored = archive.restored_keys(&["--to-revision", &revision.to_string()]).await;
            let held = storage.range(RangeRequest::new(KeyRange::all()).at(Revision::new(revision))).await;
            assert_eq!(restored, held.unwrap().kvs, "revision {revision}, seed {seed}");
        };
        stream::iter(revisions).for_each_concurrent(RESTORES_AT_ONCE, compare).await;
    }
}
