//! Probes an API server as a kubelet does, on a new connection each time. It has its own thread, which a million watchers can't delay.

use crate::client::Client;
use crate::failure::Failure;
use crate::thread::Thread;
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use std::io;
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout};

const INTERVAL: Duration = Duration::from_secs(1);
/// The timeout of kubeadm's probes.
const TIMEOUT: Duration = Duration::from_secs(15);

pub(super) struct Prober {
    thread: Thread,
    stop: oneshot::Sender<()>,
    slowest: watch::Receiver<Duration>,
}

impl Prober {
    pub(super) fn start(endpoint: ApiEndpoint) -> io::Result<Prober> {
        let (stop, mut stopped) = oneshot::channel();
        let (latencies, slowest) = watch::channel(Duration::ZERO);

        let thread = Thread::spawn("prober", async move || {
            loop {
                for path in ["/livez", "/readyz"] {
                    let start = Instant::now();
                    probe(&endpoint, path).await?;
                    latencies.send_modify(|slowest| *slowest = start.elapsed().max(*slowest));
                }
                if timeout(INTERVAL, &mut stopped).await.is_ok() {
                    return Ok(());
                }
            }
        })?;
        Ok(Prober { thread, stop, slowest })
    }

    /// Returns the time of the slowest probe, or the first failure.
    pub(super) async fn stop(self) -> Result<Duration, Failure> {
        drop(self.stop);
        self.thread.join().await?;
        Ok(*self.slowest.borrow())
    }
}

async fn probe(endpoint: &ApiEndpoint, path: &str) -> Result<(), Failure> {
    let request = async { Client::connect(endpoint).await?.discard(&Call::get(path)).await };
    timeout(TIMEOUT, request)
        .await
        .map_err(|_| Failure::Server(format!("{path} took more than {TIMEOUT:?}")))?
}
