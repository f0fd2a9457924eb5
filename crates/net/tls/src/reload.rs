//! Values that are reloaded when their files change.

use crate::expiry::{self, CertificateSource, LoadedCertificate};
use crate::{Pem, TlsError};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

/// Shortest interval between reads of the files.
const READ_EVERY: Duration = Duration::from_secs(1);
/// Maximum wait for the files. The read goes on, and no other begins until it ends.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// Parses the texts, which are in the order of their sources.
type Parse<T> = Box<dyn Fn(&[Vec<u8>]) -> Result<T, TlsError> + Send + Sync>;

/// Value that is parsed from files.
pub(crate) struct Reloaded<T> {
    sources: Vec<Pem>,
    parse: Parse<T>,
    state: Mutex<State<T>>,
    /// Held by the thread that reads, so that a hanging disk takes only one.
    reading: Arc<Semaphore>,
}

struct State<T> {
    contents: Vec<Vec<u8>>,
    certificates: Vec<LoadedCertificate>,
    value: Arc<T>,
    /// Number of times that the value was replaced.
    generation: u64,
    read: Instant,
    /// Start of the read that has not ended yet.
    reading_since: Option<Instant>,
    /// Error of the last read, to log it only once.
    failure: Option<TlsError>,
}

impl<T: Send + Sync + 'static> Reloaded<T> {
    /// Loads the files, which must be valid.
    pub(crate) fn load(
        sources: Vec<Pem>,
        parse: impl Fn(&[Vec<u8>]) -> Result<T, TlsError> + Send + Sync + 'static,
    ) -> Result<Arc<Reloaded<T>>, TlsError> {
        let contents = read(&sources)?;
        let value = Arc::new(parse(&contents)?);
        let certificates = certificates_in(&sources, &contents);
        let state = State {
            contents,
            certificates,
            value,
            generation: 0,
            read: Instant::now(),
            reading_since: None,
            failure: None,
        };
        let reloaded = Arc::new(Reloaded {
            sources,
            parse: Box::new(parse),
            state: Mutex::new(state),
            reading: Arc::new(Semaphore::new(1)),
        });
        expiry::register(Arc::<Self>::downgrade(&reloaded));
        Ok(reloaded)
    }

    /// The last value, without reading the files.
    pub(crate) fn last(&self) -> Arc<T> {
        Arc::clone(&self.state.lock().value)
    }

    /// Number of times that the value was replaced, without reading the files.
    pub(crate) fn generation(&self) -> u64 {
        self.state.lock().generation
    }

    /// Whether the last read has failed or hangs, so that the files may have another value. An ordinary read does not
    /// count: there is one each second, and scrapes can keep step with them.
    pub(crate) fn is_stale(&self) -> bool {
        let state = self.state.lock();
        state.failure.is_some() || state.reading_since.is_some_and(|since| since.elapsed() >= READ_TIMEOUT)
    }

    /// The current value. Reads the files if the last read was more than a second ago. Invalid files are ignored, as
    /// they may be partly written.
    pub(crate) async fn current(self: &Arc<Self>) -> Arc<T> {
        {
            let has_files = self.sources.iter().any(|source| matches!(source, Pem::File(_)));
            let mut state = self.state.lock();
            // The task that follows the files comes at each tick, which may be a little less than a second later.
            let due = pintle_retry::tick_after(state.read, READ_EVERY).min(state.read + READ_EVERY);
            if !has_files || Instant::now() < due {
                return Arc::clone(&state.value);
            }
            state.read = Instant::now();
        }

        let Ok(permit) = Arc::clone(&self.reading).try_acquire_owned() else { return self.last() };
        self.state.lock().reading_since = Some(Instant::now());
        let this = Arc::clone(self);
        let reloading = tokio::task::spawn_blocking(move || {
            this.reload();
            drop(permit);
        });

        match timeout(READ_TIMEOUT, reloading).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, "TLS files were not read"),
            Err(_) => {
                tracing::warn!(files = ?self.sources, "reading TLS files hangs; keeping what was read before")
            }
        }
        self.last()
    }

    /// Parses the last valid texts again, because something else that the parser uses has changed.
    pub(crate) async fn parse_again(&self) {
        let _permit = self.reading.acquire().await.expect("the semaphore is never closed");
        let contents = self.state.lock().contents.clone();
        let value = (self.parse)(&contents).expect("these texts were parsed before");

        let mut state = self.state.lock();
        state.value = Arc::new(value);
        state.generation += 1;
    }

    /// Reads the files, and parses them if they have changed. No lock is held meanwhile.
    fn reload(&self) {
        let loaded = read(&self.sources).and_then(|contents| {
            if contents == self.state.lock().contents {
                return Ok(None);
            }
            let value = Arc::new((self.parse)(&contents)?);
            Ok(Some((certificates_in(&self.sources, &contents), contents, value)))
        });

        let mut state = self.state.lock();
        state.reading_since = None;
        match loaded {
            Ok(None) => state.failure = None,
            Ok(Some((certificates, contents, value))) => {
                state.certificates = certificates;
                state.failure = None;
                state.contents = contents;
                state.value = value;
                state.generation += 1;
                tracing::info!(files = ?self.sources, "TLS files reloaded");
            }
            Err(error) if state.failure.as_ref() == Some(&error) => {}
            Err(error) => {
                tracing::warn!(%error, "TLS file reload failed; keeping what was read before");
                state.failure = Some(error);
            }
        }
    }
}

impl<T: Send + Sync + 'static> CertificateSource for Reloaded<T> {
    fn certificates(&self) -> Vec<LoadedCertificate> {
        self.state.lock().certificates.clone()
    }

    fn refresh(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            self.current().await;
        })
    }
}

impl<T> fmt::Debug for Reloaded<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reloaded").field("sources", &self.sources).finish_non_exhaustive()
    }
}

fn read(sources: &[Pem]) -> Result<Vec<Vec<u8>>, TlsError> {
    sources.iter().map(Pem::read).collect()
}

fn certificates_in(sources: &[Pem], contents: &[Vec<u8>]) -> Vec<LoadedCertificate> {
    sources.iter().zip(contents).flat_map(|(source, text)| LoadedCertificate::all_in(source, text)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn unfinished_read_is_stale_only_when_it_hangs() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let (release, released) = std::sync::mpsc::sync_channel(1);
        let released = Mutex::new(released);
        let parse = move |_: &[Vec<u8>]| {
            released.lock().recv().unwrap();
            Ok(())
        };
        release.send(()).unwrap();
        let reloaded = Reloaded::load(vec![Pem::File(file.path().to_owned())], parse).unwrap();

        std::fs::write(file.path(), "changed").unwrap();
        advance(READ_EVERY).await;
        assert!(reloaded.current().now_or_never().is_none());
        assert!(!reloaded.is_stale());

        advance(READ_TIMEOUT).await;
        assert!(reloaded.is_stale());

        release.send(()).unwrap();
        drop(reloaded.reading.acquire().await);
        assert!(!reloaded.is_stale());
    }
}
