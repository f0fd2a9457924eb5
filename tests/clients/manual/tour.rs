//! Runs every command of docs/start/tour.md in one shell, and checks the lines that the page shows.
//!
//! As the page tells its readers, a command is repeated until it shows its lines. So each command must be safe to
//! repeat, also after a write that failed and was stored anyway: the page can't show "created", for example.

mod page;
mod shell;

use super::load::install_kubectl;
use page::Step;
use pintle_testkit::eventually;
use pintle_tests::{Directory, Kubectl, pintle, program, wait_for_turn};
use shell::Shell;
use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;
use std::time::Duration;

const TOUR: &str = include_str!("../../../../docs/start/tour.md");

/// Pause before a step is repeated. Each attempt starts processes, which compete with the servers.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

#[tokio::test]
async fn every_command_shows_the_lines_of_the_page() {
    if !(Kubectl::is_installed().await && other_programs_are_here()) {
        return;
    }
    let home = Directory::new();
    fs::create_dir(home.path().join("bin")).unwrap();
    symlink(pintle(), home.path().join("bin/pintle")).unwrap();
    install_kubectl(&home).await;

    wait_for_turn();
    let mut shell = Shell::start(home.path());
    for step in page::steps(TOUR) {
        follow(&mut shell, &step).await;
    }
}

async fn follow(shell: &mut Shell, step: &Step<'_>) {
    eventually!(every = REPEAT_INTERVAL, {
        let outcome = shell.run(step.command).await;
        match step.mismatch(&outcome) {
            None => Ok(()),
            Some(mismatch) => Err(format!("$ {}\n{}\n{mismatch}", step.command, outcome.output)),
        }
    })
    .await;
}

/// Prints `SKIPPED` if a program is missing.
fn other_programs_are_here() -> bool {
    // Before version 3.2, it has no `--version`.
    let has_openssl = Command::new("openssl").arg("version").output().is_ok();
    let are_here = has_openssl && ["bash", "curl", "python3"].into_iter().all(program::exists);
    if !are_here {
        pintle_tests::skip("install bash, curl, openssl and python3");
    }
    are_here
}
