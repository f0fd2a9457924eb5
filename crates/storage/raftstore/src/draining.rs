//! Tells a long-lived call that its listener stops. HTTP/2 only keeps new streams from starting.

use tokio_util::sync::CancellationToken;

/// Cancelled when the listener stops, as an extension of a request.
#[derive(Clone, Debug, Default)]
pub(crate) struct Draining(pub(crate) CancellationToken);
