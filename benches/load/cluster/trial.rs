//! One run of a cluster, in the middle of which the first of two API servers is killed.

use super::objectives::{OWN_DELAY, OWN_LIST_DELAY, RECOVERY, Recorder, Scope};
use super::{Cluster, ClusterArgs, setup};
use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::measure::{Measured, Meter, measure};
use pintle_benches::usage;
use std::io;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Time for the last Pods and watches after the end of the load: the longest objective.
const GRACE: Duration = Duration::from_secs(30);
/// With a quarter of an objective, the delay of the load generator may decide a trial.
const OWN_DELAY_MAX: Duration = Duration::from_millis(250);
const OWN_LIST_DELAY_MAX: Duration = Duration::from_millis(7500);

/// The results. Memory is in MB, and times are 99th percentiles.
#[derive(Clone, Debug, Default)]
pub(crate) struct Trial {
    pub(crate) nodes: usize,
    /// Why the control plane has not carried the cluster.
    pub(crate) miss: Option<String>,
    /// False if the trial has ended with an error, such as a full disk. That says nothing about the server's capacity.
    pub(crate) is_measured: bool,
    /// By the API server that was not killed.
    pub(crate) held_heartbeats: f64,
    pub(crate) total: Usage,
    /// The highest values of one process. Their peaks include the creation of the cluster.
    pub(crate) apiserver: Usage,
    pub(crate) member: Usage,
    /// The slowest kind of request for a single object.
    pub(crate) request: Duration,
    pub(crate) pod_startup: Duration,
    pub(crate) recovery: Duration,
    pub(crate) own_delay: Duration,
    pub(crate) own_list_delay: Duration,
    pub(crate) own_cores: f64,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    pub(crate) cores: f64,
    pub(crate) cores_after_kill: f64,
    pub(crate) peak_memory: f64,
}

impl Trial {
    pub(crate) async fn run(args: &ClusterArgs, plane: &mut ControlPlane) -> Result<Trial, Failure> {
        let endpoints = plane.all_endpoints(&plane.admin_endpoint()?)?;
        let layout = setup::create_objects(args, &endpoints[0]).await?;
        let (cluster, _watches) = Cluster::start(layout, &endpoints).await?;
        let recorder = &cluster.recorder;
        recorder.forget_latencies();

        let duration = Duration::from_secs(args.seconds.into());
        let start = Instant::now();
        let own_cpu = usage::cpu(std::process::id())?;
        let work = async { Ok(timeout(duration + GRACE, cluster.work(args.pod_rate(), args.seconds)).await) };
        let (worked, [total, apiserver, member]) =
            tokio::try_join!(work, observe_and_kill(plane, recorder, duration))?;
        let own_cores = (usage::cpu(std::process::id())? - own_cpu).div_duration_f64(start.elapsed());

        let mut closed_watches = recorder.closed_watches.subscribe();
        let has_finished = worked.ok().transpose()?.is_some()
            && timeout(GRACE, closed_watches.wait_for(|count| *count == 0)).await.is_ok();
        let unfinished = (!has_finished).then(|| format!("requests or watches still wait after {GRACE:?}"));

        let held_heartbeats = timeout(GRACE, plane.held_heartbeats())
            .await
            .unwrap_or_else(|_| Err(Failure::Server(format!("no response within {GRACE:?}"))));
        let unscraped =
            held_heartbeats.as_ref().err().map(|error| format!("can't read the metrics: {error}"));

        Ok(Trial {
            nodes: args.nodes,
            miss: recorder.miss().or(unfinished).or(unscraped),
            is_measured: true,
            held_heartbeats: held_heartbeats.unwrap_or_default(),
            total,
            apiserver,
            member,
            request: recorder.worst_p99(|scope, _| scope == Scope::Object),
            pod_startup: recorder.worst_p99(|scope, _| scope == Scope::PodStartup),
            recovery: recorder.worst_p99(|_, name| name == RECOVERY),
            own_delay: recorder.worst_p99(|_, name| name == OWN_DELAY),
            own_list_delay: recorder.worst_p99(|_, name| name == OWN_LIST_DELAY),
            own_cores,
        })
    }

    /// Whether the servers might have passed with a faster load generator, which has one thread.
    pub(crate) fn is_limited_by_generator(&self) -> bool {
        let is_late = self.own_delay > OWN_DELAY_MAX || self.own_list_delay > OWN_LIST_DELAY_MAX;
        self.miss.is_some() && (is_late || self.own_cores > 0.8)
    }
}

/// Returns the usage of all processes, of an API server, and of a member.
async fn observe_and_kill(
    plane: &mut ControlPlane,
    recorder: &Recorder,
    duration: Duration,
) -> Result<[Usage; 3], Failure> {
    // The steady state begins when the first Pods have passed through all their steps.
    sleep(duration / 6).await;
    let before = observe(plane, duration / 3).await?;
    let killed_peak = usage::memory(plane.apiserver_pid())?.peak;
    recorder.killed.get_or_init(Instant::now);
    plane.kill_apiserver();
    let after = observe(plane, duration / 2).await?;

    let peaks = plane.pids().into_iter().map(|pid| Ok(usage::memory(pid)?.peak));
    let peaks = peaks.collect::<io::Result<Vec<u64>>>()?;
    let total_peaks = [&before, &after].map(|measured| measured.resident.unwrap_or_default().1);

    let longest = |cpu: &[Duration]| cpu.iter().max().map_or(0.0, Duration::as_secs_f64);
    let highest = |cpu_before: &[Duration], cpu_after: &[Duration], peaks: &[u64]| Usage {
        cores: longest(cpu_before) / before.seconds,
        cores_after_kill: longest(cpu_after) / after.seconds,
        peak_memory: peaks.iter().max().map_or(0.0, |bytes| *bytes as f64 / 1e6),
    };
    let (apiservers, members_before) = before.cpu_by_process.split_at(2);
    let (survivor, members_after) = after.cpu_by_process.split_at(1);
    Ok([
        highest(before.cpu.as_slice(), after.cpu.as_slice(), &total_peaks),
        highest(apiservers, survivor, &[killed_peak, peaks[0]]),
        highest(members_before, members_after, &peaks[1..]),
    ])
}

pub(super) async fn observe(plane: &ControlPlane, duration: Duration) -> Result<Measured, Failure> {
    let wait = async {
        sleep(duration).await;
        Ok(())
    };
    measure(String::new(), "requests", &plane.pids(), &Meter::new(), wait).await
}
