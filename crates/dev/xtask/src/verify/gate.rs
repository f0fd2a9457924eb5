//! The environment that all stages share: the seed, the settings of the compiler, and the installed tools.

use crate::failure::Failure;
use crate::program;
use pintle_skip::{SEED, TOOLS, repository};
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::process::Command;

/// The variables with which tests find other people's programs, and where `.ci/tools` puts those.
const PROGRAMS: [(&str, &str); 7] = [
    ("GO", "go/bin/go"),
    ("HELM", "kubectl-helm/bin/helm"),
    ("KUBECTL", "kubectl-helm/bin/kubectl"),
    ("KUBERNETES_SERVER_BIN", "kubernetes/bin"),
    ("TOFU", "programs/bin/tofu"),
    ("TRAEFIK", "programs/bin/traefik"),
    ("WEED", "seaweedfs/bin/weed"),
];

const MEMORY_DISK: &str = "/dev/shm";
/// Free space that the files of all running tests need.
const MEMORY_DISK_BYTES: u64 = 4 << 30;

/// Makes the commands of a run. The same commit gives the same ones.
#[derive(Clone)]
pub(crate) struct Gate {
    seed: u64,
    variables: BTreeMap<&'static str, OsString>,
}

impl Gate {
    /// # Errors
    /// If the commit is unknown, and `PINTLE_SEED` does not replace it.
    pub(super) fn open() -> Result<Gate, Failure> {
        let seed = match std::env::var(SEED) {
            Ok(text) => {
                text.parse().map_err(|error| Failure::Found(format!("{SEED} is {text:?}: {error}")))?
            }
            Err(_) => seed_of(&program::printed(Command::new("git").args(["rev-parse", "HEAD"]))?)?,
        };

        let mut variables = BTreeMap::from([
            (SEED, seed.to_string().into()),
            ("PROPTEST_RNG_SEED", seed.to_string().into()),
            // One build is both the lint and the build of the tests.
            ("RUSTC_WORKSPACE_WRAPPER", "clippy-driver".into()),
            // Backtraces would push the messages of failed tests off the screen.
            ("RUST_BACKTRACE", "0".into()),
        ]);

        // What the user has set comes first.
        let mut defaults = vec![("CARGO_INCREMENTAL", "1".into())];
        for (variable, file) in PROGRAMS {
            let path = repository().join(TOOLS).join(file);
            defaults.extend(path.exists().then_some((variable, path.into_os_string())));
        }
        defaults.push(("PINTLE_TEST_BINARY", program::server()?.into()));
        // A shared disk can stall a sync for seconds, which fails requests and causes elections.
        defaults.extend(has_memory_disk().then_some(("TMPDIR", MEMORY_DISK.into())));
        variables.extend(defaults.into_iter().filter(|(variable, _)| std::env::var_os(variable).is_none()));

        Ok(Gate { seed, variables })
    }

    /// Seed of all random choices.
    pub(crate) fn seed(&self) -> u64 {
        self.seed
    }

    /// The same environment with one more variable.
    pub(crate) fn with(&self, variable: &'static str, value: impl Into<OsString>) -> Gate {
        let mut gate = self.clone();
        gate.variables.insert(variable, value.into());
        gate
    }

    /// Value of a variable, as the commands get it.
    pub(crate) fn variable(&self, name: &str) -> Option<OsString> {
        self.variables.get(name).cloned().or_else(|| std::env::var_os(name)).filter(|value| !value.is_empty())
    }

    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command.envs(&self.variables);
        command
    }

    /// A command of cargo. Spaces separate the arguments.
    pub(crate) fn cargo(&self, arguments: &str) -> Command {
        let mut command = program::cargo(&Vec::from_iter(arguments.split_whitespace()));
        command.envs(&self.variables);
        command
    }

    /// A program of the workspace, which the stage `build` has built. Spaces separate the arguments.
    ///
    /// # Errors
    /// Same as [`program::built`].
    pub(crate) fn built(&self, name: &str, arguments: &str) -> Result<Command, Failure> {
        let mut command = self.command(program::built(name)?);
        command.args(arguments.split_whitespace());
        Ok(command)
    }
}

/// The first 32 bits of a commit's hash, so that people can type the seed.
fn seed_of(commit: &str) -> Result<u64, Failure> {
    let seed = commit.get(..8).and_then(|digits| u64::from_str_radix(digits, 16).ok());
    seed.ok_or_else(|| Failure::Found(format!("git has printed {commit:?}, which is no commit")))
}

/// Whether the file system in memory has room, and can hold programs.
fn has_memory_disk() -> bool {
    /// `ST_NOEXEC` of Linux, which rustix does not name on other systems.
    const NO_PROGRAMS: u64 = 8;

    rustix::fs::statvfs(MEMORY_DISK).is_ok_and(|disk| {
        disk.f_bavail * disk.f_frsize > MEMORY_DISK_BYTES && disk.f_flag.bits() & NO_PROGRAMS == 0
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_follows_from_the_commit() {
        assert_eq!(seed_of("000000ff0123456789abcdef0123456789abcdef").unwrap(), 255);
        assert!(seed_of("HEAD").is_err());
    }
}
