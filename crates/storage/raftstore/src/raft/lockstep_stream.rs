//! A stream to another member with one request at a time, for heartbeats and the read index. It stays open, because a
//! new one costs several times as much as a request.
//!
//! A response is valid for the reads that began before its own request was sent, and must never be taken for the
//! response to a later one. So a request consumes the stream, and only its response returns it.

use super::peers::PeerError;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use parking_lot::Mutex;
use tokio::sync::mpsc;

type Responses<A> = BoxStream<'static, Result<A, PeerError>>;

/// A stream of requests `Q` and responses `A`, without a pending request.
pub(crate) struct LockstepStream<Q, A> {
    requests: mpsc::Sender<Q>,
    /// Never locked: openraft requires its connections to be `Sync`.
    responses: Mutex<Responses<A>>,
}

impl<Q, A> std::fmt::Debug for LockstepStream<Q, A> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LockstepStream").finish_non_exhaustive()
    }
}

/// Creates the requests of a new call, and the sender of those after `first`. They end when it is dropped.
pub(crate) fn lockstep_requests<Q: Send + 'static>(first: Q) -> (mpsc::Sender<Q>, BoxStream<'static, Q>) {
    let (sender, mut receiver) = mpsc::channel(1);
    let later = stream::poll_fn(move |context| receiver.poll_recv(context));
    (sender, stream::iter([first]).chain(later).boxed())
}

impl<Q, A> LockstepStream<Q, A> {
    /// Waits for the first response of a call that was made with [`lockstep_requests`].
    pub(crate) async fn open(
        requests: mpsc::Sender<Q>,
        responses: Responses<A>,
    ) -> Result<(A, LockstepStream<Q, A>), PeerError> {
        LockstepStream { requests, responses: Mutex::new(responses) }.receive().await
    }

    /// Sends a request, and waits for the response.
    pub(crate) async fn send(self, request: Q) -> Result<(A, LockstepStream<Q, A>), PeerError> {
        self.requests.send(request).await.map_err(|_| closed())?;
        self.receive().await
    }

    async fn receive(mut self) -> Result<(A, LockstepStream<Q, A>), PeerError> {
        let response = self.responses.get_mut().next().await.ok_or_else(closed)??;
        Ok((response, self))
    }
}

fn closed() -> PeerError {
    PeerError::ConnectionLost("the stream is closed".to_owned())
}
