//! Origin of the connections of clients: a port with TLS, or the caller's own network.

use futures_util::future::LocalBoxFuture;
use pintle_config::Config;
use pintle_handlers::RequestHandler;
use pintle_tls::ServerTls;
use pintle_transport::{Listener, ServeOptions, serve};
use std::io;
use std::net::SocketAddr;

/// Accepts connections in place of a port, and passes each to [`pintle_transport::serve_connection`]. It
/// follows the shutdown phases in the options, and is called again after a restart on restored storage.
pub type ServeConnections<'a> = dyn Fn(ServeOptions, RequestHandler) -> LocalBoxFuture<'static, ()> + 'a;

/// Where a server gets its connections.
#[derive(Clone, Copy)]
pub(super) enum ConnectionSource<'a> {
    /// The configured address. `listening` is called when clients can connect.
    Port {
        listening: fn(),
    },
    Custom(&'a ServeConnections<'a>),
}

/// Source of one start of the server, which is not served yet.
pub(super) enum BoundSource<'a> {
    Port { listener: Listener, listening: fn() },
    Custom { address: SocketAddr, serve: &'a ServeConnections<'a> },
}

impl<'a> ConnectionSource<'a> {
    pub(super) fn bind(self, config: &Config) -> io::Result<BoundSource<'a>> {
        let address = config.bind_address;
        match self {
            ConnectionSource::Port { listening } => {
                let listener = Listener::bind(address, config.serving.share_port)?;
                Ok(BoundSource::Port { listener, listening })
            }
            ConnectionSource::Custom(serve) => Ok(BoundSource::Custom { address, serve }),
        }
    }
}

impl BoundSource<'_> {
    pub(super) fn address(&self) -> SocketAddr {
        match self {
            BoundSource::Port { listener, .. } => listener.address,
            BoundSource::Custom { address, .. } => *address,
        }
    }

    pub(super) fn report_listening(&self) {
        if let BoundSource::Port { listening, .. } = self {
            listening();
        }
    }

    /// Serves connections until the shutdown has ended all of them.
    pub(super) async fn serve(self, tls: ServerTls, options: ServeOptions, handler: RequestHandler) {
        match self {
            BoundSource::Port { listener, .. } => serve(listener, tls, options, handler).await,
            BoundSource::Custom { serve, .. } => serve(options, handler).await,
        }
    }
}
