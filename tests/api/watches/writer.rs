//! Clients that write. Each has its own objects, so that its next requests show whether a write without a
//! response succeeded.

use super::client::{Client, World, key, revision, state};
use super::interest::{COLORS, NAMESPACES, NODES, PHASES, Resource};
use super::record::Written;
use crate::fixtures::{json_text, pod_spec, with};
use pintle_meta::{Object, Value};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use serde_json::{Value as Json, json};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio_util::sync::CancellationToken;

/// Number of objects per writer, resource and namespace.
const NAMES: usize = 4;

/// Object of one writer, and whether it exists.
#[derive(Debug)]
struct WriterObject {
    resource: Resource,
    namespace: &'static str,
    name: String,
    exists: bool,
    /// Whether a write got no response. Storage may still apply it after a later read, but not after a later write.
    has_pending_write: bool,
}

/// Writes at least `least` times, and until `end`; returns the acknowledged writes.
pub(crate) async fn write(
    world: Arc<World>,
    writer: usize,
    seed: u64,
    least: usize,
    end: CancellationToken,
) -> Vec<Written> {
    let mut rng = StdRng::seed_from_u64(seed.wrapping_add(writer as u64));
    let mut client = Client::new(&world);
    let mut objects = objects(writer);
    let mut written = Vec::new();
    for time in (0..).take_while(|time| *time < least || !end.is_cancelled()) {
        // Reconnects now and then, so that each writer uses all servers.
        if rng.random_ratio(1, 20) {
            client.leave();
        }

        let index = rng.random_range(0..objects.len());
        let target = &mut objects[index];
        let (method, path, body) = target.next(&format!("{writer}-{time}"), &mut rng);
        let storage_restarts = || world.storage_restarts.load(Ordering::SeqCst);
        let began_during_restart = storage_restarts();
        match client.send(method, &path, &body).await {
            Ok((200 | 201, object)) => {
                target.has_pending_write = false;

                // A killed server may leave a Pod that is marked for deletion. The next write then completes
                // the deletion and returns the deleted object.
                target.exists = method != "DELETE" && object.deletion_timestamp().is_none();
                if target.exists {
                    written.push(acknowledged(&world, target.resource, &object));
                }
            }
            // While storage is upgraded, the API servers are those of the first release. They repeat a delete whose
            // outcome is unknown, and then don't find the object.
            Ok((404, _)) if method == "DELETE" && (began_during_restart || storage_restarts()) => {
                println!("DELETE {path} got 404 from the first release");
                target.exists = false;
            }
            Ok((404, _)) if target.has_pending_write && target.exists => target.note_late_write(),
            Ok((409, _)) if target.has_pending_write && !target.exists => target.note_late_write(),
            Ok((status, document)) => {
                world.fault(format!("{method} {path}: {status} {}", json_text(&document)));
            }
            // No other client writes this object, so only this write can still change what a read shows.
            Err(_) => {
                target.has_pending_write = true;
                target.exists = client.read(&target.path()).await.0 == 200;
            }
        }
    }
    written
}

fn objects(writer: usize) -> Vec<WriterObject> {
    let mut objects = Vec::new();
    for resource in Resource::ALL {
        for namespace in NAMESPACES {
            let named = |name| WriterObject {
                resource,
                namespace,
                name: format!("writer-{writer}-{name}"),
                exists: false,
                has_pending_write: false,
            };
            objects.extend((0..NAMES).map(named));
        }
    }
    objects
}

impl WriterObject {
    /// The write without a response has created or deleted the object since it was read.
    fn note_late_write(&mut self) {
        self.exists = !self.exists;
        self.has_pending_write = false;
    }

    fn path(&self) -> String {
        format!("/api/v1/namespaces/{}/{}/{}", self.namespace, self.resource.name(), self.name)
    }

    /// Method, path and body of a random write.
    fn next(&self, serial: &str, rng: &mut StdRng) -> (&'static str, String, String) {
        let labels = json!({"color": COLORS.choose(rng).unwrap()});
        let annotations = json!({"serial": serial});

        if !self.exists {
            let metadata = json!({"name": self.name, "labels": labels, "annotations": annotations});
            let mut object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
            if self.resource == Resource::Pods {
                object["kind"] = json!("Pod");
                object["spec"] = with(pod_spec(), &json!({"nodeName": NODES.choose(rng).unwrap()}));
            }
            let collection = format!("/api/v1/namespaces/{}/{}", self.namespace, self.resource.name());
            return ("POST", collection, object.to_string());
        }

        let relabel =
            |labels: Json| json!({"metadata": {"annotations": annotations, "labels": labels}}).to_string();
        match rng.random_range(0..10) {
            0 | 1 => ("DELETE", format!("{}?gracePeriodSeconds=0", self.path()), String::new()),
            2..=4 if self.resource == Resource::Pods => {
                let phase = PHASES.choose(rng).unwrap();
                let patch = json!({"metadata": {"annotations": annotations}, "status": {"phase": phase}});
                ("PATCH", format!("{}/status", self.path()), patch.to_string())
            }
            5 => ("PATCH", self.path(), relabel(Json::Null)),
            _ => ("PATCH", self.path(), relabel(labels)),
        }
    }
}

fn acknowledged(world: &World, resource: Resource, object: &Value) -> Written {
    let revision = revision(object);
    world.acknowledge(revision);
    Written { resource, key: key(object), revision, serial: state(object).serial }
}
