//! What a server spends on a batch of requests: CPU time, or instructions.

use super::CompareArgs;
use super::callgrind::Callgrind;
use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::measure::{cpu_since, cpu_times};
use clap::ValueEnum;
use std::time::Duration;
use tokio::time::sleep;

/// Time for work that follows the last response. Pintle writes its state database half a second later.
const SETTLE: Duration = Duration::from_secs(1);
/// CPU time of the reads of a row at the scale 1, in microseconds. The kernel reports steps of 10 ms.
const READ_TIME_MIN: f64 = 1e6;

#[derive(Debug)]
pub(super) enum Counter {
    /// Microseconds of all processes, in user mode and in the kernel.
    CpuTime {
        read_time_min: f64,
    },
    Instructions(Callgrind),
}

/// Microseconds or instructions.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Cost {
    /// Of all processes.
    pub(super) total: f64,
    pub(super) busiest_apiserver: f64,
    /// 0 with embedded storage.
    pub(super) busiest_member: f64,
}

/// What a batch does to the server.
#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Access {
    Read,
    Write,
}

impl Cost {
    /// From the CPU time of each process, which begins with those of the `apiservers`.
    pub(super) fn new(cpu: &[Duration], apiservers: usize) -> Cost {
        let micros: Vec<f64> = cpu.iter().map(|cpu| cpu.as_micros() as f64).collect();
        let (apiservers, members) = micros.split_at(apiservers);
        let busiest = |processes: &[f64]| processes.iter().copied().fold(0.0, f64::max);

        Cost {
            total: micros.iter().sum(),
            busiest_apiserver: busiest(apiservers),
            busiest_member: busiest(members),
        }
    }

    /// The cost of one of `count` operations.
    pub(super) fn per(self, count: f64) -> Cost {
        Cost {
            total: self.total / count,
            busiest_apiserver: self.busiest_apiserver / count,
            busiest_member: self.busiest_member / count,
        }
    }
}

impl Counter {
    pub(super) async fn start(plane: &ControlPlane, args: &CompareArgs) -> Result<Counter, Failure> {
        if args.instructions {
            return Ok(Counter::Instructions(Callgrind::start(plane).await?));
        }
        Ok(Counter::CpuTime { read_time_min: READ_TIME_MIN * args.scale })
    }

    /// Returns the cost of one batch, which may run several times.
    pub(super) async fn measure(
        &mut self,
        plane: &ControlPlane,
        access: Access,
        mut batch: impl AsyncFnMut() -> Result<(), Failure>,
    ) -> Result<Cost, Failure> {
        let read_time_min = match self {
            Counter::CpuTime { read_time_min } => *read_time_min,
            Counter::Instructions(callgrind) => {
                return Ok(Cost { total: callgrind.measure(plane, batch).await?, ..Cost::default() });
            }
        };

        sleep(SETTLE).await;
        let pids = plane.pids();
        let before = cpu_times(&pids)?;
        let spent = || cpu_since(&pids, &before).map(|cpu| Cost::new(&cpu, plane.apiserver_count()));
        batch().await?;

        // All servers get the same number of writes, so that their memory can be compared.
        if access == Access::Write {
            sleep(SETTLE).await;
            return Ok(spent()?);
        }

        let mut batches = 1;
        while spent()?.total < read_time_min {
            batch().await?;
            batches += 1;
        }
        Ok(spent()?.per(f64::from(batches)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busiest_processes_are_found_for_each_role() {
        let cpu = [20, 40, 10, 30, 0].map(Duration::from_micros);

        let expected = Cost { total: 10.0, busiest_apiserver: 4.0, busiest_member: 3.0 };
        assert_eq!(Cost::new(&cpu, 2).per(10.0), expected);
        assert_eq!(Cost::new(&cpu[..1], 1).busiest_member, 0.0);
    }
}
