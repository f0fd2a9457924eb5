//! Tables that only a kube-apiserver can give, because upstream computes them: flags and bootstrap objects.

mod bootstrap;
mod flags;
mod process;

use super::{Files, input};
use crate::failure::Failure;
use indicatif::ProgressBar;
use process::{Server, stdout};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const BOOTSTRAP: &str = "crates/model/catalog/data/bootstrap.facts";
const FLAGS: &str = "crates/pintle/data/flags.facts";
/// Paths of the tables. Their formats have no comments.
pub(super) const FILES: [&str; 2] = [BOOTSTRAP, FLAGS];

/// Generates the tables with the kube-apiserver `program`, which must have the minor version `version`.
pub(super) fn make(program: &Path, version: &str, repository: &Path) -> Result<Files, Failure> {
    let reported = stdout(Command::new(program).arg("--version"))?;
    if !reported.starts_with(&format!("Kubernetes v{version}.")) {
        let reason =
            format!("is {}, but the checkout is {version}; use one version for both", reported.trim());
        return Err(Failure::file(program, reason));
    }
    let flags = flags::make(&stdout(Command::new(program).arg("--help"))?)?;
    let of_forks = input::lines(&repository.join(input::SERVER))?;

    let spinner = ProgressBar::new_spinner().with_message("waiting for kube-apiserver");
    spinner.enable_steady_tick(Duration::from_millis(100));
    let objects =
        Server::start(program)?.when_settled(|server| bootstrap::make(|path| server.get(path), &of_forks))?;

    Ok(Files::from([(PathBuf::from(BOOTSTRAP), objects), (PathBuf::from(FLAGS), flags)]))
}
