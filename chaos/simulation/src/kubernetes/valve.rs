//! Faults of single streams, whose connections go on working.

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Stalls or resets the streams that pass through it.
#[derive(Clone, Debug, Default)]
pub(super) struct Valve {
    /// The streams take turns with these bits, and are stalled while theirs is set.
    stalled: watch::Sender<u64>,
    streams: Arc<AtomicU32>,
    /// Replaced at each reset.
    reset: Arc<Mutex<CancellationToken>>,
}

impl Valve {
    /// Nobody reads from the streams anymore, so their senders run into flow control.
    pub(super) fn stall_all(&self) {
        self.stall_some(u64::MAX);
    }

    /// Stalls the streams that the bits of a random number select.
    pub(super) fn stall_some(&self, bits: u64) {
        self.stalled.send_replace(bits);
    }

    pub(super) fn resume(&self) {
        self.stalled.send_replace(0);
    }

    /// Ends the open streams with an error.
    pub(super) fn reset(&self) {
        std::mem::take(&mut *self.reset.lock()).cancel();
    }

    pub(super) fn pass<T: Send + 'static>(
        &self,
        items: impl Stream<Item = io::Result<T>> + Send + 'static,
    ) -> BoxStream<'static, io::Result<T>> {
        let passage = Passage {
            items: items.boxed(),
            bit: 1_u64.rotate_left(self.streams.fetch_add(1, Ordering::Relaxed)),
            stalled: self.stalled.subscribe(),
            reset: self.reset.lock().clone(),
        };
        stream::try_unfold(passage, Passage::next).boxed()
    }
}

struct Passage<T> {
    items: BoxStream<'static, io::Result<T>>,
    bit: u64,
    stalled: watch::Receiver<u64>,
    reset: CancellationToken,
}

impl<T> Passage<T> {
    async fn next(mut self) -> io::Result<Option<(T, Self)>> {
        let passing = async {
            let item = self.items.next().await;
            self.stalled.wait_for(|stalled| stalled & self.bit == 0).await.map_err(io::Error::other)?;
            item.transpose()
        };
        let item = self.reset.run_until_cancelled(passing).await.ok_or(io::ErrorKind::ConnectionReset)??;

        Ok(item.map(|item| (item, self)))
    }
}
