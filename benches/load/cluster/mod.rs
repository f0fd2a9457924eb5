//! `pintle-load cluster`: the requests and watches of a cluster's kubelets, scheduler and controllers.
//!
//! Each actor impersonates its real user, so that the Node authorizer, NodeRestriction and flow control treat it as in a
//! real cluster. All use protobuf.

mod actor;
mod arrivals;
mod churn;
mod kubelet;
mod layout;
mod objectives;
mod setup;

pub(crate) use setup::clean;

use crate::args::{Encoding, Kind, at_least_one, positive};
use crate::call::Call;
use crate::client::Client;
use crate::control_plane::raise_open_files_limit;
use crate::failure::Failure;
use crate::measure::{Measured, measure};
use crate::progress::{bar, for_each};
use crate::{fanout, usage};
use actor::{Actor, Role};
use arrivals::Arrivals;
use clap::Args;
use kubelet::Kubelet;
use layout::Layout;
use objectives::{Recorder, Scope};
use parking_lot::Mutex;
use pintle_transport::ApiEndpoint;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep, sleep_until};

/// Number of kubelets that start at once.
const CONCURRENT_STARTS: usize = 16;
/// Interval between the lists of an operator: one of a namespace's Pods, and one of all Nodes.
const LIST_INTERVAL: Duration = Duration::from_secs(10);

const SCHEDULER_WATCHES: [&str; 2] = ["/api/v1/pods", "/api/v1/nodes"];
const CONTROLLER_WATCHES: [&str; 3] = ["/api/v1/pods", "/api/v1/nodes", kubelet::LEASES];

#[derive(Args, Clone, Debug)]
#[command(
    after_help = "The user must be allowed to impersonate others. The server needs --authorization-mode=Node,RBAC, \
and no kube-controller-manager, which would evict the Pods.

Example with the size of Kubernetes' largest supported cluster:
  pintle-load cluster --nodes 5000 --pod-rate 100 --pid $(pgrep -x pintle)"
)]
pub(crate) struct ClusterArgs {
    /// Number of nodes, each with a connection and six watches
    #[arg(long, default_value_t = 100, value_parser = at_least_one())]
    nodes: usize,
    /// Number of Pods on each node
    #[arg(long, default_value_t = 30, value_parser = at_least_one())]
    pods_per_node: usize,
    /// Number of new Pods per second, each of which replaces an old one; default: one for 50 nodes
    #[arg(long, value_name = "RATE", value_parser = positive)]
    pod_rate: Option<f64>,
    /// Duration of the test, once the cluster is complete
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..))]
    seconds: u32,
}

/// All actors, and what they share.
struct Cluster {
    layout: Layout,
    admin: Actor,
    scheduler: Actor,
    controller: Actor,
    kubelets: Vec<Kubelet>,
    arrivals: Arc<Arrivals>,
    recorder: Arc<Recorder>,
}

pub(crate) async fn run(
    args: &ClusterArgs,
    endpoint: &ApiEndpoint,
    pids: &[u32],
) -> Result<Measured, Failure> {
    raise_open_files_limit()?;
    let layout = setup::create_objects(args, endpoint).await?;
    let (cluster, _watches) = Cluster::start(layout, endpoint).await?;

    let rate = args.pod_rate.unwrap_or(args.nodes as f64 / 50.0);
    let title = format!(
        "cluster of {} nodes and {} Pods, {rate} new Pods per second",
        args.nodes, cluster.layout.pods
    );
    let own_cpu = usage::cpu(std::process::id())?;
    let work = cluster.work(rate, args.seconds);
    let mut measured = measure(title, "requests", pids, &cluster.recorder.meter, work).await?;

    let own_cpu = usage::cpu(std::process::id())? - own_cpu;
    let own_share = own_cpu.as_secs_f64() / measured.seconds * 100.0;
    measured
        .facts
        .push(("this program", format!("{own_share:.0} % of one core; near 100, it adds to the latencies")));
    cluster.recorder.report(&mut measured);
    Ok(measured)
}

impl Cluster {
    /// Connects all actors, and opens their watches. The returned tasks read them.
    async fn start(layout: Layout, endpoint: &ApiEndpoint) -> Result<(Arc<Cluster>, JoinSet<()>), Failure> {
        let recorder = Arc::new(Recorder::new());
        let arrivals = Arc::new(Arrivals::default());
        let since = fanout::revision(&mut Client::connect(endpoint).await?, Kind::Pod).await?;

        let tasks = Mutex::new(JoinSet::new());
        let connect = async |role, watches: &[String]| {
            let actor = Actor::connect(endpoint, role, &recorder).await?;
            for path in watches {
                let reader = actor.watch(path, &since, &arrivals).await?;
                tasks.lock().spawn(reader);
            }
            Ok::<Actor, Failure>(actor)
        };

        let admin = connect(Role::Admin, &[]).await?;
        let scheduler = connect(Role::Scheduler, &SCHEDULER_WATCHES.map(str::to_owned)).await?;
        let controller = connect(Role::ReplicaSetController, &[]).await?;
        let manager = connect(Role::ControllerManager, &CONTROLLER_WATCHES.map(str::to_owned)).await?;
        tasks.lock().spawn(manager.stay_connected());

        let start_kubelet = async |node| {
            let actor =
                connect(Role::Kubelet(layout.node_name(node)), &kubelet::watches(&layout, node)).await?;
            Kubelet::register(actor, layout.node_name(node)).await
        };
        let kubelets = for_each(layout.nodes, CONCURRENT_STARTS, "kubelets", start_kubelet).await?;

        let cluster = Cluster { layout, admin, scheduler, controller, kubelets, arrivals, recorder };
        Ok((Arc::new(cluster), tasks.into_inner()))
    }

    /// Pods are replaced on schedule, however slowly the server responds.
    async fn work(self: &Arc<Cluster>, rate: f64, seconds: u32) -> Result<(), Failure> {
        let mut background = JoinSet::new();
        background.spawn(Arc::clone(self).list_regularly());
        for node in 0..self.layout.nodes {
            let cluster = Arc::clone(self);
            let phase = node as f64 / self.layout.nodes as f64;
            background.spawn(async move { cluster.kubelets[node].report_regularly(phase).await });
        }
        background.spawn(show_progress(seconds));

        let start = Instant::now();
        let mut replacements = JoinSet::new();
        for number in 0..(rate * f64::from(seconds)) as usize {
            sleep_until(start + Duration::from_secs_f64(number as f64 / rate)).await;
            replacements.spawn(churn::replace_pod(Arc::clone(self), number));
        }

        sleep_until(start + Duration::from_secs(seconds.into())).await;
        replacements.join_all().await;
        Ok(())
    }

    async fn list_regularly(self: Arc<Cluster>) {
        let mut ticks = interval(LIST_INTERVAL);
        for node in (0..self.layout.nodes).cycle() {
            ticks.tick().await;

            let pods = Call::get(self.layout.pods_path(node), Encoding::Protobuf);
            self.recorder.note(self.admin.send("list a namespace's Pods", Scope::List, &pods).await);

            let nodes = Call::get("/api/v1/nodes".to_owned(), Encoding::Protobuf);
            self.recorder.note(self.admin.send("list all Nodes", Scope::List, &nodes).await);
        }
    }
}

async fn show_progress(seconds: u32) {
    let progress = bar(seconds.into(), "seconds");
    for _ in 0..seconds {
        sleep(Duration::from_secs(1)).await;
        progress.inc(1);
    }
    progress.finish_and_clear();
}
