//! Any sequence of moves between three clusters, each interrupted at any write, with API servers of any flags between them:
//! a server that does not refuse lists exactly the objects that clients have left.

use super::error::MoveError;
use super::resource;
use super::transfer::Transfer;
use pintle_catalog::storage_keys::place_keys::{self, Choice, Objects, Record, Records};
use pintle_storage::memory::{Memory, TxnHook};
use pintle_storage::{Error, KeyRange, Op, RangeRequest, Reason, Storage, Txn, TxnResponse};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

const STORAGE_PREFIX: &str = "/registry/";
const PREFIX: &str = "deployments";
const OBJECTS: &str = "/registry/deployments/";
const MAIN: usize = 0;
/// More writes than a move makes.
const ALL_WRITES: i64 = 20;

#[derive(Clone, Debug)]
enum Step {
    /// The command ends after this many writes.
    Move { source: usize, target: usize, merges: bool, writes: i64 },
    /// An operator gives up the move from one cluster to another as the manual says, if it is unfinished.
    GiveUp { source: usize, target: usize },
    /// A server whose flags name the cluster writes or deletes an object, unless it refuses.
    Serve { cluster: usize, name: u8, value: Option<u8> },
}

fn step() -> impl Strategy<Value = Step> {
    let moves = (0..3_usize, 1..3_usize, any::<bool>(), 0..ALL_WRITES).prop_map(
        |(source, distance, merges, writes)| Step::Move {
            source,
            target: (source + distance) % 3,
            merges,
            writes,
        },
    );
    let requests = (0..3_usize, 0..2_u8, any::<Option<u8>>())
        .prop_map(|(cluster, name, value)| Step::Serve { cluster, name, value });
    let give_ups = (0..3_usize, 1..3_usize)
        .prop_map(|(source, distance)| Step::GiveUp { source, target: (source + distance) % 3 });
    prop_oneof![moves, give_ups, requests]
}

proptest! {
    #[test]
    fn server_lists_all_objects_or_refuses(steps in prop::collection::vec(step(), 0..40)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        runtime.block_on(async {
            let mut world = World::new().await;
            for step in steps {
                world.take(step).await;
                world.assert_no_wrong_list().await;
            }
        });
    }
}

#[tokio::test]
async fn emptied_resource_is_served_from_the_target_of_each_move() {
    let mut world = World::new().await;
    world.run_move(MAIN, 1, false, ALL_WRITES).await.unwrap();
    for name in 0..2 {
        world.take(Step::Serve { cluster: 1, name, value: None }).await;
    }

    for (source, target) in [(1, 2), (2, MAIN)] {
        world.run_move(source, target, false, ALL_WRITES).await.unwrap();
        assert_eq!(world.listed(target).await, Some(BTreeMap::new()));
    }
}

#[tokio::test]
async fn move_that_was_interrupted_at_any_write_is_finished_by_the_same_command() {
    for (merges, writes) in (0..ALL_WRITES).flat_map(|writes| [(false, writes), (true, writes)]) {
        let world = World::new().await;
        for (source, target) in [(MAIN, 1), (1, 2), (2, MAIN)] {
            let interrupted = world.run_move(source, target, merges, writes).await;
            assert!(interrupted.is_ok() || writes < ALL_WRITES - 1, "the test must reach the last write");

            world.run_move(source, target, merges, ALL_WRITES).await.unwrap();
            assert_eq!(world.listed(target).await.as_ref(), Some(&world.expected), "after {writes} writes");
            assert_eq!(world.listed(source).await, None, "after {writes} writes");
        }
    }
}

struct World {
    clusters: [Arc<Memory>; 3],
    expected: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl World {
    async fn new() -> World {
        let mut world =
            World { clusters: std::array::from_fn(|_| Arc::new(Memory::new())), expected: BTreeMap::new() };
        for cluster in 0..3 {
            world.write(cluster, Op::put("/registry/other/key", "")).await;
        }
        for name in 0..2 {
            world.take(Step::Serve { cluster: MAIN, name, value: Some(0) }).await;
        }
        world
    }

    async fn take(&mut self, step: Step) {
        match step {
            Step::Move { source, target, merges, writes } => {
                let _may_be_refused = self.run_move(source, target, merges, writes).await;
            }
            Step::GiveUp { source, target } => {
                let record = place_keys::record(STORAGE_PREFIX, PREFIX);
                if let Some(Record::Leaving(id)) = self.records(source).await.get(PREFIX)
                    && self.records(target).await.get(PREFIX) == Some(Record::Arriving(id))
                {
                    self.write(source, Op::delete(record.clone())).await;
                    self.write(target, Op::delete_range(KeyRange::prefix(OBJECTS))).await;
                    self.write(target, Op::put(record, "given-up")).await;
                }
            }
            Step::Serve { cluster, name, value } => {
                if self.listed(cluster).await.is_none() {
                    return;
                }

                self.record_place(cluster).await;
                let key = format!("{OBJECTS}{name}");
                if let Some(value) = value {
                    self.write(cluster, Op::put(key.clone(), vec![value])).await;
                    self.expected.insert(key.into_bytes(), vec![value]);
                } else {
                    self.expected.remove(key.as_bytes());
                    self.write(cluster, Op::delete(key)).await;
                }
                self.record_place(cluster).await;
            }
        }
    }

    async fn run_move(
        &self,
        source: usize,
        target: usize,
        merges: bool,
        writes: i64,
    ) -> Result<(), MoveError> {
        let writes_left = Arc::new(AtomicI64::new(writes));
        let [source, target] = [source, target].map(|cluster| Interrupted {
            memory: Arc::clone(&self.clusters[cluster]),
            writes_left: Arc::clone(&writes_left),
        });

        let resources = [resource("apps/deployments").unwrap()];
        let transfer = Transfer::new(&source, &target, STORAGE_PREFIX, &resources);
        Transfer { merges, keeps_revision: true, ..transfer }.run().await?;
        Ok(())
    }

    async fn assert_no_wrong_list(&self) {
        for cluster in 0..3 {
            if let Some(listed) = self.listed(cluster).await {
                assert_eq!(listed, self.expected, "cluster {cluster}");
            }
        }
    }

    /// What a server lists whose flags name this cluster; `None` if it refuses.
    async fn listed(&self, cluster: usize) -> Option<BTreeMap<Vec<u8>, Vec<u8>>> {
        let main = self.records(MAIN).await;
        let own = self.records(cluster).await;
        let choice = Choice { main: &main, other: (cluster != MAIN).then_some(&own) };

        let listed = self.read(cluster, OBJECTS).await;
        let objects = match (listed.is_empty(), self.read(MAIN, OBJECTS).await.is_empty()) {
            (false, _) => Objects::InNamed,
            (true, false) => Objects::OnlyInMain,
            (true, true) => Objects::InNeither,
        };
        let place = choice.judge(resource("apps/deployments").unwrap(), PREFIX, objects);
        (choice.is_settled(PREFIX) || place.is_ok()).then_some(listed)
    }

    /// Writes what a server writes once it has found the place.
    async fn record_place(&self, cluster: usize) {
        let has_arrived = self.records(cluster).await.get(PREFIX) == Some(Record::Arrived);
        if !has_arrived && self.read(cluster, OBJECTS).await.is_empty() {
            return;
        }

        let record = place_keys::record(STORAGE_PREFIX, PREFIX);
        if cluster == MAIN {
            return self.write(MAIN, Op::delete(record)).await;
        }
        self.write(cluster, Op::put(place_keys::mark(STORAGE_PREFIX), cluster.to_string())).await;
        for recording in [MAIN, cluster] {
            self.write(recording, Op::put(record.clone(), cluster.to_string())).await;
        }
    }

    async fn records(&self, cluster: usize) -> Records {
        let mut records = Records::new(STORAGE_PREFIX);
        for (key, value) in self.read(cluster, &place_keys::all(STORAGE_PREFIX)).await {
            records.insert(&key, &value);
        }
        records
    }

    async fn read(&self, cluster: usize, prefix: &str) -> BTreeMap<Vec<u8>, Vec<u8>> {
        let request = RangeRequest::new(KeyRange::prefix(prefix.to_owned()));
        let found = self.clusters[cluster].range(request).await.unwrap();
        found.kvs.iter().map(|kv| (kv.key.to_vec(), kv.bytes().unwrap().to_vec())).collect()
    }

    async fn write(&self, cluster: usize, op: Op) {
        self.clusters[cluster].txn(Txn::new().then(op)).await.unwrap();
    }
}

/// One of the two clusters of a command that ends after some transactions.
struct Interrupted {
    memory: Arc<Memory>,
    writes_left: Arc<AtomicI64>,
}

impl TxnHook for Interrupted {
    fn memory(&self) -> &Memory {
        &self.memory
    }

    async fn on_txn(&self, txn: Txn) -> Result<TxnResponse, Error> {
        if self.writes_left.fetch_sub(1, Ordering::SeqCst) <= 0 {
            return Err(Error::Unknown(Reason::TimedOut));
        }
        self.memory.txn(txn).await
    }
}
