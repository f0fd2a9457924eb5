//! Runs every command of docs/start/tour.md in one shell, and checks the lines that the page shows.
//!
//! As the page tells its readers, a command is repeated until it shows its lines. So each command must be safe to
//! repeat, also after a write that failed and was stored anyway: the page can't show "created", for example.

use super::page::mismatch;
use super::programs_are_installed;
use super::shell::Shell;
use pintle_testkit::eventually;
use pintle_tests::Directory;
use pintle_tests::manual::{self, Step};
use std::time::Duration;

const TOUR: &str = include_str!("../../../docs/start/tour.md");

/// Pause before a step is repeated. Each attempt starts processes, which compete with the servers.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

#[tokio::test]
async fn every_command_shows_the_lines_of_the_page() {
    let blocks = manual::all_blocks(TOUR);
    assert!(!blocks.is_empty(), "the page has no commands");
    assert!(blocks.iter().all(|block| block.language == "console"), "each code block is a console block");
    if !programs_are_installed().await {
        return;
    }

    let home = Directory::new();
    let mut shell = Shell::start(&home).await;
    for step in manual::steps(TOUR) {
        follow(&mut shell, &step).await;
    }
}

async fn follow(shell: &mut Shell, step: &Step) {
    eventually!(every = REPEAT_INTERVAL, {
        let outcome = shell.run(&step.command).await;
        match mismatch(step, &outcome) {
            None => Ok(()),
            Some(mismatch) => Err(format!("$ {}\n{}\n{mismatch}", step.command, outcome.output)),
        }
    })
    .await;
}
