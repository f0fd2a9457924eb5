//! Metrics of the process, with the names of Prometheus' Go client, which dashboards use. Values come from Linux'
//! `/proc`; on other systems there are only those of the runtime.

use metrics::{describe_counter, describe_gauge, gauge};
use rustix::param::{clock_ticks_per_second, page_size};
use rustix::process::{Resource, getrlimit};
use std::fs;

/// Describes the metrics of this module, and those of certificates and revocation lists, which API servers and members share.
pub(super) fn describe() {
    describe_counter!(
        "process_cpu_seconds_total",
        "Total user and system CPU time of this process, in seconds."
    );
    describe_gauge!("process_resident_memory_bytes", "Resident memory, in bytes.");
    describe_gauge!("process_virtual_memory_bytes", "Virtual memory, in bytes.");
    describe_gauge!(
        "process_start_time_seconds",
        "Start time of this process, in seconds since the Unix epoch."
    );
    describe_gauge!("process_open_fds", "Open file descriptors.");
    describe_gauge!("process_max_fds", "Maximum number of open file descriptors.");
    describe_gauge!("go_threads", "Threads of the operating system.");
    describe_gauge!("go_goroutines", "Asynchronous tasks (tokio), which correspond to goroutines.");
    super::access_settings::describe();
    super::certificates::describe();
    pintle_tls::describe_crl_metrics();
}

/// Sets all gauges to their current values.
#[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
pub(super) fn observe() {
    super::certificates::observe();
    if let Ok(runtime) = tokio::runtime::Handle::try_current() {
        gauge!("go_goroutines").set(runtime.metrics().num_alive_tasks() as f64);
    }
    if let Some(limit) = getrlimit(Resource::Nofile).current {
        gauge!("process_max_fds").set(limit as f64);
    }
    if let Some(files) = open_files() {
        gauge!("process_open_fds").set(files as f64);
    }

    let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let Some(stat) = ProcessStat::parse(&stat) else { return };
    let ticks = clock_ticks_per_second() as f64;
    gauge!("process_cpu_seconds_total").set(stat.cpu_ticks as f64 / ticks);
    gauge!("process_resident_memory_bytes").set((stat.resident_pages * page_size() as u64) as f64);
    gauge!("process_virtual_memory_bytes").set(stat.virtual_bytes as f64);
    gauge!("go_threads").set(stat.threads as f64);

    if let Some(boot) = fs::read_to_string("/proc/stat").ok().and_then(|text| boot_time(&text)) {
        gauge!("process_start_time_seconds").set(boot as f64 + stat.start_ticks as f64 / ticks);
    }
}

/// Number of open file descriptors.
fn open_files() -> Option<u64> {
    // Since Linux 6.2 the size of the directory is the number of its entries: no need to list thousands of
    // connections.
    let size = fs::metadata("/proc/self/fd").ok()?.len();
    if size > 0 { Some(size) } else { Some(fs::read_dir("/proc/self/fd").ok()?.count() as u64) }
}

/// Fields of `/proc/self/stat`; see proc_pid_stat(5).
#[derive(Debug, PartialEq)]
struct ProcessStat {
    /// In user and in system mode.
    cpu_ticks: u64,
    threads: u64,
    /// Since the system was booted.
    start_ticks: u64,
    virtual_bytes: u64,
    resident_pages: u64,
}

impl ProcessStat {
    fn parse(text: &str) -> Option<ProcessStat> {
        // The second field is the program's name in parentheses, which may contain spaces and parentheses.
        let (_, rest) = text.rsplit_once(')')?;
        let fields: Vec<&str> = rest.split_ascii_whitespace().collect();
        // `rest` begins with field 3.
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        Some(ProcessStat {
            cpu_ticks: field(14)? + field(15)?,
            threads: field(20)?,
            start_ticks: field(22)?,
            virtual_bytes: field(23)?,
            resident_pages: field(24)?,
        })
    }
}

/// Boot time in `/proc/stat`, in seconds since the Unix epoch.
fn boot_time(text: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix("btime "))?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stat_is_parsed_if_the_name_contains_spaces_and_parentheses() {
        let text = "7 (a) b (c) S 1 2 3 4 5 6 7 8 9 10 300 45 0 0 20 0 12 0 5000 1048576 256 99\n";
        let wanted = ProcessStat {
            cpu_ticks: 345,
            threads: 12,
            start_ticks: 5000,
            virtual_bytes: 1_048_576,
            resident_pages: 256,
        };
        assert_eq!(ProcessStat::parse(text), Some(wanted));
        assert_eq!(ProcessStat::parse("7 (a) S 1 2"), None);
        assert_eq!(boot_time("cpu 1 2\nbtime 1700000000\nprocesses 5\n"), Some(1_700_000_000));
    }
}
