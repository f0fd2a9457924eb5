//! Separate network, mount and PID namespaces for the whole run. The kernel removes them when the run ends, whatever
//! the reason.

use super::tool::{self, exists};
use crate::failure::Failure;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};
use tokio::signal::unix::{SignalKind, signal};

/// Environment variable that is set inside of the namespaces.
const INSIDE: &str = "PINTLE_CHAOS_INSIDE";
/// Required programs.
const TOOLS: [&str; 5] = ["unshare", "nsenter", "ip", "tc", "mount"];
/// Command that creates the namespaces. If the parent is killed, all processes inside are killed.
const UNSHARE: [&str; 7] = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];

/// Runs a test, inside of new namespaces if that is possible and `plain` is false. The test gets the reason if it
/// is not, and returns whether it has passed. Its processes end with this one, also after a signal.
pub(crate) fn run(plain: bool, test: impl AsyncFnOnce(Option<String>) -> Result<bool, Failure>) -> ExitCode {
    match try_run(plain, test) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}

fn try_run(
    plain: bool,
    test: impl AsyncFnOnce(Option<String>) -> Result<bool, Failure>,
) -> Result<bool, Failure> {
    let skip_reason = if is_inside() {
        None
    } else if plain {
        Some("--plain".to_owned())
    } else if let Some(obstacle) = obstacle() {
        Some(obstacle)
    } else {
        return Err(enter());
    };

    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let mut terminate = signal(SignalKind::terminate())?;
        tokio::select! {
            has_passed = test(skip_reason) => has_passed,
            _ = tokio::signal::ctrl_c() => Err(Failure::Stopped),
            _ = terminate.recv() => Err(Failure::Stopped),
        }
    })
}

/// Whether this process runs inside of its own namespaces.
fn is_inside() -> bool {
    std::env::var_os(INSIDE).is_some()
}

/// Reason why namespaces can't be created; `None` if they can.
fn obstacle() -> Option<String> {
    if !rustix::process::geteuid().is_root() {
        return Some("network namespaces and mounts require root".to_owned());
    }
    if let Some(missing) = TOOLS.iter().find(|tool| !exists(tool)) {
        return Some(format!("the program `{missing}` is not installed"));
    }

    let mut argv = UNSHARE.to_vec();
    argv.push("true");
    tool::run(&argv).err().map(|failure| failure.to_string())
}

/// Executes this program again inside of new namespaces. Only returns on failure.
fn enter() -> Failure {
    let program = match std::env::current_exe() {
        Ok(program) => program,
        Err(error) => return error.into(),
    };

    let error = Command::new(UNSHARE[0])
        .args(&UNSHARE[1..])
        .arg(program)
        .args(std::env::args_os().skip(1))
        .env(INSIDE, "1")
        .exec();
    error.into()
}
