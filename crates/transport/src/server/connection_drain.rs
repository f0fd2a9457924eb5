//! Graceful drain of a connection: on shutdown, at random (`--goaway-chance`) or at its maximum age, so that clients
//! spread over new servers. The client is notified by GOAWAY (RFC 9113, section 6.8), or over HTTP/1.1 by
//! `Connection: close`. No request is lost.

use super::in_flight::InFlightRequests;
use super::timeouts::IDLE_TIMEOUT;
use super::write_coalescer::PendingWrites;
use hyper_util::server::graceful::GracefulConnection;
use pintle_config::{Connections, Sources};
use std::future::pending;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::AsyncWrite;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// Error of a hyper connection.
type Error = Box<dyn std::error::Error + Send + Sync>;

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

    /// Returns the token that a request cancels to be the last one on its connection.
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

    /// Waits until the drain has to start. The first request of a new connection may not have arrived yet: hyper would
    /// close the connection without a response if the drain started earlier.
    async fn due(&self) {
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

    /// Serves a connection until it ends, and starts its drain when due. With `requests`, the drain also starts when
    /// none has been open for [`IDLE_TIMEOUT`]; after another [`IDLE_TIMEOUT`] the connection is closed.
    pub(super) async fn serve<C: GracefulConnection<Error = Error>, S: AsyncWrite + Unpin>(
        &self,
        connection: C,
        batch: PendingWrites<S>,
        sources: Sources,
        settings: &Connections,
        requests: Option<&InFlightRequests>,
    ) -> Result<(), Error> {
        let mut connection = pin!(connection);
        let mut aged_out = pin!(max_age_reached(sources, settings.age_max));
        let mut due = pin!(self.due());
        let mut idle = pin!(without_requests(requests));
        let mut is_draining = false;
        let mut has_aged_out = false;

        loop {
            tokio::select! {
                biased;
                ended = Driven { connection: connection.as_mut(), batch: &batch, has_yielded: false } => return ended,
                () = &mut due, if !is_draining => {
                    is_draining = true;
                    connection.as_mut().graceful_shutdown();
                }
                () = &mut idle => {
                    if is_draining {
                        return Ok(());
                    }
                    is_draining = true;
                    self.goaway.cancel();
                    connection.as_mut().graceful_shutdown();
                    idle.set(without_requests(requests));
                }
                () = &mut aged_out, if !has_aged_out => {
                    has_aged_out = true;
                    self.goaway.cancel();
                    self.streams.cancel();
                }
            }
        }
    }
}

/// Polls a connection, then sends the data that it has written.
///
/// A response or watch event wakes the task of its connection, which tokio would run next. The task yields once first:
/// streams that were woken together write their frames, which then share one TLS record and system call.
struct Driven<'a, C, S> {
    connection: Pin<&'a mut C>,
    batch: &'a PendingWrites<S>,
    has_yielded: bool,
}

impl<C: GracefulConnection<Error = Error>, S: AsyncWrite + Unpin> Future for Driven<'_, C, S> {
    type Output = Result<(), Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.has_yielded = !self.has_yielded;
        if self.has_yielded {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }

        let outcome = self.connection.as_mut().poll(cx);
        match self.batch.poll_send(cx) {
            Poll::Ready(Err(error)) if outcome.is_pending() => Poll::Ready(Err(error.into())),
            // Unsent data is sent when the client reads; that wakes this task.
            _ => outcome,
        }
    }
}

/// Waits until no request has been open for [`IDLE_TIMEOUT`]; forever without `requests`.
async fn without_requests(requests: Option<&InFlightRequests>) {
    match requests {
        Some(requests) => requests.idle_for(IDLE_TIMEOUT).await,
        None => pending().await,
    }
}

/// Waits until a connection that starts now reaches its maximum age; forever without one.
async fn max_age_reached(sources: Sources, age_max: Option<Duration>) {
    match age_max {
        Some(age_max) => {
            let spread = age_max / AGE_SPREAD;
            sleep(age_max - spread + sources.part_of(spread)).await;
        }
        None => pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::write_coalescer::batched;
    use bytes::Bytes;
    use http_body_util::Empty;
    use hyper::service::service_fn;
    use hyper_util::rt::{TokioExecutor, TokioIo};
    use hyper_util::server::conn::auto::Builder;
    use std::convert::Infallible;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
    use tokio::time::Instant;
    use tokio_util::task::TaskTracker;

    const HOUR: Duration = Duration::from_secs(3600);

    /// Serves a connection that responds at once. Returns the client side.
    fn connect(
        draining: &ConnectionDrain,
        age_max: Option<Duration>,
        requests: Option<InFlightRequests>,
    ) -> DuplexStream {
        let (client, server) = duplex(4096);
        let draining = draining.clone();
        TaskTracker::new().spawn(async move {
            let service =
                service_fn(|_| async { Ok::<_, Infallible>(http::Response::new(Empty::<Bytes>::new())) });
            let builder = Builder::new(TokioExecutor::new());

            let (stream, batch) = batched(server, Default::default());
            let connection = builder.serve_connection(TokioIo::new(stream), service).into_owned();
            let settings = Connections { age_max, ..Connections::default() };
            draining.serve(connection, batch, Sources, &settings, requests.as_ref()).await.unwrap();
        });
        client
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
        let mut client = connect(&draining, None, None);
        assert!(round_trip(&mut client).await);

        tokio::time::sleep(1000 * HOUR).await;
        assert!(round_trip(&mut client).await);

        stop.cancel();
        assert_eq!(client.read(&mut [0; 1]).await.unwrap(), 0);
        assert!(draining.streams().is_cancelled());
    }

    #[tokio::test(start_paused = true)]
    async fn first_request_gets_a_response_during_shutdown() {
        let stop = CancellationToken::new();
        let mut client = connect(&ConnectionDrain::new(&stop), None, None);

        stop.cancel();
        sleep(Duration::from_secs(4)).await;
        round_trip(&mut client).await;
        assert_eq!(client.read(&mut [0; 1]).await.unwrap(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn connection_at_maximum_age_ends_its_watches() {
        let draining = ConnectionDrain::new(&CancellationToken::new());
        let mut client = connect(&draining, Some(HOUR), None);
        assert!(round_trip(&mut client).await);

        let begun = Instant::now();
        assert_eq!(client.read(&mut [0; 1]).await.unwrap(), 0);
        assert!((HOUR * 4 / 5..=HOUR).contains(&begun.elapsed()), "{:?}", begun.elapsed());
        assert!(draining.streams().is_cancelled());
    }

    #[tokio::test(start_paused = true)]
    async fn idle_connection_is_closed() {
        let requests = InFlightRequests::new();
        let open = requests.begin(false, None);
        let mut client = connect(&ConnectionDrain::new(&CancellationToken::new()), None, Some(requests));

        let begun = Instant::now();
        let end = async { assert_eq!(client.read(&mut [0; 1]).await.unwrap(), 0) };
        let request = async {
            tokio::time::sleep(HOUR).await;
            drop(open);
        };

        tokio::join!(end, request);
        assert_eq!(begun.elapsed().as_secs(), (HOUR + IDLE_TIMEOUT).as_secs());
    }

    #[tokio::test(start_paused = true)]
    async fn random_goaway_keeps_open_watches() {
        let draining = ConnectionDrain::new(&CancellationToken::new());
        let mut client = connect(&draining, None, None);

        draining.goaway_by_chance(Sources, 0.0);
        assert!(round_trip(&mut client).await);

        draining.goaway_by_chance(Sources, 1.0);
        assert_eq!(client.read(&mut [0; 1]).await.unwrap(), 0);
        assert!(!draining.streams().is_cancelled());
    }
}
