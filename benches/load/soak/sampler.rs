//! Measures the server between two rounds. The kernel knows more than the server's metrics, so it is asked about
//! the processes and the directory that the flags name.

use super::args::QUANTITIES;
use crate::failure::Failure;
use crate::measure::{Meter, used};
use pintle_benches::usage;
use pintle_soak::{Quantity, Series, count_series};
use pintle_telemetry::Scrape;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

pub(super) struct Sampler {
    pids: Vec<u32>,
    data_dir: Option<PathBuf>,
    meter: Arc<Meter>,
    pub(super) series: Vec<Series>,
    /// Bytes written and rounds at the last sample.
    written: Option<(f64, u64)>,
    /// Start time of the API server, in seconds since 1970.
    started: Option<f64>,
}

impl Sampler {
    /// Fails if a process or the directory does not exist.
    pub(super) fn new(
        pids: Vec<u32>,
        data_dir: Option<PathBuf>,
        meter: Arc<Meter>,
    ) -> Result<Sampler, Failure> {
        used(&pids)?;
        if let Some(path) = &data_dir {
            fs::read_dir(path)
                .map_err(|error| Failure::File { path: path.clone(), why: error.to_string() })?;
        }

        let series = QUANTITIES.map(Series::new).into();
        Ok(Sampler { pids, data_dir, meter, series, written: None, started: None })
    }

    /// Fails if the server has restarted, which would hide a leak.
    pub(super) fn sample(&mut self, at: Duration, rounds: u64, metrics: &Scrape) -> Result<(), Failure> {
        used(&self.pids)?;
        self.check_start_time(metrics)?;

        for index in 0..self.series.len() {
            let value = match self.series[index].quantity {
                Quantity::Memory => self.memory(metrics),
                Quantity::Disk => self.disk(metrics),
                Quantity::Written => self.written_per_round(rounds),
                Quantity::Descriptors => self.descriptors(metrics),
                Quantity::Tasks => metrics.total("go_goroutines", &[]),
                Quantity::Series => count_series(metrics),
                Quantity::Latency => {
                    let (recent, _failures) = self.meter.take_recent();
                    (recent.count() > 0).then(|| recent.mean().as_secs_f64())
                }
                Quantity::Allocated | Quantity::Keys => None,
            };
            // A running server has some of each. The kernel reports no writes to a file system in memory.
            self.series[index].push(at, value.filter(|value| *value > 0.0));
        }
        Ok(())
    }

    fn check_start_time(&mut self, metrics: &Scrape) -> Result<(), Failure> {
        let Some(started) = metrics.total("process_start_time_seconds", &[]) else { return Ok(()) };

        // It is computed from the time of the boot, which moves with the clock.
        if (*self.started.get_or_insert(started) - started).abs() > 10.0 {
            return Err(Failure::Server(
                "the API server has restarted, or another one responds\n\
                 help: connect to a single server, without a load balancer"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    /// Only anonymous memory if possible: mapped files grow without a leak.
    fn memory(&self, metrics: &Scrape) -> Option<f64> {
        if self.pids.is_empty() {
            return metrics.total("process_resident_memory_bytes", &[]);
        }
        self.sum(|pid| Some(usage::memory(pid).ok()?.anonymous as f64))
    }

    fn disk(&self, metrics: &Scrape) -> Option<f64> {
        match &self.data_dir {
            Some(directory) => Some(usage::disk(directory) as f64),
            None => metrics.total("apiserver_storage_size_bytes", &[]),
        }
    }

    fn written_per_round(&mut self, rounds: u64) -> Option<f64> {
        let written = self.sum(|pid| Some(usage::written(pid).ok()? as f64))?;
        let (written_before, rounds_before) = self.written.replace((written, rounds))?;
        Some((written - written_before) / (rounds - rounds_before) as f64)
    }

    fn descriptors(&self, metrics: &Scrape) -> Option<f64> {
        if self.pids.is_empty() {
            return metrics.total("process_open_fds", &[]);
        }
        self.sum(|pid| Some(fs::read_dir(format!("/proc/{pid}/fd")).ok()?.count() as f64))
    }

    /// `None` unless each process has a value.
    fn sum(&self, value: impl Fn(u32) -> Option<f64>) -> Option<f64> {
        self.pids.iter().map(|pid| value(*pid)).sum()
    }
}
