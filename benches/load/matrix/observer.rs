//! Watches a server during a cell: its memory, its threads, its health check, and the small requests of another user.

use crate::client::Client;
use crate::failure::Failure;
use crate::thread::Thread;
use pintle_benches::usage;
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep};

/// Namespace of the other user.
pub(super) const NEIGHBOUR: &str = "neighbour";
const INTERVAL: Duration = Duration::from_millis(10);

/// It has its own thread, so that the responses of the cell don't delay its probes.
pub(super) struct Observer {
    thread: Thread,
    keep_running: watch::Sender<()>,
    observed: oneshot::Receiver<Observed>,
}

#[derive(Debug, Default)]
pub(super) struct Observed {
    pub(super) peaks: Peaks,
    pub(super) health: Probes,
    pub(super) neighbour: Probes,
}

#[derive(Debug, Default)]
pub(super) struct Peaks {
    /// Anonymous memory, in bytes. The kernel can drop the pages of files.
    pub(super) memory: u64,
    pub(super) threads: usize,
}

#[derive(Debug, Default)]
pub(super) struct Probes {
    /// Those of the successful probes, in ascending order.
    pub(super) latencies: Vec<Duration>,
    pub(super) failed: usize,
}

impl Observer {
    /// Returns when the observer has its connections.
    pub(super) async fn start(
        pid: u32,
        admin: ApiEndpoint,
        neighbour: ApiEndpoint,
    ) -> Result<Observer, Failure> {
        let (keep_running, running) = watch::channel(());
        let (connecting, connected) = oneshot::channel::<()>();
        let (report, observed) = oneshot::channel();

        let thread = Thread::spawn("observer", async move || {
            // An anonymous connection would be closed after its first request.
            let admin = Client::connect(&admin).await?;
            let neighbour = Client::connect(&neighbour).await?;
            drop(connecting);

            let (peaks, health, neighbour) = tokio::try_join!(
                sample(pid, &running),
                probe(admin, Call::get("/livez/ping"), &running),
                probe(neighbour, small_write(NEIGHBOUR), &running),
            )?;
            // Nobody receives this if the cell has failed.
            drop(report.send(Observed { peaks, health, neighbour }));
            Ok(())
        })?;

        // If a connection fails, the thread has the error.
        let _ = connected.await;
        Ok(Observer { thread, keep_running, observed })
    }

    /// Waits for the probes that are under way.
    pub(super) async fn finish(self) -> Result<Observed, Failure> {
        drop(self.keep_running);
        self.thread.join().await?;
        Ok(self.observed.await.expect("the thread reports before it succeeds"))
    }
}

impl Probes {
    pub(super) fn p99(&self) -> Duration {
        self.latencies.get(self.latencies.len() * 99 / 100).copied().unwrap_or_default()
    }
}

/// It passes all stages of a write, and does not depend on the speed of the disk.
pub(super) fn small_write(namespace: &str) -> Call {
    Call::create(
        format!("/api/v1/namespaces/{namespace}/configmaps?dryRun=All"),
        r#"{"metadata":{"name":"small"}}"#,
    )
}

async fn sample(pid: u32, running: &watch::Receiver<()>) -> Result<Peaks, Failure> {
    let mut peaks = Peaks::default();
    loop {
        peaks.memory = peaks.memory.max(usage::memory(pid)?.anonymous);
        peaks.threads = peaks.threads.max(std::fs::read_dir(format!("/proc/{pid}/task"))?.count());
        if running.has_changed().is_err() {
            return Ok(peaks);
        }
        sleep(INTERVAL).await;
    }
}

async fn probe(mut client: Client, call: Call, running: &watch::Receiver<()>) -> Result<Probes, Failure> {
    let mut probes = Probes::default();
    loop {
        let sent = Instant::now();
        if client.request(&call).await?.status.is_success() {
            probes.latencies.push(sent.elapsed());
        } else {
            probes.failed += 1;
        }

        if running.has_changed().is_err() {
            probes.latencies.sort();
            return Ok(probes);
        }
        sleep(INTERVAL).await;
    }
}
