//! Errors that end a command, each with a hint (`help:`) on how to fix it.

use crate::flags::FlagError;
use crate::manifests::ManifestError;
use crate::options::OptionErrors;
use pintle_apiserver::StartError;
use pintle_storage::etcd::ConfigError;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

/// Error that is printed before the process exits.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// Malformed flags of `pintle apiserver`.
    #[error("{0}\nhelp: `pintle apiserver --help` lists the flags")]
    Flag(#[from] FlagError),
    /// Flags with conflicting or unsupported values.
    #[error("{0}")]
    Options(OptionErrors),
    /// A command-line argument or path that is not valid UTF-8.
    #[error("{0:?} is not UTF-8")]
    NotText(std::ffi::OsString),
    /// Usage error, as worded by clap.
    #[error("{0}")]
    Usage(String),
    /// A file or directory that can't be read, created or written.
    #[error("{path}: {reason}\nhelp: {help}")]
    File {
        /// Path of the file or directory.
        path: PathBuf,
        /// Error text of the system.
        reason: String,
        /// How to fix it.
        help: String,
    },
    /// Manifests that can't be read.
    #[error("{0}\nhelp: correct the manifests, or start without --load")]
    Manifests(#[from] ManifestError),
    /// Manifests that can't be applied.
    #[error(
        "{0}\nhelp: correct the manifests, or start without --load; --reset deletes the objects of earlier starts"
    )]
    Load(#[from] crate::dev::LoadError),
    /// The data directory is locked by another process.
    #[error(
        "{0} is in use by another `pintle dev`\nhelp: stop that one, or choose another directory with --data-dir \
         and another port with --port"
    )]
    InUse(PathBuf),
    /// The data directory holds a cluster of another size than requested.
    #[error(
        "{directory} holds a cluster of {has} storage members, not {requested}\nhelp: start it with --nodes {has}, choose another directory \
             with --data-dir, or remove {directory} to create a new cluster"
    )]
    OtherCluster {
        /// Its directory.
        directory: PathBuf,
        /// Number of storage members in the directory.
        has: usize,
        /// Requested number of storage members.
        requested: usize,
    },
    /// A child process that ended before it was ready.
    #[error("{name} can't start: {how}\n{output}help: its log is {log}")]
    Process {
        /// Name of the process.
        name: String,
        /// Exit status or signal.
        how: String,
        /// Last lines of its log, each with a line break.
        output: String,
        /// Path of its log.
        log: PathBuf,
    },
    /// An address that can't be listened on.
    #[error("can't listen on {address}: {reason}\nhelp: {help}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// Error text of the system.
        reason: String,
        /// How to fix it.
        help: String,
    },
    /// A start that fails again until the flags, the data directory or the program change.
    #[error("{0}")]
    Permanent(String),
    /// A storage member that failed to start or stopped with an error.
    #[error("{0}")]
    Storage(String),
    /// An API server that failed to start.
    #[error("{0}")]
    Start(StartError),
    /// Embedded storage that can't be opened or has failed.
    #[error("{reason}\nhelp: {help}")]
    EmbeddedStorage {
        /// The storage and the error.
        reason: String,
        /// How to fix it.
        help: &'static str,
    },
    /// Invalid settings of the etcd client.
    #[error("{0}\nhelp: check --etcd-servers, --etcd-cafile, --etcd-certfile and --etcd-keyfile")]
    Etcd(ConfigError),
    /// An error of `pintle trace`.
    #[error(transparent)]
    Trace(#[from] crate::trace::TraceFailure),
    /// A key or certificate that can't be generated.
    #[error("can't make certificates: {0}")]
    Certificates(#[from] rcgen::Error),
    /// An error of `pintle encryption`.
    #[error(transparent)]
    Encryption(#[from] crate::encryption::EncryptionFailure),
    /// An error of `pintle top`.
    #[error(transparent)]
    Top(#[from] crate::top::TopFailure),
    /// A failed system call.
    #[error("{what}: {source}")]
    System {
        /// The attempted operation.
        what: &'static str,
        /// Error of the system.
        source: io::Error,
    },
}

impl Failure {
    /// Whether a restart with the same flags would fail in the same way. Missing files don't count: another program may
    /// be about to write them.
    pub(crate) fn is_permanent(&self) -> bool {
        use Failure::{Flag, NotText, Options, Permanent, Usage};
        matches!(self, Flag(_) | NotText(_) | Options(_) | Permanent(_) | Usage(_))
    }

    /// Error for a file or directory.
    pub(crate) fn file(path: &Path, error: &io::Error, help: impl Into<String>) -> Failure {
        Failure::File { path: path.to_owned(), reason: reason(error), help: help.into() }
    }

    /// Error of the embedded storage.
    pub(crate) fn embedded_storage(reason: String, help: &'static str) -> Failure {
        Failure::EmbeddedStorage { reason, help }
    }

    /// Error for a listen address; `port_flag` is the flag that selects another port.
    pub(crate) fn listen(address: SocketAddr, error: &io::Error, port_flag: &str) -> Failure {
        let port = address.port();
        let help = match error.kind() {
            io::ErrorKind::AddrInUse => {
                let other = port.checked_add(1).unwrap_or(16443);
                format!(
                    "another process has port {port}; choose another with {port_flag}={other}, or any free one with {port_flag}=0"
                )
            }
            io::ErrorKind::PermissionDenied => {
                format!("ports below 1024 need privileges; choose another with {port_flag}=6443")
            }
            io::ErrorKind::AddrNotAvailable => {
                "no interface of this machine has that address; choose another with --bind-address".to_owned()
            }
            _ => format!("choose another address with --bind-address, or another port with {port_flag}"),
        };
        // The API server prefixes its error with the address, which is in the message already.
        let reason = reason(error).rsplit(": ").next().unwrap_or_default().to_owned();
        Failure::Listen { address, reason, help }
    }
}

/// Error text without the error number.
fn reason(error: &io::Error) -> String {
    let text = error.to_string();
    text.split(" (os error").next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_in_use_suggests_another_port() {
        let error = io::Error::new(
            io::ErrorKind::AddrInUse,
            "cannot listen on it: Address already in use (os error 98)",
        );
        let failure = Failure::listen(([127, 0, 0, 1], 6443).into(), &error, "--port");
        assert_eq!(
            failure.to_string(),
            "can't listen on 127.0.0.1:6443: Address already in use\nhelp: another process has port 6443; choose \
             another with --port=6444, or any free one with --port=0"
        );
    }
}
