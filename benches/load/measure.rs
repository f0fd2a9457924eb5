//! Measurements: latencies, failures and resources of processes, in total and over time.

use crate::failure::Failure;
use hdrhistogram::Histogram;
use parking_lot::Mutex;
use pintle_benches::usage;
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval_at};

/// Sampling interval of CPU time and memory.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum latency that can be recorded, in microseconds.
const LATENCY_MAX: u64 = 600_000_000;
/// Maximum number of distinct failures; further ones are counted together.
const FAILURES_MAX: usize = 20;

/// Recorder of a load test.
#[derive(Debug)]
pub(crate) struct Meter {
    pub(crate) started: Instant,
    counts: Mutex<Counts>,
}

#[derive(Debug)]
struct Counts {
    all: Histogram<u64>,
    /// Since the last sample.
    recent: Histogram<u64>,
    bytes: u64,
    failures: BTreeMap<String, u64>,
}

/// Measurements of one interval.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sample {
    /// Seconds since the start.
    pub(crate) at: f64,
    /// Requests or deliveries per second.
    pub(crate) rate: f64,
    /// Latency percentiles, in milliseconds.
    pub(crate) p50: f64,
    pub(crate) p99: f64,
    /// CPU usage, in cores.
    pub(crate) cpu: f64,
    /// Resident memory, in bytes.
    pub(crate) resident: u64,
}

/// Results of a load test.
#[derive(Debug)]
pub(crate) struct Measured {
    pub(crate) title: String,
    /// Unit of the count: requests, deliveries.
    pub(crate) what: &'static str,
    pub(crate) seconds: f64,
    pub(crate) latencies: Histogram<u64>,
    pub(crate) bytes: u64,
    pub(crate) failures: BTreeMap<String, u64>,
    pub(crate) cpu: Option<Duration>,
    /// The parts of `cpu`, in the order of the process IDs.
    pub(crate) cpu_by_process: Vec<Duration>,
    /// Resident memory in bytes: at the start, maximum, at the end.
    pub(crate) resident: Option<(u64, u64, u64)>,
    pub(crate) samples: Vec<Sample>,
    /// Additional results: name, and value with unit.
    pub(crate) facts: Vec<(&'static str, String)>,
}

impl Meter {
    pub(crate) fn new() -> Meter {
        let counts = Counts {
            all: Meter::histogram(),
            recent: Meter::histogram(),
            bytes: 0,
            failures: BTreeMap::new(),
        };
        Meter { started: Instant::now(), counts: Mutex::new(counts) }
    }

    /// An empty histogram of latencies in microseconds.
    pub(crate) fn histogram() -> Histogram<u64> {
        Histogram::new_with_bounds(1, LATENCY_MAX, 3).expect("the bounds are valid")
    }

    /// Nanoseconds since the start.
    pub(crate) fn now(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Records a successful request with its latency and response size.
    pub(crate) fn took(&self, latency: Duration, bytes: usize) {
        let micros = u64::try_from(latency.as_micros()).unwrap_or(LATENCY_MAX).clamp(1, LATENCY_MAX);
        let mut counts = self.counts.lock();
        counts.all.saturating_record(micros);
        counts.recent.saturating_record(micros);
        counts.bytes += bytes as u64;
    }

    pub(crate) fn failed(&self, message: impl Into<String>) {
        let mut counts = self.counts.lock();
        let mut message = message.into();
        if counts.failures.len() >= FAILURES_MAX && !counts.failures.contains_key(&message) {
            "others".clone_into(&mut message);
        }
        *counts.failures.entry(message).or_default() += 1;
    }

    /// Records a request that has returned this number of bytes, or that the server has rejected.
    ///
    /// # Errors
    /// Any other failure, such as a lost connection.
    pub(crate) fn record(&self, sent_at: Instant, bytes: Result<usize, Failure>) -> Result<(), Failure> {
        match bytes {
            Ok(bytes) => self.took(sent_at.elapsed(), bytes),
            Err(failure @ (Failure::Server(_) | Failure::Rejected { .. })) => {
                self.failed(failure.to_string())
            }
            Err(failure) => return Err(failure),
        }
        Ok(())
    }

    pub(crate) fn count(&self) -> u64 {
        self.counts.lock().all.len()
    }

    pub(crate) fn failures(&self) -> BTreeMap<String, u64> {
        self.counts.lock().failures.clone()
    }

    /// Mean latency since the last call; `None` without requests.
    pub(crate) fn take_mean_latency(&self) -> Option<Duration> {
        let recent = &mut self.counts.lock().recent;
        if recent.is_empty() {
            return None;
        }

        let mean = Duration::from_secs_f64(recent.mean() / 1e6);
        recent.reset();
        Some(mean)
    }

    /// The requests since the last call, which was `seconds` ago.
    fn take_sample(&self, seconds: f64) -> Sample {
        let recent = &mut self.counts.lock().recent;
        let sample = Sample {
            rate: recent.len() as f64 / seconds,
            p50: recent.value_at_quantile(0.5) as f64 / 1000.0,
            p99: recent.value_at_quantile(0.99) as f64 / 1000.0,
            ..Sample::default()
        };

        recent.reset();
        sample
    }
}

/// Resources of all measured processes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Used {
    pub(crate) cpu: Duration,
    /// Resident memory, in bytes.
    pub(crate) resident: u64,
}

/// Returns `None` if no processes were specified.
///
/// # Errors
/// If a process has ended.
pub(crate) fn used(pids: &[u32]) -> Result<Option<Used>, Failure> {
    if pids.is_empty() {
        return Ok(None);
    }

    let mut sum = Used::default();
    for pid in pids {
        let gone = |_| {
            Failure::Server(format!(
                "process {pid} does not exist\nhelp: set --pid to the server's process ID"
            ))
        };
        sum.cpu += usage::cpu(*pid).map_err(gone)?;
        sum.resident += usage::memory(*pid).map_err(gone)?.resident;
    }
    Ok(Some(sum))
}

/// CPU time of each process since it had the time in `before`.
pub(crate) fn cpu_since(pids: &[u32], before: &[Duration]) -> io::Result<Vec<Duration>> {
    pids.iter().zip(before).map(|(pid, before)| Ok(usage::cpu(*pid)?.saturating_sub(*before))).collect()
}

/// CPU time of each process.
pub(crate) fn cpu_times(pids: &[u32]) -> io::Result<Vec<Duration>> {
    pids.iter().copied().map(usage::cpu).collect()
}

/// Runs a load test, and measures it.
///
/// # Errors
/// Those of the load test, or if a measured process has ended.
pub(crate) async fn measure(
    title: String,
    what: &'static str,
    pids: &[u32],
    meter: &Meter,
    load: impl Future<Output = Result<(), Failure>>,
) -> Result<Measured, Failure> {
    let before = used(pids)?;
    let cpu_before = cpu_times(pids)?;
    let started = Instant::now();
    let mut samples = Vec::new();
    let mut last = before;
    let mut last_at = started;
    let mut peak = before.map_or(0, |used| used.resident);

    let mut ticks = interval_at(started + SAMPLE_INTERVAL, SAMPLE_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut load = std::pin::pin!(load);

    loop {
        tokio::select! {
            result = &mut load => break result?,
            _ = ticks.tick() => {}
        }

        let current = used(pids)?;
        let seconds = last_at.elapsed().as_secs_f64();
        let mut sample = Sample { at: started.elapsed().as_secs_f64(), ..meter.take_sample(seconds) };
        if let Some((current, last)) = current.zip(last) {
            sample.cpu = current.cpu.saturating_sub(last.cpu).as_secs_f64() / seconds;
            sample.resident = current.resident;
        }

        peak = peak.max(sample.resident);
        samples.push(sample);
        last = current;
        last_at = Instant::now();
    }

    let after = used(pids)?;
    let seconds = started.elapsed().as_secs_f64();
    let counts = meter.counts.lock();
    let both = before.zip(after);

    Ok(Measured {
        title,
        what,
        seconds,
        latencies: counts.all.clone(),
        bytes: counts.bytes,
        failures: counts.failures.clone(),
        cpu: both.map(|(before, after)| after.cpu.saturating_sub(before.cpu)),
        cpu_by_process: cpu_since(pids, &cpu_before)?,
        resident: both.map(|(before, after)| (before.resident, peak.max(after.resident), after.resident)),
        samples,
        facts: Vec::new(),
    })
}

impl Measured {
    pub(crate) fn count(&self) -> u64 {
        self.latencies.len()
    }

    /// Latency percentile, in milliseconds.
    pub(crate) fn latency(&self, quantile: f64) -> f64 {
        self.latencies.value_at_quantile(quantile) as f64 / 1000.0
    }

    /// CPU time per request, in microseconds.
    pub(crate) fn cpu_each(&self) -> Option<f64> {
        if self.count() == 0 {
            return None;
        }
        Some(self.cpu?.as_secs_f64() * 1e6 / self.count() as f64)
    }
}
