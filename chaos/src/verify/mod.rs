//! `pintle-chaos verify`: runs the workload of `pintle_guarantees` on any cluster, and checks it. It injects no
//! faults; the operator of the cluster does.
//!
//! ```text
//! target --> workload and probes, with progress --> settle --> report --> terminal, page, JSON --> clean up
//! ```

mod args;
mod faults;
mod gaps;
mod json;
mod log;
mod page;
mod progress;
mod report;
mod target;
mod terminal;

pub(crate) use args::Args;

use faults::{Fault, FaultLog};
use gaps::Longest;
use pintle_guarantees::{Options, Probes, Scenario, Workload};
use pintle_launcher::Interrupts;
use pintle_transport::EndpointError;
use progress::Progress;
use report::{Conclusion, Report};
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use target::Target;

/// Runs the test, and prints its report.
pub(crate) fn main(args: &Args) -> ExitCode {
    // Shows warnings about the kubeconfig.
    tracing_subscriber::fmt().with_writer(io::stderr).with_max_level(tracing::Level::WARN).init();

    let result = tokio::runtime::Runtime::new().map_err(Error::from).and_then(|runtime| {
        let result = runtime.block_on(run(args));
        // A check that was skipped may still be running.
        runtime.shutdown_background();
        result
    });
    ExitCode::from(result.unwrap_or_else(fail) as u8)
}

async fn run(args: &Args) -> Result<Conclusion, Error> {
    let options = args.options();
    let page_path = args.report.clone().unwrap_or_else(|| PathBuf::from(format!("{}.html", options.prefix)));
    for path in args.log.iter().chain(&args.json_file).chain([&page_path]) {
        check_writable(path).map_err(|source| Error::Output { path: path.clone(), source })?;
    }

    let target = Target::connect(args).await?;
    let fault_log = args.fault_log().map(FaultLog::open).transpose()?;
    announce(args, &target, &options);

    // From here on, nothing returns before the cleanup.
    let mut signals = Signals::new()?;
    let mut clients = load(args, &target, &options, fault_log, &mut signals).await;
    let report = tokio::select! {
        report = settle_and_check(args, &mut clients, target) => report,
        () = signals.repeated() => Err(Error::Interrupted),
    };
    let conclusion = match report {
        Ok(report) => publish(&report, &page_path, args),
        Err(error) => fail(error),
    };

    let is_clean = clean_up(clients, &options, &mut signals).await;
    Ok(if is_clean { conclusion } else { conclusion.after_error() })
}

/// Finds a wrong path before the run, not after it.
fn check_writable(path: &Path) -> io::Result<()> {
    match File::create_new(path) {
        Ok(_) => fs::remove_file(path),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            File::options().append(true).open(path).map(drop)
        }
        Err(error) => Err(error),
    }
}

fn announce(args: &Args, target: &Target, options: &Options) {
    terminal::note(&format!("context     {}", target.context));
    for server in &target.servers {
        terminal::note(&format!("server      {} ({})", server.url, server.version));
    }
    terminal::note(&format!("writes to   new namespaces {}-*", options.prefix));
    if let Some(crd) = crd_of(options) {
        terminal::note(&format!("and to      the new CRD {crd}"));
    }
    if let Some(path) = args.fault_log() {
        terminal::note(&format!("faults in   {}", path.display()));
    }
    terminal::note(&format!("seed        {}", options.seed));
    terminal::note("the load is running: inject faults now; Ctrl-C ends it early");
}

/// Name of the CRD, if the workload creates one.
fn crd_of(options: &Options) -> Option<String> {
    if options.scenarios.contains(&Scenario::CustomResources) { Some(options.crd_name()) } else { None }
}

/// The clients of a run, and what was seen beside them.
struct Clients {
    workload: Workload,
    probes: Probes,
    faults: Vec<Fault>,
    errors: Vec<String>,
    is_interrupted: bool,
}

/// Runs the clients until the time is over, a scenario gives up, or the user interrupts.
async fn load(
    args: &Args,
    target: &Target,
    options: &Options,
    fault_log: Option<FaultLog>,
    signals: &mut Signals,
) -> Clients {
    let progress = Progress::default();
    let connections = target.servers.iter().map(|server| server.connection.clone());

    // They start together, so that their times count from the same moment.
    let workload = Workload::start(
        connections.clone().map(|server| progress.observe(server)).collect(),
        options.clone(),
    );
    let probes = Probes::start(connections.collect(), options.clone());

    let mut faults = Vec::new();
    let mut errors = Vec::new();
    let follow_faults = async {
        if let Some(mut log) = fault_log {
            let Err(error) = log.follow(workload.history(), &mut faults).await;
            errors.push(error.to_string());
        }
        std::future::pending().await
    };

    tokio::select! {
        () = progress.show(workload.history(), args.duration, options.pause) => {}
        () = follow_faults => {}
        () = workload.failed() => terminal::note("a scenario has given up; ending the load early"),
        () = signals.next() => terminal::note("ending the load early; press Ctrl-C again to skip the checks"),
    }
    Clients { workload, probes, faults, errors, is_interrupted: signals.count > 0 }
}

async fn settle_and_check(args: &Args, clients: &mut Clients, target: Target) -> Result<Report, Error> {
    let step = progress::step(format!(
        "reading the final state: end all faults now; the cluster has {} to recover",
        terminal::clock(args.settle_timeout)
    ));
    let patience = args.limits.patience(args.request_timeout);
    let ((recording, failed), probed) =
        tokio::join!(clients.workload.finish(), clients.probes.finish(patience));
    drop(step);

    let mut errors = std::mem::take(&mut clients.errors);
    errors.extend(failed.iter().map(ToString::to_string));
    let series = probed.unwrap_or_else(|error| {
        errors.push(format!("no gaps were measured: {error}"));
        Vec::new()
    });
    let gaps = Longest::of(series, &args.limits);
    let faults = std::mem::take(&mut clients.faults);
    let is_interrupted = clients.is_interrupted;

    let _step = progress::step("checking the history".to_owned());
    let check = move || Report { gaps, faults, is_interrupted, ..Report::new(target, recording, errors) };
    Ok(tokio::task::spawn_blocking(check).await?)
}

/// Prints the report, and writes its files.
fn publish(report: &Report, page_path: &Path, args: &Args) -> Conclusion {
    terminal::print(&report.to_string());

    let mut written = write_file(page_path, |out| write!(out, "{}", page::Page(report)));
    if written.is_ok() {
        terminal::print(&format!("Report: {}", page_path.display()));
    }
    if let Some(path) = &args.log {
        written = written.and(write_file(path, |out| log::write(&report.recording, out)));
    }
    if let Some(path) = &args.json_file {
        written = written.and(write_file(path, |out| json::write(report, out)));
    }

    if let Err(error) = written {
        fail(error);
        return report.conclusion().after_error();
    }
    report.conclusion()
}

fn write_file(path: &Path, write: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> Result<(), Error> {
    let written = File::create(path).and_then(|file| {
        let mut out = BufWriter::new(file);
        write(&mut out)?;
        out.flush()
    });
    written.map_err(|source| Error::Output { path: path.to_owned(), source })
}

/// Deletes the namespaces and the CRD of the workload. Returns whether they are gone.
async fn clean_up(clients: Clients, options: &Options, signals: &mut Signals) -> bool {
    let step = progress::step(format!(
        "deleting the namespaces, for at most {}",
        terminal::clock(options.settle_timeout)
    ));
    let both = async { tokio::join!(clients.workload.clean_up(), clients.probes.clean_up()) };
    let result = tokio::select! {
        (workload, probes) = both => workload.and(probes).map_err(|error| error.to_string()),
        () = signals.repeated() => Err("interrupted".to_owned()),
    };
    drop(step);

    let Err(reason) = result else { return true };
    terminal::note(&format!(
        "error: the cleanup is incomplete: {reason}\n\
         help: delete the namespaces {}-*, and remove the finalizers chaos.pintle.dev/* from their objects",
        options.prefix
    ));
    if let Some(crd) = crd_of(options) {
        terminal::note(&format!("help: delete the CRD {crd}"));
    }
    false
}

fn fail(error: Error) -> Conclusion {
    terminal::note(&format!("error: {error}"));
    Conclusion::Incomplete
}

/// Error of `verify`. Violated guarantees are not errors; they are part of the report.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    System(#[from] io::Error),
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    #[error(
        "{url}: {reason}\nhelp: check the server and the credentials with kubectl, and start faults after the load"
    )]
    Unusable { url: String, reason: String },
    #[error("{first} and {other} belong to different clusters\nhelp: check --server")]
    DifferentClusters { first: String, other: String },
    #[error("cannot write {}: {source}", path.display())]
    Output { path: PathBuf, source: io::Error },
    #[error("the checks failed: {0}")]
    Check(#[from] tokio::task::JoinError),
    #[error("interrupted; nothing was checked")]
    Interrupted,
}

/// Counter of signals. The first ends the load, the second skips the checks, and the third the cleanup.
#[derive(Debug)]
struct Signals {
    interrupts: Interrupts,
    count: usize,
}

impl Signals {
    fn new() -> io::Result<Signals> {
        Ok(Signals { interrupts: Interrupts::listen()?, count: 0 })
    }

    /// Waits for another signal.
    async fn next(&mut self) {
        self.interrupts.next().await;
        self.count += 1;
    }

    /// Waits for another signal that is not the first one.
    async fn repeated(&mut self) {
        if self.count == 0 {
            self.next().await;
            terminal::note("the load has ended; press Ctrl-C again to skip this step");
        }
        self.next().await;
    }
}
