//! Clients and watches of the storage.

use super::Simulation;
use crate::clients::{Client, Records};
use crate::observations::Watched;
use crate::watchers::Watcher;
use parking_lot::Mutex;
use pintle_storage::{KeyRange, Revision};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::task::JoinSet;

/// Number of clients that send one request after the other.
const CLIENTS: u32 = 4;

/// Running clients and watches. They stop when this is dropped.
pub(super) struct Workload {
    pub(super) records: Arc<Records>,
    /// The first one is the complete watch.
    watched: Vec<Arc<Mutex<Watched>>>,
    tasks: JoinSet<()>,
}

impl Workload {
    /// Lets the clients end after their current operations. The watches continue.
    pub(super) fn stop_clients(&self) {
        self.records.is_stopped.store(true, Ordering::Relaxed);
    }

    pub(super) fn has_clients(&self) -> bool {
        self.records.running_clients.load(Ordering::Relaxed) > 0
    }

    /// Revision up to which the complete watch has received all events.
    pub(super) fn delivered(&self) -> u64 {
        self.watched[0].lock().reached()
    }

    pub(super) fn watched(&self) -> Vec<Watched> {
        self.watched.iter().map(|watched| watched.lock().clone()).collect()
    }
}

impl Simulation {
    /// Starts clients, and watches of all changes after `revision`.
    pub(super) fn start_workload(&mut self, revision: u64) -> Workload {
        let mut workload = Workload { records: Arc::default(), watched: Vec::new(), tasks: JoinSet::new() };
        workload.records.last_write.store(self.net.now(), Ordering::Relaxed);

        let pause = self.random.choose(&[20, 80, 200]);
        for number in 0..CLIENTS {
            workload.records.running_clients.fetch_add(1, Ordering::Relaxed);
            let client = self.client(number, pause, &workload);
            workload.tasks.spawn_on(client.work(), self.clients.handle());
        }
        let prober = self.client(CLIENTS, pause, &workload);
        workload.tasks.spawn_on(prober.probe(), self.clients.handle());

        if self.has_users {
            for number in CLIENTS + 1..=CLIENTS + 2 {
                workload.records.running_clients.fetch_add(1, Ordering::Relaxed);
                let user = self.client(number, 500, &workload);
                workload.tasks.spawn_on(user.work_as_user(), self.clients.handle());
            }
        }

        let from = Revision::new(revision).next();
        self.start_watch(&mut workload, Watched::new(KeyRange::prefix("/"), false), from, 0);
        self.start_watch(&mut workload, Watched::new(KeyRange::prefix("/"), true), from, 300);
        self.start_watch(&mut workload, Watched::new(KeyRange::prefix("/together/"), true), from, 1500);

        workload
    }

    fn client(&mut self, number: u32, pause: u64, workload: &Workload) -> Client {
        Client {
            number,
            net: self.net.clone(),
            random: self.random.fork(),
            records: Arc::clone(&workload.records),
            pause,
        }
    }

    fn start_watch(&mut self, workload: &mut Workload, watched: Watched, from: Revision, slow: u64) {
        let watched = Arc::new(Mutex::new(watched));
        workload.watched.push(Arc::clone(&watched));
        let watcher = Watcher {
            net: self.net.clone(),
            random: self.random.fork(),
            records: Arc::clone(&workload.records),
            watched,
            slow,
            has_users: self.has_users,
        };
        workload.tasks.spawn_on(watcher.work(from), self.clients.handle());
    }
}
