//! One run against the user's own servers. However it ends, it reports what it has measured, and deletes its objects.

use crate::args::at_least_one;
use crate::clean::{self, Runs};
use crate::failure::Failure;
use crate::interrupt::Signals;
use crate::local;
use crate::measure::{Measured, ServerProcess, used};
use crate::progress::note;
use crate::report::{OutputArgs, Reporter, Thresholds, Verdict};
use crate::servers::EndpointArgs;
use pintle_transport::ApiEndpoint;
use std::process::ExitCode;

/// More threads would seldom have work, and only take cores from servers on the same machine.
const DEFAULT_THREADS_MAX: usize = 8;

/// The flags of a load, and those that all loads have.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Run<Load: clap::Args> {
    #[command(flatten)]
    pub(crate) load: Load,
    #[command(flatten)]
    pub(crate) common: RunArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct RunArgs {
    /// Number of threads that send and receive [default: the number of cores, up to 8]
    #[arg(long, value_name = "COUNT", value_parser = at_least_one().range(..=1024))]
    threads: Option<usize>,
    /// Leave the objects on the server; `pintle-load clean` deletes them
    #[arg(long)]
    keep: bool,
    #[command(flatten)]
    pub(crate) thresholds: Thresholds,
}

impl RunArgs {
    pub(crate) fn threads(&self) -> usize {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        self.threads.unwrap_or(cores.min(DEFAULT_THREADS_MAX))
    }

    pub(crate) fn keeping(&self) -> RunArgs {
        RunArgs { keep: true, ..self.clone() }
    }

    /// `load` gets the API servers, and the processes to measure.
    pub(crate) async fn run(
        &self,
        servers: &EndpointArgs,
        output: &OutputArgs,
        load: impl AsyncFnOnce(&[ApiEndpoint], &[ServerProcess]) -> Result<Measured, Failure>,
    ) -> Result<ExitCode, Failure> {
        // The setup may take minutes, so these fail before it.
        let reporter = Reporter::prepare(output, &self.thresholds)?;
        used(&output.pids)?;

        let endpoints = servers.all().await?;
        let pids = if output.pids.is_empty() { local::processes(&endpoints) } else { output.pids.clone() };
        let processes = ServerProcess::identify_all(&pids)?;
        let urls: Vec<String> = endpoints.iter().map(|endpoint| endpoint.url().to_owned()).collect();

        let mut signals = Signals::listen()?;
        let measured = signals.guard(load(&endpoints, &processes)).await;
        let verdict = measured.and_then(|measured| reporter.publish(measured, &urls));
        if self.keep {
            return verdict.map(Verdict::into);
        }

        let Err(reason) = signals.guard(clean::run(&endpoints, Runs::This)).await else {
            return verdict.map(Verdict::into);
        };
        if let Err(error) = verdict {
            note(format_args!("error: {error}"));
        }
        Err(Failure::Wrong(format!(
            "objects of the test may be left: {reason}\nhelp: run `pintle-load clean`"
        )))
    }
}
