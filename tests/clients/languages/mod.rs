//! Official clients in other languages: they list, create, watch and delete.
//!
//! Their packages are downloaded once, into cargo's target directory. Without the language or its registry,
//! the test is skipped.

use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Directory, Server};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::process::Command;

/// Time limit for a download. `pip install` needs minutes while it shares two cores with the other tests.
const FETCH_MAX: Duration = Duration::from_secs(900);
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

/// Whether a download succeeded; prints `SKIPPED` when it did not.
fn fetched(what: &str, ended: &ProgramOutput) -> bool {
    if ended.code != Some(0) {
        pintle_tests::skip(format_args!("allow the download of {what}, which failed:\n{}", ended.stderr));
    }
    ended.code == Some(0)
}

async fn walk(mut command: Command, server: Server) {
    command.env("KUBECONFIG", server.kubeconfig());
    let ended = program::run(command, "", WALK_MAX).await;
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), WALKED), "{}", ended.stderr);
    server.stop().await;
}

/// Python in the environment of this name, with the packages of a requirements file; `None` after `SKIPPED`.
pub(crate) async fn python_with(name: &str, requirements: &Path) -> Option<PathBuf> {
    if !program::exists("python3") {
        pintle_tests::skip("install python3, with venv and pip");
        return None;
    }

    let directory = Directory::persistent(name);
    let mut venv = Command::new("python3");
    venv.args(["-m", "venv"]).arg(&directory);
    if !fetched("a Python environment", &program::run(venv, "", FETCH_MAX).await) {
        return None;
    }

    let mut install = Command::new(directory.join("bin/pip"));
    install.args(["install", "--quiet", "--requirement"]).arg(requirements);
    if !fetched("Python packages", &program::run(install, "", FETCH_MAX).await) {
        return None;
    }
    Some(directory.join("bin/python"))
}

#[tokio::test]
async fn python_client_lists_creates_watches_and_deletes() {
    let Some(python) = python_with("python", &sources("python").join("requirements.txt")).await else {
        return;
    };
    let mut python = Command::new(python);
    python.arg(sources("python").join("walk.py"));
    walk(python, Server::in_memory()).await;
}

#[tokio::test]
async fn node_client_lists_creates_watches_and_deletes() {
    if !(program::exists("node") && program::exists("npm")) {
        pintle_tests::skip("install node and npm");
        return;
    }

    let directory = Directory::persistent("node");
    for file in ["package.json", "walk.mjs"] {
        fs::copy(sources("node").join(file), directory.join(file)).unwrap();
    }

    let mut install = Command::new("npm");
    install.args(["install", "--no-audit", "--no-fund", "--no-package-lock", "--silent"]);
    install.current_dir(&directory);
    if !fetched("the Node client", &program::run(install, "", FETCH_MAX).await) {
        return;
    }

    let mut node = Command::new("node");
    node.arg("walk.mjs").current_dir(&directory);
    walk(node, Server::in_memory()).await;
}
