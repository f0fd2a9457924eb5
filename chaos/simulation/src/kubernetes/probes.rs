//! One client for each API server that creates ConfigMaps, the markers, and never deletes one. They show that
//! the server makes progress, and after a restore that it serves nothing of the lost history.

use super::connection::{Clients, ServerConnection};
use crate::network::Network;
use http::Method;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const COLLECTION: &str = "/api/v1/namespaces/default/configmaps";
const LISTED: &str = "/api/v1/namespaces/default/configmaps?labelSelector=marker";
/// Pause between two creates of a probe.
const PAUSE: Duration = Duration::from_millis(700);

/// The resourceVersion of each object, by `namespace/name` or by `name`.
pub(super) type Versions = BTreeMap<String, String>;

/// Handle to the probes. All times are those of the network.
#[derive(Clone, Debug)]
pub(super) struct Probes(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    servers: Vec<Progress>,
    is_stopped: bool,
    restores: u64,
    /// Time by which the last restore had happened.
    restored_at: u64,
    lists: Vec<List>,
}

#[derive(Clone, Debug, Default)]
struct Progress {
    /// Time at which the last acknowledged create was sent.
    acknowledged: u64,
    failure: String,
}

/// A consistent list of the markers after a restore.
#[derive(Debug)]
struct List {
    server: usize,
    /// The marker whose create was acknowledged just before the list, and the time at which that was sent.
    created: String,
    begun: u64,
    markers: Versions,
}

impl Probes {
    pub(super) fn start(clients: &Clients, net: &Network) -> Probes {
        let servers = vec![Progress::default(); clients.connections.len()];
        let probes = Probes(Arc::new(Mutex::new(State { servers, ..State::default() })));
        for (server, connection) in clients.connections.iter().enumerate() {
            clients.spawn(probes.clone().probe(server, Arc::clone(connection), net.clone()));
        }
        probes
    }

    /// Ends the creates. Progress is not expected anymore.
    pub(super) fn stop(&self) {
        self.0.lock().is_stopped = true;
    }

    pub(super) fn last_acknowledged(&self, server: usize) -> u64 {
        let state = self.0.lock();
        if state.is_stopped { u64::MAX } else { state.servers[server].acknowledged }
    }

    pub(super) fn last_failure(&self, server: usize) -> String {
        self.0.lock().servers[server].failure.clone()
    }

    pub(super) fn set_restores(&self, restores: u64, now: u64) {
        let mut state = self.0.lock();
        if state.restores != restores {
            state.restores = restores;
            state.restored_at = now;
        }
    }

    /// Compares the lists since the last restore with the ConfigMaps that are `stored` at the end.
    pub(super) fn check_lists(&self, stored: &Versions) -> Option<String> {
        let state = self.0.lock();
        let mut lists = state.lists.iter().filter(|list| list.begun >= state.restored_at);

        lists.find_map(|list| {
            let lost = list.markers.iter().find(|(name, version)| stored.get(*name) != Some(*version));
            let fault = match lost {
                Some((name, version)) => format!("has {name} at version {version}, which storage has lost"),
                None if !list.markers.contains_key(&list.created) => format!("lacks {}", list.created),
                None => return None,
            };
            Some(format!(
                "storage was restored by {} ms; server {} has then acknowledged {}, which was sent at {} ms, and \
                 its next consistent list {fault}",
                state.restored_at / 1000,
                list.server,
                list.created,
                list.begun / 1000,
            ))
        })
    }

    async fn probe(self, server: usize, connection: Arc<ServerConnection>, net: Network) {
        for number in 0.. {
            sleep(PAUSE).await;
            if self.0.lock().is_stopped {
                return;
            }

            let begun = net.now();
            let name = format!("marker-{server}-{number}");
            let marker = json!({"metadata": {"name": name, "labels": {"marker": ""}}});
            if let Err(failure) = connection.call(Method::POST, COLLECTION, &marker).await {
                net.note(format_args!("{name} has failed: {failure}"));
                self.0.lock().servers[server].failure = failure;
                continue;
            }
            self.0.lock().servers[server].acknowledged = begun;

            let is_restored = self.0.lock().restores > 0;
            if is_restored && let Ok(list) = connection.call(Method::GET, LISTED, &Value::Null).await {
                let created = format!("default/{name}");
                self.0.lock().lists.push(List { server, created, begun, markers: listed_versions(&list) });
            }
        }
    }
}

pub(super) fn listed_versions(list: &Value) -> Versions {
    let version = |item: &Value| {
        let text = |field: &str| item["metadata"][field].as_str().unwrap_or_default();
        let name = format!("{}/{}", text("namespace"), text("name"));
        (name.trim_start_matches('/').to_owned(), text("resourceVersion").to_owned())
    };
    list["items"].as_array().into_iter().flatten().map(version).collect()
}
