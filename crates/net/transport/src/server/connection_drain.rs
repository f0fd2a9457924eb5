//! Graceful drain of a connection: on shutdown, at random (`--goaway-chance`) or at its maximum age, so that clients
//! spread over new servers. The client is notified by GOAWAY (RFC 9113, section 6.8), or over HTTP/1.1 by
//! `Connection: close`. No request is lost.

use pintle_sources::Sources;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// A connection may end early by up to this fraction (1/n) of its maximum age, so that connections opened together do
/// not end together.
const AGE_SPREAD: u32 = 5;

/// Time that a new connection gets for its first request in spite of a drain, as in Go's server.
pub(super) const FIRST_REQUEST_MAX: Duration = Duration::from_secs(5);

/// Drain signals of one connection.
#[derive(Clone, Debug)]
pub(super) struct ConnectionDrain {
    /// Stops new requests; open requests continue.
    goaway: CancellationToken,
    /// Ends long-running requests.
    streams: CancellationToken,
    /// Cancelled when the first request arrives.
    begun: CancellationToken,
}

impl ConnectionDrain {
    /// Creates the signals of a connection that drains when `stop` is cancelled, or earlier.
    pub(super) fn new(stop: &CancellationToken) -> ConnectionDrain {
        ConnectionDrain {
            goaway: stop.child_token(),
            streams: stop.child_token(),
            begun: CancellationToken::new(),
        }
    }

    /// Returns the token that a request cancels to start the drain.
    pub(super) fn goaway(&self) -> CancellationToken {
        self.goaway.clone()
    }

    /// Returns the token that is cancelled when watches have to end.
    pub(super) fn streams(&self) -> CancellationToken {
        self.streams.clone()
    }

    /// Records that a request has arrived.
    pub(super) fn begin(&self) {
        self.begun.cancel();
    }

    /// Waits until the drain has to start. The first request of a new connection may not have arrived yet: the connection
    /// would close without a response if the drain started earlier.
    pub(super) async fn due(self) {
        // A client without a request by then waits for no response.
        let _ = timeout(FIRST_REQUEST_MAX, self.begun.cancelled()).await;
        self.goaway.cancelled().await;
    }

    /// Starts the drain with probability `chance`. The client then opens another connection for new requests, and keeps
    /// this one for its open watches.
    pub(super) fn goaway_by_chance(&self, sources: Sources, chance: f64) {
        if sources.happens(chance) {
            self.goaway.cancel();
        }
    }

    /// Starts the drain and ends the watches when a connection that starts now reaches `age_max`, if it has one.
    pub(super) async fn end_at_max_age(self, sources: Sources, age_max: Option<Duration>) {
        let Some(age_max) = age_max else { return };
        let spread = age_max / AGE_SPREAD;
        sleep(age_max - spread + sources.part_of(spread)).await;

        self.goaway.cancel();
        self.streams.cancel();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Connections;
    use crate::server::{ClientConnection, Handler, Incoming, Response, ServeOptions, http1, response};
    use std::sync::Arc;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
    use tokio::time::Instant;
    use tokio_util::task::TaskTracker;

    const HOUR: Duration = Duration::from_secs(3600);

    #[derive(Clone)]
    struct RespondAtOnce;

    impl Handler for RespondAtOnce {
        fn respond(
            &self,
            _: http::Request<Incoming>,
            _: ClientConnection,
        ) -> impl Future<Output = Response> + Send + 'static {
            std::future::ready(response::empty(200))
        }
    }

    /// Serves an HTTP/1.1 connection. Returns the client side.
    fn connect(drain: &ConnectionDrain, age_max: Option<Duration>) -> DuplexStream {
        let (stream, server) = duplex(4096);
        let drain = drain.clone();
        let options = ServeOptions {
            cpu: pintle_flowcontrol::cpu::CpuScheduler::for_current_runtime(),
            connections: Connections { age_max, ..Connections::default() },
            sources: Sources,
            phases: Default::default(),
            memory: Arc::default(),
        };
        let client = ClientConnection {
            address: ([192, 0, 2, 1], 1).into(),
            certificate: Arc::default(),
            last_token: None,
            cpu: Default::default(),
            draining: drain.streams(),
            goaway: drain.goaway(),
            handover: Default::default(),
            last_request: Default::default(),
            unsent_changes: Arc::default(),
            opened: tokio::time::Instant::now(),
            last_heartbeat: Arc::default(),
        };

        TaskTracker::new().spawn(async move {
            let connection = options.memory.connect().unwrap();
            http1::serve(&options, RespondAtOnce, server, client, connection.memory(), drain).await.unwrap();
        });
        stream
    }

    /// Keeps a connection from being idle for `time`.
    async fn keep_busy(client: &mut DuplexStream, time: Duration) {
        let end = Instant::now() + time;
        while Instant::now() < end {
            assert!(round_trip(client).await);
            sleep(Duration::from_secs(60)).await;
        }
    }

    /// Sends one request. Returns whether the connection stays open.
    async fn round_trip(client: &mut DuplexStream) -> bool {
        client.write_all(b"GET / HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();

        let mut response = Vec::new();
        while !response.ends_with(b"\r\n\r\n") {
            response.push(client.read_u8().await.unwrap());
        }

        let response = String::from_utf8(response).unwrap();
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
        !response.contains("connection: close")
    }

    #[tokio::test(start_paused = true)]
    async fn connection_ends_on_shutdown() {
        let stop = CancellationToken::new();
        let draining = ConnectionDrain::new(&stop);
        let mut client = connect(&draining, None);
        keep_busy(&mut client, 10 * HOUR).await;

        stop.cancel();
        let begun = Instant::now();
        assert_eq!(client.read(&mut [0; 1]).await.unwrap(), 0);
        assert_eq!(begun.elapsed(), Duration::ZERO);
        assert!(draining.streams().is_cancelled());
    }

    #[tokio::test(start_paused = true)]
    async fn first_request_gets_a_response_during_shutdown() {
        let stop = CancellationToken::new();
        let mut client = connect(&ConnectionDrain::new(&stop), None);

        stop.cancel();
        sleep(Duration::from_secs(4)).await;
        round_trip(&mut client).await;
        assert_eq!(client.read(&mut [0; 1]).await.unwrap(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn connection_at_maximum_age_ends_its_watches() {
        let draining = ConnectionDrain::new(&CancellationToken::new());
        // Below the idle timeout.
        let age_max = Duration::from_secs(60);
        let mut client = connect(&draining, Some(age_max));
        assert!(round_trip(&mut client).await);

        let begun = Instant::now();
        assert_eq!(client.read(&mut [0; 1]).await.unwrap(), 0);
        assert!((age_max * 4 / 5..=age_max).contains(&begun.elapsed()), "{:?}", begun.elapsed());
        assert!(draining.streams().is_cancelled());
    }

    #[tokio::test(start_paused = true)]
    async fn random_goaway_keeps_open_watches() {
        let draining = ConnectionDrain::new(&CancellationToken::new());
        let mut client = connect(&draining, None);

        draining.goaway_by_chance(Sources, 0.0);
        assert!(round_trip(&mut client).await);

        draining.goaway_by_chance(Sources, 1.0);
        let begun = Instant::now();
        assert_eq!(client.read(&mut [0; 1]).await.unwrap(), 0);
        assert_eq!(begun.elapsed(), Duration::ZERO);
        assert!(!draining.streams().is_cancelled());
    }
}
