//! Circuit breaker of a webhook's server. While it is open, the webhooks with the failure policy `Fail` reject requests
//! without a call. It never admits a request: a webhook with `Ignore` is always called.
//!
//! Only probes open it: new connections, which no client can influence. A call without a response merely
//! starts them.
//!
//! ```text
//!        call without a response           two failed probes in a row
//! closed -----------------------> probing ----------------------------> open
//!    ^-------------------------------+------------------------------------+
//!        a response, or a probe that succeeds or fails at once
//! ```
//!
//! Counting calls without a response would also protect from a webhook that hangs. But clients choose the objects and the
//! deadlines of calls, so they could make the webhook reject the requests of everybody.

use futures_util::stream::{FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use std::pin::pin;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

/// Time between the starts of two probes. They overlap, so that a recovery does not wait for the timeout of
/// one.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Time from which a failed probe counts. Calls that fail sooner, as after a refused connection, have nothing
/// to save.
const SLOW_FAILURE: Duration = Duration::from_secs(1);

/// Server that a breaker guards.
pub(super) trait Probed: Sync {
    /// Opens and closes a connection, without a review, which could have side effects.
    fn probe(&self, timeout: Duration) -> impl Future<Output = Result<(), String>> + Send;

    /// Returns a future that completes when the endpoints of the server change.
    fn endpoint_change(&self) -> impl Future<Output = impl Future<Output = ()> + Send> + Send;
}

/// Circuit breaker. [`Breaker::run`] drives it.
#[derive(Debug)]
pub(super) struct Breaker {
    /// URL of the server, for the log.
    url: String,
    state: Mutex<State>,
    /// Longest timeout of the webhooks that use the server.
    probe_timeout: Mutex<Duration>,
    probes_due: Notify,
}

#[derive(Debug)]
enum State {
    Closed,
    /// A call got no response, and probes are about to start.
    Suspect,
    Probing,
    Open(Outage),
}

/// Time in which a breaker is open.
#[derive(Clone, Debug)]
pub(super) struct Outage {
    pub(super) since: Instant,
    pub(super) last_error: String,
}

impl Breaker {
    pub(super) fn new(url: String) -> Breaker {
        Breaker {
            url,
            state: Mutex::new(State::Closed),
            probe_timeout: Mutex::default(),
            probes_due: Notify::new(),
        }
    }

    /// Adds a webhook with this timeout. Probes with a shorter one say nothing about its calls.
    pub(super) fn add_webhook(&self, timeout: Duration) {
        let mut probe_timeout = self.probe_timeout.lock();
        if timeout > *probe_timeout {
            *probe_timeout = timeout;
            self.close();
        }
    }

    /// The current outage; `None` if calls are made.
    pub(super) fn outage(&self) -> Option<Outage> {
        match &*self.state.lock() {
            State::Open(outage) => Some(outage.clone()),
            State::Closed | State::Suspect | State::Probing => None,
        }
    }

    /// Starts probes, unless they run already.
    pub(super) fn suspect(&self) {
        let mut state = self.state.lock();
        if matches!(*state, State::Closed) {
            *state = State::Suspect;
            self.probes_due.notify_one();
        }
    }

    /// Closes the breaker, and ends its probes.
    pub(super) fn close(&self) {
        let previous = std::mem::replace(&mut *self.state.lock(), State::Closed);
        if matches!(previous, State::Open(_)) {
            tracing::info!(url = %self.url, "admission webhook is called again; circuit breaker closed");
        }
    }

    /// Probes the server whenever it is suspect. Never returns.
    pub(super) async fn run(&self, server: &impl Probed) {
        loop {
            self.probes_due.notified().await;
            let is_due = self.begin_probing();
            if is_due {
                self.probe_until_closed(server).await;
                // Calls that keep failing at once must not cause a probe each.
                sleep(PROBE_INTERVAL).await;
            }
        }
    }

    fn begin_probing(&self) -> bool {
        let mut state = self.state.lock();
        let is_due = matches!(*state, State::Suspect);
        if is_due {
            *state = State::Probing;
        }
        is_due
    }

    async fn probe_until_closed(&self, server: &impl Probed) {
        let timeout = *self.probe_timeout.lock();
        let probe = |started: Instant| async move { (started, server.probe(timeout).await) };
        let mut probes = FuturesUnordered::new();

        let mut ticks = interval(PROBE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

        let mut endpoint_change = pin!(server.endpoint_change().await);
        let mut may_probe_early = true;
        let mut first_failure = None;

        while matches!(*self.state.lock(), State::Probing | State::Open(_)) {
            tokio::select! {
                _ = ticks.tick() => {
                    probes.push(probe(Instant::now()));
                    may_probe_early = true;
                }
                // At most once between two ticks, which bounds the number of probes.
                () = &mut endpoint_change, if may_probe_early => {
                    endpoint_change.set(server.endpoint_change().await);
                    probes.push(probe(Instant::now()));
                    may_probe_early = false;
                }
                Some((started, result)) = probes.next() => match result {
                    Err(error) if started.elapsed() >= SLOW_FAILURE => {
                        // Probes that overlap may fail for one passing reason.
                        let first_failed_at = *first_failure.get_or_insert_with(Instant::now);
                        if started >= first_failed_at {
                            self.open(error);
                        }
                    }
                    Ok(()) | Err(_) => self.close(),
                },
            }
        }
    }

    fn open(&self, error: String) {
        let mut state = self.state.lock();
        match &mut *state {
            State::Probing => {
                tracing::warn!(url = %self.url, error, "admission webhook is unreachable; circuit breaker open");
                *state = State::Open(Outage { since: Instant::now(), last_error: error });
            }
            State::Open(outage) => outage.last_error = error,
            // A response has arrived since the probe began.
            State::Closed | State::Suspect => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    const TIMEOUT: Duration = Duration::from_secs(10);

    /// What happens to a new connection.
    #[derive(Clone, Copy)]
    enum Network {
        ConnectsAfter(Duration),
        Refuses,
        DropsPackets,
    }

    struct FakeServer {
        network: Mutex<Network>,
        probes: AtomicUsize,
        endpoints_changed: Notify,
    }

    impl Probed for FakeServer {
        async fn probe(&self, timeout: Duration) -> Result<(), String> {
            self.probes.fetch_add(1, Ordering::Relaxed);
            let network = *self.network.lock();
            match network {
                Network::Refuses => Err("refused".to_owned()),
                Network::ConnectsAfter(delay) if delay < timeout => {
                    sleep(delay).await;
                    Ok(())
                }
                Network::ConnectsAfter(_) | Network::DropsPackets => {
                    sleep(timeout).await;
                    Err("timeout".to_owned())
                }
            }
        }

        async fn endpoint_change(&self) -> impl Future<Output = ()> + Send {
            self.endpoints_changed.notified()
        }
    }

    /// Runs `test` beside a breaker whose server has just left a call without a response.
    async fn after_failed_call(network: Network, test: impl AsyncFnOnce(&Breaker, &FakeServer)) {
        let server = FakeServer {
            network: Mutex::new(network),
            probes: AtomicUsize::new(0),
            endpoints_changed: Notify::new(),
        };
        let breaker = Breaker::new(String::new());
        breaker.add_webhook(TIMEOUT);
        breaker.suspect();

        tokio::select! {
            () = breaker.run(&server) => unreachable!("it never returns"),
            () = test(&breaker, &server) => {}
        }
    }

    async fn wait(milliseconds: u64) {
        sleep(Duration::from_millis(milliseconds)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn two_failed_probes_in_a_row_open_it_and_the_first_success_closes_it() {
        after_failed_call(Network::DropsPackets, async |breaker, server| {
            wait(19_500).await;
            assert!(breaker.outage().is_none());
            wait(2_000).await;
            assert_eq!(breaker.outage().unwrap().last_error, "timeout");

            *server.network.lock() = Network::ConnectsAfter(Duration::ZERO);
            wait(1_000).await;
            assert!(breaker.outage().is_none());

            let probes = server.probes.load(Ordering::Relaxed);
            wait(60_000).await;
            assert!(breaker.outage().is_none());
            assert_eq!(server.probes.load(Ordering::Relaxed), probes);
        })
        .await;
    }

    #[tokio::test(start_paused = true)]
    async fn failed_calls_never_open_it_if_connections_succeed_or_fail_at_once() {
        for network in [Network::ConnectsAfter(Duration::from_secs(9)), Network::Refuses] {
            after_failed_call(network, async |breaker, server| {
                for _ in 0..6_000 {
                    breaker.suspect();
                    wait(10).await;
                    assert!(breaker.outage().is_none());
                }
                assert!(server.probes.load(Ordering::Relaxed) <= 61);
            })
            .await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn response_outweighs_earlier_probes() {
        after_failed_call(Network::DropsPackets, async |breaker, _| {
            wait(15_500).await;
            breaker.close();
            breaker.suspect();
            wait(15_000).await;
            assert!(breaker.outage().is_none());
            wait(10_000).await;
            assert!(breaker.outage().is_some());
        })
        .await;
    }

    #[tokio::test(start_paused = true)]
    async fn change_of_endpoints_causes_a_probe() {
        after_failed_call(Network::DropsPackets, async |breaker, server| {
            wait(30_100).await;
            assert!(breaker.outage().is_some());

            *server.network.lock() = Network::ConnectsAfter(Duration::ZERO);
            server.endpoints_changed.notify_one();
            wait(10).await;
            assert!(breaker.outage().is_none());
        })
        .await;
    }

    #[tokio::test(start_paused = true)]
    async fn probes_have_the_longest_timeout_of_all_webhooks() {
        after_failed_call(Network::ConnectsAfter(Duration::from_secs(15)), async |breaker, _| {
            wait(30_500).await;
            assert!(breaker.outage().is_some());

            breaker.add_webhook(2 * TIMEOUT);
            breaker.add_webhook(TIMEOUT);
            for _ in 0..100 {
                breaker.suspect();
                assert!(breaker.outage().is_none());
                wait(1_000).await;
            }
        })
        .await;
    }
}
