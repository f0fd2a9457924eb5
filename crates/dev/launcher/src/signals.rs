//! Signals to a process by its ID, for callers that have started it in a way of their own.

use rustix::io::retry_on_intr;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use std::io;

/// Sends a signal to a process, and does not wait for its effect.
///
/// # Errors
/// If there is no such process.
pub fn signal(id: u32, signal: Signal) -> io::Result<()> {
    Ok(kill_process(pid(id)?, signal)?)
}

/// Sends SIGSTOP to a child of this process, and blocks until all its threads have stopped, or it has ended. A thread
/// first completes a system call such as fsync. SIGCONT resumes the process.
///
/// # Errors
/// If there is no such child.
pub fn pause(id: u32) -> io::Result<()> {
    signal(id, Signal::STOP)?;

    // The exit status stays for the owner of the child.
    let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    let child = pid(id)?;
    retry_on_intr(|| waitid(WaitId::Pid(child), options))?;
    Ok(())
}

fn pid(id: u32) -> io::Result<Pid> {
    let pid = i32::try_from(id).ok().and_then(Pid::from_raw);
    pid.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, format!("{id} is no process ID")))
}
