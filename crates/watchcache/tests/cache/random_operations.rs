//! Compares the cache with a model during random writes, compactions, broken storage watches, lists and client watches.
//! Each message has the seed.

use std::collections::BTreeMap;
use std::ops::Range;

use pintle_storage::{Op, Revision, Storage, Txn};
use pintle_watchcache::{
    Config, Delivery, EndReason, Error, EventKind, Freshness, ListRequest, Start, WatchRequest, WatchScope,
    Watcher,
};

use crate::fixture::{Fixture, TestStorage, app_is, config, pod};

/// Key to app, node and mod revision.
type Map = BTreeMap<String, (&'static str, &'static str, u64)>;

const APPS: [&str; 2] = ["a", "b"];
const NODES: [&str; 4] = ["n0", "n1", "n2", ""];
const NAMESPACES: [&str; 3] = ["x", "y", "z"];

/// Random numbers (xorshift), so that a seed can be replayed.
pub(crate) struct Random(pub(crate) u64);

impl Random {
    pub(crate) fn range(&mut self, range: Range<u64>) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        range.start + self.0 % (range.end - range.start)
    }

    pub(crate) fn one<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.range(0..of.len() as u64) as usize]
    }

    fn key(&mut self) -> String {
        format!("/registry/pods/{}/p{}", self.one(&NAMESPACES), self.range(0..6))
    }
}

/// Watch of a client, and the objects that it should know.
struct Client {
    watcher: Watcher,
    interest: WatchScope,
    app: Option<&'static str>,
    objects: BTreeMap<String, u64>,
    /// Revision of the last event.
    at: u64,
    /// Revision at which the watch began, and whether it is still delivering initial events.
    began: u64,
    listing: bool,
    /// The watch began at a revision that may be a future one, so the objects at that revision are not known yet.
    start_unknown: bool,
}

struct RandomRun {
    fixture: Fixture,
    random: Random,
    /// Objects by revision.
    maps: BTreeMap<u64, Map>,
    clients: Vec<Client>,
    label: String,
}

#[tokio::test(start_paused = true)]
async fn random_operations_match_the_model() {
    for seed in 1..=60 {
        run(seed, config()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn random_operations_match_the_model_with_little_memory() {
    for seed in 100..=160 {
        run(seed, Config { ring_bytes: 4_000, checkpoint_bytes: 3_000, page_size: 3, ..config() }).await;
    }
}

async fn run(seed: u64, config: Config) {
    let random = Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let fixture = Fixture::on(TestStorage::new(), config).await;
    let mut run = RandomRun {
        fixture,
        random,
        maps: BTreeMap::from([(1, Map::new())]),
        clients: vec![],
        label: String::new(),
    };
    for step in 0..300 {
        run.label = format!("seed {seed}, step {step}");
        match run.random.range(0..40) {
            0..=17 => run.write().await,
            18 | 19 => run.write_elsewhere().await,
            20..=25 => run.list().await,
            26..=29 => run.start_watch().await,
            30..=36 => run.read().await,
            37 => run.fixture.storage.compact().await,
            38 => run.fixture.storage.memory.lose_leader(),
            _ => {
                let delivering = run.random.range(0..3) > 0;
                run.fixture.storage.deliver(delivering);
            }
        }
    }
    run.label = format!("seed {seed}, at the end");
    run.fixture.storage.deliver(true);
    // A watch may have begun at a revision that changed only other keys.
    let last = Freshness::NotOlderThan(run.fixture.storage.memory.revision().await.unwrap());
    // Until the storage watch is reopened.
    while run.fixture.pods().get(b"/registry/pods/x/p0", last).await.is_err() {}
    run.finish();
}

impl RandomRun {
    fn now(&self) -> (u64, &Map) {
        self.maps.last_key_value().map(|(revision, map)| (*revision, map)).unwrap()
    }

    /// Objects at a revision, which may have changed only other keys.
    fn at(&self, revision: u64) -> &Map {
        self.maps.range(..=revision).next_back().unwrap().1
    }

    async fn write(&mut self) {
        let mut map = self.now().1.clone();
        let next =
            pintle_storage::Storage::revision(&self.fixture.storage.memory).await.unwrap().next().get();
        let mut txn = Txn::new();
        let keys: std::collections::BTreeSet<_> =
            (0..self.random.range(1..4)).map(|_| self.random.key()).collect();
        let mut changed = false;
        for key in keys {
            if self.random.range(0..3) == 0 {
                changed |= map.remove(&key).is_some();
                txn = txn.then(Op::delete(key));
            } else {
                let app = self.random.one(&APPS);
                let node = self.random.one(&NODES);
                txn = txn.then(Op::put(key.clone(), pod(app, node)));
                map.insert(key, (app, node, next));
                changed = true;
            }
        }
        let revision = self.fixture.storage.txn(txn).await.unwrap().revision.get();
        assert_eq!(changed, revision == next, "{}", self.label);
        if changed {
            self.maps.insert(revision, map);
        }
    }

    async fn write_elsewhere(&mut self) {
        let key = self.random.one(&["/registry/events/x/e", "/registry/configmaps/x/c", "/elsewhere"]);
        self.fixture.put(key, "{}").await;
    }

    async fn list(&mut self) {
        let pods = self.fixture.pods();
        let stored = self.fixture.storage.memory.revision().await.unwrap();
        let some = Revision::new(self.random.range(1..stored.get() + 1));
        let freshness = match self.random.range(0..4) {
            0 => Freshness::Any,
            1 => Freshness::NotOlderThan(some),
            2 => Freshness::Exact(some),
            _ => Freshness::Latest,
        };
        let snapshot = match pods.list(ListRequest::new(pods.range(None), freshness)).await {
            Ok(snapshot) => snapshot,
            // Only past revisions expire, and only a broken storage watch is too old.
            Err(Error::Expired { oldest }) => {
                assert!(
                    matches!(freshness, Freshness::Exact(requested) if requested < oldest),
                    "{}",
                    self.label
                );
                return;
            }
            Err(Error::TooLargeRevision { requested, current }) => {
                assert!(requested > current && requested <= stored, "{}", self.label);
                return;
            }
            Err(error) => panic!("{}: {error}", self.label),
        };
        let fresh = match freshness {
            Freshness::Any => true,
            Freshness::NotOlderThan(requested) => snapshot.revision() >= requested,
            Freshness::Exact(requested) => snapshot.revision() == requested,
            Freshness::Latest => snapshot.revision() >= stored,
        };
        assert!(fresh, "{}: {freshness:?} is not {}", self.label, snapshot.revision());
        let listed = snapshot.iter().map(|entry| (text(entry.key()), entry.mod_revision().get()));
        let expected = self.at(snapshot.revision().get()).iter().map(|(key, (_, _, at))| (key.clone(), *at));
        assert!(listed.eq(expected), "{}: list at {}", self.label, snapshot.revision());
    }

    async fn start_watch(&mut self) {
        let interest = match self.random.range(0..5) {
            0 => WatchScope::namespace(self.random.one(&NAMESPACES)),
            1 => WatchScope::field("spec.nodeName", self.random.one(&NODES)),
            2 => WatchScope::default().named("p1"),
            3 => WatchScope::namespace(self.random.one(&NAMESPACES)).named("p2"),
            _ => WatchScope::default(),
        };
        let app = (self.random.range(0..2) == 0).then(|| self.random.one(&APPS));
        let stored = self.fixture.storage.memory.revision().await.unwrap().get();
        let start = match self.random.range(0..4) {
            0 => Start::After(Revision::new(self.random.range(1..stored + 3))),
            1 => Start::Live(Freshness::Latest),
            2 => Start::InitialThenLive(Freshness::Latest),
            _ => Start::InitialThenLive(Freshness::Any),
        };
        let mut request = WatchRequest::new(start).scope(interest.clone());
        if let Some(app) = app {
            request = request.filter(app_is(app));
        }
        let watcher = match self.fixture.pods().watch(request).await {
            Ok(watcher) => watcher,
            Err(Error::Expired { .. } | Error::NotReady) => return,
            Err(error) => panic!("{}: {error}", self.label),
        };
        let (began, listing) = match start {
            Start::After(revision) => (revision.get(), false),
            // Nothing was written meanwhile.
            Start::Live(_) => (stored, false),
            Start::InitialThenLive(_) => (0, true),
        };
        let objects = BTreeMap::new();
        self.clients.push(Client {
            watcher,
            interest,
            app,
            objects,
            at: began,
            began,
            listing,
            start_unknown: !listing,
        });
    }

    /// Objects that a client must know at a revision.
    fn chosen(&self, client: &Client, revision: u64) -> BTreeMap<String, u64> {
        let interest = &client.interest;
        let chosen = |key: &str, app: &str, node: &str| {
            let mut segments = key.rsplit('/');
            let name = segments.next().unwrap();
            let namespace = segments.next().unwrap();
            interest.name.as_ref().is_none_or(|wanted| wanted == name)
                && interest.namespace.as_ref().is_none_or(|wanted| wanted == namespace)
                && interest.field.as_ref().is_none_or(|(_, wanted)| wanted == node)
                && client.app.is_none_or(|wanted| wanted == app)
        };
        let map = self.at(revision).iter();
        map.filter(|(key, (app, node, _))| chosen(key, app, node))
            .map(|(key, (_, _, at))| (key.clone(), *at))
            .collect()
    }

    /// Sets the objects at the first revision of a watch when it has been reached.
    fn set_start(&self, client: &mut Client) {
        if client.start_unknown && self.now().0 >= client.began {
            client.start_unknown = false;
            client.objects = self.chosen(client, client.began);
        }
    }

    /// Reads some events of a random watch.
    async fn read(&mut self) {
        if self.clients.is_empty() {
            return;
        }
        let which = self.random.range(0..self.clients.len() as u64) as usize;
        let mut client = self.clients.swap_remove(which);
        self.set_start(&mut client);
        tokio::task::yield_now().await;
        for _ in 0..self.random.range(1..40) {
            let Some(delivery) = client.watcher.try_next() else { break };
            if !self.check(&mut client, delivery) {
                return;
            }
        }
        self.check_bookmark(&client);
        self.clients.push(client);
    }

    /// Checks an item. Returns false if the watch has ended.
    fn check(&self, client: &mut Client, delivery: Delivery) -> bool {
        let label = &self.label;
        let event = match delivery {
            Delivery::Ended(EndReason::Expired | EndReason::StorageLost) => return false,
            Delivery::Ended(ending) => panic!("{label}: {ending:?}"),
            Delivery::InitialEventsEnd(revision) => {
                assert!(client.listing, "{label}");
                client.listing = false;
                (client.at, client.began) = (revision.get(), revision.get());
                assert_eq!(client.objects, self.chosen(client, revision.get()), "{label}: initial list");
                return true;
            }
            Delivery::Event(event) => event,
        };
        let key = text(event.entry.key());
        let shown = event.entry.mod_revision().get();
        if client.listing {
            assert_eq!(event.kind, EventKind::Added, "{label}");
            assert!(client.objects.last_key_value().is_none_or(|(last, _)| *last < key), "{label}: order");
            client.objects.insert(key, shown);
            return true;
        }
        let revision = event.revision.get();
        assert!(revision >= client.at && revision > client.began, "{label}: {revision} after {}", client.at);
        // All events of earlier revisions must have been delivered.
        if revision > client.at {
            assert_eq!(client.objects, self.chosen(client, revision - 1), "{label}: before {revision}");
            client.at = revision;
        }
        let before = match event.kind {
            EventKind::Deleted => {
                let before = client.objects.remove(&key);
                assert_eq!(before, Some(shown), "{label}: deleted event has the last version");
                return true;
            }
            _ => client.objects.insert(key, shown),
        };
        assert_eq!(shown, revision, "{label}");
        assert_eq!(before.is_none(), event.kind == EventKind::Added, "{label}");
        true
    }

    fn check_bookmark(&self, client: &Client) {
        if let Some(bookmark) = client.watcher.bookmark_revision() {
            let bookmark = bookmark.get();
            let is_complete = bookmark >= client.at;
            assert!(
                !client.listing && bookmark + 1 >= client.at,
                "{}: {bookmark} < {}",
                self.label,
                client.at
            );
            if is_complete && !client.start_unknown {
                assert_eq!(
                    client.objects,
                    self.chosen(client, bookmark),
                    "{}: bookmark {bookmark}",
                    self.label
                );
            }
        }
    }

    /// Reads all watches to the end.
    fn finish(&mut self) {
        let (last, _) = self.now();
        for mut client in std::mem::take(&mut self.clients) {
            let mut over = false;
            self.set_start(&mut client);
            while let Some(delivery) = client.watcher.try_next() {
                if !self.check(&mut client, delivery) {
                    over = true;
                    break;
                }
            }
            if !over && !client.start_unknown {
                let last = last.max(client.began);
                assert_eq!(client.objects, self.chosen(&client, last), "{}", self.label);
                assert!(
                    client.watcher.bookmark_revision().is_some_and(|safe| safe.get() >= last),
                    "{}",
                    self.label
                );
            }
        }
    }
}

fn text(key: &[u8]) -> String {
    String::from_utf8(key.to_vec()).unwrap()
}
