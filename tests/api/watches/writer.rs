//! Clients that write. Each has its own objects, so that its next requests show whether a write without a
//! response succeeded.

use super::client::{Client, World, key, revision, state};
use super::interest::{COLORS, NAMESPACES, NODES, PHASES, Resource};
use super::record::Written;
use pintle_meta::{Object, Value};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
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
        let one = &mut objects[index];
        let (method, path, body) = one.next(&format!("{writer}-{time}"), &mut rng);
        let storage_restarts = || world.storage_restarts.load(Ordering::SeqCst);
        let began_during_restart = storage_restarts();
        match client.ask(method, &path, &body).await {
            Ok((200 | 201, object)) => {
                one.has_pending_write = false;

                // A killed server may leave a Pod that is marked for deletion. The next write then completes
                // the deletion and returns the deleted object.
                one.exists = method != "DELETE" && object.deletion_timestamp().is_none();
                if one.exists {
                    written.push(acknowledged(&world, one.resource, &object));
                }
            }
            // While storage is upgraded, the API servers are those of the first release. They repeat a delete whose
            // outcome is unknown, and then don't find the object.
            Ok((404, _)) if method == "DELETE" && (began_during_restart || storage_restarts()) => {
                println!("DELETE {path} got 404 from the first release");
                one.exists = false;
            }
            Ok((404, _)) if one.has_pending_write && one.exists => one.note_late_write(),
            Ok((409, _)) if one.has_pending_write && !one.exists => one.note_late_write(),
            Ok((status, document)) => {
                let text = String::from_utf8(pintle_meta::value::to_json(&document)).unwrap();
                world.fault(format!("{method} {path}: {status} {text}"));
            }
            // No other client writes this object, so only this write can still change what a read shows.
            Err(_) => {
                one.has_pending_write = true;
                one.exists = client.read(&one.path()).await.0 == 200;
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

    fn next(&self, serial: &str, rng: &mut StdRng) -> (&'static str, String, String) {
        let color = COLORS.choose(rng).unwrap();
        let annotations = format!(r#""annotations":{{"serial":"{serial}"}}"#);
        if !self.exists {
            let collection = format!("/api/v1/namespaces/{}/{}", self.namespace, self.resource.name());
            let name = &self.name;
            let metadata =
                format!(r#""metadata":{{"name":"{name}","labels":{{"color":"{color}"}},{annotations}}}"#);
            let rest = match self.resource {
                Resource::ConfigMaps => r#""kind":"ConfigMap""#.to_owned(),
                Resource::Pods => {
                    let node = NODES.choose(rng).unwrap();
                    let containers = r#""containers":[{"name":"c","image":"i"}]"#;
                    format!(r#""kind":"Pod","spec":{{"nodeName":"{node}",{containers}}}"#)
                }
            };
            return ("POST", collection, format!(r#"{{"apiVersion":"v1",{metadata},{rest}}}"#));
        }
        match rng.random_range(0..10) {
            0 | 1 => ("DELETE", format!("{}?gracePeriodSeconds=0", self.path()), String::new()),
            2..=4 if self.resource == Resource::Pods => {
                let phase = PHASES.choose(rng).unwrap();
                let body = format!(r#"{{"metadata":{{{annotations}}},"status":{{"phase":"{phase}"}}}}"#);
                ("PATCH", format!("{}/status", self.path()), body)
            }
            5 => ("PATCH", self.path(), format!(r#"{{"metadata":{{{annotations},"labels":null}}}}"#)),
            _ => {
                let body = format!(r#"{{"metadata":{{{annotations},"labels":{{"color":"{color}"}}}}}}"#);
                ("PATCH", self.path(), body)
            }
        }
    }
}

fn acknowledged(world: &World, resource: Resource, object: &Value) -> Written {
    let revision = revision(object);
    world.acknowledge(revision);
    Written { resource, key: key(object), revision, serial: state(object).serial }
}
