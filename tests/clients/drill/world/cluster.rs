//! The API server of one seed, and the shell of its administrator. Every request and command is entered in the journal.

use super::journal::{Journal, KINDS, Key, revision_of, text};
use super::script::{Setting, Storage};
use crate::drill::twins::path_of;
use pintle_launcher::free_ports;
use pintle_testkit::eventually;
use pintle_tests::member::ctl;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Apiserver, Connection, Directory, MEMORY, Protocol, Reply, TOKEN, request};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;

/// The user of the commands.
pub(super) const ADMIN: &str = "admin";
pub(super) const SNAPSHOT: &str = "snapshot.db";
/// The names have spaces, so that advice must quote them.
pub(super) const KUBECONFIG_FLAGS: &str = "--kubeconfig 'our clusters' --context 'the drill'";
const COMMAND_MAX: Duration = Duration::from_secs(300);
const LOOK_INTERVAL: Duration = Duration::from_millis(400);
/// Leaves out what the server makes by itself.
const NOT_BUILT_IN: &str = "labelSelector=!kubernetes.io/bootstrapping,!kube-aggregator.kubernetes.io/automanaged\
                            &fieldSelector=metadata.name!%3Dkube-root-ca.crt";

/// Who sends a request.
#[derive(Clone, Copy)]
pub(super) struct Actor {
    pub(super) user: &'static str,
    pub(super) manager: &'static str,
}

pub(super) struct World {
    pub(super) journal: Journal,
    /// What has happened, for the report of a failure.
    pub(super) log: Vec<String>,
    client: Connection,
    storage_url: String,
    /// Offset of the clock of `pintle`, as faketime takes it.
    skew: Option<&'static str>,
    _server: Apiserver,
    directory: Directory,
}

impl World {
    pub(super) async fn start(program: &Path, setting: &Setting) -> World {
        let directory = Directory::new();
        let storage_url = format!("http://127.0.0.1:{}", free_ports(1).unwrap()[0]);
        let data = directory.flag("--embedded-storage", "data");
        let listen = format!("--embedded-storage-listen-client-urls={storage_url}");
        let mut flags = vec!["--controllers=true", "--etcd-compaction-interval=0"];
        match setting.storage {
            Storage::Memory => flags.push(MEMORY),
            Storage::Disk => flags.extend([&*data, &listen]),
            Storage::DiskWithHistory => {
                flags.extend([&data, &listen, "--embedded-storage-history-retention=24h"])
            }
        }
        let server = Apiserver::start_program(program, &flags);
        server.until("/readyz", 200).await;

        let kubeconfig = |current: &str| {
            let cluster = json!({"server": format!("https://{}", server.address()), "certificate-authority": server.certificate()});
            let context = |name: &str| json!({"name": name, "context": {"cluster": "drill", "user": name}});
            let user = |name: &str, token: &str| json!({"name": name, "user": {"token": token}});
            json!({
                "apiVersion": "v1", "kind": "Config", "current-context": current,
                "clusters": [{"name": "drill", "cluster": cluster}],
                "users": [user("the drill", TOKEN.trim_start_matches("Bearer ")), user("stranger", "invalid")],
                "contexts": [context("the drill"), context("stranger")],
            })
            .to_string()
        };
        directory.write("our clusters", &kubeconfig("stranger"));
        // Advice that forgets the user's flags is not authenticated.
        directory.write(
            "kubeconfig",
            &kubeconfig(if setting.names_kubeconfig { "stranger" } else { "the drill" }),
        );

        let bin = directory.path().join("bin");
        std::fs::create_dir(&bin).unwrap();
        symlink(program, bin.join("pintle")).unwrap();
        for tool in ["kubectl", "helm"] {
            // A bare name is found in the rest of PATH.
            if Path::new(&path_of(tool)).is_absolute() {
                symlink(path_of(tool), bin.join(tool)).unwrap();
            }
        }

        let client = server.connect(Protocol::H2).await;
        let (journal, log, skew) = (Journal::default(), Vec::new(), setting.skew);
        let mut world = World { journal, log, client, storage_url, skew, _server: server, directory };
        world.settle("system").await;
        world
    }

    pub(super) fn has(&self, key: &Key) -> bool {
        self.journal.now.contains_key(key)
    }

    /// Creates an object, or replaces its contents.
    pub(super) async fn put(&mut self, actor: Actor, key: &Key, mut object: Json) {
        object["apiVersion"] = key.resource().0.into();
        object["kind"] = key.kind.as_str().into();
        object["metadata"]["name"] = key.name.as_str().into();
        match self.journal.now.get(key) {
            Some(current) => {
                object["metadata"]["resourceVersion"] = current.revision().to_string().into();
                self.write(actor, "PUT", key, &object).await;
            }
            None => self.write(actor, "POST", key, &object).await,
        }
    }

    pub(super) async fn patch(&mut self, actor: Actor, key: &Key, patch: Json) {
        self.write(actor, "PATCH", key, &patch).await;
    }

    async fn write(&mut self, actor: Actor, method: &str, key: &Key, body: &Json) {
        let path = if method == "POST" { key.collection() } else { key.path() };
        let reply = self.send(actor, method, &format!("{path}?fieldManager={}", actor.manager), body).await;
        self.journal.record_write(actor.user, key, reply.text().parse().unwrap());

        let patch = if method == "PATCH" { body.to_string() } else { String::new() };
        self.log.push(format!("{} {}: {method} {key:?} {patch}", self.journal.revision, actor.user));
    }

    /// Returns when the controllers have removed all that goes with the object.
    pub(super) async fn delete(&mut self, actor: Actor, key: &Key) {
        self.send(actor, "DELETE", &key.path(), &json!({})).await;
        self.settle(actor.user).await;
        self.log.push(format!("{} {}: DELETE {key:?}", self.journal.revision, actor.user));
    }

    async fn send(&mut self, actor: Actor, method: &str, path: &str, body: &Json) -> Reply {
        let headers = [
            ("authorization", TOKEN),
            (
                "content-type",
                if method == "PATCH" { "application/merge-patch+json" } else { "application/json" },
            ),
            ("impersonate-user", actor.user),
            ("impersonate-group", "system:masters"),
        ];
        let client = &mut self.client;
        let reply = eventually!({
            let reply = client.send(request(method, path, &headers, body.to_string())).await.unwrap();
            // The resource of a new CRD is served a moment later.
            let is_early = method == "POST" && [404, 503].contains(&reply.status);
            if is_early { Err(format!("{path}: {}", reply.text())) } else { Ok(reply) }
        })
        .await;
        assert!(reply.status < 300, "{method} {path}: {}\n{}", reply.text(), self.log.join("\n"));
        reply
    }

    /// Waits until the controllers are done, and records what has changed as the work of this user.
    async fn settle(&mut self, user: &str) {
        let client = &mut self.client;
        let (objects, revision) = eventually!(every = LOOK_INTERVAL, {
            let (objects, revision) = list_all(client).await?;
            let uids: BTreeSet<&str> =
                objects.values().map(|object| text(&object["metadata"]["uid"])).collect();
            let garbage = objects.iter().find(|(key, object)| {
                let metadata = &object["metadata"];
                let owner = metadata["ownerReferences"][0]["uid"].as_str();
                let has_home = key.namespace.is_empty() || objects.contains_key(&key.home());
                !has_home
                    || !metadata["deletionTimestamp"].is_null()
                    || owner.is_some_and(|uid| !uids.contains(uid))
            });
            match garbage.map(|(key, _)| format!("{key:?} is not collected")) {
                Some(problem) => Err(problem),
                None => Ok((objects, revision)),
            }
        })
        .await;
        self.journal.record_state(user, objects, revision);
    }

    /// Compacts the storage, and returns a revision with the same objects as those at which its history now begins.
    pub(super) async fn compact(&mut self) -> u64 {
        let before = self.journal.revision;
        // These writes make it irrelevant whether history begins just before the compacted revision, or just after it.
        let lease = json!({"metadata": {"generateName": "filler-"}});
        let mut revisions = Vec::new();
        for _ in 0..3 {
            let path = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
            let reply = self.client.send_as_admin("POST", path, &lease).await;
            revisions.push(revision_of(&reply.text().parse().unwrap()));
        }

        ctl(&["--endpoints", &self.storage_url, "compaction", &revisions[1].to_string()])
            .await
            .assert_success();
        self.journal.revision = revisions[2];
        self.log.push(format!("{} is compacted", revisions[1]));
        before
    }

    pub(super) async fn save_snapshot(&mut self) {
        let file = self.directory.path().join(SNAPSHOT);
        ctl(&["--endpoints", &self.storage_url, "snapshot", "save", file.to_str().unwrap()])
            .await
            .assert_success();
        self.log.push(format!("{} is in {SNAPSHOT}", self.journal.revision));
    }

    pub(super) fn copy_snapshot_to(&self, other: &World) {
        std::fs::copy(self.directory.path().join(SNAPSHOT), other.directory.path().join(SNAPSHOT)).unwrap();
    }

    pub(super) fn has_file(&self, name: &str) -> bool {
        self.directory.path().join(name).exists()
    }

    /// Runs a command line, and records its writes.
    pub(super) async fn run(&mut self, line: &str) -> ProgramOutput {
        let skew = self.skew.filter(|_| line.starts_with("pintle "));
        let line = skew.map_or(line.to_owned(), |skew| format!("faketime -m -f {skew} {line}"));
        let output = self.shell(&line).await;
        // Most commands write nothing, and one small list shows that.
        let nodes = self.client.send_as_admin("GET", "/api/v1/nodes", "").await;
        if revision_of(&nodes.text().parse().unwrap()) != self.journal.revision {
            self.settle(ADMIN).await;
        }
        self.log.push(format!("$ {line} => {:?}", output.code));
        output
    }

    /// Splits a command line as the shell does. `None` if the shell can't.
    pub(super) async fn words(&self, line: &str) -> Option<Vec<String>> {
        let output = self.shell(&format!("printf '%s\\n' {line}")).await;
        (output.code == Some(0)).then(|| output.stdout.lines().map(str::to_owned).collect())
    }

    async fn shell(&self, line: &str) -> ProgramOutput {
        let home = self.directory.path();
        let path = format!("{}/bin:{}", home.display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-c", line]).current_dir(home).env("PATH", path).env("HOME", home);
        shell.env("KUBECONFIG", home.join("kubeconfig")).env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        program::run(shell, "", COMMAND_MAX).await
    }
}

/// Returns the objects and their revision. Fails if something was written between the lists.
async fn list_all(client: &mut Connection) -> Result<(BTreeMap<Key, Json>, u64), String> {
    let mut objects = BTreeMap::new();
    let mut revisions = BTreeSet::new();
    for (kind, ..) in KINDS {
        let path = format!("{}?{NOT_BUILT_IN}", Key::new(kind, "", "").collection());
        let reply = client.send_as_admin("GET", &path, "").await;
        match reply.status {
            200 => {}
            404 if kind == "Database" => continue,
            _ => return Err(format!("{path}: {}", reply.text())),
        }

        let list: Json = reply.text().parse().unwrap();
        revisions.insert(revision_of(&list));
        for object in list["items"].as_array().unwrap() {
            let metadata = &object["metadata"];
            let key = Key::new(kind, text(&metadata["namespace"]), text(&metadata["name"]));
            if !key.home().name.starts_with("kube-") && key.home().name != "default" {
                objects.insert(key, object.clone());
            }
        }
    }

    match Vec::from_iter(revisions)[..] {
        [revision] => Ok((objects, revision)),
        ref several => Err(format!("the lists have the revisions {several:?}")),
    }
}
