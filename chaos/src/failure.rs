//! Errors that end a run without a result.

use std::io;
use std::path::PathBuf;

/// Error of a chaos run. Violated guarantees are not errors; they are part of the report.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// A system call failed.
    #[error("{0}")]
    System(#[from] io::Error),
    /// A system program failed.
    #[error("`{command}`: {reason}")]
    Tool {
        /// Its command line.
        command: String,
        /// Its output, or its exit status.
        reason: String,
    },
    /// The program of the members does not exist.
    #[error("{} does not exist\nhelp: set --binary to the path of `pintle`, or build it beside this program", .0.display())]
    NoBinary(PathBuf),
    /// A client can't be created.
    #[error("{0}")]
    Client(#[from] pintle_storage::dial::ConfigError),
    /// A client of an API server can't be created.
    #[error("can't create a client of an API server: {0}")]
    Connection(Box<dyn std::error::Error + Send + Sync>),
    /// The cluster did not recover.
    #[error("{what}; the logs are in {}", directory.display())]
    Unhealthy {
        /// The awaited condition.
        what: String,
        /// Directory with the logs and data of the members.
        directory: PathBuf,
    },
    /// A request of the test itself failed with an error that can't be retried.
    #[error("client failed: {0}")]
    Ended(pintle_storage::Error),
    /// An error during a fault.
    #[error("{fault}: {source}")]
    Under {
        /// Name of the fault.
        fault: &'static str,
        /// The error.
        source: Box<Failure>,
    },
    /// Unknown name in --only.
    #[error("unknown fault {0:?}\nhelp: `pintle-chaos --help` lists the faults")]
    UnknownFault(String),
    /// This machine or cluster supports none of the selected faults.
    #[error(
        "none of the selected faults is possible\nhelp: see what was skipped; some faults need three members"
    )]
    NoFault,
    /// --small-disks without devices.
    #[error("--small-disks needs loop devices\nhelp: run as root and without --plain, and install e2fsprogs")]
    NoDevices,
    /// Interrupted by a signal.
    #[error("interrupted")]
    Stopped,
}

impl Failure {
    /// Adds the name of the current fault.
    pub(crate) fn under(self, fault: &'static str) -> Failure {
        Failure::Under { fault, source: Box::new(self) }
    }
}
