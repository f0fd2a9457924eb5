//! One row of the table. The victim and the flood each have a thread and connections of their own, so that
//! the victim only waits for the server. The main thread probes `/livez`, and serves the webhook.

use super::args::{Flood, FloodArgs};
use super::fixtures::Fixtures;
use super::flooder;
use super::tally::{Counts, Tally};
use super::victim::{self, Running};
use crate::client::Client;
use crate::failure::Failure;
use crate::progress::bar;
use crate::thread::Thread;
use pintle_benches::usage;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep};

/// Nice value of the flood's thread. A real flood comes from another machine.
const FLOOD_NICE: i32 = 10;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// Measurements with one flood, or without any.
pub(super) struct Measurements {
    pub(super) flood: Option<Flood>,
    pub(super) seconds: f64,
    pub(super) renewals: Counts,
    pub(super) gets: Counts,
    pub(super) probes: Counts,
    pub(super) flood_requests: Counts,
    /// CPU usage of the API server, in cores.
    pub(super) server_cpu: f64,
    /// CPU usage of this program, in cores.
    pub(super) client_cpu: f64,
    /// Highest resident memory of the API server, in bytes.
    pub(super) peak_memory: u64,
    /// Resident memory of the API server after the pause, in bytes.
    pub(super) final_memory: u64,
}

/// Runs the victim beside a flood, from its first request on, and then lets the server settle.
pub(super) async fn run(
    flood: Option<Flood>,
    fixtures: &Fixtures,
    server_pid: u32,
    args: &FloodArgs,
) -> Result<Measurements, Failure> {
    let (keep_running, running) = watch::channel(());
    let running = Running(running);
    let [renewals, gets, probes, flood_requests] = std::array::from_fn(|_| Arc::new(Tally::new()));

    // Resets the peak of the resident memory.
    std::fs::write(format!("/proc/{server_pid}/clear_refs"), "5")?;
    let server_cpu = CpuMeter::start(server_pid)?;
    let client_cpu = CpuMeter::start(std::process::id())?;

    let victim = start_victim(fixtures, &renewals, &gets, &running).await?;
    let flooding = async {
        let Some(flood) = flood else { return Ok(()) };
        run_flood(flood, args.flood_clients(), fixtures, &flood_requests, &running).await
    };
    let probing = victim::probe_livez(&fixtures.anonymous, &probes, &running);

    let timing = async {
        let started = Instant::now();
        wait(args.seconds, "milliseconds of load").await;
        // On a slow machine, no request may have ended yet.
        while renewals.is_empty() || gets.is_empty() || (flood.is_some() && flood_requests.is_empty()) {
            sleep(PROGRESS_INTERVAL).await;
        }

        drop(keep_running);
        Ok::<_, Failure>((started.elapsed().as_secs_f64(), server_cpu.cores()?, client_cpu.cores()?))
    };
    let ((seconds, server_cpu, client_cpu), ..) = tokio::try_join!(timing, victim.join(), flooding, probing)?;

    if flood.is_some() {
        wait(args.settle_seconds, "milliseconds of pause").await;
    }
    let memory = usage::memory(server_pid)?;

    Ok(Measurements {
        flood,
        seconds,
        renewals: renewals.counts(),
        gets: gets.counts(),
        probes: probes.counts(),
        flood_requests: flood_requests.counts(),
        server_cpu,
        client_cpu,
        peak_memory: memory.peak,
        final_memory: memory.resident,
    })
}

/// Returns when the victim has its connection, which a controller has before a flood begins.
async fn start_victim(
    fixtures: &Fixtures,
    renewals: &Arc<Tally>,
    gets: &Arc<Tally>,
    running: &Running,
) -> Result<Thread, Failure> {
    let endpoint = fixtures.victim.clone();
    let renewals = Arc::clone(renewals);
    let gets = Arc::clone(gets);
    let running = running.clone();
    let (connecting, connected) = oneshot::channel::<()>();

    let thread = Thread::spawn("victim", async move || {
        let client = Client::connect(&endpoint).await?;
        drop(connecting);

        tokio::try_join!(
            victim::renew_lease(&endpoint, client.share(), &renewals, &running),
            victim::get_pod(&endpoint, client.share(), &gets, &running),
        )
        .map(drop)
    })?;

    // If the connection fails, the thread has the error.
    let _ = connected.await;
    Ok(thread)
}

async fn run_flood(
    flood: Flood,
    clients: usize,
    fixtures: &Fixtures,
    tally: &Arc<Tally>,
    running: &Running,
) -> Result<(), Failure> {
    let fixtures = fixtures.clone();
    let tally = Arc::clone(tally);
    let running = running.clone();

    let thread = Thread::spawn("flood", async move || {
        lower_thread_priority()?;

        tokio::select! {
            result = flooder::run(flood, clients, &fixtures, &tally) => result,
            () = running.ended() => Ok(()),
        }
    })?;
    thread.join().await
}

/// On Linux, each thread has its own nice value. Only privileged users may decrease it.
fn lower_thread_priority() -> io::Result<()> {
    let nice = rustix::process::getpriority_process(None)?;
    Ok(rustix::process::setpriority_process(None, nice + FLOOD_NICE)?)
}

async fn wait(seconds: u16, message: &'static str) {
    let duration = Duration::from_secs(seconds.into());
    let progress = bar(u64::from(seconds) * 1000, message);

    let started = Instant::now();
    while started.elapsed() < duration {
        sleep(PROGRESS_INTERVAL).await;
        progress.set_position(started.elapsed().as_millis() as u64);
    }
    progress.finish_and_clear();
}

/// CPU usage of a process since a point in time.
struct CpuMeter {
    pid: u32,
    started: Instant,
    cpu_at_start: Duration,
}

impl CpuMeter {
    fn start(pid: u32) -> Result<CpuMeter, Failure> {
        Ok(CpuMeter { pid, started: Instant::now(), cpu_at_start: usage::cpu(pid)? })
    }

    fn cores(&self) -> Result<f64, Failure> {
        let used = usage::cpu(self.pid)?.saturating_sub(self.cpu_at_start);
        Ok(used.div_duration_f64(self.started.elapsed()))
    }
}
