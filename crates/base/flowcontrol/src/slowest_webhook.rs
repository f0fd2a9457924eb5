//! The admission webhook that took longest in one request, for the log of slow requests.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// Name and duration of the longest call so far.
#[derive(Debug, Default)]
pub struct SlowestWebhook(Mutex<Option<(String, Duration)>>);

/// A call in progress. It also counts if it is dropped with its request.
#[derive(Debug)]
#[must_use = "the call ends when this is dropped"]
pub struct WebhookCall<'a> {
    slowest: &'a SlowestWebhook,
    name: &'a str,
    started: Instant,
}

impl SlowestWebhook {
    /// Starts a call, which ends when the result is dropped.
    pub fn call<'a>(&'a self, name: &'a str) -> WebhookCall<'a> {
        WebhookCall { slowest: self, name, started: Instant::now() }
    }

    /// Name of the webhook; `None` if no call has ended.
    pub fn name(&self) -> Option<String> {
        self.0.lock().as_ref().map(|(name, _)| name.clone())
    }
}

impl Drop for WebhookCall<'_> {
    fn drop(&mut self) {
        let duration = self.started.elapsed();
        let mut slowest = self.slowest.0.lock();
        if slowest.as_ref().is_none_or(|(_, longest)| duration > *longest) {
            *slowest = Some((self.name.to_owned(), duration));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn longest_call_is_named() {
        let slowest = SlowestWebhook::default();
        assert_eq!(slowest.name(), None);

        for (name, seconds) in [("a", 1), ("b", 3), ("c", 2)] {
            let _call = slowest.call(name);
            tokio::time::advance(Duration::from_secs(seconds)).await;
        }
        assert_eq!(slowest.name().as_deref(), Some("b"));
    }
}
