//! `pintle-load large`: takes a million Pods and a million watches through the operations that a control plane has to survive.

mod prober;
mod steps;

use super::args::Contender;
use super::fairness;
use crate::client::Client;
use crate::cluster::{LargeCluster, Population};
use crate::control_plane::{ControlPlane, Program, Shape};
use crate::failure::Failure;
use crate::fanout;
use crate::machine::Machine;
use crate::objects::Kind;
use crate::report::{OutputArgs, write};
use clap::builder::RangedU64ValueParser;
use pintle_benches::usage;
use pintle_meta::Value;
use pintle_meta::value::to_pretty_json;
use std::path::PathBuf;
use std::time::Duration;
use steps::Steps;
use tokio::time::{Instant, sleep};
use tokio::try_join;

/// The second API server starts when the objects exist.
const SHAPE: Shape = Shape { apiservers: 1, members: 3, storage_clusters: 1 };
const APISERVER_FLAGS: &[&str] = &[
    // The compaction is a step of its own, so that each size has exactly one.
    "--etcd-compaction-interval=0",
    // By default, a busy server keeps the changes of a minute. On two cores, half a million watches need longer to resume.
    "--watch-history-bytes=1073741824",
];
const STORAGE_QUOTA: &str = "--quota-backend-bytes=137438953472";
/// The memory that all processes together need for a Pod and its watch.
const BYTES_PER_POD: u64 = 20_000;
const JOIN_TIMEOUT: Duration = Duration::from_secs(900);
const JOIN_POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(clap::Args, Debug)]
#[command(after_help = "A million Pods need 24 GB of memory, and 15 GB of disk space in $TMPDIR.

Examples:
  pintle-load large pintle --chart large.html
  pintle-load large target/release/pintle --pods 10000")]
pub(crate) struct LargeArgs {
    /// Path of pintle
    #[arg(value_name = "PINTLE")]
    pintle: PathBuf,
    /// Numbers of Pods, one for each run. There are 3 nodes and 103 watches for 100 Pods
    #[arg(long, value_name = "COUNTS", value_delimiter = ',', default_value = "10000,100000,1000000")]
    #[arg(value_parser = RangedU64ValueParser::<usize>::new().range(3..=10_000_000))]
    pods: Vec<usize>,
    /// Write the tables, with plots of time and memory
    #[arg(long, value_name = "FILE.html")]
    chart: Option<PathBuf>,
}

impl LargeArgs {
    pub(crate) async fn run(&self, report: &OutputArgs) -> Result<(), Failure> {
        fairness::warn_if_storage_is_in_memory()?;
        self.check_memory()?;
        let mut text = format!(
            "2 API servers and 3 storage members with mutual TLS; Node authorizer, admission, audit, fsync; 1 GiB of watch history.\n{}\n{}\n",
            LargeCluster::SIMPLIFICATIONS,
            Machine::look()
        );
        print!("{text}");

        let mut runs = Vec::new();
        for &pods in &self.pods {
            let mut steps = Steps { pods, done: Vec::new() };
            let outcome = Box::pin(self.run_steps(&mut steps)).await;

            // The steps before a failure have taken long, so they are reported too.
            let verdict = outcome.as_deref().unwrap_or("The run has FAILED.");
            let section = format!("\n{}{verdict}\n", steps.table());
            print!("{section}");
            text.push_str(&section);
            runs.push(steps);

            if let Some(path) = &self.chart {
                write(
                    path,
                    pintle_plot::page("Large clusters", &text, runs.iter().map(Steps::plot)).as_bytes(),
                )?;
            }
            if let Some(path) = &report.json_file {
                let runs = runs.iter().map(Steps::json).collect();
                let error = outcome.as_ref().err().map_or(Value::Null, |error| error.to_string().into());
                write(path, &to_pretty_json(&Value::from([("runs", runs), ("error", error)])))?;
            }
            outcome?;
        }
        Ok(())
    }

    fn check_memory(&self) -> Result<(), Failure> {
        let pods_max = usage::available_memory()? / BYTES_PER_POD;
        if self.pods.iter().any(|pods| *pods as u64 > pods_max) {
            return Err(Failure::Wrong(format!(
                "the available memory suffices for {pods_max} Pods\nhelp: lower --pods"
            )));
        }
        Ok(())
    }

    /// Returns a sentence on what was checked.
    async fn run_steps(&self, steps: &mut Steps) -> Result<String, Failure> {
        let population = Population { pods: steps.pods };
        let pintle = &Program::Pintle(self.pintle.clone());
        let contender =
            Contender { label: String::new(), apiserver: pintle.clone(), storage: None, shape: None };
        let deployment = contender.deployment(Some(SHAPE), APISERVER_FLAGS);
        let plane = &mut ControlPlane::start_with(&deployment, &[STORAGE_QUOTA]).await?;
        plane.issue_certificate("root");
        let first = plane.admin_endpoint()?;

        steps.run("create the objects", plane, async |_| population.create(&first).await).await?;
        steps
            .run("start an API server", plane, async |plane| {
                plane.add_apiserver("apiserver-1", &deployment).await
            })
            .await?;

        let endpoints = plane.all_endpoints(&first)?;
        let since = fanout::revision(&mut Client::connect(&first).await?, Kind::Configmap).await?;
        let mut cluster = steps
            .run("open the watches", plane, async |_| {
                LargeCluster::start(population, &endpoints, &since).await
            })
            .await?;
        steps.run("an event to each watch", plane, async |_| cluster.deliver().await).await?;

        let compaction = format!("compaction --physical --command-timeout=15m {since}");
        let compact =
            async |plane: &mut ControlPlane| try_join!(plane.ctl(pintle, &compaction), cluster.deliver());
        steps.run("compact, with an event", plane, compact).await?;

        let save = async |plane: &mut ControlPlane| {
            let member = plane.member_urls()[0];
            try_join!(plane.ctl_at(pintle, member, "snapshot save snapshot.db"), cluster.deliver())
        };
        steps.run("save a snapshot, with an event", plane, save).await?;

        let replace =
            async |plane: &mut ControlPlane| try_join!(replace_member(plane, pintle), cluster.deliver());
        steps.run("replace a member, with an event", plane, replace).await?;

        cluster.expect_kill();
        plane.kill_apiserver();
        // Most watchers of the killed server miss the first event, and have resumed before the second.
        let resume = async |_: &mut ControlPlane| {
            cluster.deliver().await?;
            cluster.deliver().await
        };
        steps.run("kill an API server, with two events", plane, resume).await?;

        if let Some(failure) = steps.done.iter().find_map(|step| step.failed_probe.clone()) {
            return Err(Failure::Wrong(failure));
        }
        Ok(format!(
            "{} watches of {} nodes got all {} events in order, and no probe failed.",
            population.watches(),
            population.nodes(),
            cluster.events()
        ))
    }
}

/// Returns when the new member serves linearizable reads, which a learner does not.
async fn replace_member(plane: &mut ControlPlane, pintle: &Program) -> Result<(), Failure> {
    plane.replace_member(pintle).await?;

    let deadline = Instant::now() + JOIN_TIMEOUT;
    loop {
        plane.check_running()?;
        let health = plane.ctl(pintle, "endpoint health").await;
        if health.is_ok() || Instant::now() > deadline {
            return health;
        }
        sleep(JOIN_POLL_INTERVAL).await;
    }
}
