//! Scripted outages of storage: an API server keeps running, reports that it is not ready, and recovers by itself.
//!
//! These tests need the real client of storage. Those that don't are in `pintle-apiserver`, where they cost less.

use super::control_plane::ControlPlane;
use super::process::{enter_simulation, on_new_thread};
use super::settings::{ApiSeed, write_files};
use crate::simulation::SECOND;
use bytes::Bytes;
use futures_util::TryStreamExt;
use http::Request;
use pintle_guarantees::Connection;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::path::PathBuf;
use std::sync::Arc;
use tracing::{Dispatch, Level};

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const SEED: ApiSeed =
    ApiSeed { seed: 1, api_servers: 1, fault_seconds: 0, prints_trace: false, prints_logs: false };
/// Time limit of each step, which is longer than the timeout of a request.
const TIMEOUT: u64 = 90 * SECOND;
const POLL_INTERVAL: u64 = SECOND / 4;

#[test]
fn api_server_recovers_from_a_storage_outage() {
    Script::run(Members::One, |script| {
        // Storage is already down when the server starts.
        script.plane.storage.shut_down(0);
        script.plane.start_servers();
        assert_unready(script);

        script.plane.storage.start(0);
        script.until("/readyz", 200);
        let written = script.create("before").resource_version();

        script.plane.storage.shut_down(0);
        assert_unready(script);
        assert_eq!(script.get("/livez?exclude=etcd").status, 200);
        // A write during the outage fails.
        let rejected = script.create("meanwhile");
        assert!(matches!(rejected.status, 500 | 503 | 504), "{rejected:?}");

        script.plane.storage.start(0);
        script.until("/readyz", 200);
        let read = script.get(&format!("{CONFIG_MAPS}/before"));
        assert_eq!((read.status, read.resource_version()), (200, written));
        assert_eq!(script.create("after").status, 201);

        script.plane.servers[0].shut_down();
        script.wait_for("the end of the server", |script| !script.plane.servers[0].has_been_ready());
    });
}

#[test]
fn retries_without_a_leader_are_not_logged() {
    Script::run(Members::Three, |script| {
        script.wait_for("three voters", |script| {
            let voters = script.plane.storage.nodes().flat_map(|node| node.voter_sets());
            voters.map(|voters| voters.len()).eq([3; 3])
        });
        script.plane.start_servers();
        script.until("/readyz", 200);

        for member in script.plane.storage.running().into_iter().skip(1) {
            script.plane.storage.shut_down(member);
        }
        script.wait_for("many retries", |script| script.logged("etcd watch stream").len() >= 100);

        // One line for each watch that was open.
        let mut lines = script.logged("etcd watch stream");
        lines.retain(|line| !line.contains("DEBUG"));
        assert!(lines.len() < 10, "{lines:#?}");

        // Nor are probes. A check of storage and the watch cache may still begin to fail.
        script.until("/readyz", 500);
        let before = script.logged("health check failed; responding").len();
        for _ in 0..10 {
            assert_eq!(script.get("/readyz").status, 500);
        }
        assert!(script.logged("health check failed; responding").len() - before < 5);
    });
}

fn assert_unready(script: &mut Script) {
    let unready = script.until("/readyz", 500);
    assert!(unready.text.contains("[-]etcd-readiness failed: reason withheld"), "{unready:?}");
    assert_eq!(script.get("/livez").status, 500);
    assert_eq!(script.get("/healthz").status, 500);
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Members {
    One,
    Three,
}

/// A control plane with one API server, which only the test disturbs.
struct Script {
    plane: ControlPlane,
    log: PathBuf,
}

#[derive(Debug)]
struct Reply {
    status: u16,
    text: String,
}

impl Script {
    /// Runs a test on storage that has the initial objects. The server is not started yet.
    fn run(members: Members, test: fn(&mut Script)) {
        let directory = tempfile::tempdir().unwrap();
        write_files(directory.path()).unwrap();
        let log = directory.path().join("log");

        let simulation = || {
            let (random, _simulated) = enter_simulation(SEED.seed);
            // With a single subscriber, `tracing` disables a line for all threads if another test is the first to log it.
            let _second_subscriber = Dispatch::new(tracing_subscriber::registry());
            let subscriber =
                tracing_subscriber::fmt().with_max_level(Level::DEBUG).with_writer(File::create(&log)?);
            let _logging = tracing::subscriber::set_default(subscriber.finish());

            let plane = ControlPlane::start(&SEED, directory.path(), members == Members::One, random)?;
            let mut script = Script { plane, log };
            script.plane.probes.stop();
            script.plane.write_initial_objects()?;
            test(&mut script);
            Ok(())
        };
        on_new_thread(simulation).unwrap();
    }

    fn wait_for(&mut self, what: &str, mut condition: impl FnMut(&mut Script) -> bool) {
        let deadline = self.plane.net.now() + TIMEOUT;
        loop {
            self.plane.step_until(POLL_INTERVAL, |_| false);
            assert_eq!(self.plane.storage.violations, Vec::<String>::new());
            if condition(self) {
                return;
            }
            assert!(self.plane.net.now() < deadline, "timed out waiting for {what}");
        }
    }

    /// Polls a path until it returns this status, and returns that response.
    fn until(&mut self, path: &str, status: u16) -> Reply {
        let mut found = None;
        self.wait_for(&format!("{status} from {path}"), |script| {
            found = Some(script.get(path)).filter(|reply| reply.status == status);
            found.is_some()
        });
        found.unwrap()
    }

    fn get(&mut self, path: &str) -> Reply {
        self.send(Request::get(path).body(Bytes::new()).unwrap())
    }

    /// Creates a ConfigMap.
    fn create(&mut self, name: &str) -> Reply {
        let body = json!({"metadata": {"name": name}, "data": {"a": "1"}}).to_string();
        self.send(
            Request::post(CONFIG_MAPS).header("content-type", "application/json").body(body.into()).unwrap(),
        )
    }

    fn send(&mut self, request: Request<Bytes>) -> Reply {
        let connection = Arc::clone(&self.plane.clients.connections[0]);
        let exchange = async move {
            let (head, body) = connection.send(request).await.unwrap().into_parts();
            let chunks: Vec<Bytes> = body.try_collect().await.unwrap();
            Reply { status: head.status.as_u16(), text: String::from_utf8(chunks.concat()).unwrap() }
        };
        let reply = self.plane.complete(TIMEOUT, exchange);
        reply.unwrap_or_else(|| panic!("no response; violations: {:?}", self.plane.storage.violations))
    }

    /// The lines of the log that have this text.
    fn logged(&self, text: &str) -> Vec<String> {
        let log = fs::read_to_string(&self.log).unwrap();
        log.lines().filter(|line| line.contains(text)).map(str::to_owned).collect()
    }
}

impl Drop for Script {
    /// The future of a server can only be dropped in its runtime.
    fn drop(&mut self) {
        self.plane.servers[0].kill();
    }
}

impl Reply {
    fn resource_version(&self) -> String {
        let object: Value = serde_json::from_str(&self.text).unwrap();
        object["metadata"]["resourceVersion"].as_str().unwrap_or_else(|| panic!("{self:?}")).to_owned()
    }
}
