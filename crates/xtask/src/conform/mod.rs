//! `cargo conform`: replays recorded conversations with kube-apiserver against a fresh server for each area.
//!
//! ```text
//! build the server > generate keys > for each area, several at once: start > replay > compare with the pending list
//! ```
//!
//! The recordings and their replayer are beside the repository, in `../shared/conformance`. If they are missing, the
//! command is skipped.

mod areas;
mod pending;
mod replay;
mod report;
mod server;

use crate::Outcome;
use crate::failure::Failure;
use crate::program::{self, exists};
use areas::Area;
use pending::Pending;
use replay::Replayed;
use server::Server;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Directory of the recordings, relative to the root of the repository.
const RECORDINGS: &str = "../shared/conformance";
/// Number of areas that run in parallel. They mostly wait for timeouts of watches and webhooks.
const PARALLEL_AREAS: usize = 5;

/// Flags of `cargo conform`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Areas (`write`) or case prefixes (`write/name-`); by default all areas
    areas: Vec<String>,
    /// Also run pending cases, and fail if one of them passes
    #[arg(long)]
    all: bool,
    /// Directory of the recordings and their replayer
    #[arg(long, default_value = RECORDINGS)]
    recordings: PathBuf,
}

impl Args {
    /// Everything that CI runs.
    pub(crate) fn everything() -> Args {
        Args { areas: Vec::new(), all: true, recordings: RECORDINGS.into() }
    }
}

/// Builds the server, then calls [`replay_built`].
///
/// # Errors
/// If the build fails, and those of [`replay_built`].
pub(crate) fn run(args: &Args) -> Outcome {
    program::build_server()?;
    replay_built(args)
}

/// Replays the recordings against the server that is already built.
///
/// # Errors
/// If a case differs that is not pending, a pending case passes, or the pending list is invalid.
pub(crate) fn replay_built(args: &Args) -> Outcome {
    let pending = Pending::read(Path::new("tests/conformance"))?;
    let areas = areas::chosen(&args.areas)?;
    let shared = &args.recordings;
    if !shared.is_dir() {
        return Err(Failure::Missing(format!("the recorded conversations in {}", shared.display())));
    }
    if let Some(missing) = ["python3", "openssl"].into_iter().find(|name| !exists(name, "--help")) {
        return Err(Failure::Found(format!(
            "{missing} is not installed (Debian: apt-get install {missing})"
        )));
    }
    pending.check_names(shared)?;
    let setup =
        Setup { shared: shared.clone(), directory: directory()?, pintle: program::server()?, all: args.all };
    program::run(Command::new(shared.join("make-pki.sh")).arg(setup.directory.join("pki")))?;
    let replayed = setup.replay_all(&areas)?;
    let verdict = report::print(&replayed, &pending, args.all);
    match &verdict {
        Ok(()) => std::fs::remove_dir_all(&setup.directory)
            .map_err(|error| Failure::file(&setup.directory, error))?,
        Err(_) => println!("server logs: {}", setup.directory.display()),
    }
    verdict
}

/// Configuration of all areas.
struct Setup {
    shared: PathBuf,
    directory: PathBuf,
    pintle: PathBuf,
    all: bool,
}

impl Setup {
    /// Replays areas in parallel, except that those with a fixed port run one after the other.
    fn replay_all(&self, areas: &[Area]) -> Result<Vec<Replayed>, Failure> {
        let (alone, beside): (Vec<&Area>, Vec<&Area>) = areas.iter().partition(|area| area.alone());
        let next = AtomicUsize::new(0);
        let worker = || {
            let mut done = Vec::new();
            while let Some(area) = beside.get(next.fetch_add(1, Ordering::Relaxed)) {
                done.push(self.replay(area));
            }
            done
        };
        let done = std::thread::scope(|scope| {
            let workers: Vec<_> = (0..PARALLEL_AREAS).map(|_| scope.spawn(worker)).collect();
            let mut done: Vec<_> = alone.into_iter().map(|area| self.replay(area)).collect();
            done.extend(workers.into_iter().flat_map(|worker| worker.join().expect("a worker only returns")));
            done
        });
        let mut done = done.into_iter().collect::<Result<Vec<_>, _>>()?;
        done.sort_by_key(|replayed| areas.iter().position(|area| area.name() == replayed.area));
        Ok(done)
    }

    fn replay(&self, area: &Area) -> Result<Replayed, Failure> {
        let server = Server::start(self, area)?;
        let replayed = replay::run(self, area, &server);
        server.stop()?;
        replayed
    }
}

/// Creates a temporary directory for keys and logs.
fn directory() -> Result<PathBuf, Failure> {
    let directory = std::env::temp_dir().join(format!("pintle-conform-{}", std::process::id()));
    std::fs::create_dir_all(&directory).map_err(|error| Failure::file(&directory, error))?;
    Ok(directory)
}
