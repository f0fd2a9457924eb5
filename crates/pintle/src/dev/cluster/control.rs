//! `pintle dev status`, `kill`, `pause`, `cut` and `resume`: commands for a running cluster.
//!
//! A command only sends itself to the `pintle dev` that owns the processes, as a line of JSON on a unix socket in the
//! directory of the cluster, and prints the reply.

use crate::dev::DevArgs;
use crate::dev::greeting::quoted;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use pintle_command::failure::Failure;
use pintle_command::{runtime, terminal};
use pintle_tools::ctl::ScratchDir;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;

const SOCKET: &str = "control.sock";
/// Longest command or reply, in bytes.
const MESSAGE_MAX: u64 = 64 << 10;
/// Time for a reply. A command may wait for an election.
const REPLY_TIMEOUT: Duration = Duration::from_secs(60);

const TARGET_HELP: &str = "leader, follower, apiserver, or the name of a process, such as storage-2";

/// A command for the running cluster of processes.
#[derive(Clone, Debug, Serialize, Deserialize, clap::Subcommand)]
pub(crate) enum Control {
    /// Show the processes of a running cluster, and who leads
    Status,
    /// Kill one of its processes, which restarts after 3 seconds
    Kill {
        #[arg(help = TARGET_HELP)]
        target: String,
    },
    /// Freeze one of its processes, until `resume`
    Pause {
        #[arg(help = TARGET_HELP)]
        target: String,
    },
    /// Cut one of its processes off from the storage members, until `resume`
    Cut {
        #[arg(help = TARGET_HELP)]
        target: String,
    },
    /// End pauses and cuts
    Resume {
        /// The name of a process, or the role that it had at its fault [default: all]
        target: Option<String>,
    },
}

/// Rejects the flags of a start beside a command. clap can only reject all flags, also `--data-dir`.
///
/// # Errors
/// With the first such flag.
pub(crate) fn without_start_flags(matches: &ArgMatches) -> Result<&ArgMatches, Failure> {
    let Some(command) = matches.subcommand_name() else { return Ok(matches) };

    let start = DevArgs::augment_args(Command::new("dev"));
    let is_given =
        |flag: &&clap::Arg| matches.value_source(flag.get_id().as_str()) == Some(ValueSource::CommandLine);
    let Some(flag) = start.get_arguments().filter(|flag| !flag.is_global_set()).find(is_given) else {
        return Ok(matches);
    };
    let name = flag.get_long().map_or_else(|| format!("-{}", flag.get_id()), |long| format!("--{long}"));
    Err(Failure::Usage(format!(
        "{name} has no effect on `pintle dev {command}`\nhelp: leave it out; only --data-dir chooses the cluster"
    )))
}

/// The output of a command, or the message of its error.
pub(super) type Reply = Result<String, String>;

/// Sends a command to the cluster in the directory `home`, which is in `data_dir`, and prints the reply.
///
/// # Errors
/// If no cluster runs there, or it rejects the command.
pub(in crate::dev) fn send(command: &Control, data_dir: &Path, home: &Path) -> Result<(), Failure> {
    let data_dir = quoted(&data_dir.display().to_string());
    let exchange = async {
        let stream = with_short_path(home, |path| std::os::unix::net::UnixStream::connect(path))?;
        stream.set_nonblocking(true)?;
        let mut stream = UnixStream::from_std(stream)?;
        write(&mut stream, command).await?;
        timeout(REPLY_TIMEOUT, read::<Reply>(&mut stream)).await?
    };

    runtime::block_on_multi_thread(async {
        match exchange.await {
            Ok(reply) => terminal::print(&reply.map_err(Failure::Other)?),
            Err(error)
                if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused) =>
            {
                Err(Failure::with_help(
                    format!("no cluster of processes runs in {data_dir}"),
                    "start one with `pintle dev --nodes 3 --apiservers 2`, or set --data-dir to its directory",
                ))
            }
            Err(error) => Err(Failure::with_help(
                format!("the cluster in {data_dir} does not reply: {error}"),
                "see the output of its `pintle dev`, which may be starting or stopping",
            )),
        }
    })
}

/// Opens the socket in `home`, whose data directory this process has locked. Commands wait until [`serve`] runs.
///
/// # Errors
/// If the socket can't be created.
pub(super) fn listen(home: &Path) -> Result<UnixListener, Failure> {
    let bind = |path: &Path| match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => UnixListener::bind(path),
    };
    let help = "choose a directory that can hold a unix socket with --data-dir";
    with_short_path(home, bind).map_err(|error| Failure::file(&home.join(SOCKET), &error, help))
}

/// Replies to commands until it is dropped. One that waits for a leader does not delay the `resume` that brings one.
pub(super) async fn serve(listener: UnixListener, execute: impl AsyncFn(Control) -> Reply) -> Failure {
    let reply = async |mut stream: UnixStream| {
        let command = timeout(REPLY_TIMEOUT, read(&mut stream)).await??;
        let mut end = [0];
        tokio::select! {
            reply = execute(command) => write(&mut stream, &reply).await,
            // A command that its user has interrupted must not strike later.
            closed = stream.read(&mut end) => closed.map(drop),
        }
    };

    let mut replies = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => replies.push(reply(stream)),
                Err(source) => return Failure::System { what: "can't accept commands for the cluster", source },
            },
            Some(replied) = replies.next() => if let Err(error) = replied {
                tracing::warn!(%error, "a command for the cluster got no reply");
            },
        }
    }
}

/// Calls `open` with a path of the socket. That of a socket has at most about 100 bytes, so a longer one is replaced
/// by one through a temporary link.
fn with_short_path<T>(home: &Path, open: impl Fn(&Path) -> io::Result<T>) -> io::Result<T> {
    match open(&home.join(SOCKET)) {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            let temporary = ScratchDir::make(&std::env::temp_dir()).map_err(io::Error::other)?;
            let link = temporary.path().join("d");
            std::os::unix::fs::symlink(std::path::absolute(home)?, &link)?;
            open(&link.join(SOCKET))
        }
        opened => opened,
    }
}

async fn write(stream: &mut UnixStream, message: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    stream.write_all(&line).await
}

async fn read<T: DeserializeOwned>(stream: &mut UnixStream) -> io::Result<T> {
    let mut line = String::new();
    BufReader::new(stream.take(MESSAGE_MAX)).read_line(&mut line).await?;
    Ok(serde_json::from_str(&line)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn socket_works_in_a_deep_directory_and_replaces_an_old_one() {
        let directory = tempfile::tempdir().unwrap();
        let home = directory.path().join("deep".repeat(40));
        std::fs::create_dir(&home).unwrap();

        drop(listen(&home).unwrap());
        let _listener = listen(&home).unwrap();

        with_short_path(&home, |path| std::os::unix::net::UnixStream::connect(path)).unwrap();
    }
}
