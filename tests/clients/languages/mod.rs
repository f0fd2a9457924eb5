//! Official clients in other languages: they list, create, watch and delete.
//!
//! `.ci/tools` installs their packages.

use pintle_skip::tool;
use pintle_tests::{Directory, Server, program};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::process::Command;

/// Time limit for the run of a client.
const WALK_MAX: Duration = Duration::from_secs(120);

/// Expected output of every client.
const WALKED: &str = "namespaces: default kube-node-lease kube-public kube-system\n\
                      created: walk v\n\
                      watched: ADDED walk\n\
                      watched: MODIFIED walk\n\
                      watched: DELETED walk\n\
                      absent: 404 NotFound\n";

fn sources(language: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/languages").join(language)
}

async fn walk(mut command: Command, server: Server) {
    command.env("KUBECONFIG", server.kubeconfig());
    let ended = program::run(command, "", WALK_MAX).await;
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), WALKED), "{}", ended.stderr);
    server.stop().await;
}

/// Python with the packages of `tests/clients/requirements.txt`; `None` after `SKIPPED`.
pub(crate) fn python() -> Option<PathBuf> {
    tool("python/bin/python")
}

#[tokio::test]
async fn python_client_lists_creates_watches_and_deletes() {
    let Some(python) = python() else { return };
    let mut python = Command::new(python);
    python.arg(sources("python").join("walk.py"));
    walk(python, Server::in_memory()).await;
}

#[tokio::test]
async fn node_client_lists_creates_watches_and_deletes() {
    let Some(packages) = tool("node/node_modules") else { return };

    // Node looks for packages beside the script.
    let directory = Directory::new();
    fs::copy(sources("node").join("walk.mjs"), directory.path().join("walk.mjs")).unwrap();
    std::os::unix::fs::symlink(packages, directory.path().join("node_modules")).unwrap();

    let mut node = Command::new("node");
    node.arg("walk.mjs").current_dir(directory.path());
    walk(node, Server::in_memory()).await;
}
