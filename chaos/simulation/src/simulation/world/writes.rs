//! The only client of the sweep and the mishaps, which writes one new key after the other.

use super::{Call, World};
use bytes::Bytes;
use pintle_wire::etcdserverpb::{PutRequest, RangeRequest};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

impl World {
    /// The acknowledged writes that any member lacks. A member that returns something else is an error.
    pub(crate) fn lost_keys(&mut self) -> Result<BTreeSet<Bytes>, String> {
        // A read may be the first to find the damage, which is then repaired.
        if let Ok(lost) = self.compare_with_acknowledged() {
            return Ok(lost);
        }
        self.advance(Duration::from_secs(1));
        self.await_recovery()?;
        self.compare_with_acknowledged()
    }

    fn compare_with_acknowledged(&self) -> Result<BTreeSet<Bytes>, String> {
        let mut lost = BTreeSet::new();
        for node in self.simulation.nodes() {
            for (key, value) in &*self.acknowledged.lock() {
                let request = RangeRequest { key: key.clone(), ..RangeRequest::default() };
                let found = node
                    .store()
                    .range(&request)
                    .map_err(|error| format!("{key:?} can't be read: {error}"))?;
                match found.kvs.first() {
                    Some(found) => assert_eq!(found.value, value, "{key:?} has another value"),
                    None => {
                        lost.insert(key.clone());
                    }
                }
            }
        }
        Ok(lost)
    }

    /// Writes a new key, and waits until all running members have applied that.
    pub(crate) fn write(&mut self) -> Result<(), String> {
        let deadline = self.now() + self.patience.timeout;
        while self.now() < deadline {
            self.wait_until("there is no leader", |world| world.simulation.leader().is_some())?;
            let Some((key, writing)) = self.begin_write() else { continue };
            while !writing.is_finished() && self.now() < deadline {
                self.step();
            }

            if self.acknowledged.lock().contains_key(&key) {
                let revision = self.simulation.nodes().map(|node| node.revision()).max();
                while self.simulation.nodes().any(|node| Some(node.revision()) < revision) {
                    self.step();
                    if self.now() > deadline {
                        return Err("a member does not apply a write".to_owned());
                    }
                }
                return Ok(());
            }
        }
        Err("no write is acknowledged".to_owned())
    }

    /// Sends a write to the leader, if there is one. Many values are large enough for a value file.
    pub(crate) fn begin_write(&mut self) -> Option<(Bytes, Call<()>)> {
        let leader = self.simulation.leader()?;
        let random = &mut self.simulation.random;
        let words = random.choose(&[2, 40, 200, 300]);
        let value: Bytes = (0..words).flat_map(|_| random.number().to_le_bytes()).collect();
        self.keys += 1;
        let key = Bytes::from(format!("/{}", self.keys));

        let acknowledged = Arc::clone(&self.acknowledged);
        let put = PutRequest { key: key.clone(), value, ..PutRequest::default() };
        let writing = self.begin(leader, async move |node| {
            if node.put(put.clone()).await.is_ok() {
                acknowledged.lock().insert(put.key, put.value);
            }
        });
        Some((key, writing))
    }
}
