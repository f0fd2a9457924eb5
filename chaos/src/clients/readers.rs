//! One reader per member, which alternates at random between linearizable and serializable reads.

use crate::cluster::Cluster;
use crate::failure::Failure;
use parking_lot::Mutex;
use pintle_chaos::checks::KeyRead;
use pintle_chaos::history::History;
use pintle_chaos::keys::{name, value_of};
use pintle_storage::etcd::Etcd;
use pintle_storage::{Error, KeyRange, RangeRequest, Storage};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;

/// Delay between two reads.
const PAUSE: Duration = Duration::from_millis(25);

/// Running readers.
#[derive(Debug)]
pub(crate) struct Readers {
    readers: JoinSet<Result<(), Error>>,
    reads: Arc<Mutex<Vec<KeyRead>>>,
}

struct Reader {
    member: usize,
    storage: Arc<Etcd>,
    incarnation: Arc<AtomicU64>,
    keys: u32,
    history: Arc<History>,
    reads: Arc<Mutex<Vec<KeyRead>>>,
    random: StdRng,
}

impl Readers {
    pub(crate) fn start(
        cluster: &Cluster,
        keys: u32,
        seed: u64,
        history: &Arc<History>,
    ) -> Result<Readers, Failure> {
        let mut started = Readers { readers: JoinSet::new(), reads: Arc::default() };
        for index in 0..cluster.len() {
            let mut reader = Reader {
                member: index,
                storage: cluster.client_of(index)?,
                incarnation: Arc::clone(&cluster.members[index].process.incarnation),
                keys,
                history: Arc::clone(history),
                reads: Arc::clone(&started.reads),
                random: StdRng::seed_from_u64(seed.wrapping_add(index as u64)),
            };
            started.readers.spawn(async move {
                loop {
                    reader.read().await?;
                    tokio::time::sleep(PAUSE).await;
                }
            });
        }
        Ok(started)
    }

    /// Stops the readers, and returns all reads.
    pub(crate) async fn stop(mut self) -> Result<Vec<KeyRead>, Failure> {
        if let Some(Ok(Err(error))) = self.readers.try_join_next() {
            return Err(Failure::Ended(error));
        }
        self.readers.shutdown().await;
        Ok(std::mem::take(&mut *self.reads.lock()))
    }
}

impl Reader {
    async fn read(&mut self) -> Result<(), Error> {
        let key = self.random.random_range(0..self.keys);
        let linearizable = self.random.random_bool(0.5);
        let request = RangeRequest::new(KeyRange::key(name(key)));
        let request = if linearizable { request } else { request.serializable() };

        let life = self.incarnation.load(Ordering::SeqCst);
        let begun = self.history.now();
        let response = match self.storage.range(request).await {
            Ok(response) => response,
            Err(error) if error.may_retry() => return Ok(()),
            // A follower without any free space can't receive the entries that this read has to see.
            Err(Error::NoSpace) if linearizable => return Ok(()),
            Err(error) => return Err(error),
        };

        let ended = self.history.now();
        let is_same_process = self.incarnation.load(Ordering::SeqCst) == life;
        let found = response.kvs.first().map(|kv| (value_of(kv).unwrap_or(u64::MAX), kv.mod_revision));
        self.reads.lock().push(KeyRead {
            member: Some(self.member),
            life: is_same_process.then_some(life),
            linearizable,
            key,
            revision: response.revision,
            found,
            begun,
            ended,
        });
        Ok(())
    }
}
