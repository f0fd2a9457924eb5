//! One run of a cluster without a failure, which is measured after a warm-up.

use super::kubelet::RENEW_LEASE;
use super::rollout::Rollouts;
use super::{Cluster, ClusterArgs, LAST_RESPONSE_WITHIN, setup};
use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::measure::{Meter, ServerProcess, measure};
use std::path::Path;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tokio::try_join;

pub(crate) struct SteadyLoad<'a> {
    pub(crate) cluster: ClusterArgs,
    pub(crate) warm_up_seconds: u32,
    /// The directory of the real scheduler and controller manager. Without it, this program plays them.
    pub(crate) components: Option<&'a Path>,
}

/// What the API servers and their storage have needed together.
#[derive(Clone, Debug)]
pub(crate) struct SteadyCost {
    pub(crate) cores: f64,
    /// The mean of the resident memory.
    pub(crate) megabytes: f64,
    /// It covers the requests for single objects, except heartbeats.
    pub(crate) request_p99: Duration,
    pub(crate) heartbeat_p99: Duration,
    /// An objective that was missed.
    pub(crate) miss: Option<String>,
}

impl SteadyLoad<'_> {
    /// Fails if a request fails, or if the control plane does not keep up. Its cost would then be that of another load.
    pub(crate) async fn run(&self, plane: &ControlPlane) -> Result<SteadyCost, Failure> {
        let endpoints = plane.all_endpoints(&plane.admin_endpoint()?)?;
        let mut own_part = self.cluster.clone();
        if self.components.is_some() {
            own_part = ClusterArgs::new(own_part.nodes, 0, own_part.seconds).with_pod_rate(0.0);
        }
        let layout = setup::create_objects(&own_part, &endpoints[0]).await?;
        let (cluster, _watches) = Cluster::start(layout, &endpoints).await?;
        let mut rollouts = match self.components {
            Some(directory) => Some(Rollouts::start(&cluster, &self.cluster, plane, directory).await?),
            None => None,
        };

        let seconds = self.warm_up_seconds + self.cluster.seconds;
        let roll_out = async {
            let Some(rollouts) = &mut rollouts else { return Ok(()) };
            rollouts.work(self.cluster.pod_rate(), seconds).await
        };
        let observe = async {
            sleep(Duration::from_secs(self.warm_up_seconds.into())).await;
            cluster.recorder.forget_latencies();
            let wait = async {
                sleep(Duration::from_secs(self.cluster.seconds.into())).await;
                Ok(())
            };
            measure(
                String::new(),
                "requests",
                &ServerProcess::identify_all(&plane.pids())?,
                &Meter::new(),
                wait,
            )
            .await
        };
        let all = async { try_join!(cluster.work(own_part.pod_rate(), seconds), roll_out, observe) };
        let ((), (), measured) = timeout(Duration::from_secs(seconds.into()) + LAST_RESPONSE_WITHIN, all)
            .await
            .map_err(|_| Failure::Wrong(format!("work is left {LAST_RESPONSE_WITHIN:?} after the end")))??;
        cluster.recorder.check()?;

        let resident: f64 = measured.samples.iter().map(|sample| sample.resident as f64).sum();
        Ok(SteadyCost {
            cores: measured.cpu_by_process.iter().sum::<Duration>().as_secs_f64() / measured.seconds,
            megabytes: resident / measured.samples.len() as f64 / 1e6,
            request_p99: cluster.recorder.common_p99(|name| name != RENEW_LEASE),
            heartbeat_p99: cluster.recorder.common_p99(|name| name == RENEW_LEASE),
            miss: cluster.recorder.miss(),
        })
    }
}
