//! `pintle ctl archive` and `snapshot restore --from`, with real members, etcd, `pintle dev` and an S3 server.

mod buckets;
mod expiry;
mod faults;
mod history;
mod members;
mod operators;
mod released;
mod restores;
mod small_disk;
mod times;

use crate::support::{all_keys, json_output};
use pintle_storage::KeyValue;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::{Plan, timeout_flags};
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Directory, pintle};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const KEY: &str = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=\n";
/// Time limit for one command.
const COMMAND_MAX: Duration = Duration::from_secs(120);

/// How commands reach an archive.
pub(crate) struct Archive {
    pub(crate) url: String,
    pub(crate) key_file: PathBuf,
    /// The whole environment of the commands, so that they never find other credentials.
    variables: Vec<(&'static str, String)>,
}

impl Archive {
    /// An archive in a subdirectory.
    pub(crate) fn in_directory(directory: &Directory) -> Archive {
        let url = directory.path().join("archive").display().to_string();
        Archive { url, key_file: directory.write("archive.key", KEY), variables: Vec::new() }
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(pintle());
        command.env_clear().envs(self.variables.clone()).env("TMPDIR", std::env::temp_dir());
        command.env("PINTLE_ARCHIVE_KEY_FILE", &self.key_file);
        command.arg("ctl").args(timeout_flags(words)).args(words);
        command
    }

    async fn ctl(&self, words: &[&str]) -> ProgramOutput {
        program::run(self.command(words).into(), "", COMMAND_MAX).await
    }

    /// Starts an archiver of these members.
    pub(crate) fn start(&self, endpoints: &[String], flags: &[&str], log: PathBuf) -> Process {
        let mut command = self.command(&["--endpoints", &endpoints.join(","), "archive", "run", &self.url]);
        command.arg("--interval=200ms").args(flags);
        Process::spawn(command, log)
    }

    /// Waits until the archive has a revision. Returns the spans of its status.
    pub(crate) async fn until(&self, revision: u64) -> Vec<serde_json::Value> {
        eventually!(every = Duration::from_millis(200), {
            let status = self.ctl(&["archive", "status", &self.url, "-w", "json"]).await;
            if status.code != Some(0) {
                return Err(status.stderr);
            }

            let spans = json_output(status)["spans"].as_array().unwrap().clone();
            let last = spans.last().unwrap()["lastRevision"].as_u64().unwrap();
            if last >= revision { Ok(spans) } else { Err(format!("{spans:?}")) }
        })
        .await
    }

    /// Restores the member of a plan with one.
    async fn restore(&self, plan: &Plan, data: &Path, target: &[&str]) -> ProgramOutput {
        let restore = ["snapshot", "restore", "--from", &self.url, "--data-dir", data.to_str().unwrap()];
        let member = ["--name", &Plan::name(0), "--initial-advertise-peer-urls", &plan.peers[0]];
        self.ctl(&[&restore[..], &member, &["--initial-cluster-token", plan.token()], target].concat()).await
    }

    /// All keys of a member that is restored with these flags.
    async fn restored_keys(&self, target: &[&str]) -> Vec<KeyValue> {
        let directory = Directory::new();
        let data = directory.path().join("restored");
        let plan = Plan::new(1, "restored");

        self.restore(&plan, &data, target).await.assert_success();
        let _member = plan.start(0, &data);
        all_keys(&plan.storage()).await
    }
}
