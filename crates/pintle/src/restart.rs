//! Restarts the program in its own process, after a storage member has stopped to repair damage. So the repair needs no
//! supervisor, and a supervisor sees no failure. A new program image also holds no lock and no file of the old one.

use crate::shutdown::{self, ShutdownListener};
use pintle_command::errln;
use pintle_command::failure::Failure;
use pintle_command::runtime;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::time::Instant;

/// Tells the restarted program how many restarts have followed each other quickly.
const VARIABLE: &str = "PINTLE_RESTARTS";
/// A restart is quick if the program has run for less than this.
const QUICK: Duration = Duration::from_secs(60);
/// Number of quick restarts after which the program exits, so that its supervisor sees a failure.
const QUICK_RESTARTS_MAX: u32 = 8;
/// Pause before the first restart. It doubles with each quick one.
const PAUSE: Duration = Duration::from_millis(100);

static IS_REQUESTED: AtomicBool = AtomicBool::new(false);

/// Makes the program start again once its command has ended.
pub(crate) fn request() {
    IS_REQUESTED.store(true, Ordering::SeqCst);
}

/// Whether this program has restarted itself. What a user has asked for once, such as a reset, must not be done again.
pub(crate) fn is_restarted() -> bool {
    std::env::var_os(VARIABLE).is_some()
}

/// Starts the program again with the same arguments, if that was requested. It has been running since `begun`. Returns
/// only if there is no restart.
pub(crate) fn if_requested(begun: Instant) {
    if !IS_REQUESTED.load(Ordering::SeqCst) {
        return;
    }

    let earlier = std::env::var(VARIABLE).ok().and_then(|count| count.parse().ok());
    let quick_restarts = earlier.filter(|_| begun.elapsed() < QUICK).unwrap_or(0);
    if quick_restarts >= QUICK_RESTARTS_MAX {
        errln!(
            "error: the storage is damaged again after {quick_restarts} repairs in a row; replace its disk"
        );
        return;
    }

    // A new listener also gets the signals that have arrived since the last one has ended.
    let paused = runtime::block_on(&mut Builder::new_current_thread(), async {
        let listener = ShutdownListener::listen(Duration::ZERO)?;
        listener.signals().begun.run_until_cancelled(tokio::time::sleep(PAUSE * (1 << quick_restarts))).await;
        Ok::<(), Failure>(())
    });
    if shutdown::was_requested() {
        return;
    }

    // The first argument matters, because a link named `etcd` or `kube-apiserver` selects the command.
    let mut args = std::env::args_os();
    let mut command = Command::new(program());
    command.arg0(args.next().unwrap_or_default()).args(args).env(VARIABLE, (quick_restarts + 1).to_string());
    let error = paused.map_or_else(|failure| failure.to_string(), |()| command.exec().to_string());
    errln!("error: can't restart by itself: {error}; start it again to repair the storage");
}

/// The running program. Its path gives the process its name, but an upgrade of the package may have replaced that file.
fn program() -> PathBuf {
    std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| "/proc/self/exe".into())
}
