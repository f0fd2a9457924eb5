//! The listeners for other members. Unlike those for clients, they already serve while the start waits.

use super::serve_url;
use pintle_command::failure::Failure;
use pintle_raftstore::node::{Node, StartError};
use pintle_raftstore::peers::Responder;
use pintle_raftstore::serve::{Listener, ServerTls};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

pub(super) struct PeerUrls {
    /// The listeners that still refuse connections.
    bound: Vec<Listener>,
    tls: Option<ServerTls>,
    responder: Responder,
    stopped: CancellationToken,
    /// The listeners that serve. They end when `stopped` is cancelled, and requests under way are finished.
    pub(super) serving: JoinSet<Result<(), Failure>>,
}

impl PeerUrls {
    pub(super) fn new(bound: Vec<Listener>, tls: Option<ServerTls>, stopped: CancellationToken) -> PeerUrls {
        PeerUrls { bound, tls, responder: Responder::default(), stopped, serving: JoinSet::new() }
    }

    /// Tells other members that this one waits, and what data it has.
    pub(super) fn serve_waiting(&mut self, error: &StartError) {
        self.responder.reject(error.introduction());
        self.listen();
    }

    pub(super) fn serve(&mut self, node: Node) {
        self.responder.pass_to(node);
        self.listen();
    }

    fn listen(&mut self) {
        for listener in self.bound.drain(..) {
            tracing::info!(url = listener.url, "serving members");
            let routes = self.responder.routes();
            self.serving.spawn(serve_url(listener, self.tls.clone(), routes, self.stopped.clone()));
        }
    }
}
