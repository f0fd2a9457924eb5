//! Clients that run through a restore, and know nothing of it. Each server has one that creates ConfigMaps, and a
//! reflector, which lists again only after 410 Gone.

use super::checks::{Create, Record, Reflector, Versions};
use crate::control_plane::api::{Api, CONFIG_MAPS, config_map};
use crate::control_plane::servers::ApiServer;
use futures_util::StreamExt;
use parking_lot::Mutex;
use pintle_guarantees::{Body, name_of, version_of};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

const LABEL: &str = "restore";
/// Pause between two requests of a client.
const PAUSE: Duration = Duration::from_millis(150);
const GONE: u16 = 410;

/// Running clients. Dropping them stops them.
#[derive(Debug)]
pub(super) struct Clients {
    /// Path and query that select their objects.
    pub(super) collection: String,
    pub(super) record: Arc<Mutex<Record>>,
    tasks: JoinSet<()>,
}

impl Clients {
    /// Starts the clients of a series, whose name must be new.
    pub(super) fn start(servers: &[ApiServer], series: &str) -> Clients {
        let collection = format!("{CONFIG_MAPS}?labelSelector={LABEL}%3D{series}");
        let reflectors = vec![Reflector::default(); servers.len()];
        let record = Arc::new(Mutex::new(Record { creates: Vec::new(), reflectors }));
        let mut tasks = JoinSet::new();

        for (index, server) in servers.iter().enumerate() {
            let client = Client { server: index, api: server.api.clone(), record: Arc::clone(&record) };
            tasks.spawn(client.clone().create(series.to_owned()));
            tasks.spawn(client.reflect(collection.clone()));
        }
        Clients { collection, record, tasks }
    }

    pub(super) async fn stop(mut self) -> Record {
        self.tasks.shutdown().await;
        std::mem::take(&mut *self.record.lock())
    }
}

#[derive(Clone)]
struct Client {
    server: usize,
    api: Api,
    record: Arc<Mutex<Record>>,
}

/// The response or the event 410 Gone.
struct Gone;

impl Client {
    async fn create(self, series: String) {
        for number in 0_u64.. {
            let name = format!("{series}-{}-{number}", self.server);
            let mut object = config_map(&name, "");
            object["metadata"]["labels"] = json!({LABEL: series});

            let sent = Instant::now();
            let response = self.api.apply(CONFIG_MAPS, &object).await;
            if let Some(version) = response.version() {
                let create =
                    Create { server: self.server, name, sent, acknowledged: Instant::now(), version };
                self.record.lock().creates.push(create);
            }
            sleep(PAUSE).await;
        }
    }

    async fn reflect(self, collection: String) {
        loop {
            let list = self.api.get(&collection).await;
            let Some(version) = list.version() else {
                sleep(PAUSE).await;
                continue;
            };
            self.record.lock().reflectors[self.server].replace(version, versions(&list.body));

            while self.watch(&collection).await.is_ok() {
                sleep(PAUSE).await;
            }
        }
    }

    /// Watches from the position of the reflector, until the stream ends.
    async fn watch(&self, collection: &str) -> Result<(), Gone> {
        let position = self.record.lock().reflectors[self.server].position;
        let target = format!("{collection}&watch=true&allowWatchBookmarks=true&resourceVersion={position}");

        match self.api.watch(&target).await {
            Some((200, body)) => self.read_events(body).await,
            Some((GONE, _)) => Err(Gone),
            _ => Ok(()),
        }
    }

    async fn read_events(&self, mut body: Body) -> Result<(), Gone> {
        let mut buffer = Vec::new();

        while let Some(Ok(chunk)) = body.next().await {
            buffer.extend_from_slice(&chunk);

            while let Some(end) = buffer.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = buffer.drain(..=end).collect();
                let event: Value = serde_json::from_slice(&line).unwrap_or_default();
                let object = &event["object"];

                // Only an error has no resourceVersion.
                let Some(version) = version_of(object) else {
                    return if object["code"] == GONE { Err(Gone) } else { Ok(()) };
                };
                let event_type = event["type"].as_str().unwrap_or_default();
                let reflector = &mut self.record.lock().reflectors[self.server];
                reflector.apply(event_type, name_of(object).to_owned(), version);
            }
        }
        Ok(())
    }
}

/// The items of a list.
pub(super) fn versions(list: &Value) -> Versions {
    let items = list["items"].as_array().into_iter().flatten();

    items.map(|item| (name_of(item).to_owned(), version_of(item).unwrap_or_default())).collect()
}
