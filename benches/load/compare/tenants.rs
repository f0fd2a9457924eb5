//! `pintle-load tenants`: many small clusters, each with one API server, on one storage of three members.
//!
//! On Pintle's storage, each tenant has a user and a limit. On etcd, it only has a prefix.

use super::args::Contender;
use super::fairness;
use super::results::{COUNT, Line, Results};
use crate::args::at_least_one;
use crate::client::Pool;
use crate::control_plane::{ControlPlane, Program, Shape};
use crate::encoding::Encoding::Json;
use crate::encoding::apply;
use crate::failure::Failure;
use crate::machine::Machine;
use crate::manifests::{self, set};
use crate::measure::{Measured, Meter, cpu_since, cpu_times, measure, used};
use crate::namespaces::create_namespace;
use crate::pace::Pace;
use crate::progress::bar;
use crate::report::OutputArgs;
use crate::retry::retry;
use futures_util::future::{join_all, try_join_all};
use pintle_benches::usage;
use pintle_launcher::WakeUps;
use rand::distr::{Alphanumeric, SampleString};
use std::cell::Cell;
use std::ops::Range;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The API servers are added one by one, each with these flags.
const SHAPE: Shape = Shape { apiservers: 0, members: 3, storage_clusters: 1 };
const FLAGS: [&str; 3] = ["--etcd-prefix=/$name", "--etcd-certfile=$name.crt", "--etcd-keyfile=$name.key"];
const CONFIG_MAPS: &str = "/api/v1/namespaces/load/configmaps";
const FLOOD_CLIENTS: usize = 32;
const FLOOD_OBJECT_BYTES: usize = 16 << 10;
/// A controller manager and a scheduler renew every 2 s, and an API server every 10 s.
const RENEWALS_PER_DAY: usize = 2 * 43_200 + 8640;
const RENEWING_CLIENTS: usize = 16;
/// Later renewals supersede those in the watch history after this time.
const SUPERSEDING_TIME: Duration = Duration::from_secs(300);
/// Renewals of each client after that time.
const SUPERSEDING_RENEWALS: usize = 10;
/// Time in which the allocator returns free memory.
const RELEASE_TIME: Duration = Duration::from_secs(30);

#[derive(clap::Args, Debug)]
#[command(after_help = "Example:\n  pintle-load tenants kube-apiserver,etcd pintle")]
pub(crate) struct TenantsArgs {
    /// Servers as `[LABEL=]APISERVER[,STORAGE]`, as for `compare`
    #[arg(required = true, value_name = "SERVER", value_parser = Contender::parse)]
    contenders: Vec<Contender>,
    /// Number of tenants; fewer are started if they fill half of the available memory
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(2..))]
    tenants: u32,
    /// Limit of each tenant, which the flood must reach
    #[arg(long, value_name = "BYTES", default_value_t = 32 << 20, value_parser = at_least_one())]
    limit: usize,
    /// Duration of each phase: settling, idle, light load, and light load beside the flood
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..))]
    seconds: u32,
    /// Also measure an API server after the Lease renewals of a day; needs --limit 50000000, and takes six minutes more
    #[arg(long)]
    day: bool,
}

/// Title, unit and value.
type Figure = (&'static str, &'static str, f64);

impl TenantsArgs {
    pub(crate) async fn run(&self, report: &OutputArgs) -> Result<(), Failure> {
        fairness::warn_if_storage_is_in_memory()?;
        let machine = Machine::look();

        let mut columns = Vec::new();
        let mut faults = Vec::new();
        for contender in &self.contenders {
            columns.push(self.measure(contender, &mut faults).await?);
        }

        let lines = columns[0].iter().enumerate().map(|(index, (title, unit, _))| {
            Line::titled(title, unit, columns.iter().map(|figures| figures[index].2).collect())
        });
        let labels = self.contenders.iter().map(|contender| contender.label.clone()).collect();
        let settings = vec!["Each tenant sends one request a second, in turn a write and a get.".to_owned()];
        Results { labels, lines: lines.collect(), settings, machine }.publish(report)?;

        if faults.is_empty() { Ok(()) } else { Err(Failure::Wrong(faults.join("\n"))) }
    }

    /// Adds to `faults` what a storage with limits has done wrong.
    async fn measure(&self, contender: &Contender, faults: &mut Vec<String>) -> Result<Vec<Figure>, Failure> {
        let label = &contender.label;
        eprintln!("starting {label}");
        let mut plane = self.start(contender).await?;
        let tenants = plane.apiserver_count();
        let pids = plane.pids();

        eprintln!("measuring {tenants} tenants for {} s", 4 * u64::from(self.seconds));
        let phase = Duration::from_secs(self.seconds.into());
        sleep(phase).await;
        let before = cpu_times(&pids)?;
        sleep(phase).await;
        let idle = cpu_since(&pids, &before)?;
        let millicores = |cpu: &[Duration]| cpu.iter().sum::<Duration>().div_duration_f64(phase) * 1e3;

        let pool = Pool::spread(&plane.all_endpoints(&plane.admin_endpoint()?)?, tenants).await?;
        for tenant in 0..tenants {
            create_namespace(&mut pool.client(tenant), "load").await?;
        }
        let quiet = self.load_lightly(&pool, tenants).await?;
        let memory = used(&pids)?.unwrap_or_default().resident as f64 / 1e6;
        let member_memory = used(&pids[tenants..])?.unwrap_or_default().resident as f64 / 1e6;
        let anonymous = pids.iter().map(|pid| Ok(usage::memory(*pid)?.anonymous as f64 / 1e6));
        let anonymous = anonymous.sum::<Result<f64, Failure>>()?;

        let at_limit = Cell::new(0);
        let end = Instant::now() + phase;
        let flood = try_join_all((0..FLOOD_CLIENTS).map(|_| flood(&pool, end, &at_limit)));
        let outcome = tokio::try_join!(self.load_lightly(&pool, tenants), flood);
        plane.check_running()?;
        let (flooded, _) = outcome?;

        let failures = || quiet.failures.iter().chain(&flooded.failures);
        if pintle_storage(contender).is_some() {
            faults.extend(failures().map(|(error, count)| format!("{label}: {count} x {error}")));
            if at_limit.get() == 0 {
                faults.push(format!("{label}: the flood has not reached its limit\nhelp: lower --limit"));
            }
        }

        let count = tenants as f64;
        let mut figures = vec![
            ("tenants", COUNT, count),
            ("resident memory per tenant", "MB", memory / count),
            ("resident memory per tenant, members only", "MB", member_memory / count),
            ("anonymous memory per tenant", "MB", anonymous / count),
            ("idle CPU per tenant", "millicores", millicores(&idle) / count),
            ("idle CPU per tenant, members only", "millicores", millicores(&idle[tenants..]) / count),
            ("p99", "ms", quiet.latency(0.99)),
            ("p99 beside the flood", "ms", flooded.latency(0.99)),
            ("failures of other tenants", "requests", failures().map(|(_, count)| count).sum::<u64>() as f64),
            ("writes rejected at the limit", COUNT, f64::from(at_limit.get())),
        ];
        if self.day {
            figures.extend(after_a_day(&pool, pids[1], phase).await?);
        }
        Ok(figures)
    }

    async fn start(&self, contender: &Contender) -> Result<ControlPlane, Failure> {
        let reserve = usage::available_memory()? / 2;
        let deployment = contender.deployment(Some(SHAPE), &FLAGS);
        let mut plane = ControlPlane::start(&deployment).await?;

        if let Some(pintle) = pintle_storage(contender) {
            plane.issue_certificate("root");
            retry(async || plane.ctl(pintle, "endpoint health").await).await?;
            for words in ["user add root --no-password", "user grant-role root root", "auth enable"] {
                plane.ctl(pintle, words).await?;
            }
        }

        let progress = bar(self.tenants.into(), "tenants");
        for number in 0..self.tenants {
            if number >= 2 && usage::available_memory()? < reserve {
                break;
            }

            let name = format!("tenant-{number}");
            if let Some(pintle) = pintle_storage(contender) {
                // The benchmark has one CA for clients and peers.
                let flags = "--no-certificate --allow-open-peer-urls";
                plane.ctl(pintle, &format!("tenant add {name} --limit {} {flags}", self.limit)).await?;
            }
            plane.issue_certificate(&name);
            plane.add_apiserver(&name, &deployment).await?;
            progress.inc(1);
        }
        progress.finish_and_clear();
        Ok(plane)
    }

    /// Sends the requests of all tenants but the first, which is the one that floods.
    async fn load_lightly(&self, pool: &Pool, tenants: usize) -> Result<Measured, Failure> {
        let meter = Meter::new();
        let path = format!("{CONFIG_MAPS}/settings");
        let send = async |tenant: usize| {
            let mut pace = Pace::default();
            for second in 0..self.seconds {
                let call = match second % 2 {
                    0 => apply(&path, &manifests::config_map("settings")),
                    _ => Json.get(&path),
                };
                // The tenants are spread over two seconds, so that gets run beside the writes of others.
                let due = Duration::from_secs_f64(f64::from(second) + 2.0 * tenant as f64 / tenants as f64);
                let start = pace.wait(meter.started + due).await;
                match pool.client(tenant).discard(&call).await {
                    Ok(()) => meter.took(start.elapsed(), 0),
                    Err(error) => meter.failed(error.to_string()),
                }
            }
        };

        let work = async {
            join_all((1..tenants).map(&send)).await;
            Ok(())
        };
        measure(String::new(), "requests", &[], &meter, work).await
    }
}

/// Renews Leases in the second tenant, whose API server is `pid`, and then watches that server idle for `phase`.
async fn after_a_day(pool: &Pool, pid: u32, phase: Duration) -> Result<[Figure; 3], Failure> {
    let progress = bar(RENEWALS_PER_DAY as u64, "renewals");
    let renew = async |client: usize, seconds: Range<usize>| {
        let name = format!("holder-{client}");
        let path = format!("/apis/coordination.k8s.io/v1/namespaces/load/leases/{name}");
        let mut lease = manifests::named("Lease", &name);
        set(&mut lease, &["apiVersion"], "coordination.k8s.io/v1");
        for second in seconds {
            pool.client(1).discard(&apply(&path, &manifests::renewed(lease.clone(), second))).await?;
            progress.inc(1);
        }
        Ok::<_, Failure>(())
    };
    let count = RENEWALS_PER_DAY / RENEWING_CLIENTS;
    try_join_all((0..RENEWING_CLIENTS).map(|client| renew(client, 0..count))).await?;
    progress.finish_and_clear();

    eprintln!("waiting {SUPERSEDING_TIME:?} until further renewals supersede the watch history");
    sleep(SUPERSEDING_TIME).await;
    let later = count..count + SUPERSEDING_RENEWALS;
    try_join_all((0..RENEWING_CLIENTS).map(|client| renew(client, later.clone()))).await?;
    sleep(RELEASE_TIME).await;

    let wake_ups = WakeUps::start(&[pid])?;
    let cpu_before = usage::cpu(pid)?;
    sleep(phase).await;

    let wakeups = wake_ups.count()?;
    Ok([
        ("after a day: anonymous memory of an API server", "MB", usage::memory(pid)?.anonymous as f64 / 1e6),
        (
            "after a day: its idle CPU",
            "millicores",
            (usage::cpu(pid)? - cpu_before).div_duration_f64(phase) * 1e3,
        ),
        ("after a day: wakeups of its threads", "a second", wakeups as f64 / phase.as_secs_f64()),
    ])
}

/// Creates objects in the first tenant without a pause, whatever the responses are.
async fn flood(pool: &Pool, end: Instant, at_limit: &Cell<u32>) -> Result<(), Failure> {
    let mut object = manifests::named("ConfigMap", "");
    set(&mut object, &["data", "padding"], Alphanumeric.sample_string(&mut rand::rng(), FLOOD_OBJECT_BYTES));
    set(&mut object, &["metadata", "generateName"], "flood-");
    let create = Json.create(CONFIG_MAPS, &object)?;

    while Instant::now() < end {
        let response = pool.client(0).request(&create).await?;
        if memchr::memmem::find(&response.body, b"database space exceeded").is_some() {
            at_limit.set(at_limit.get() + 1);
        }
    }
    Ok(())
}

/// The program of the members, unless it is etcd.
fn pintle_storage(contender: &Contender) -> Option<&Program> {
    let storage = contender.storage.as_ref().unwrap_or(&contender.apiserver);
    matches!(storage, Program::Pintle(_)).then_some(storage)
}
