//! The stream on which a leader sends its heartbeats to one follower. It stays open, because a new one costs
//! several times as much as a heartbeat.
//!
//! A response confirms the leadership for the reads that began before its own request was sent, and must never be
//! taken for the response to a later one. So a heartbeat consumes the stream, and only its response returns it.

use super::peers::{Peer, PeerError};
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use parking_lot::Mutex;
use pintle_wire::pintle::peer::{AppendRequest, AppendResponse};
use tokio::sync::mpsc;

type Responses = BoxStream<'static, Result<AppendResponse, PeerError>>;

/// An append stream without a pending request.
pub(super) struct HeartbeatStream {
    requests: mpsc::Sender<AppendRequest>,
    /// Never locked: openraft requires its connections to be `Sync`.
    responses: Mutex<Responses>,
}

impl std::fmt::Debug for HeartbeatStream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HeartbeatStream").finish_non_exhaustive()
    }
}

impl HeartbeatStream {
    /// Opens a stream with its first heartbeat, and waits for the response.
    pub(super) async fn open(
        peer: &dyn Peer,
        first: AppendRequest,
    ) -> Result<(AppendResponse, HeartbeatStream), PeerError> {
        let (requests, mut receiver) = mpsc::channel(1);
        let later = stream::poll_fn(move |context| receiver.poll_recv(context));
        let responses = peer.append(stream::iter([first]).chain(later).boxed()).await?;

        HeartbeatStream { requests, responses: Mutex::new(responses) }.receive().await
    }

    /// Sends a heartbeat, and waits for the response.
    pub(super) async fn send(
        self,
        request: AppendRequest,
    ) -> Result<(AppendResponse, HeartbeatStream), PeerError> {
        self.requests.send(request).await.map_err(|_| closed())?;
        self.receive().await
    }

    async fn receive(mut self) -> Result<(AppendResponse, HeartbeatStream), PeerError> {
        let response = self.responses.get_mut().next().await.ok_or_else(closed)??;
        Ok((response, self))
    }
}

fn closed() -> PeerError {
    PeerError::ConnectionLost("the stream of heartbeats is closed".to_owned())
}
