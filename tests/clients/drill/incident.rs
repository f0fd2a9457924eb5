//! What goes wrong in a drill, and the command that undoes it.

use super::application::{Application, VOLUMES};
use super::plane::{Api, Plane};
use super::state::State;
use pintle_meta::Value;
use pintle_testkit::eventually;
use pintle_testkit::random::Rng;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{TOKEN, request};
use serde_json::json;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::sleep;

const COMMAND_MAX: Duration = Duration::from_secs(300);
const LOOK_INTERVAL: Duration = Duration::from_millis(300);
/// Longest time after which a run is killed, in milliseconds. Most runs write for about that long.
const INTERRUPTION_MAX: u64 = 2500;

#[derive(Debug)]
pub(super) struct Incident {
    /// Arguments of `pintle`.
    command: Vec<String>,
    /// Whether it has destroyed something that no command can bring back.
    pub(super) may_lose_something: bool,
}

impl Incident {
    /// Returns when the garbage collector and the namespace controller are done.
    pub(super) async fn cause(
        api: &mut Api,
        rng: &mut Rng,
        application: &Application,
        may_revert: bool,
    ) -> Incident {
        let namespace = &application.namespace;
        let path = format!("/api/v1/namespaces/{namespace}");
        let since = format!(
            "--since=revision={}",
            api.ok("GET", "/api/v1/nodes", "").await["metadata"]["resourceVersion"].as_str().unwrap()
        );
        let mut roots = application.roots.clone();
        let mut is_lossy = false;

        let command = match rng.below(10) {
            0..5 => {
                delete(api, &path, "Background").await;
                if let Some(volume) = application.volumes.first()
                    && rng.one_in(6)
                {
                    delete(api, &format!("{VOLUMES}/{volume}"), "Background").await;
                    is_lossy = true;
                }
                format!("undelete namespace/{namespace}")
            }
            5..8 if may_revert => {
                let patch =
                    json!({"metadata": {"labels": {"by": "mistake"}}, "data": {"password": "bG9zdA=="}});
                send(api, "PATCH", &roots[0].path, &patch.to_string()).await;
                send(api, "PATCH", &roots[1].path, r#"{"spec":{"minReadySeconds":1}}"#).await;

                roots.retain(|_| rng.one_in(2));
                for root in &roots {
                    delete(api, &root.path, "Background").await;
                }
                format!("revert namespace/{namespace} {since} --all-users")
            }
            _ => {
                roots = vec![roots.swap_remove(rng.below(roots.len() as u64) as usize)];
                let propagation = rng.choose(&["Background", "Foreground", "Orphan"]);
                delete(api, &roots[0].path, propagation).await;
                // No Job adopts the Pods of another one.
                is_lossy = propagation == "Orphan" && roots[0].name.starts_with("jobs/");
                format!("undelete {} -n {namespace}", roots[0].name)
            }
        };

        eventually!(every = LOOK_INTERVAL, State::read(api, namespace).await.has_no_garbage()).await;
        Incident {
            command: command.split(' ').map(str::to_owned).collect(),
            may_lose_something: is_lossy || roots.iter().any(|root| root.is_lossy),
        }
    }

    /// Runs the command, possibly after a run that was killed or after a complete one. Returns the last output.
    pub(super) async fn undo(&self, plane: &Plane, program: &Path, rng: &mut Rng) -> ProgramOutput {
        let command = || {
            let mut command = Command::new(program);
            command.args(&self.command).args(["--apply", "--rebind-volumes"]).args(&plane.archive_flags);
            command.env("KUBECONFIG", &plane.kubeconfig);
            command
        };

        if rng.one_in(2) {
            let mut run = command().stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
            sleep(Duration::from_millis(rng.below(INTERRUPTION_MAX))).await;
            run.kill().await.unwrap();
        }
        if rng.one_in(4) {
            program::run(command(), "", COMMAND_MAX).await;
        }
        program::run(command(), "", COMMAND_MAX).await
    }
}

/// Sends a request as a deploy account.
async fn send(api: &mut Api, method: &str, path: &str, body: &str) {
    send_as(api, "deploy", method, path, body).await;
}

pub(super) async fn send_as(api: &mut Api, user: &str, method: &str, path: &str, body: &str) {
    let content_type = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    let headers = [
        ("authorization", TOKEN),
        ("content-type", content_type),
        ("impersonate-user", user),
        ("impersonate-group", "system:masters"),
    ];
    let reply = api.client.send(request(method, path, &headers, body.to_owned())).await.unwrap();
    assert!(reply.status < 300, "{method} {path}: {}", reply.text());
}

async fn delete(api: &mut Api, path: &str, propagation: &str) {
    send(api, "DELETE", path, &json!({"propagationPolicy": propagation}).to_string()).await;
    api.until(path, |found: &Value| found["code"].as_int() == Some(404)).await;
}
