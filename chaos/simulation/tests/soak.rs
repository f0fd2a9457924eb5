//! A soak test that runs out of time says how far it came, and does not pass. The long suite `soak` has a whole run.

use std::process::Command;

#[test]
fn soak_test_without_time_is_unknown() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_pintle-simulation"));
    let output = command.args(["--soak=0.1", "--minutes=0", "--seed=1"]).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);

    assert_eq!(output.status.code(), Some(4), "{output:?}");
    assert!(printed.contains("1 rounds in 0.0 of 0.1 simulated hours"), "{printed}");
    assert!(printed.ends_with("verdict: unknown: the run is too short\n"), "{printed}");
}
