//! Limits the entries that a follower has received and not yet written. openraft reads 64 requests ahead, which can be
//! 512 MiB. If the disk is slow, the leader has to wait, so that the memory of the follower does not grow.

use bytes::Bytes;
use parking_lot::Mutex;
use pintle_wire::pintle::peer::AppendRequest;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Maximum size of the entries of requests in flight, in bytes. A single request may be larger.
const BYTES_MAX: u32 = 32 << 20;

/// Limits the requests of one append stream. Used by the task that reads requests.
#[derive(Clone, Debug)]
pub(super) struct AppendWindow(Arc<InFlight>);

/// Frees space in the window. Used by the task that sends responses. After it is dropped, there is no limit.
#[derive(Debug)]
pub(super) struct ResponseCounter(Arc<InFlight>);

#[derive(Debug)]
struct InFlight {
    free_bytes: Semaphore,
    /// Size of each request in bytes, in order of arrival.
    requests: Mutex<VecDeque<u32>>,
}

/// Creates the window of a new append stream.
pub(super) fn append_window() -> (AppendWindow, ResponseCounter) {
    let in_flight =
        Arc::new(InFlight { free_bytes: Semaphore::new(BYTES_MAX as usize), requests: Mutex::default() });
    (AppendWindow(Arc::clone(&in_flight)), ResponseCounter(in_flight))
}

impl AppendWindow {
    /// Waits until there is space for a request.
    pub(super) async fn enter(&self, request: &AppendRequest) {
        let bytes: usize = request.entries.iter().map(Bytes::len).sum();
        let bytes = u32::try_from(bytes).unwrap_or(BYTES_MAX).min(BYTES_MAX);

        // Closed: nobody reads the responses any more, and openraft ends the stream when it notices.
        let Ok(permits) = self.0.free_bytes.acquire_many(bytes).await else { return };
        permits.forget();
        self.0.requests.lock().push_back(bytes);
    }
}

impl ResponseCounter {
    /// Counts the response to the oldest request.
    pub(super) fn count(&self) {
        if let Some(bytes) = self.0.requests.lock().pop_front() {
            self.0.free_bytes.add_permits(bytes as usize);
        }
    }
}

impl Drop for ResponseCounter {
    fn drop(&mut self) {
        self.0.free_bytes.close();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    fn entries(bytes: usize) -> AppendRequest {
        AppendRequest { entries: vec![vec![0; bytes].into()], ..AppendRequest::default() }
    }

    #[test]
    fn delays_requests_until_earlier_ones_have_responses() {
        let (window, responses) = append_window();
        let enter = |request: &AppendRequest| window.enter(request).now_or_never().is_some();

        assert!(enter(&entries(2 * BYTES_MAX as usize)), "a single request may have any size");
        assert!(enter(&AppendRequest::default()), "a heartbeat has no entries");
        assert!(!enter(&entries(1)));

        responses.count();
        assert!(enter(&entries(1)));
    }

    #[test]
    fn delays_nothing_after_the_responses_are_dropped() {
        let (window, responses) = append_window();
        assert!(window.enter(&entries(BYTES_MAX as usize)).now_or_never().is_some());

        let request = entries(1);
        let mut waiting = Box::pin(window.enter(&request));
        assert!((&mut waiting).now_or_never().is_none());

        drop(responses);
        assert!(waiting.now_or_never().is_some());
    }
}
