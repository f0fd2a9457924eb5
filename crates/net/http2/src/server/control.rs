//! Frames that carry no part of a request: SETTINGS, PING, GOAWAY, WINDOW_UPDATE, RST_STREAM and PRIORITY.

use super::output::Output;
use super::window::{DEFAULT_WINDOW, WINDOW_MAX};
use super::{
    ConnectionError, DRAIN_PING, ErrorCode, STREAM_ID_MAX, ServerConnection, Settings, Stream, StreamHandler,
};
use crate::frames::{ACK, Head, PAYLOAD_MAX, PING, PRIORITY_LENGTH, SETTINGS};
use std::ops::Range;

const HEADER_TABLE_SIZE: u16 = 1;
const ENABLE_PUSH: u16 = 2;
const MAX_CONCURRENT_STREAMS: u16 = 3;
const INITIAL_WINDOW_SIZE: u16 = 4;
const MAX_FRAME_SIZE: u16 = 5;
const MAX_HEADER_LIST_SIZE: u16 = 6;
const ENABLE_CONNECT_PROTOCOL: u16 = 8;

/// Length of one setting, in bytes.
const SETTING_LENGTH: usize = 6;
/// Length of GOAWAY without debug data, in bytes.
const GOAWAY_LENGTH: usize = 8;
/// Valid values of SETTINGS_MAX_FRAME_SIZE.
const FRAME_SIZES: Range<usize> = PAYLOAD_MAX..1 << 24;
/// Number of streams whose windows are changed in the time of one simple frame.
const STREAMS_PER_FRAME: usize = 16;

/// Writes the first frames of a server.
pub(super) fn write_preface(settings: &Settings, output: &mut Output) {
    let mut payload = Vec::new();
    for (id, value) in [
        (MAX_CONCURRENT_STREAMS, settings.streams_max),
        (INITIAL_WINDOW_SIZE, settings.stream_window),
        (MAX_FRAME_SIZE, PAYLOAD_MAX as u32),
        (MAX_HEADER_LIST_SIZE, settings.header_list_max),
    ] {
        payload.extend_from_slice(&id.to_be_bytes());
        payload.extend_from_slice(&value.to_be_bytes());
    }

    output.frame(SETTINGS, 0, 0, &payload);
    output.window_update(0, settings.connection_window - DEFAULT_WINDOW);
}

impl<H: StreamHandler> ServerConnection<H> {
    pub(super) fn receive_settings(&mut self, head: Head, payload: &[u8]) -> Result<(), ConnectionError> {
        let (settings, rest) = payload.as_chunks::<SETTING_LENGTH>();
        if !rest.is_empty() || (head.has(ACK) && !settings.is_empty()) {
            return Err(invalid_length());
        }
        self.floods.overhead(1)?;
        if head.has(ACK) {
            return Ok(());
        }

        for setting in settings {
            let [id_high, id_low, value @ ..] = *setting;
            let id = u16::from_be_bytes([id_high, id_low]);
            self.apply_setting(id, u32::from_be_bytes(value))?;
        }
        self.has_client_settings = true;
        self.shared.output.frame(SETTINGS, ACK, 0, &[]);
        Ok(())
    }

    fn apply_setting(&mut self, id: u16, value: u32) -> Result<(), ConnectionError> {
        let invalid = ErrorCode::Protocol.because("invalid value of a setting");
        match id {
            HEADER_TABLE_SIZE => self.shared.encoder.limit_table(value),
            INITIAL_WINDOW_SIZE => self.set_initial_window(value.into())?,
            ENABLE_PUSH | ENABLE_CONNECT_PROTOCOL if value > 1 => return Err(invalid),
            // A valid size has no effect: frames never exceed the default, so that streams can alternate.
            MAX_FRAME_SIZE if !FRAME_SIZES.contains(&(value as usize)) => return Err(invalid),
            _ => {}
        }
        Ok(())
    }

    fn set_initial_window(&mut self, size: i64) -> Result<(), ConnectionError> {
        if size > WINDOW_MAX {
            return Err(window_too_large());
        }
        self.floods.overhead(1 + self.streams.len() / STREAMS_PER_FRAME)?;

        let change = size - self.initial_window;
        self.initial_window = size;
        for stream in self.streams.values_mut() {
            if !stream.change_window(change) {
                return Err(window_too_large());
            }
        }
        Ok(())
    }

    pub(super) fn receive_ping(&mut self, head: Head, payload: &[u8]) -> Result<(), ConnectionError> {
        if payload.len() != DRAIN_PING.len() {
            return Err(invalid_length());
        }

        if !head.has(ACK) {
            self.shared.output.frame(PING, ACK, 0, payload);
        } else if payload == DRAIN_PING && self.is_draining() {
            self.finish_drain();
        }
        self.floods.overhead(1)
    }

    /// Open requests still get their responses.
    pub(super) fn receive_goaway(&mut self, payload: &[u8]) -> Result<(), ConnectionError> {
        if payload.len() < GOAWAY_LENGTH {
            return Err(invalid_length());
        }
        self.finish_drain();
        self.floods.overhead(1)
    }

    pub(super) fn receive_window_update(
        &mut self,
        head: Head,
        payload: &[u8],
    ) -> Result<(), ConnectionError> {
        let increment = i64::from(read_u32(payload)?) & WINDOW_MAX;
        if head.stream == 0 {
            if increment == 0 {
                return Err(ErrorCode::Protocol.because("WINDOW_UPDATE without an increment"));
            }
            self.shared.send_window += increment;
            if self.shared.send_window > WINDOW_MAX {
                return Err(window_too_large());
            }
            return Ok(());
        }

        self.check_not_idle(head.stream)?;
        let Some(stream) = self.streams.get_mut(&head.stream) else { return Ok(()) };
        if increment == 0 {
            return self.reject_stream(head.stream, ErrorCode::Protocol);
        }
        if !stream.change_window(increment) {
            return self.reject_stream(head.stream, ErrorCode::FlowControl);
        }
        Ok(())
    }

    pub(super) fn receive_reset(&mut self, head: Head, payload: &[u8]) -> Result<(), ConnectionError> {
        // The error code makes no difference.
        read_u32(payload)?;
        self.check_not_idle(head.stream)?;

        match self.remove_stream(head.stream) {
            Some(_) => self.floods.cancelled(head.stream, self.shared.has_served),
            None => self.floods.overhead(1),
        }
    }

    /// Priorities have no effect (RFC 9113, section 5.3.2).
    pub(super) fn receive_priority(&mut self, head: Head, payload: &[u8]) -> Result<(), ConnectionError> {
        if head.stream == 0 {
            return Err(ErrorCode::Protocol.because("PRIORITY without a stream"));
        }
        check_priority(head.stream, payload)?;
        self.floods.overhead(1)
    }
}

impl<H: StreamHandler> Stream<H> {
    /// Changes the send window. Returns false if it gets too large.
    fn change_window(&mut self, change: i64) -> bool {
        let was_closed = self.state.send_window <= 0;
        self.state.send_window += change;

        if was_closed && self.state.send_window > 0 {
            self.handler.window_opened();
        }
        self.state.send_window <= WINDOW_MAX
    }
}

/// Checks the priority fields of a stream.
pub(super) fn check_priority(stream: u32, fields: &[u8]) -> Result<(), ConnectionError> {
    let [dependency @ .., _weight] =
        <[u8; PRIORITY_LENGTH]>::try_from(fields).map_err(|_| invalid_length())?;
    if u32::from_be_bytes(dependency) & STREAM_ID_MAX == stream {
        return Err(ErrorCode::Protocol.because("a stream depends on itself"));
    }
    Ok(())
}

fn read_u32(payload: &[u8]) -> Result<u32, ConnectionError> {
    payload.try_into().map(u32::from_be_bytes).map_err(|_| invalid_length())
}

fn invalid_length() -> ConnectionError {
    ErrorCode::FrameSize.because("invalid length of a frame")
}

fn window_too_large() -> ConnectionError {
    ErrorCode::FlowControl.because("a window is too large")
}

/// Maximum number of frames in one burst that advance no request: PING, SETTINGS, empty DATA and the like.
pub(super) const OVERHEAD_FRAMES_MAX: usize = 10_000;
/// Maximum number of streams of a connection that are reset for an error of the client (CVE-2025-8671).
pub(super) const STREAM_ERRORS_MAX: usize = 1024;
/// Lower bound of [`Floods::rapid_resets_max`].
const RAPID_RESETS_MIN: u32 = 1000;

/// Bounds for frames that cost the server work and lead to no response.
///
/// A burst is what the client sends before the server finds its socket empty. An honest client has long
/// bursts only after a pause of the server.
///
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
    fn cancelled(&mut self, stream: u32, has_served: bool) -> Result<(), ConnectionError> {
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
