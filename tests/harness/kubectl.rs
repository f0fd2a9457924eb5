//! Runs the real kubectl: `$KUBECTL`, or the one in `$PATH`, when its version is recent enough.

use crate::program::{self, ProgramOutput, RunningProgram};
use crate::server::Server;
use std::ffi::OsString;
use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::process::Command;

/// Oldest minor version with all features that these tests use.
const OLDEST_MINOR: u32 = 31;
/// Time limit for one command.
const COMMAND_MAX: Duration = Duration::from_secs(120);

/// kubectl configured for one server.
#[derive(Debug)]
pub struct Kubectl<'a> {
    program: OsString,
    kubeconfig: PathBuf,
    /// Ensures that the server outlives this value.
    server: PhantomData<&'a Server>,
    environment: Vec<(String, String)>,
}

/// Result of one command.
#[derive(Clone, Debug)]
pub struct KubectlOutput {
    /// Command line, for assertion messages.
    pub line: String,
    /// Exit status and output.
    pub ended: ProgramOutput,
}

/// Starts a server and defines `$kubectl` for it; returns from the test when kubectl is not installed.
#[macro_export]
macro_rules! kubectl_here {
    ($kubectl:ident, $server:ident) => {
        if !$crate::Kubectl::is_installed().await {
            return;
        }
        let $server = $crate::Server::in_memory();
        let $kubectl = $crate::Kubectl::of(&$server);
    };
}

impl<'a> Kubectl<'a> {
    /// Whether a recent kubectl is installed; prints `SKIPPED` when it is not.
    pub async fn is_installed() -> bool {
        let mut command = Command::new(program());
        command.args(["version", "--client", "--output=json"]);
        let version = match command.output().await {
            Ok(output) => String::from_utf8_lossy(&output.stdout).into_owned(),
            Err(error) => error.to_string(),
        };

        if minor(&version).is_some_and(|minor| minor >= OLDEST_MINOR) {
            return true;
        }
        crate::skip(format_args!("install kubectl 1.{OLDEST_MINOR} or newer, or set KUBECTL"));
        false
    }

    /// kubectl with the server's kubeconfig.
    pub fn of(server: &'a Server) -> Kubectl<'a> {
        Kubectl::with_config(&server.kubeconfig())
    }

    /// kubectl with this kubeconfig.
    pub fn with_config(kubeconfig: &Path) -> Kubectl<'a> {
        let kubeconfig = kubeconfig.to_owned();
        Kubectl { program: program(), kubeconfig, server: PhantomData, environment: Vec::new() }
    }

    /// Sets an environment variable.
    pub fn with(mut self, name: &str, value: &str) -> Kubectl<'a> {
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Runs a command line, which is split at white space.
    pub async fn run(&self, line: &str) -> KubectlOutput {
        self.run_with(line, "").await
    }

    /// Like `run`, with this standard input.
    pub async fn run_with(&self, line: &str, input: &str) -> KubectlOutput {
        let words: Vec<_> = line.split_whitespace().collect();
        self.words(&words, input).await
    }

    /// Runs a command with these arguments, which may contain white space.
    pub async fn words(&self, words: &[&str], input: &str) -> KubectlOutput {
        let ended = program::run(self.command(words), input, COMMAND_MAX).await;
        KubectlOutput { line: format!("kubectl {}", words.join(" ")), ended }
    }

    /// Starts a command that runs until it is dropped.
    pub fn follow(&self, line: &str) -> RunningProgram {
        let words: Vec<_> = line.split_whitespace().collect();
        RunningProgram::start(self.command(&words))
    }

    /// Sets `$HOME`, so that kubectl's caches stay in the server's directory.
    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(words).env("KUBECONFIG", &self.kubeconfig);
        command.env("HOME", self.kubeconfig.parent().unwrap());
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        command
    }
}

impl KubectlOutput {
    /// Asserts success without warnings, and returns standard output.
    #[track_caller]
    pub fn assert_success(&self) -> &str {
        assert!(self.is_success(), "{self:#?}");
        &self.ended.stdout
    }

    /// Whether the command succeeded without warnings.
    pub fn is_success(&self) -> bool {
        self.ended.code == Some(0) && self.ended.stderr.is_empty()
    }

    /// Asserts success, and that standard output contains each of these parts.
    #[track_caller]
    pub fn prints(&self, parts: &[&str]) {
        self.assert_success();
        for part in parts {
            assert!(self.ended.stdout.contains(part), "no {part:?} in {self:#?}");
        }
    }

    /// Asserts success with exactly this output.
    #[track_caller]
    pub fn is(&self, text: &str) {
        assert_eq!(self.assert_success(), text, "{}", self.line);
    }

    /// Asserts failure, and that standard error contains this part.
    #[track_caller]
    pub fn assert_failure(&self, part: &str) {
        assert!(self.ended.code.is_some_and(|code| code != 0), "{self:#?}");
        assert!(self.ended.stderr.contains(part), "no {part:?} in {self:#?}");
    }
}

pub(crate) fn program() -> OsString {
    std::env::var_os("KUBECTL").filter(|program| !program.is_empty()).unwrap_or_else(|| "kubectl".into())
}

/// Parses `"minor": "32"`, or `"28+"` as in builds of cloud providers.
fn minor(version: &str) -> Option<u32> {
    let after = version.split("\"minor\":").nth(1)?.trim_start().strip_prefix('"')?;
    let digits: String = after.chars().take_while(char::is_ascii_digit).collect();
    digits.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minor_version_is_parsed() {
        assert_eq!(minor(r#"{"clientVersion": {"major": "1", "minor": "32+"}}"#), Some(32));
        assert_eq!(minor("No such file"), None);
    }
}
