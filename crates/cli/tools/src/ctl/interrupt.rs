//! The owner of all temporary files and directories of the process. They have keys and stored objects, so no signal that can
//! be handled leaves them behind.
//!
//! With the first of them, a thread begins to wait for signals. It removes all, and ends the process. Only SIGINT and SIGTERM
//! of a process with a graceful shutdown are left to that, which drops them.

use nix::sys::signal::SigSet;
use parking_lot::Mutex;
use pintle_command::errln;
use pintle_command::signals::Signals;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::mpsc::sync_channel;
use std::task::Poll;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Maximum attempts to remove a directory while another thread still writes to it.
const REMOVALS: u32 = 100;
/// First argument of the program that replaces an interrupted command. The exit status and the directories follow.
const FLAG: &str = "--remove-scratch";

static OWNER: Mutex<Owner> = Mutex::new(Owner { watcher: Watcher::Forbidden, paths: Vec::new() });

struct Owner {
    watcher: Watcher,
    paths: Vec<PathBuf>,
}

/// State of the thread that waits for signals.
#[derive(PartialEq, Eq)]
enum Watcher {
    /// This code is a library in another program, such as a test, which decides about its signals itself.
    Forbidden,
    NotStarted,
    Started,
}

/// Takes `path` over until [`remove`]. No signal can end the process between `create` and that.
///
/// # Errors
/// That of `create`, or of the system if it can't wait for signals.
pub(super) fn own(path: &Path, create: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let mut owner = OWNER.lock();
    if owner.watcher == Watcher::NotStarted {
        start_watcher().map_err(|error| io::Error::other(format!("can't wait for signals: {error}")))?;
        owner.watcher = Watcher::Started;
    }

    create()?;
    owner.paths.push(path.to_owned());
    Ok(())
}

/// Removes a file or directory of [`own`], if it exists.
pub(super) fn remove(path: &Path) {
    let mut owner = OWNER.lock();
    remove_from_disk(path);
    owner.paths.retain(|owned| owned != path);
}

/// Ends the process at once, and leaves no temporary file behind.
///
/// Other threads, such as those of sled, create missing directories, so a removal is final only after they have ended. No
/// thread can be stopped alone. Therefore the process executes the program again, which ends all of them, and continues in
/// [`finish_interrupted`].
pub fn exit_at_once(status: u8) -> ! {
    // The lock is never released, so no other thread can add a path.
    let owner = OWNER.lock();
    let (directories, files): (Vec<_>, Vec<_>) = owner.paths.iter().partition(|path| is_own_directory(path));
    files.into_iter().for_each(|file| remove_from_disk(file));

    if !directories.is_empty() {
        // The new program has no signal handlers, but it inherits this mask. So a second Ctrl-C can't end the cleanup.
        SigSet::all().thread_block().expect("this fails only for an unknown operation");

        let exec =
            |program| Command::new(program).arg(FLAG).arg(status.to_string()).args(&directories).exec();
        let error = std::env::current_exe().map_or_else(|error| error, exec);
        for directory in directories {
            remove_from_disk(directory);
            errln!("warning: can't start the cleanup: {error}; remove {} if it exists", directory.display());
        }
    }
    std::process::exit(status.into())
}

/// The first step of the program. If these are the arguments with which an interrupted command has executed it again, removes
/// the temporary directories, and returns the exit status. Otherwise temporary files are removed on a signal from now on.
pub fn finish_interrupted(args: &[OsString]) -> Option<ExitCode> {
    let Some((status, directories)) = parse_cleanup(args) else {
        OWNER.lock().watcher = Watcher::NotStarted;
        return None;
    };

    directories.iter().for_each(|directory| remove_from_disk(Path::new(directory)));
    Some(status.into())
}

/// The process ID is still the same, so no other directory can be removed with these arguments.
fn parse_cleanup(args: &[OsString]) -> Option<(u8, &[OsString])> {
    let [_, flag, status, directories @ ..] = args else { return None };
    let is_cleanup = flag == FLAG && directories.iter().all(|path| is_own_directory(Path::new(path)));
    is_cleanup.then_some((status.to_str()?.parse().ok()?, directories))
}

/// How the names of the directories of this process begin.
pub(super) fn own_prefix() -> String {
    format!("pintle-scratch-{}-", std::process::id())
}

fn is_own_directory(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(&own_prefix()))
}

fn remove_from_disk(path: &Path) {
    for _ in 0..REMOVALS {
        let removed = if is_own_directory(path) { fs::remove_dir_all(path) } else { fs::remove_file(path) };
        if removed.is_ok() || path.symlink_metadata().is_err() {
            return;
        }
        // Another thread has created a file in the meantime.
        std::thread::sleep(Duration::from_millis(10));
    }
    errln!("warning: can't remove {}, which may contain keys or stored objects", path.display());
}

/// Returns when the signal handlers are installed. The thread has its own runtime, because the command may block any other.
fn start_watcher() -> io::Result<()> {
    let (sender, receiver) = sync_channel(1);
    std::thread::Builder::new().name("scratch".to_owned()).spawn(move || match listen() {
        Ok((runtime, signals)) => {
            sender.send(Ok(())).expect("the caller waits");
            exit_at_once(runtime.block_on(status_of_next(signals)))
        }
        Err(error) => sender.send(Err(error)).expect("the caller waits"),
    })?;
    receiver.recv().map_err(io::Error::other)?
}

/// Handles the signals that users and supervisors send, and that end a process by default.
fn listen() -> io::Result<(Runtime, Vec<(SignalKind, Signal)>)> {
    let mut kinds = vec![
        SignalKind::hangup(),
        SignalKind::interrupt(),
        SignalKind::terminate(),
        SignalKind::quit(),
        SignalKind::alarm(),
        SignalKind::user_defined1(),
        SignalKind::user_defined2(),
    ];
    if ignores_hangup() {
        kinds.retain(|kind| *kind != SignalKind::hangup());
    }

    let runtime = Builder::new_current_thread().enable_io().build()?;
    let handle = |kind| Ok((kind, signal(kind)?));
    let signals = runtime.block_on(async { kinds.into_iter().map(handle).collect::<io::Result<_>>() })?;
    Ok((runtime, signals))
}

/// Whether the process was started with `nohup`. Only Linux tells that without unsafe code.
fn ignores_hangup() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    // SIGHUP is signal 1, and so the lowest bit.
    mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok()).is_some_and(|mask| mask & 1 == 1)
}

/// Waits for a signal that nobody else handles, and returns the exit status for it.
async fn status_of_next(mut signals: Vec<(SignalKind, Signal)>) -> u8 {
    std::future::poll_fn(|context| {
        for (kind, signal) in &mut signals {
            while let Poll::Ready(Some(())) = signal.poll_recv(context) {
                if !Signals::handles(*kind) {
                    let status = u8::try_from(128 + kind.as_raw_value());
                    return Poll::Ready(status.expect("the numbers of these signals are small"));
                }
            }
        }
        Poll::Pending
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interrupted_command_removes_only_directories_of_its_own_process() {
        let own = format!("/tmp/{}0", own_prefix());
        let status = |directories: [&str; 2]| {
            let args = ["pintle", FLAG, "130", directories[0], directories[1]].map(OsString::from);
            parse_cleanup(&args).map(|(status, _)| status)
        };

        assert_eq!(status([&own, &own]), Some(130));
        assert_eq!(status([&own, "/tmp/pintle-scratch-0-0"]), None);
    }
}
