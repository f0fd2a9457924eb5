//! What ends a connection besides its client: a drain, the memory budget, and the lack of requests.
//!
//! The server sends no keepalive pings: a suspended client (Ctrl-Z) does not respond to them, and TCP keepalive
//! detects dead ones.

use super::Error;
use super::exchange::Exchange;
use crate::server::ServeOptions;
use crate::server::connection_drain::ConnectionDrain;
use crate::server::timeouts::{GOAWAY_TIMEOUT, HEAD_TIMEOUT, IDLE_TIMEOUT};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Fuse};
use pintle_flowcontrol::memory::{ConnectionMemory, NoMemory};
use pintle_http2::ServerConnection;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Waker};
use tokio::time::{Instant, Sleep, sleep};
use tokio_util::sync::CancellationToken;

/// Signals of one connection. They are polled only after one of them has fired.
pub(super) struct Signals {
    is_woken: bool,
    /// Time at which the last request ended, or the connection started; `None` while one is open.
    idle_since: Option<Instant>,
    sources: Box<SignalSources>,
}

struct SignalSources {
    waker: Waker,
    out_of_memory: BoxFuture<'static, ()>,
    drain_due: Fuse<BoxFuture<'static, ()>>,
    requests_end: Fuse<BoxFuture<'static, ()>>,
    aging: Fuse<BoxFuture<'static, ()>>,
    /// Fires no later than the timeout of the preface, and then than the idle timeout.
    timer: Pin<Box<Sleep>>,
    goaway: CancellationToken,
}

impl Signals {
    pub(super) fn new(
        options: &ServeOptions,
        memory: &Arc<ConnectionMemory>,
        drain: &ConnectionDrain,
        last_request: &CancellationToken,
        waker: Waker,
    ) -> Signals {
        let memory = Arc::clone(memory);
        let sources = SignalSources {
            waker,
            out_of_memory: async move { memory.closing().await }.boxed(),
            drain_due: drain.clone().due().boxed().fuse(),
            requests_end: requests_end(drain.clone(), last_request.clone()).boxed().fuse(),
            aging: drain.clone().end_at_max_age(options.sources, options.connections.age_max).boxed().fuse(),
            timer: Box::pin(sleep(HEAD_TIMEOUT)),
            goaway: drain.goaway(),
        };
        Signals { is_woken: true, idle_since: Some(Instant::now()), sources: Box::new(sources) }
    }

    pub(super) fn set_woken(&mut self) {
        self.is_woken = true;
    }

    /// Records that a request has arrived.
    pub(super) fn end_idle_time(&mut self) {
        self.idle_since = None;
    }

    /// Does nothing while a request is open, or if the connection is idle already.
    pub(super) fn start_idle_time(&mut self, protocol: &ServerConnection<Exchange>) {
        if self.idle_since.is_none() && protocol.handlers().len() == 0 {
            self.idle_since = Some(Instant::now());
        }
    }

    /// Starts the drain when it is due, or when no request has been open for [`IDLE_TIMEOUT`].
    ///
    /// # Errors
    /// If the connection has to be closed: for its memory, without a preface, or when it is idle in its drain.
    pub(super) fn handle(&mut self, protocol: &mut ServerConnection<Exchange>) -> Result<(), Error> {
        if !self.is_woken {
            return Ok(());
        }
        self.is_woken = false;

        let SignalSources { waker, out_of_memory, drain_due, requests_end, aging, timer, goaway } =
            &mut *self.sources;
        let mut cx = Context::from_waker(waker);
        if out_of_memory.poll_unpin(&mut cx).is_ready() {
            return Err(NoMemory.into());
        }

        // It acts through `drain_due`.
        let _aged = aging.poll_unpin(&mut cx);
        if drain_due.poll_unpin(&mut cx).is_ready() {
            protocol.start_drain();
        }
        if requests_end.poll_unpin(&mut cx).is_ready() {
            protocol.finish_drain();
        }

        while timer.poll_unpin(&mut cx).is_ready() {
            let now = Instant::now();
            let deadline = self.idle_since.unwrap_or(now) + IDLE_TIMEOUT;
            let is_idle = deadline <= now;
            if !protocol.has_preface() || (is_idle && protocol.is_draining()) {
                return Err(Error::Idle);
            }

            if is_idle {
                goaway.cancel();
                protocol.start_drain();
                self.idle_since = Some(now);
            } else {
                timer.as_mut().reset(deadline);
            }
        }
        Ok(())
    }

    /// Waits until the memory budget needs the connection closed.
    pub(super) async fn out_of_memory(&mut self) {
        self.sources.out_of_memory.as_mut().await;
    }
}

/// Waits until no more requests are accepted, whatever the client does.
async fn requests_end(drain: ConnectionDrain, last_request: CancellationToken) {
    let goaway_ignored = async {
        drain.due().await;
        sleep(GOAWAY_TIMEOUT).await;
    };
    last_request.run_until_cancelled(goaway_ignored).await;
}
