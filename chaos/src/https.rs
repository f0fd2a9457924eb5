//! Connections to API servers, with the credentials of a kubeconfig, and the timeouts of the checker.

use pintle_guarantees::Connection;
use pintle_https::{Https, Protocol, Settings};
use pintle_transport::{ApiEndpoint, EndpointError, KubeconfigChoice};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Shortest result of [`connect_timeout`].
const CONNECT_TIMEOUT_MIN: Duration = Duration::from_secs(4);
/// Silence after which an HTTP/2 connection is checked.
const PING_INTERVAL: Duration = Duration::from_secs(1);

/// Time for a new connection, for new credentials, and for the check of a silent connection. It is shorter than
/// the timeout of a request, so that the request is known not to be sent.
pub(crate) fn connect_timeout(request_timeout: Duration) -> Duration {
    (request_timeout / 5 * 4).max(CONNECT_TIMEOUT_MIN)
}

/// Connection to the server of the kubeconfig's current context, or to `server` (a URL) in its place. It
/// connects on demand.
pub(crate) async fn connection(
    kubeconfig: &Path,
    server: Option<&str>,
) -> Result<Arc<dyn Connection>, Box<dyn std::error::Error + Send + Sync>> {
    let choice = KubeconfigChoice { path: Some(kubeconfig.to_owned()), context: None };
    let mut endpoint = ApiEndpoint::load(&choice, CONNECT_TIMEOUT_MIN)?;
    if let Some(url) = server {
        endpoint = endpoint.with_server(url)?;
    }
    Ok(Arc::new(client(endpoint, CONNECT_TIMEOUT_MIN).await?))
}

pub(crate) async fn client(endpoint: ApiEndpoint, connect_timeout: Duration) -> Result<Https, EndpointError> {
    let settings = Settings {
        user_agent: "pintle-chaos",
        protocol: Protocol::Negotiated,
        credentials_timeout: connect_timeout,
        ping_interval: PING_INTERVAL,
        ping_timeout: connect_timeout,
    };
    Https::new(endpoint, settings).await
}
