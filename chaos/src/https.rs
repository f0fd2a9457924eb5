//! Connections to API servers, with the credentials of a kubeconfig.

use pintle_guarantees::Connection;
use std::path::Path;
use std::sync::Arc;

/// Connection to the server of the kubeconfig's current context, or to `server` (a URL) in its place. It connects on demand.
pub(crate) async fn connection(
    _kubeconfig: &Path,
    _server: Option<&str>,
) -> Result<Arc<dyn Connection>, Box<dyn std::error::Error + Send + Sync>> {
    panic!("SKELETON")
}
