//! The only task that fetches the signer's keys: when the signer has said that they may change, and when a
//! token names an unknown one. While that fails, the last keys stay valid.
//!
//! Upstream: plugin.keyCache.scheduleSync

use super::client::{self, SignerClient};
use super::{SignerError, SignerKeys, code_label};
use crate::authentication::service_account::token_issuer::EXPIRATION_MIN;
use metrics::{counter, gauge};
use pintle_retry::{Backoff, Outage, OutageChange};
use pintle_sources::Sources;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Maximum number of requests that share one fetch. Others wait for the next.
pub(super) const WAITING_MAX: usize = 1024;
const FETCH_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));
/// Pause after each fetch, because anybody can send a token with an unknown key ID.
const PAUSE: Duration = Duration::from_millis(100);

/// State of the task.
pub(super) struct Refresh {
    pub(super) client: SignerClient,
    pub(super) keys: watch::Sender<Option<Arc<SignerKeys>>>,
    /// Each sender is dropped after a fetch that began later than it has arrived.
    pub(super) requests: mpsc::Receiver<oneshot::Sender<()>>,
    /// `--service-account-max-token-expiration`.
    pub(super) configured_expiration: Option<Duration>,
}

impl Refresh {
    pub(super) async fn run(mut self) {
        let mut backoff = RETRY_BACKOFF;
        let mut outage = Outage::default();
        let mut waiting = Vec::new();

        loop {
            let fetched = self.fetch_in_time().await;
            counter!("apiserver_externaljwt_fetch_keys_request_total", "code" => code_label(&fetched))
                .increment(1);
            log_outage(outage.record(&fetched));

            let next_fetch = match fetched {
                Ok(keys) => {
                    let refresh_at = keys.refresh_at;
                    self.keys.send_replace(Some(Arc::new(keys)));
                    backoff.reset();
                    refresh_at
                }
                Err(_) => Instant::now() + backoff.next_delay(),
            };

            // Dropping the senders wakes the requests that waited for this fetch.
            waiting.clear();

            sleep(PAUSE).await;
            let _requested_or_due =
                timeout_at(next_fetch, self.requests.recv_many(&mut waiting, WAITING_MAX)).await;
        }
    }

    pub(super) async fn fetch_in_time(&self) -> Result<SignerKeys, SignerError> {
        timeout(FETCH_TIMEOUT, self.fetch()).await.unwrap_or(Err(SignerError::TimedOut))
    }

    async fn fetch(&self) -> Result<SignerKeys, SignerError> {
        let known = self.keys.borrow().as_ref().map(|keys| keys.max_expiration);
        let max_expiration = match known {
            Some(seconds) => seconds,
            None => self.max_expiration().await?,
        };

        let response = self.client.keys().await?;
        let keys = client::validated_keys(&response, max_expiration)?;

        let read_at = response.data_timestamp.unwrap_or_default();
        let read_at = read_at.seconds as f64 + f64::from(read_at.nanos) / 1e9;
        gauge!("apiserver_externaljwt_fetch_keys_data_timestamp").set(read_at);
        gauge!("apiserver_externaljwt_fetch_keys_success_timestamp").set(Sources.since_epoch());
        Ok(keys)
    }

    async fn max_expiration(&self) -> Result<i64, SignerError> {
        let seconds = self.client.max_expiration().await?;
        if seconds < EXPIRATION_MIN {
            return Err(SignerError::ShortLifetime(seconds));
        }

        let configured = self.configured_expiration;
        if configured.is_some_and(|configured| configured.as_secs() > seconds.unsigned_abs()) {
            tracing::warn!(
                seconds,
                "--service-account-max-token-expiration is longer than the external signer supports; using its limit"
            );
        }
        Ok(seconds)
    }
}

fn log_outage(change: Option<OutageChange<'_, SignerError>>) {
    match change {
        Some(OutageChange::Began(error)) => tracing::warn!(
            %error,
            "fetching keys from --service-account-signing-endpoint failed; keeping the last ones and retrying"
        ),
        Some(OutageChange::Ended(after)) => {
            tracing::info!(?after, "keys from --service-account-signing-endpoint are fetched again");
        }
        None => {}
    }
}
