//! Compares the cache with a model during random writes, compactions, broken storage watches, lists and client watches.
//! Each message has the seed.

use std::collections::{BTreeMap, BTreeSet};

use pintle_storage::{Op, Revision, Storage, Txn};
use pintle_testkit::random::Rng;
use pintle_watchcache::{
    Config, Delivery, EndReason, Error, EventKind, Freshness, ListRequest, Start, WatchRequest, WatchScope,
    Watcher,
};

use crate::fixture::{Fixture, app_is, config, pod};

/// Key to app, node and mod revision.
type Map = BTreeMap<String, (&'static str, &'static str, u64)>;

const APPS: [&str; 2] = ["a", "b"];
const NODES: [&str; 4] = ["n0", "n1", "n2", ""];
const NAMESPACES: [&str; 3] = ["x", "y", "z"];

fn random_key(rng: &mut Rng) -> String {
    format!("/registry/pods/{}/p{}", rng.choose(&NAMESPACES), rng.below(6))
}

/// Watch of a client, and the objects that it should know.
struct Client {
    watcher: Watcher,
    scope: WatchScope,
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
    rng: Rng,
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
    let fixture = Fixture::with_config(config).await;
    let maps = BTreeMap::from([(1, Map::new())]);
    let mut run = RandomRun { fixture, rng: Rng::new(seed), maps, clients: vec![], label: String::new() };

    for step in 0..300 {
        run.label = format!("seed {seed}, step {step}");
        match run.rng.below(40) {
            0..=17 => run.write().await,
            18 | 19 => run.write_elsewhere().await,
            20..=25 => run.list().await,
            26..=29 => run.start_watch().await,
            30..=36 => run.read().await,
            37 => run.fixture.storage.compact().await,
            38 => run.fixture.storage.memory.lose_leader(),
            _ => run.fixture.storage.deliver(!run.rng.one_in(3)),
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
        let next = self.fixture.storage.memory.revision().await.unwrap().next().get();
        let keys: BTreeSet<_> = (0..self.rng.range(1..4)).map(|_| random_key(&mut self.rng)).collect();

        let mut txn = Txn::new();
        let mut changed = false;
        for key in keys {
            if self.rng.one_in(3) {
                changed |= map.remove(&key).is_some();
                txn = txn.then(Op::delete(key));
            } else {
                let app = self.rng.choose(&APPS);
                let node = self.rng.choose(&NODES);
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
        let key = self.rng.choose(&["/registry/events/x/e", "/registry/configmaps/x/c", "/elsewhere"]);
        self.fixture.put(key, "{}").await;
    }

    async fn list(&mut self) {
        let pods = self.fixture.pods();
        let stored = self.fixture.storage.memory.revision().await.unwrap();
        let past = Revision::new(self.rng.range(1..stored.get() + 1));
        let freshness = match self.rng.below(4) {
            0 => Freshness::Any,
            1 => Freshness::NotOlderThan(past),
            2 => Freshness::Exact(past),
            _ => Freshness::Latest,
        };

        let snapshot = match pods.list(ListRequest::new(pods.range(None), freshness)).await {
            Ok(snapshot) => snapshot,
            // Only past revisions expire, and only a broken storage watch is too old.
            Err(Error::Expired { oldest }) => {
                let is_past = matches!(freshness, Freshness::Exact(requested) if requested < oldest);
                assert!(is_past, "{}", self.label);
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
        let scope = match self.rng.below(5) {
            0 => WatchScope::namespace(self.rng.choose(&NAMESPACES)),
            1 => WatchScope::field("spec.nodeName", self.rng.choose(&NODES)),
            2 => WatchScope::default().named("p1"),
            3 => WatchScope::namespace(self.rng.choose(&NAMESPACES)).named("p2"),
            _ => WatchScope::default(),
        };
        let app = if self.rng.one_in(2) { Some(self.rng.choose(&APPS)) } else { None };
        let stored = self.fixture.storage.memory.revision().await.unwrap().get();
        let start = match self.rng.below(4) {
            0 => Start::After(Revision::new(self.rng.range(1..stored + 3))),
            1 => Start::Live(Freshness::Latest),
            2 => Start::InitialThenLive(Freshness::Latest),
            _ => Start::InitialThenLive(Freshness::Any),
        };

        let mut request = WatchRequest::new(start).scope(scope.clone());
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
        let start_unknown = !listing;
        self.clients.push(Client { watcher, scope, app, objects, at: began, began, listing, start_unknown });
    }

    /// Objects that a client must know at a revision.
    fn selected(&self, client: &Client, revision: u64) -> BTreeMap<String, u64> {
        let scope = &client.scope;
        let is_selected = |key: &str, app: &str, node: &str| {
            let mut segments = key.rsplit('/');
            let name = segments.next().unwrap();
            let namespace = segments.next().unwrap();
            scope.name.as_ref().is_none_or(|wanted| wanted == name)
                && scope.namespace.as_ref().is_none_or(|wanted| wanted == namespace)
                && scope.field.as_ref().is_none_or(|(_, wanted)| wanted == node)
                && client.app.is_none_or(|wanted| wanted == app)
        };

        let selected = self.at(revision).iter().filter(|(key, (app, node, _))| is_selected(key, app, node));
        selected.map(|(key, (_, _, at))| (key.clone(), *at)).collect()
    }

    /// Sets the objects at the first revision of a watch when it has been reached.
    fn set_start(&self, client: &mut Client) {
        if client.start_unknown && self.now().0 >= client.began {
            client.start_unknown = false;
            client.objects = self.selected(client, client.began);
        }
    }

    /// Reads some events of a random watch.
    async fn read(&mut self) {
        if self.clients.is_empty() {
            return;
        }

        let which = self.rng.below(self.clients.len() as u64) as usize;
        let mut client = self.clients.swap_remove(which);
        self.set_start(&mut client);
        tokio::task::yield_now().await;

        for _ in 0..self.rng.range(1..40) {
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
                client.at = revision.get();
                client.began = revision.get();
                assert_eq!(client.objects, self.selected(client, revision.get()), "{label}: initial list");
                return true;
            }
            Delivery::Event(event) => event,
        };

        let key = text(event.entry.key());
        let mod_revision = event.entry.mod_revision().get();
        if client.listing {
            assert_eq!(event.kind, EventKind::Added, "{label}");
            assert!(client.objects.last_key_value().is_none_or(|(last, _)| *last < key), "{label}: order");
            client.objects.insert(key, mod_revision);
            return true;
        }

        let revision = event.revision.get();
        assert!(revision >= client.at && revision > client.began, "{label}: {revision} after {}", client.at);
        // All events of earlier revisions must have been delivered.
        if revision > client.at {
            assert_eq!(client.objects, self.selected(client, revision - 1), "{label}: before {revision}");
            client.at = revision;
        }

        if event.kind == EventKind::Deleted {
            let before = client.objects.remove(&key);
            assert_eq!(before, Some(mod_revision), "{label}: deleted event has the last version");
        } else {
            let before = client.objects.insert(key, mod_revision);
            assert_eq!(mod_revision, revision, "{label}");
            assert_eq!(before.is_none(), event.kind == EventKind::Added, "{label}");
        }
        true
    }

    fn check_bookmark(&self, client: &Client) {
        let label = &self.label;
        let Some(bookmark) = client.watcher.bookmark_revision() else { return };
        let bookmark = bookmark.get();
        assert!(!client.listing && bookmark + 1 >= client.at, "{label}: {bookmark} < {}", client.at);

        let is_complete = bookmark >= client.at;
        if is_complete && !client.start_unknown {
            assert_eq!(client.objects, self.selected(client, bookmark), "{label}: bookmark {bookmark}");
        }
    }

    /// Reads all watches to the end.
    fn finish(&mut self) {
        let (last, _) = self.now();
        'clients: for mut client in std::mem::take(&mut self.clients) {
            self.set_start(&mut client);
            while let Some(delivery) = client.watcher.try_next() {
                if !self.check(&mut client, delivery) {
                    continue 'clients;
                }
            }

            if !client.start_unknown {
                let last = last.max(client.began);
                assert_eq!(client.objects, self.selected(&client, last), "{}", self.label);
                let bookmark = client.watcher.bookmark_revision();
                assert!(bookmark.is_some_and(|bookmark| bookmark.get() >= last), "{}", self.label);
            }
        }
    }
}

fn text(key: &[u8]) -> String {
    String::from_utf8(key.to_vec()).unwrap()
}
