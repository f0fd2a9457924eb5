//! `pintle-load cluster`: the requests and watches of a cluster's kubelets, scheduler and controllers.
//!
//! Each actor impersonates its real user, so that the Node authorizer, NodeRestriction and flow control treat it as in
//! a real cluster. All use protobuf. There are no Services, and so no EndpointSlices and no kube-proxy.

mod actor;
mod args;
mod churn;
mod kubelet;
mod large;
mod layout;
mod objectives;
mod rollout;
mod setup;
mod steady;
mod watch;

pub(crate) use actor::RETRIED;
pub(crate) use args::ClusterArgs;
pub(crate) use kubelet::LEASES;
pub(crate) use large::{LargeCluster, Population};
pub(crate) use objectives::KindOfRequest;
pub(crate) use steady::{SteadyCost, SteadyLoad};

use crate::client::drain;
use crate::control_plane::raise_open_files_limit;
use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::fanout;
use crate::measure::{Measured, ServerProcess, measure_until_aborted};
use crate::objects::Kind;
use crate::progress::{bar, for_each};
use actor::{Actor, Role};
use kubelet::Kubelet;
use layout::Layout;
use objectives::{Recorder, Scope};
use parking_lot::Mutex;
use pintle_transport::ApiEndpoint;
use rustix::process::{Resource, getrlimit};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep_until, timeout};
use watch::{Arrivals, Target};

/// Number of kubelets that start at once.
const CONCURRENT_STARTS: usize = 16;
/// Interval between the lists of an operator: one of a namespace's Pods, and one of all Nodes.
const LIST_INTERVAL: Duration = Duration::from_secs(10);
/// Time after the end of the load for which the report waits for a server that does not respond.
const LAST_RESPONSE_WITHIN: Duration = Duration::from_secs(120);
/// File descriptors that this program needs beside those of its many connections.
const OTHER_FILES: usize = 64;

const SCHEDULER_WATCHES: [&str; 3] = [
    "/api/v1/pods?fieldSelector=status.phase%21%3DSucceeded%2Cstatus.phase%21%3DFailed",
    "/api/v1/nodes",
    "/apis/apps/v1/replicasets",
];
const CONTROLLER_WATCHES: [&str; 4] =
    ["/api/v1/pods", "/api/v1/nodes", "/apis/apps/v1/replicasets", kubelet::LEASES];

/// All actors, and what they share.
struct Cluster {
    layout: Layout,
    operator: Arc<Actor>,
    scheduler: Arc<Actor>,
    controller: Arc<Actor>,
    kubelets: Vec<Kubelet>,
    arrivals: Arc<Arrivals>,
    recorder: Arc<Recorder>,
}

/// The actors are spread over the API servers of `endpoints`.
pub(crate) async fn run(
    args: &ClusterArgs,
    endpoints: &[ApiEndpoint],
    processes: &[ServerProcess],
) -> Result<Measured, Failure> {
    // The setup may take minutes, so this fails before it.
    reserve_files(args.nodes)?;

    let layout = setup::create_objects(args, &endpoints[0]).await?;
    let (cluster, watches) = Cluster::start(layout, endpoints).await?;
    cluster.recorder.forget_latencies();

    let rate = args.pod_rate();
    let title = format!(
        "cluster of {} nodes, {} Pods and {} watches, {rate} new Pods per second",
        args.nodes,
        cluster.layout.pods,
        watches.len()
    );

    let work = async {
        let limit = Duration::from_secs(args.seconds.into()) + LAST_RESPONSE_WITHIN;
        timeout(limit, cluster.work(rate, args.seconds)).await.unwrap_or_else(|_| {
            cluster
                .recorder
                .meter
                .failed(format!("requests still wait {LAST_RESPONSE_WITHIN:?} after the end"));
            Ok(())
        })
    };
    let mut measured =
        measure_until_aborted(title, "requests", processes, &cluster.recorder.meter, work).await;
    cluster.recorder.report(&mut measured);
    Ok(measured)
}

pub(crate) fn reserve_files(connections: usize) -> Result<(), Failure> {
    raise_open_files_limit()?;

    let needed = connections.saturating_add(OTHER_FILES) as u64;
    match getrlimit(Resource::Nofile).current {
        Some(limit) if limit < needed => Err(Failure::Wrong(format!(
            "{connections} connections need {needed} open files, but the limit is {limit}\n\
             help: raise it with `ulimit -H -n`, for the server too"
        ))),
        _ => Ok(()),
    }
}

impl Cluster {
    /// Connects all actors, and opens their watches. The returned tasks read them.
    async fn start(
        layout: Layout,
        endpoints: &[ApiEndpoint],
    ) -> Result<(Arc<Cluster>, JoinSet<()>), Failure> {
        let recorder = Arc::new(Recorder::new());
        let arrivals = Arc::new(Arrivals::default());
        let operator =
            Arc::new(Actor::connect(endpoints, endpoints.len() - 1, Role::Operator, &recorder).await?);
        let since = fanout::revision(&mut operator.client(), Kind::Pod).await?;

        let tasks = Mutex::new(JoinSet::new());
        let connect = async |number: usize, role, targets: Vec<Target>| {
            let actor = Arc::new(Actor::connect(endpoints, number, role, &recorder).await?);
            for target in targets {
                let reader =
                    watch::start(Arc::clone(&actor), target, since.clone(), Arc::clone(&arrivals)).await?;
                tasks.lock().spawn(reader);
            }
            Ok::<Arc<Actor>, Failure>(actor)
        };

        let scheduler = connect(0, Role::Scheduler, informers(&SCHEDULER_WATCHES)).await?;
        let controller = connect(1, Role::ReplicaSetController, Vec::new()).await?;
        connect(1, Role::ControllerManager, informers(&CONTROLLER_WATCHES)).await?;
        // With two servers, each has an informer of all Pods.
        connect(0, Role::ReplicaSetController, informers(&["/api/v1/pods"])).await?;

        let start_kubelet = async |node| {
            let actor =
                connect(node, Role::Kubelet(layout.node_name(node)), kubelet::watches(&layout, node)).await?;
            Kubelet::register(actor, layout.node_name(node)).await
        };
        let kubelets = for_each(layout.nodes, CONCURRENT_STARTS, "kubelets", start_kubelet).await?;

        let cluster = Cluster { layout, operator, scheduler, controller, kubelets, arrivals, recorder };
        Ok((Arc::new(cluster), tasks.into_inner()))
    }

    /// Pods are replaced on schedule, however slowly the server responds.
    async fn work(self: &Arc<Cluster>, rate: f64, seconds: u32) -> Result<(), Failure> {
        let start = Instant::now();
        let end = start + Duration::from_secs(seconds.into());

        let mut background = JoinSet::new();
        background.spawn(Arc::clone(self).list_regularly(end));
        for node in 0..self.layout.nodes {
            let cluster = Arc::clone(self);
            let phase = node as f64 / self.layout.nodes as f64;
            background.spawn(async move { cluster.kubelets[node].report_regularly(phase, 1, end).await });
        }
        background.spawn(show_progress(seconds));

        let mut replacements = JoinSet::new();
        for number in 0..(rate * f64::from(seconds)) as usize {
            let due = start + Duration::from_secs_f64(number as f64 / rate);
            sleep_until(due).await;

            replacements.spawn(churn::replace_pod(Arc::clone(self), number));
            // A finished task keeps its memory until it is joined.
            while let Some(finished) = replacements.try_join_next() {
                finished.map_err(io::Error::other)?;
            }
        }

        // A request that is still unanswered at the end may be the slowest of all, so it has to count.
        background.join_all().await;
        replacements.join_all().await;
        Ok(())
    }

    async fn list_regularly(self: Arc<Cluster>, end: Instant) {
        let mut ticks = interval(LIST_INTERVAL);
        for namespace in self.layout.namespaces.iter().cycle() {
            tokio::select! {
                biased;
                () = sleep_until(end) => return,
                _ = ticks.tick() => {}
            }

            let pods = format!("/api/v1/namespaces/{namespace}/pods");
            self.recorder.note(self.list("list a namespace's Pods", pods).await);
            self.recorder.note(self.list("list all Nodes", "/api/v1/nodes".to_owned()).await);
        }
    }

    async fn list(&self, name: &'static str, path: String) -> Result<(), Failure> {
        let start = Instant::now();
        drain(self.operator.open(&Encoding::Protobuf.get(path)).await?).await?;

        self.recorder.record(name, Scope::List, start.elapsed(), 0);
        Ok(())
    }
}

fn informers(paths: &[&str]) -> Vec<Target> {
    paths.iter().map(|path| Target::Informer((*path).to_owned())).collect()
}

async fn show_progress(seconds: u32) {
    let progress = bar(seconds.into(), "seconds");
    let start = Instant::now();
    for second in 1..=seconds {
        sleep_until(start + Duration::from_secs(second.into())).await;
        progress.inc(1);
    }
    progress.finish_and_clear();
}
