//! Streams: messages arrive in order, or the stream is reset. A network partition delays them, and resets the stream if
//! it takes too long.

use super::{Address, Network};
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::{Semaphore, mpsc};

/// Maximum number of undelivered messages per stream.
const WINDOW: usize = 32;
/// Duration of a partition after which a stream is reset, in microseconds.
const RESET_TIMEOUT: u64 = 2_500_000;
/// Interval of delivery attempts, in microseconds.
const RETRY_INTERVAL: u64 = 20_000;

/// Sending half of a stream. If it is dropped before [`finish`](StreamSender::finish), the stream is reset, as at the
/// end of a process.
pub(crate) struct StreamSender<T: Send + 'static> {
    net: Network,
    pipe: Arc<Pipe<T>>,
    finished: bool,
}

struct Pipe<T> {
    number: u64,
    from: Address,
    to: Address,
    kind: &'static str,
    /// Creates the item that reports a reset to the receiver.
    reset_error: fn() -> T,
    window: Semaphore,
    state: Mutex<State<T>>,
}

struct State<T> {
    /// `None` marks the end of the stream.
    in_flight: VecDeque<(u64, Option<T>)>,
    inlet: Option<mpsc::Sender<T>>,
    held_since: Option<u64>,
}

/// Creates a stream between two addresses.
pub(crate) fn pipe<T: Send + 'static>(
    net: &Network,
    from: Address,
    to: Address,
    kind: &'static str,
    reset_error: fn() -> T,
) -> (StreamSender<T>, BoxStream<'static, T>) {
    let (inlet, messages) = mpsc::channel(2 * WINDOW);
    let state = State { in_flight: VecDeque::new(), inlet: Some(inlet), held_since: None };
    let pipe = Pipe {
        number: net.number(),
        from,
        to,
        kind,
        reset_error,
        window: Semaphore::new(WINDOW),
        state: Mutex::new(state),
    };

    let sender = StreamSender { net: net.clone(), pipe: Arc::new(pipe), finished: false };
    let messages = stream::unfold(messages, |mut messages| async move {
        messages.recv().await.map(|message| (message, messages))
    });
    (sender, messages.boxed())
}

impl<T: Send + 'static> StreamSender<T> {
    /// Sends a message, after waiting for capacity. Returns false if the receiver is gone.
    pub(crate) async fn send(&self, message: T) -> bool {
        let Ok(window) = self.pipe.window.acquire().await else { return false };
        window.forget();

        let quality = self.net.quality();
        if self.net.one_in(quality.lost) {
            self.reset();
            return false;
        }
        self.push(Some(message));
        true
    }

    /// Ends the stream regularly.
    pub(crate) fn finish(mut self) {
        self.finished = true;
        self.push(None);
    }

    fn push(&self, message: Option<T>) {
        let due = self.net.arrival();
        let due = {
            let mut state = self.pipe.state.lock();
            // A message must not overtake an earlier one.
            let due = state.in_flight.back().map_or(due, |(last, _)| due.max(*last));
            state.in_flight.push_back((due, message));
            due
        };

        let Pipe { from, to, kind, .. } = *self.pipe;
        self.net.note(format_args!("{from} -> {to} {kind} stream, due {due}"));
        let pipe = Arc::clone(&self.pipe);
        self.net.at(due, Box::new(move |net| pipe.deliver(net)));
    }

    fn reset(&self) {
        let pipe = Arc::clone(&self.pipe);
        let due = self.net.arrival();
        self.net.at(due, Box::new(move |net| pipe.reset(net)));
    }
}

impl<T: Send + 'static> Drop for StreamSender<T> {
    fn drop(&mut self) {
        if !self.finished {
            let pipe = Arc::clone(&self.pipe);
            self.net.after_end(self.pipe.number, Box::new(move |net| pipe.reset(net)));
        }
    }
}

impl<T: Send + 'static> Pipe<T> {
    /// Delivers all messages that are due.
    fn deliver(self: Arc<Self>, net: &Network) {
        let now = net.now();
        if net.is_cut(self.from, self.to) {
            let since = *self.state.lock().held_since.get_or_insert(now);
            if now > since + RESET_TIMEOUT {
                self.reset(net);
            } else {
                net.at(now + RETRY_INTERVAL, Box::new(move |net| self.deliver(net)));
            }
            return;
        }

        let mut state = self.state.lock();
        state.held_since = None;
        while state.in_flight.front().is_some_and(|(due, _)| *due <= now) {
            let Some(inlet) = state.inlet.clone() else { return };
            let Ok(permit) = inlet.try_reserve() else {
                if inlet.is_closed() {
                    state.inlet = None;
                    self.window.close();
                    return;
                }
                drop(state);
                net.at(now + RETRY_INTERVAL, Box::new(move |net| self.deliver(net)));
                return;
            };

            let message = state.in_flight.pop_front().and_then(|(_, message)| message);
            let Pipe { from, to, kind, .. } = *self;
            net.note(format_args!("{from} -> {to} {kind} stream arrives, {}", message.is_some()));

            let Some(message) = message else {
                state.inlet = None;
                self.window.close();
                return;
            };
            permit.send(message);
            self.window.add_permits(1);
        }
    }

    fn reset(&self, net: &Network) {
        let mut state = self.state.lock();
        if let Some(inlet) = state.inlet.take() {
            let Pipe { from, to, kind, .. } = *self;
            net.note(format_args!("{from} -> {to} {kind} stream is reset"));
            // If the channel is full, the receiver only sees the end of the stream.
            let _ = inlet.try_send((self.reset_error)());
        }
        state.in_flight.clear();
        self.window.close();
    }
}
