//! Client TLS for connections to members.

use super::error::ConfigError;
use pintle_tls::{ClientFiles, ClientTls, Stream};
use std::io;
use tokio::io::{AsyncRead, AsyncWrite};

/// TLS configuration for connections to members. Changed files apply to new connections.
#[derive(Debug)]
pub struct MemberTls(ClientTls);

impl MemberTls {
    /// Loads the files, which must be valid. Without a CA bundle it trusts the operating system's.
    ///
    /// # Errors
    /// [`ConfigError::Tls`].
    pub fn load(files: ClientFiles) -> Result<MemberTls, ConfigError> {
        Ok(MemberTls(ClientTls::load_for_storage(files)?))
    }

    pub(super) async fn connect<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        host: &str,
        socket: S,
    ) -> io::Result<Stream<S>> {
        self.0.connect(host, socket).await
    }
}
