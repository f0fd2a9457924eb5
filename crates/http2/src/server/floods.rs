//! Bounds for frames that cost the server work and lead to no response.
//!
//! A burst is what the client sends before the server finds its socket empty. An honest client has long
//! bursts only after a pause of the server.

use super::error::{ConnectionError, ErrorCode};

/// Maximum number of frames in one burst that advance no request: PING, SETTINGS, empty DATA and the like.
pub(super) const OVERHEAD_FRAMES_MAX: usize = 10_000;
/// Maximum number of streams of a connection that are reset for an error of the client (CVE-2025-8671).
pub(super) const STREAM_ERRORS_MAX: usize = 1024;
/// Lower bound of [`Floods::rapid_resets_max`].
const RAPID_RESETS_MIN: u32 = 1000;

/// Counters of one connection.
#[derive(Debug)]
pub(super) struct Floods {
    /// Highest stream that was opened before this burst.
    last_stream_before: u32,
    overhead_frames: usize,
    stream_errors: usize,
    /// Streams that the client has opened and reset in one burst (CVE-2023-44487), less one for each response.
    rapid_resets: u32,
    /// A client may cancel all of its requests during a pause of the server.
    rapid_resets_max: u32,
}

impl Floods {
    pub(super) fn new(streams_max: u32) -> Floods {
        Floods {
            last_stream_before: 0,
            overhead_frames: 0,
            stream_errors: 0,
            rapid_resets: 0,
            rapid_resets_max: streams_max.max(RAPID_RESETS_MIN),
        }
    }

    pub(super) fn end_burst(&mut self, last_stream: u32) {
        self.last_stream_before = last_stream;
        self.overhead_frames = 0;
    }

    /// Counts a frame that advances no request, and costs as much as `weight` simple ones.
    pub(super) fn overhead(&mut self, weight: usize) -> Result<(), ConnectionError> {
        self.overhead_frames += weight;
        if self.overhead_frames > OVERHEAD_FRAMES_MAX {
            return Err(ErrorCode::EnhanceYourCalm.because("too many frames without a request"));
        }
        Ok(())
    }

    pub(super) fn stream_error(&mut self) -> Result<(), ConnectionError> {
        self.stream_errors += 1;
        if self.stream_errors > STREAM_ERRORS_MAX {
            return Err(ErrorCode::EnhanceYourCalm.because("too many stream errors"));
        }
        Ok(())
    }

    /// Counts the reset of an open stream by the client. `has_served` is whether a successful response with a
    /// body has begun on the connection.
    pub(super) fn cancelled(&mut self, stream: u32, has_served: bool) -> Result<(), ConnectionError> {
        if stream <= self.last_stream_before {
            return Ok(());
        }
        if self.rapid_resets < self.rapid_resets_max {
            self.rapid_resets += 1;
            return Ok(());
        }

        // A client with very short deadlines can cancel most of its requests for hours, and must keep its
        // watches. One that was not served may never have been authenticated.
        if has_served {
            return self.overhead(1);
        }
        Err(ErrorCode::EnhanceYourCalm.because("too many reset streams"))
    }

    pub(super) fn responded(&mut self) {
        self.rapid_resets = self.rapid_resets.saturating_sub(1);
    }
}
