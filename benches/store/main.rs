//! CPU time that store operations need, measured for the whole process: it includes the writer thread and sled's
//! threads.
//!
//! `cargo bench --package pintle-benches --bench store`
#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a benchmark prints its results and panics on errors"
)]

use bytes::Bytes;
use pintle_benches::usage;
use pintle_raftstore::compression::Compression;
use pintle_raftstore::disk::SledVolume;
use pintle_raftstore::files::SystemFiles;
use pintle_raftstore::key_index::{ChangeId, KeyIndex, Record, Span, Version};
use pintle_raftstore::log::EntryId;
use pintle_raftstore::store::{EntryContent, MemoryLimits, OpenError, Options, Store};
use pintle_raftstore::watch::{WatchOptions, Watcher};
use pintle_wire::etcdserverpb::request_op::Request as Operation;
use pintle_wire::etcdserverpb::{CompactionRequest, PutRequest, RangeRequest, RequestOp, TxnRequest};
use pintle_wire::pintle::command::Command;
use pintle_wire::pintle::command::command::Command as Body;
use prost::Message;
use rustix::time::{ClockId, clock_gettime};
use std::path::Path;
use std::sync::Arc;

/// Entries applied together.
const BATCH: u64 = 64;
/// Size of a value in bytes.
const VALUE: usize = 1024;

fn main() {
    index();

    let directory = std::env::temp_dir().join(format!("pintle-bench-{}", std::process::id()));
    let mut bench = Bench { store: open(&directory.join("memory")), index: 0 };
    bench.memory();
    bench.churn();

    let mut bench = Bench { store: open(&directory), index: 0 };
    bench.puts();
    bench.ranges();
    bench.watchers();
    bench.compaction();
    bench.snapshot();
    bench.restart(&directory);

    drop(bench);
    std::fs::remove_dir_all(&directory).unwrap();
}

struct Bench {
    store: Store,
    index: u64,
}

impl Bench {
    fn puts(&mut self) {
        for (title, keys, count) in
            [("put 1 KB, new keys", 50_000, 50_000), ("put 1 KB, over 5,000 keys", 5000, 200_000)]
        {
            let commands: Vec<Vec<Bytes>> = (0..count / BATCH)
                .map(|batch| (0..BATCH).map(|n| put((batch * BATCH + n) % keys, VALUE)).collect())
                .collect();

            let start = cpu();
            for batch in commands {
                self.apply(batch);
            }
            let applied = cpu();
            self.store.flush().unwrap();

            let count = count as f64;
            println!(
                "{title}: {:.2} us, of which {:.2} after the last was applied",
                (cpu() - start) / count,
                (cpu() - applied) / count
            );
        }

        let (size, in_use) = self.megabytes();
        println!("on disk: {size} MB for {in_use} MB of records");
    }

    fn ranges(&self) {
        for title in ["first", "then"] {
            let start = cpu();
            let count = 20;
            for _ in 0..count {
                let end = Bytes::from(name(5000));
                let request =
                    RangeRequest { key: Bytes::from(name(0)), range_end: end, ..RangeRequest::default() };
                assert_eq!(self.store.range(&request).unwrap().kvs.len(), 5000);
            }
            println!("range of 5,000 keys of 1 KB, {title}: {:.0} us", (cpu() - start) / f64::from(count));
        }
    }

    fn watchers(&mut self) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        for prev in [false, true] {
            let request = WatchOptions { prev, ..WatchOptions::of(Span::Key(Bytes::from(name(7)))) };
            let mut watchers: Vec<Watcher> = (0..1000).map(|_| self.store.watch(request.clone())).collect();

            let start = cpu();
            let count = 200;
            for _ in 0..count {
                self.apply(vec![put(7, VALUE)]);
                for watcher in &mut watchers {
                    runtime.block_on(watcher.next(1 << 20)).unwrap();
                }
            }

            let each = (cpu() - start) / f64::from(count) / 1000.0;
            println!("an event to one of 1,000 watchers of a key, prev {prev}: {each:.2} us");
        }
    }

    fn compaction(&mut self) {
        let start = cpu();
        self.compact();

        let removed = self.store.counters().removed_records.load(std::sync::atomic::Ordering::Relaxed);
        println!("removing a record of {removed}: {:.2} us", (cpu() - start) / removed as f64);
        let (size, in_use) = self.megabytes();
        println!("on disk: {size} MB for {in_use} MB of records");
    }

    /// Overwrites the same keys for a long time. The size on disk must not grow with time.
    fn churn(&mut self) {
        let start = cpu();
        let rounds = 12;
        let puts = 50_000;

        for round in 0..rounds {
            for batch in 0..puts / BATCH {
                self.apply((0..BATCH).map(|n| put((batch * BATCH + n) % 5000, VALUE)).collect());
            }
            self.compact();

            let (size, in_use) = self.megabytes();
            let memory = resident() >> 20;
            println!("round {round}: {size} MB on disk for {in_use} MB of records, {memory} MB resident");
        }

        println!("put 1 KB, removed later: {:.2} us", (cpu() - start) / f64::from(rounds) / puts as f64);
    }

    fn snapshot(&self) {
        let start = cpu();
        let snapshot = self.store.snapshot().unwrap();
        println!("snapshot of {} MB: {:.0} ms", snapshot.size >> 20, (cpu() - start) / 1000.0);
    }

    fn restart(&mut self, directory: &Path) {
        let other = directory.join("other");
        drop(std::mem::replace(&mut self.store, open(&other)));
        let start = cpu();
        self.store = open(directory);
        println!("start with {} revisions: {:.0} ms", self.store.revision(), (cpu() - start) / 1000.0);
        self.ranges();
    }

    fn memory(&mut self) {
        let before = resident();
        let count = 400_000;
        for batch in 0..count / BATCH {
            let command = |n| put(1_000_000 + batch * BATCH + n, 16);
            self.apply((0..BATCH).map(command).collect());
        }
        self.store.flush().unwrap();

        let grown = (resident() - before) as f64 / count as f64;
        println!("resident for each more key of {} bytes: {grown:.0} bytes", name(0).len());
    }

    /// Compacts all history, and waits until its records are removed from the disk.
    fn compact(&mut self) {
        let revision = i64::try_from(self.store.revision()).unwrap();
        self.apply(vec![encode(Body::Compact(CompactionRequest { revision, physical: false }))]);
        self.store.wait_for_compaction_gc();
        self.store.flush().unwrap();
    }

    /// Size on disk, and the part of it that records use.
    fn megabytes(&self) -> (u64, u64) {
        (self.store.size().unwrap() >> 20, self.store.size_in_use() >> 20)
    }

    fn apply(&mut self, commands: Vec<Bytes>) {
        let entries = commands.into_iter().map(|command| {
            self.index += 1;
            (EntryId { term: 1, index: self.index }, EntryContent::Command(command))
        });
        let entries = entries.collect();
        self.store.apply(entries).unwrap();
    }
}

/// Measures the memory of the index alone.
fn index() {
    let before = resident();
    let count = 400_000;
    let mut index = KeyIndex::default();

    for n in 0..count {
        let at = ChangeId { revision: n, sub: 0 };
        let version = Version { at, created: n, version: 1, lease: 0 };
        index.push(&Record { key: Bytes::from(name(n)), value: Bytes::new(), version });
    }

    let each = (resident() - before) as f64 / count as f64;
    println!("index: {:.0} bytes for each key beyond its {}", each - name(0).len() as f64, name(0).len());
}

fn open(directory: &Path) -> Store {
    let options = Options {
        volume: Arc::new(SledVolume::open_in(&directory.join("state"), 16 << 20).unwrap()),
        snapshots: Arc::new(SystemFiles::open(&directory.join("snapshots")).unwrap()),
        memory_limits: MemoryLimits::default(),
        compression: Compression::default(),
    };
    Store::open(options, || Ok::<_, OpenError>(None)).unwrap()
}

fn name(number: u64) -> String {
    format!("/registry/configmaps/default/object-{number:08}")
}

fn put(number: u64, length: usize) -> Bytes {
    let put =
        PutRequest { key: name(number).into(), value: Bytes::from(vec![b'x'; length]), ..Default::default() };
    let success = vec![RequestOp { request: Some(Operation::RequestPut(put)) }];
    encode(Body::Txn(TxnRequest { success, ..TxnRequest::default() }))
}

fn encode(body: Body) -> Bytes {
    Command { command: Some(body) }.encode_to_vec().into()
}

/// CPU time of this process in microseconds.
fn cpu() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 * 1e6 + time.tv_nsec as f64 / 1e3
}

/// Resident memory of this process in bytes.
fn resident() -> u64 {
    usage::memory(std::process::id()).unwrap().resident
}
