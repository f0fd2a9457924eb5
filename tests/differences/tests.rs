//! Short form of `cargo differences`, and proof that it finds a difference.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{ControlPlane, Directory, pintle};
use std::time::Duration;
use tokio::process::Command;
use tokio::sync::Mutex;

const TIMEOUT: Duration = Duration::from_secs(1200);

/// One run at a time: kube-apiserver exits if a busy machine delays its start too much.
static TURN: Mutex<()> = Mutex::const_new(());

/// Runs the command with this line, which is split at white space, and writes its cases into `output`.
async fn differences(line: &str, output: &Directory) -> ProgramOutput {
    let mut command = Command::new(env!("CARGO_BIN_EXE_pintle-differences"));
    command.args(line.split_whitespace()).arg("--pintle").arg(pintle()).arg("--output").arg(output.path());

    let _turn = TURN.lock().await;
    program::run(command, "", TIMEOUT).await
}

#[tokio::test]
async fn fixed_and_generated_cases_get_the_responses_of_kube_apiserver() {
    if !ControlPlane::is_installed() {
        return;
    }

    let files = std::fs::read_dir("differences/data/fixed").unwrap();
    let files: Vec<String> = files.map(|file| file.unwrap().path().display().to_string()).collect();
    let output = Directory::new();
    // A slow machine must not cut short the runs that rule out chance.
    let line = format!("--seed=1 --cases=200 --shrink-seconds=600 --replay {}", files.join(" "));
    let mut lines = vec![line.clone()];
    if pintle_tests::is_long_run() {
        lines.push(format!("--later-gates {line}"));
    }

    for line in lines {
        let ended = differences(&line, &output).await;

        assert_eq!(ended.code, Some(0), "{}{}", ended.stdout, ended.stderr);
        assert!(ended.stdout.ends_with("no differences\n"), "{}", ended.stdout);
        assert!(
            ended.stdout.contains("\ndiscovery ") && ended.stdout.contains("\nroles "),
            "{}",
            ended.stdout
        );
    }
}

#[tokio::test]
async fn planted_difference_is_found_and_shrunk() {
    if !ControlPlane::is_installed() {
        return;
    }

    let output = Directory::new();
    let planted = "--pintle-flag=--default-not-ready-toleration-seconds=7";
    // A slow machine must not end the shrinking early.
    let line = format!("objects --kinds=Pod --seed=1 --cases=30 --shrink-seconds=1200 {planted}");
    let ended = differences(&line, &output).await;

    let report = &ended.stdout;
    assert_eq!(ended.code, Some(1), "{report}{}", ended.stderr);
    assert!(report.contains("=== 201 for 201, field tolerations.tolerationSeconds"), "{report}");
    for line in ["tolerationSeconds: 300\n", "tolerationSeconds: 7\n"] {
        assert!(report.contains(line), "{report}");
    }

    // Only what a valid Pod needs is left.
    let smallest =
        r#"{"spec":{"containers":[{"image":"web:1","name":"a"}]},"metadata":{"name":"case00000"}}"#;
    let file = report.lines().find_map(|line| line.split_once(" --replay ")).unwrap().1;
    assert!(std::fs::read_to_string(file).unwrap().contains(smallest), "{report}");
}
