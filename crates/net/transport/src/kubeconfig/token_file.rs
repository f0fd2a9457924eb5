//! The `tokenFile` of a kubeconfig. Requests read it again, because it may be replaced.
//!
//! Upstream: transport.bearerAuthRoundTripper.RoundTrip

use super::credentials::bearer;
use super::error::ControlCharacters;
use http::HeaderValue;
use parking_lot::Mutex;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// Maximum wait for the file if there is an earlier token.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// File with a bearer token.
pub(super) struct TokenFile {
    path: PathBuf,
    /// Sent while the file is unreadable, or another request reads it.
    last: Mutex<Option<HeaderValue>>,
    /// Sent instead if the file has never been readable.
    fallback: Option<HeaderValue>,
    /// Held by the thread that reads, so that a hanging disk takes only one.
    reading: Arc<Semaphore>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum TokenFileError {
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    #[error("the file is empty")]
    Empty,
    #[error(transparent)]
    Invalid(#[from] ControlCharacters),
}

impl TokenFile {
    pub(super) fn new(path: PathBuf, fallback: Option<HeaderValue>) -> Arc<TokenFile> {
        Arc::new(TokenFile { path, last: Mutex::default(), fallback, reading: Arc::new(Semaphore::new(1)) })
    }

    /// Value of `Authorization` for the next request.
    pub(super) async fn authorization(self: &Arc<Self>) -> Result<HeaderValue, TokenFileError> {
        let last = self.last.lock().clone();
        let Some(last) = last else {
            return self.read().await.or_else(|error| self.fallback.clone().ok_or(error));
        };
        if self.reading.available_permits() == 0 {
            return Ok(last);
        }

        match timeout(READ_TIMEOUT, self.read()).await {
            Ok(Ok(current)) => Ok(current),
            Ok(Err(_)) | Err(_) => Ok(last),
        }
    }

    async fn read(self: &Arc<Self>) -> Result<HeaderValue, TokenFileError> {
        let permit = Arc::clone(&self.reading).acquire_owned().await.map_err(io::Error::other)?;
        let file = Arc::clone(self);
        let reading = spawn_blocking(move || {
            let _permit = permit;
            file.read_blocking()
        });
        reading.await.map_err(io::Error::other)?
    }

    fn read_blocking(&self) -> Result<HeaderValue, TokenFileError> {
        let text = pintle_input::file::read(&self.path)?;
        let token = text.trim();
        if token.is_empty() {
            return Err(TokenFileError::Empty);
        }

        let value = bearer(token)?;
        *self.last.lock() = Some(value.clone());
        Ok(value)
    }
}
