//! Retries of requests to a webhook.

use super::WebhookError;
use pintle_sources::Sources;
use std::time::Duration;

/// Exponential backoff between attempts.
///
/// Upstream: wait.Backoff, webhook.WithExponentialBackoff
#[derive(Clone, Copy, Debug)]
pub struct WebhookRetry {
    /// Wait after the first failure.
    pub initial: Duration,
    /// Factor by which each wait is longer than the one before.
    pub factor: f64,
    /// Up to this part of a wait is added to it at random.
    pub jitter: f64,
    /// Number of attempts.
    pub steps: u32,
}

/// Retries of webhooks for authentication and authorization.
///
/// Upstream: options.DefaultAuthWebhookRetryBackoff
impl Default for WebhookRetry {
    fn default() -> WebhookRetry {
        WebhookRetry { initial: Duration::from_millis(500), factor: 1.5, jitter: 0.2, steps: 5 }
    }
}

impl WebhookRetry {
    /// Repeats `attempt` while its errors are transient.
    ///
    /// # Errors
    /// The last error.
    pub async fn retry<T, F>(&self, sources: Sources, attempt: impl FnMut() -> F) -> Result<T, WebhookError>
    where
        F: Future<Output = Result<T, WebhookError>>,
    {
        self.retry_if(sources, WebhookError::is_transient, attempt).await
    }

    /// Repeats `attempt` while `may_retry` returns true for its errors.
    ///
    /// # Errors
    /// The last error.
    pub async fn retry_if<T, F>(
        &self,
        sources: Sources,
        may_retry: impl Fn(&WebhookError) -> bool,
        mut attempt: impl FnMut() -> F,
    ) -> Result<T, WebhookError>
    where
        F: Future<Output = Result<T, WebhookError>>,
    {
        let mut delays = pintle_retry::Backoff::new(self.initial, Duration::MAX).with_factor(self.factor);
        for _ in 1..self.steps {
            match attempt().await {
                Err(error) if may_retry(&error) => {
                    tracing::debug!(%error, "webhook request failed; retrying");
                    let wait = delays.next_delay();
                    let _waiting = pintle_flowcontrol::wait_for_webhook();
                    tokio::time::sleep(wait + sources.part_of(wait.mul_f64(self.jitter))).await;
                }
                done => return done,
            }
        }
        attempt().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::StatusCode;

    #[tokio::test(start_paused = true)]
    async fn only_transient_errors_are_retried() {
        for (code, attempts) in [(500, 5), (403, 1)] {
            let mut count = 0;
            let failed: Result<(), WebhookError> = WebhookRetry::default()
                .retry(Sources, || {
                    count += 1;
                    let code = StatusCode::from_u16(code).unwrap();
                    std::future::ready(Err(WebhookError::Rejected {
                        code,
                        retry_after: None,
                        reported: String::new(),
                    }))
                })
                .await;

            assert!(failed.is_err());
            assert_eq!(count, attempts);
        }
    }
}
