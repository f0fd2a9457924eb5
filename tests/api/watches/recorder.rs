//! Actual history, recorded by a watch on storage that bypasses the API servers.

use super::client::state;
use super::history::{Change, History};
use super::interest::Resource;
use futures_util::StreamExt;
use parking_lot::Mutex;
use pintle_catalog::catalog;
use pintle_meta::GroupVersion;
use pintle_schema::protobuf::Envelope;
use pintle_storage::etcd::Etcd;
use pintle_storage::{Event, KeyRange, Revision, Storage, WatchRequest, WatchStream, WatchUpdate};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Delay between two progress requests.
const PAUSE: Duration = Duration::from_millis(50);

/// Records all changes in storage from its start on.
#[derive(Debug)]
pub(crate) struct Recorder {
    storage: Arc<Etcd>,
    recorded: Arc<Mutex<Recorded>>,
    _work: JoinSet<()>,
}

#[derive(Debug, Default)]
struct Recorded {
    reached: u64,
    histories: [History; 2],
}

impl Recorder {
    pub(crate) async fn start(storage: Etcd) -> Recorder {
        let storage = Arc::new(storage);
        let stream = watch(&storage, 0).await.unwrap();
        let recorded = Arc::default();
        let mut work = JoinSet::new();
        work.spawn(record(Arc::clone(&storage), stream, Arc::clone(&recorded)));
        Recorder { storage, recorded, _work: work }
    }

    /// Revision through which all changes are recorded.
    pub(crate) fn reached(&self) -> u64 {
        self.recorded.lock().reached
    }

    /// Waits until all changes up to the current revision are recorded, and returns that revision.
    pub(crate) async fn catch_up(&self) -> u64 {
        let newest = self.storage.revision().await.unwrap().get();
        while self.reached() < newest {
            self.storage.request_progress().await.unwrap();
            sleep(PAUSE).await;
        }
        newest
    }

    /// Compacts storage up to this revision.
    pub(crate) async fn compact(&self, revision: u64) {
        self.storage.compact(Revision::new(revision)).await.unwrap();
    }

    pub(crate) fn history(&self, resource: Resource) -> History {
        self.recorded.lock().histories[resource as usize].clone()
    }
}

/// Watches all objects after this revision.
async fn watch(storage: &Etcd, after: u64) -> Result<WatchStream, pintle_storage::Error> {
    let request = WatchRequest::new(KeyRange::prefix("/registry/")).from(Revision::new(after + 1));
    storage.watch(request).await
}

/// Records all updates. A watch ends when its storage member stops, and is continued on another one.
async fn record(storage: Arc<Etcd>, mut stream: WatchStream, recorded: Arc<Mutex<Recorded>>) {
    loop {
        while let Some(Ok(update)) = stream.next().await {
            let reached = update.revision().get();
            let mut recorded = recorded.lock();
            if let WatchUpdate::Events(events) = update {
                for event in &events {
                    recorded.record(event);
                }
            }
            recorded.reached = recorded.reached.max(reached);
        }

        let reached = recorded.lock().reached;
        stream = loop {
            match watch(&storage, reached).await {
                Ok(stream) => break stream,
                Err(_) => sleep(PAUSE).await,
            }
        };
    }
}

impl Recorded {
    fn record(&mut self, event: &Event) {
        let key = std::str::from_utf8(event.key()).unwrap();
        for resource in Resource::ALL {
            if let Some(key) = key.strip_prefix(&format!("/registry/{}/", resource.name())) {
                let state = match event {
                    Event::Put { kv, .. } => Some(decoded(kv.bytes().unwrap())),
                    Event::Delete { .. } => None,
                };
                let change = Change { revision: event.revision().get(), key: key.to_owned(), state };
                self.histories[resource as usize].push(change);
            }
        }
    }
}

fn decoded(bytes: &[u8]) -> super::history::State {
    let envelope = Envelope::read(bytes).unwrap();
    let kind = GroupVersion::parse(&envelope.api_version).unwrap().with_kind(&envelope.kind);
    state(&envelope.document(catalog().kind(&kind).unwrap()).unwrap())
}
