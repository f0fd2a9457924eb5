//! `pintle-load soak`: runs the workload of `pintle-soak` on a real server, measures it, and fails on a trend.
//!
//! However a run ends, it reports what it has measured, and then deletes its objects.

mod args;
mod connection;
mod output;
mod sampler;

pub(crate) use args::SoakArgs;

use crate::control_plane::{ControlPlane, Deployment, Program};
use crate::failure::Failure;
use crate::interrupt::Signals;
use crate::measure::Meter;
use crate::progress::{bar, note};
use crate::report::{OutputArgs, check_failures, write};
use crate::servers::EndpointArgs;
use crate::webhook::Webhook;
use pintle_soak::{Options, Report, Workload};
use pintle_transport::ApiEndpoint;
use sampler::Sampler;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

/// Most samples of a run, however long it is.
const SAMPLES: u64 = 600;
const ROUNDS_PER_SCRAPE_MAX: u64 = 20;
/// Time for the requests of an interrupted round to end. A create that arrived after the cleanup would stay.
const GRACE_PERIOD: Duration = Duration::from_secs(20);
/// Number of rounds after which the server must have called the webhook.
const WEBHOOK_CALLED_BY: u64 = 10;

/// Small histories and caches, which shorten the warm-up.
const APISERVER_FLAGS: [&str; 4] = [
    "--authorization-mode=Node",
    "--controllers",
    "--etcd-compaction-interval=2s",
    "--watch-history-bytes=1048576",
];
const STORAGE_FLAGS: [&str; 3] =
    ["--log-segment-bytes=262144", "--snapshot-log-bytes=524288", "--state-cache-bytes=1048576"];

/// The server under test.
struct Target {
    endpoint: ApiEndpoint,
    pids: Vec<u32>,
    data_dir: Option<PathBuf>,
    webhook_address: Option<IpAddr>,
}

struct Soak<'a> {
    args: &'a SoakArgs,
    workload: Workload,
    sampler: Sampler,
    meter: Arc<Meter>,
    webhook: Option<Webhook>,
}

pub(crate) async fn run(
    args: &SoakArgs,
    endpoint: &EndpointArgs,
    report: &OutputArgs,
) -> Result<ExitCode, Failure> {
    match &args.pintle {
        Some(program) => run_on_own_server(program, args, endpoint, report).await,
        None => run_on_cluster(args, endpoint, report).await,
    }
}

async fn run_on_cluster(
    args: &SoakArgs,
    endpoint: &EndpointArgs,
    report: &OutputArgs,
) -> Result<ExitCode, Failure> {
    let Ok([endpoint]) = <[ApiEndpoint; 1]>::try_from(endpoint.named().await?) else {
        return Err(Failure::Wrong("soak reads the metrics of one server\nhelp: name only one".to_owned()));
    };
    let target = Target {
        endpoint,
        pids: report.pids.clone(),
        data_dir: args.data_dir.clone(),
        webhook_address: args.webhook_address,
    };
    let mut soak = Soak::new(args, target).await?;
    let mut signals = Signals::listen()?;
    let outcome = soak.run(&mut signals, report).await;

    let cleaned = tokio::select! {
        cleaned = soak.workload.clean() => cleaned.map_err(|error| error.to_string()),
        () = signals.next() => Err("interrupted".to_owned()),
    };
    let Err(reason) = cleaned else { return outcome };

    if let Err(error) = outcome {
        note(format_args!("error: {error}"));
    }
    Err(Failure::Wrong(format!("objects of the test may be left: {reason}\nhelp: run `pintle-load clean`")))
}

/// Its objects end with its temporary directory.
async fn run_on_own_server(
    program: &Path,
    args: &SoakArgs,
    endpoint: &EndpointArgs,
    report: &OutputArgs,
) -> Result<ExitCode, Failure> {
    if endpoint.is_set() || !report.pids.is_empty() {
        return Err(Failure::Wrong(
            "--pintle starts its own server\nhelp: remove --kubeconfig, --context, --server and --pid"
                .to_owned(),
        ));
    }

    let deployment = Deployment {
        apiserver: Program::Pintle(program.to_owned()),
        storage: Some(Program::Pintle(program.to_owned())),
        shape: None,
        wrapper: String::new(),
        flags: APISERVER_FLAGS.map(str::to_owned).into(),
    };
    let mut signals = Signals::listen()?;
    let mut plane = ControlPlane::start_with(&deployment, &STORAGE_FLAGS).await?;

    let target = Target {
        endpoint: plane.admin_endpoint()?,
        pids: plane.pids(),
        data_dir: Some(plane.path("storage")),
        webhook_address: Some(Ipv4Addr::LOCALHOST.into()),
    };
    let outcome = Soak::new(args, target).await?.run(&mut signals, report).await;

    // The end of a process explains other errors.
    plane.check_running()?;
    outcome
}

async fn start_webhook(address: IpAddr) -> Result<Webhook, Failure> {
    Webhook::start(address, &[], Duration::ZERO).await.map_err(|error| {
        Failure::Wrong(format!(
            "cannot listen on {address}: {error}\nhelp: set --webhook-address to an address of this machine"
        ))
    })
}

impl Soak<'_> {
    async fn new(args: &SoakArgs, target: Target) -> Result<Soak<'_>, Failure> {
        let meter = Arc::new(Meter::new());
        let sampler = Sampler::new(target.pids, target.data_dir, Arc::clone(&meter))?;
        let webhook = match target.webhook_address {
            Some(address) => Some(start_webhook(address).await?),
            None => None,
        };

        let options =
            Options { run: rand::random(), webhook: webhook.as_ref().map(|own| own.server.clone()) };
        let workload = Workload::new(connection::connector(target.endpoint, Arc::clone(&meter)), options);
        Ok(Soak { args, workload, sampler, meter, webhook })
    }

    async fn run(&mut self, signals: &mut Signals, to: &OutputArgs) -> Result<ExitCode, Failure> {
        // A wrong path must not cost the results of hours.
        for path in to.json_file.iter().chain(&to.plot) {
            write(path, b"")?;
        }
        signals.interrupt(self.workload.start()).await?;

        let start = Instant::now();
        let worked = self.work(signals).await;

        let cycle = |quantity| self.args.cycle(quantity);
        let mut report = Report::new(self.sampler.series.clone(), self.args.judged(), cycle);
        if worked.is_err() {
            report.abort();
        }
        let status = self.publish(&report, start.elapsed(), to);
        worked.and(status)
    }

    async fn work(&mut self, signals: &mut Signals) -> Result<(), Failure> {
        let progress = bar(SAMPLES, "soak");
        let mut ticks = interval(Duration::from_secs_f64(1.0 / self.args.rate));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

        // Pintle ends the series of a deleted object after some scrapes. With a fixed number of rounds between
        // two of them, the number of series does not depend on the speed of the server.
        let rounds_per_scrape = (self.args.planned_rounds() / SAMPLES).clamp(1, ROUNDS_PER_SCRAPE_MAX);

        let start = Instant::now();
        let mut sampled = 0;
        while self.args.progress(self.workload.rounds(), start.elapsed()) < 1.0 {
            ticks.tick().await;
            signals.interrupt(self.workload.round()).await?;
            self.check_webhook()?;

            let rounds = self.workload.rounds();
            if !rounds.is_multiple_of(rounds_per_scrape) {
                continue;
            }
            let metrics = signals.interrupt(self.workload.metrics()).await?;

            let due = (self.args.progress(rounds, start.elapsed()) * SAMPLES as f64) as u64;
            if due > sampled {
                self.sampler.sample(start.elapsed(), rounds, &metrics)?;
                sampled = due;
                progress.set_position(due);
            }
        }
        progress.finish_and_clear();
        Ok(())
    }

    /// The webhooks fail open, so nothing else shows that the server can't reach them.
    fn check_webhook(&self) -> Result<(), Failure> {
        match &self.webhook {
            Some(webhook) if webhook.calls() == 0 && self.workload.rounds() >= WEBHOOK_CALLED_BY => {
                Err(Failure::Server(format!(
                    "the server has not called the webhook at {}\nhelp: correct or remove --webhook-address",
                    webhook.server.url
                )))
            }
            _ => Ok(()),
        }
    }

    fn publish(&self, report: &Report, elapsed: Duration, to: &OutputArgs) -> Result<ExitCode, Failure> {
        let title = format!(
            "soak test: {} rounds, {} requests and {} webhook calls in {:.1} minutes",
            self.workload.rounds(),
            self.meter.count(),
            self.webhook.as_ref().map_or(0, Webhook::calls),
            elapsed.as_secs_f64() / 60.0
        );
        let failures = self.meter.failures();
        let mut table: String =
            failures.iter().map(|(words, count)| format!("  FAILED: {count} x {words}\n")).collect();
        table.push_str(&report.to_string());

        print!("{title}\n{table}");
        if let Some(path) = &to.json_file {
            write(path, &output::json(&title, report, &failures))?;
        }
        if let Some(path) = &to.plot {
            write(path, output::page(&title, &table, report).as_bytes())?;
        }

        check_failures(&failures, to)?;
        Ok(report.exit_status().into())
    }
}

impl Signals {
    /// Runs a step of the workload. After a signal it fails, once the step has ended or another signal arrives.
    async fn interrupt<T>(
        &mut self,
        step: impl Future<Output = Result<T, pintle_soak::Error>>,
    ) -> Result<T, Failure> {
        let mut step = pin!(step);
        tokio::select! {
            result = &mut step => return result.map_err(|error| Failure::Server(error.to_string())),
            () = self.next() => {}
        }
        note("interrupted; waiting for the requests in flight");

        tokio::select! {
            _ = timeout(GRACE_PERIOD, step) => {}
            () = self.next() => {}
        }
        Err(Failure::Wrong("interrupted".to_owned()))
    }
}
