//! Faults of single streams, whose connections go on working.

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Stalls or resets all streams that pass through it.
#[derive(Clone, Debug, Default)]
pub(super) struct Valve {
    is_stalled: watch::Sender<bool>,
    /// Replaced at each reset.
    reset: Arc<Mutex<CancellationToken>>,
}

impl Valve {
    /// While it is stalled, nobody reads from the streams, so their senders run into flow control.
    pub(super) fn set_stalled(&self, is_stalled: bool) {
        self.is_stalled.send_replace(is_stalled);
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
            is_stalled: self.is_stalled.subscribe(),
            reset: self.reset.lock().clone(),
        };
        stream::try_unfold(passage, Passage::next).boxed()
    }
}

struct Passage<T> {
    items: BoxStream<'static, io::Result<T>>,
    is_stalled: watch::Receiver<bool>,
    reset: CancellationToken,
}

impl<T> Passage<T> {
    async fn next(mut self) -> io::Result<Option<(T, Self)>> {
        let passing = async {
            let item = self.items.next().await;
            self.is_stalled.wait_for(|is_stalled| !is_stalled).await.map_err(io::Error::other)?;
            item.transpose()
        };
        let item = self.reset.run_until_cancelled(passing).await.ok_or(io::ErrorKind::ConnectionReset)??;

        Ok(item.map(|item| (item, self)))
    }
}
