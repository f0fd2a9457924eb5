//! Measurements: latencies, failures and the resources of processes, in total and over time.

mod generator;
mod latencies;
mod limit;
mod meter;
mod processes;

pub(crate) use generator::Generator;
pub(crate) use latencies::{Latencies, Percentiles};
pub(crate) use limit::{Limit, MachineUsage};
pub(crate) use meter::{Incident, Meter};
pub(crate) use processes::{ProcessUsage, ServerProcess, cpu_since, cpu_times, used};

use crate::failure::Failure;
use crate::interrupt::interrupted;
use crate::report::Details;
use generator::{Timers, own_cpu};
use pintle_benches::usage::{self, MachineTimes};
use processes::Process;
use serde::Serialize;
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval_at};

/// Short enough to show a failover.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);

/// Results of a load test.
#[derive(Debug, Default)]
pub(crate) struct Measured {
    pub(crate) title: String,
    /// Unit of the count: requests, deliveries.
    pub(crate) what: &'static str,
    pub(crate) seconds: f64,
    count: u64,
    pub(crate) latencies: Latencies,
    pub(crate) bytes: u64,
    /// The number of failures of each kind, by the text of the first one.
    pub(crate) failures: BTreeMap<String, u64>,
    /// Why the load has not run to its end.
    pub(crate) aborted: Option<Failure>,
    pub(crate) incidents: Vec<Incident>,
    pub(crate) generator: Generator,
    /// These two are in the order of the process IDs.
    pub(crate) processes: Vec<ProcessUsage>,
    pub(crate) cpu_by_process: Vec<Duration>,
    /// Of all processes together; `None` if there are none.
    pub(crate) resident: Option<Resident>,
    /// `None` on a system that does not tell.
    pub(crate) machine: Option<MachineUsage>,
    /// `None` if the servers have met the load, and nothing has run out of CPU time.
    pub(crate) limit: Option<Limit>,
    pub(crate) samples: Vec<Sample>,
    /// The results that only this kind of load has: as lines of the table, and as values.
    pub(crate) facts: Vec<(&'static str, String)>,
    pub(crate) details: Option<Details>,
}

/// Resident memory, in bytes.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Resident {
    pub(crate) before: u64,
    pub(crate) most: u64,
    pub(crate) after: u64,
}

/// Measurements of one interval. Times are in milliseconds, and absent if nothing has succeeded.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Sample {
    /// Its end, in seconds since the start.
    pub(crate) at: f64,
    pub(crate) per_second: f64,
    pub(crate) failures_per_second: f64,
    pub(crate) p50: Option<f64>,
    pub(crate) p99: Option<f64>,
    pub(crate) max: Option<f64>,
    pub(crate) generator_delay: f64,
    pub(crate) generator_cores: f64,
    /// Of all processes together.
    #[serde(rename = "processors")]
    pub(crate) cores: f64,
    #[serde(rename = "residentBytes")]
    pub(crate) resident: u64,
    pub(crate) cores_by_process: Vec<f64>,
    pub(crate) resident_bytes_by_process: Vec<u64>,
}

/// Runs a load test, and measures it. The error of the load is returned in place of the results.
pub(crate) async fn measure(
    title: String,
    what: &'static str,
    processes: &[ServerProcess],
    meter: &Meter,
    load: impl Future<Output = Result<(), Failure>>,
) -> Result<Measured, Failure> {
    let mut measured = measure_until_aborted(title, what, processes, meter, load).await;
    measured.aborted.take().map_or(Ok(measured), Err)
}

/// The same, but after an error of the load or Ctrl-C it returns the results so far.
pub(crate) async fn measure_until_aborted(
    title: String,
    what: &'static str,
    processes: &[ServerProcess],
    meter: &Meter,
    load: impl Future<Output = Result<(), Failure>>,
) -> Measured {
    // Finding a process can take long, and that is no delay of the load.
    let processes = processes.iter().map(Process::follow).collect();
    let timers = Timers::start();
    let mut sampler = Sampler::start(processes, meter, &timers);
    let mut ticks = interval_at(sampler.started + SAMPLE_INTERVAL, SAMPLE_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let mut load = pin!(load);
    let mut timer = pin!(timers.run());
    let mut signal = pin!(interrupted());
    let aborted = loop {
        tokio::select! {
            result = &mut load => break result.err(),
            () = &mut signal => break Some(Failure::Interrupted),
            () = &mut timer => unreachable!("the timer never ends"),
            _ = ticks.tick() => sampler.sample(),
        }
    };

    Measured { title, what, aborted, ..sampler.finish() }
}

/// A measurement that is under way.
struct Sampler<'a> {
    meter: &'a Meter,
    timers: &'a Timers,
    processes: Vec<Process>,
    samples: Vec<Sample>,
    started: Instant,
    resident_at_start: u64,
    machine_at_start: Option<MachineTimes>,
    own_cpu_at_start: Duration,
    /// The time of the last sample, and the CPU time of this program then.
    last: (Instant, Duration),
}

impl<'a> Sampler<'a> {
    fn start(processes: Vec<Process>, meter: &'a Meter, timers: &'a Timers) -> Sampler<'a> {
        let started = Instant::now();
        let own_cpu_at_start = own_cpu();
        Sampler {
            meter,
            timers,
            resident_at_start: processes.iter().map(|process| process.resident).sum(),
            processes,
            samples: Vec::new(),
            started,
            machine_at_start: usage::machine_times(),
            own_cpu_at_start,
            last: (started, own_cpu_at_start),
        }
    }

    fn sample(&mut self) {
        let now = (Instant::now(), own_cpu());
        let seconds = (now.0 - self.last.0).as_secs_f64();
        let (latencies, failures) = self.meter.take_recent();
        let percentiles = (latencies.count() > 0).then(|| latencies.percentiles());

        let used: Vec<_> = self.processes.iter_mut().map(|process| process.sample(self.meter)).collect();
        let cores_by_process: Vec<f64> = used.iter().map(|used| used.cpu.as_secs_f64() / seconds).collect();
        self.samples.push(Sample {
            at: (now.0 - self.started).as_secs_f64(),
            per_second: latencies.count() as f64 / seconds,
            failures_per_second: failures as f64 / seconds,
            p50: percentiles.map(|it| it.p50),
            p99: percentiles.map(|it| it.p99),
            max: percentiles.map(|it| it.max),
            generator_delay: self.timers.delays.take_recent().0.percentiles().max,
            generator_cores: (now.1 - self.last.1).as_secs_f64() / seconds,
            cores: cores_by_process.iter().sum(),
            resident: used.iter().map(|used| used.resident).sum(),
            cores_by_process,
            resident_bytes_by_process: used.iter().map(|used| used.resident).collect(),
        });
        self.last = now;
    }

    fn finish(mut self) -> Measured {
        let delays = self.timers.finish();
        // The rates of a very short interval would only be noise, but its CPU time counts.
        if self.last.0.elapsed() > SAMPLE_INTERVAL / 2 {
            self.sample();
        }
        let after: u64 = self.processes.iter_mut().map(|process| process.sample(self.meter).resident).sum();
        let before = self.resident_at_start;
        let most = self.samples.iter().map(|sample| sample.resident).fold(before.max(after), u64::max);

        let seconds = self.started.elapsed().as_secs_f64().max(1e-9);
        let own_cores = (own_cpu() - self.own_cpu_at_start).as_secs_f64() / seconds;
        let machine = self.machine_at_start.zip(usage::machine_times()).map(|(before, after)| MachineUsage {
            cores: after.cores,
            busy_cores: after.cores as f64 * after.busy.saturating_sub(before.busy) as f64
                / after.total.saturating_sub(before.total).max(1) as f64,
        });

        let latencies = self.meter.latencies();
        let bytes = self.meter.totals().bytes;
        Measured {
            seconds,
            count: self.meter.count(),
            generator: Generator::judge(own_cores, &delays, latencies.quantile(0.99)),
            latencies,
            bytes,
            failures: self.meter.failures(),
            incidents: self.meter.incidents(self.started),
            processes: self.processes.iter().map(|process| process.usage(seconds)).collect(),
            cpu_by_process: self.processes.iter().map(|process| process.cpu).collect(),
            resident: (!self.processes.is_empty()).then_some(Resident { before, most, after }),
            machine,
            samples: self.samples,
            ..Measured::default()
        }
    }
}

impl Measured {
    /// Number of successful requests, or of deliveries.
    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    pub(crate) fn per_second(&self) -> f64 {
        self.count as f64 / self.seconds
    }

    /// Latency percentile, in milliseconds.
    pub(crate) fn latency(&self, quantile: f64) -> f64 {
        self.latencies.quantile(quantile).as_secs_f64() * 1e3
    }

    /// CPU time of all processes; `None` if there are none.
    pub(crate) fn cpu(&self) -> Option<Duration> {
        self.cpu_by_process.iter().copied().reduce(|sum, cpu| sum + cpu)
    }

    /// CPU time per request, in microseconds.
    pub(crate) fn cpu_each(&self) -> Option<f64> {
        self.cpu().filter(|_| self.count > 0).map(|cpu| cpu.as_secs_f64() * 1e6 / self.count as f64)
    }

    /// Fails if the load was aborted, or if any request has failed.
    pub(crate) fn flawless(mut self) -> Result<Measured, Failure> {
        if let Some(failure) = self.aborted.take() {
            return Err(failure);
        }
        match self.failures.first_key_value() {
            Some((example, count)) => Err(Failure::Wrong(format!("{count} x {example}"))),
            None => Ok(self),
        }
    }

    /// What would be the limit, if this load was too much.
    pub(crate) fn find_limit(&self) -> Limit {
        Limit::find(&self.generator, &self.processes, self.machine)
    }
}
