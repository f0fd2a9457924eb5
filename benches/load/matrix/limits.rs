//! What every cell of the matrix must keep to.

use super::trial::Measurements;
use std::time::Duration;

/// The server has to answer one probe for each such amount of its CPU time. Unlike a latency, that count does not
/// fall when the machine is slow or busy.
const CPU_TIME_PER_PROBE: Duration = Duration::from_millis(250);

#[derive(clap::Args, Debug)]
pub(super) struct Limits {
    /// Memory limit of the server. A cell fails if the server has more anonymous memory
    #[arg(long, value_name = "MIB", default_value_t = 256)]
    memory_mib: u32,
    /// A cell fails if the server, which has two workers, has more threads
    #[arg(long, value_name = "COUNT", default_value_t = 32)]
    threads: usize,
    /// A cell fails if the p99 of /livez/ping is higher. Without this flag, only counts are judged
    #[arg(long, value_name = "MILLISECONDS")]
    livez_millis: Option<u64>,
    /// The same for the small writes of another user
    #[arg(long, value_name = "MILLISECONDS")]
    other_millis: Option<u64>,
}

impl Limits {
    pub(super) fn memory_bytes(&self) -> u64 {
        u64::from(self.memory_mib) << 20
    }

    /// Names the limits that a cell has not kept to.
    pub(super) fn violations(
        &self,
        Measurements { responses, cpu, observed }: &Measurements,
    ) -> Vec<&'static str> {
        let probes_min = cpu.div_duration_f64(CPU_TIME_PER_PROBE) as usize;
        let latency_max = self.livez_millis.map_or(Duration::MAX, Duration::from_millis);
        let other_latency_max = self.other_millis.map_or(Duration::MAX, Duration::from_millis);

        let checks = [
            ("nothing served", responses.served == 0),
            ("memory", observed.peaks.memory > self.memory_bytes()),
            ("threads", observed.peaks.threads > self.threads),
            ("health check failed", observed.health.failed > 0),
            ("health checks stalled", observed.health.latencies.len() < probes_min),
            ("health checks slow", observed.health.p99() > latency_max),
            ("other user rejected", observed.neighbour.failed > 0),
            ("other user stalled", observed.neighbour.latencies.len() < probes_min),
            ("other user slow", observed.neighbour.p99() > other_latency_max),
        ];
        checks.into_iter().filter_map(|(name, is_violated)| is_violated.then_some(name)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stall_is_judged_by_the_cpu_time_of_the_server() {
        let limits = Limits { memory_mib: 1, threads: 1, livez_millis: None, other_millis: None };
        let mut cell = Measurements { cpu: Duration::from_secs(1), ..Measurements::default() };
        cell.responses.served = 1;
        cell.observed.health.latencies = vec![Duration::from_secs(9); 4];
        cell.observed.neighbour.latencies = vec![Duration::ZERO; 3];
        assert_eq!(limits.violations(&cell), ["other user stalled"]);

        let with_latency = Limits { livez_millis: Some(100), ..limits };
        assert_eq!(with_latency.violations(&cell), ["health checks slow", "other user stalled"]);

        cell.observed.neighbour.latencies = vec![Duration::from_secs(1); 4];
        let for_writes = Limits { other_millis: Some(500), ..limits };
        assert_eq!(for_writes.violations(&cell), ["other user slow"]);
    }
}
