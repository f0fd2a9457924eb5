//! `PINTLE_CRASH_AT`: makes a member kill itself at a crash point, for tests of its recovery.

use pintle_command::failure::Failure;
use pintle_raftstore::crash_point::{self, CrashPoint};
use rustix::process::{Signal, getpid, kill_process};
use std::sync::OnceLock;

const VARIABLE: &str = "PINTLE_CRASH_AT";
/// Exit status that a shell reports for a process that was ended by SIGKILL.
const KILLED: i32 = 137;

static ARMED: OnceLock<CrashPoint> = OnceLock::new();

/// Arms the crash point that the environment names, if it names one.
///
/// # Errors
/// If the name is unknown.
pub(super) fn arm() -> Result<(), Failure> {
    let name = std::env::var_os(VARIABLE).unwrap_or_default();
    if name.is_empty() {
        return Ok(());
    }

    let parsed = name.to_string_lossy().parse::<CrashPoint>();
    let point = parsed.map_err(|error| Failure::Usage(format!("{VARIABLE}: {error}")))?;
    tracing::warn!(%point, "{VARIABLE} is set: this member kills itself at the crash point");
    ARMED.get_or_init(|| point);
    crash_point::set_handler(kill_if_armed);
    Ok(())
}

fn kill_if_armed(point: CrashPoint) {
    if ARMED.get() != Some(&point) {
        return;
    }

    tracing::error!(%point, "crash point reached; killing this process");
    // The first process of a container can't kill itself, so it exits, which runs no destructors either.
    let _ = kill_process(getpid(), Signal::KILL);
    std::process::exit(KILLED);
}
