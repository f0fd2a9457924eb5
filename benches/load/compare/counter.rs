//! What a server spends on a batch of requests: CPU time, or instructions.

use super::CompareArgs;
use super::callgrind::Callgrind;
use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::measure::used;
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

/// What a batch does to the server.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Access {
    Read,
    Write,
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
    ) -> Result<f64, Failure> {
        let read_time_min = match self {
            Counter::CpuTime { read_time_min } => *read_time_min,
            Counter::Instructions(callgrind) => return callgrind.measure(plane, batch).await,
        };

        sleep(SETTLE).await;
        let before = cpu_time(plane)?;
        batch().await?;

        // All servers get the same number of writes, so that their memory can be compared.
        if access == Access::Write {
            sleep(SETTLE).await;
            return Ok(cpu_time(plane)? - before);
        }

        let mut batches = 1;
        while cpu_time(plane)? - before < read_time_min {
            batch().await?;
            batches += 1;
        }
        Ok((cpu_time(plane)? - before) / f64::from(batches))
    }
}

fn cpu_time(plane: &ControlPlane) -> Result<f64, Failure> {
    Ok(used(&plane.pids())?.unwrap_or_default().cpu.as_secs_f64() * 1e6)
}
