//! Server side of an HTTP/2 connection (RFC 9113), as a state machine: bytes of the client go in, requests
//! come out; responses go in, bytes for the client come out.
//!
//! ```text
//! bytes > receive (frames) > headers > decoder (HPACK) > request > StreamHandler
//! bytes < output < encoder (HPACK) < Sender
//! ```
//! It holds no response data but its output. The caller bounds that: it sends DATA only while the output is
//! short, and stops reading from a client that does not read.

mod control;
mod decoder;
mod encoder;
mod forbidden_header;
mod headers;
mod output;
mod receive;
mod sender;
#[cfg(test)]
mod tests;
mod window;

pub use encoder::ResponseHead;
pub use forbidden_header::ForbiddenHeader;
pub use headers::{HeadTooLarge, RequestHead};
pub use sender::Sender;

use crate::frames::{PING, PREFACE};
use control::Floods;
use decoder::Decoder;
use encoder::Encoder;
use headers::PartialBlock;
use http::HeaderMap;
use output::Output;
use std::collections::BTreeMap;
use window::{DEFAULT_WINDOW, ReceiveWindow};

/// Highest stream ID, and the mask that removes the reserved bit.
const STREAM_ID_MAX: u32 = (1 << 31) - 1;
/// Payload of the PING that follows the first GOAWAY of a drain.
const DRAIN_PING: &[u8; 8] = b"draining";

/// Parameters of a server.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Maximum number of concurrent streams.
    pub streams_max: u32,
    /// Unread request data of one stream, in bytes. At least 65,535.
    pub stream_window: u32,
    /// Unread request data of all streams, in bytes. More than 65,535.
    pub connection_window: u32,
    /// Size of the headers of a request, as HPACK counts it, above which they are [`HeadTooLarge`].
    pub header_list_max: u32,
    /// Encoded size of a header block, in bytes, above which the connection fails.
    pub header_block_max: usize,
    /// Response headers whose values repeat. They enter the dynamic table of HPACK.
    pub indexed_headers: &'static [&'static str],
}

/// State of the caller for one stream. It is dropped when the stream closes, for whatever reason.
pub trait StreamHandler {
    /// Takes a part of the request body. It counts against the windows until [`Sender::release`].
    fn data(&mut self, data: &[u8]);

    /// The request body is complete.
    fn end(&mut self, trailers: Option<HeaderMap>);

    /// The client permits data on this stream again.
    fn window_opened(&mut self);
}

/// One connection, from its first byte.
#[derive(Debug)]
pub struct ServerConnection<H> {
    /// Open and half-closed streams.
    streams: BTreeMap<u32, Box<Stream<H>>>,
    shared: Shared,
    settings: Settings,
    /// Part of the preface that has not arrived.
    missing_preface: &'static [u8],
    has_client_settings: bool,
    /// Send window of a new stream.
    initial_window: i64,
    partial_frame: Vec<u8>,
    partial_block: Option<PartialBlock>,
    decoder: Decoder,
    /// Highest stream that the client has used. All above it are idle.
    last_stream: u32,
    drain: Drain,
    floods: Floods,
}

/// State that all streams use.
#[derive(Debug)]
struct Shared {
    output: Output,
    encoder: Encoder,
    send_window: i64,
    receive_window: ReceiveWindow,
    /// Whether a successful response with a body has begun. Errors and empty responses can precede
    /// authentication.
    has_served: bool,
}

#[derive(Debug)]
struct Stream<H> {
    state: StreamState,
    handler: H,
}

#[derive(Debug)]
struct StreamState {
    id: u32,
    /// Negative if the client has lowered its initial window.
    send_window: i64,
    receive_window: ReceiveWindow,
    /// Received bytes that still count against the window of the connection.
    unreleased: usize,
    /// Bytes of the request body that its Content-Length still promises.
    missing_length: Option<u64>,
    is_request_complete: bool,
    is_response_complete: bool,
}

/// Progress of a graceful shutdown (RFC 9113, section 6.8).
#[derive(Clone, Copy, Debug, PartialEq)]
enum Drain {
    NotStarted,
    /// Requests that the client has sent before it saw the first GOAWAY are still served. They end with the
    /// response to the PING, or when there are more than a client may have open.
    Announced {
        streams_left: u32,
    },
    /// Streams above `last_stream` are ignored.
    Final {
        last_stream: u32,
    },
}

impl<H: StreamHandler> ServerConnection<H> {
    /// Starts a connection. Its output has the preface of the server.
    pub fn new(settings: Settings) -> ServerConnection<H> {
        let mut output = Output::default();
        control::write_preface(&settings, &mut output);

        let shared = Shared {
            output,
            encoder: Encoder::new(settings.indexed_headers),
            send_window: DEFAULT_WINDOW.into(),
            receive_window: ReceiveWindow::new(settings.connection_window),
            has_served: false,
        };
        ServerConnection {
            streams: BTreeMap::new(),
            shared,
            settings,
            missing_preface: PREFACE,
            has_client_settings: false,
            initial_window: DEFAULT_WINDOW.into(),
            partial_frame: Vec::new(),
            partial_block: None,
            decoder: Decoder::default(),
            last_stream: 0,
            drain: Drain::NotStarted,
            floods: Floods::new(settings.streams_max),
        }
    }

    /// Returns the handler of a stream, and the means to respond; `None` if the stream is closed.
    pub fn stream(&mut self, id: u32) -> Option<(&mut H, Sender<'_>)> {
        let Stream { state, handler } = &mut **self.streams.get_mut(&id)?;
        Some((handler, Sender::new(state, &mut self.shared)))
    }

    /// Returns the handlers of all streams.
    pub fn handlers(&self) -> impl ExactSizeIterator<Item = &H> {
        self.streams.values().map(|stream| &stream.handler)
    }

    /// Closes a stream. It is reset if its response or its request is incomplete.
    pub fn close_stream(&mut self, id: u32) {
        let Some(state) = self.remove_stream(id) else { return };
        if !state.is_response_complete {
            self.shared.output.reset(id, ErrorCode::Internal);
            return;
        }

        self.floods.responded();
        if !state.is_request_complete {
            self.shared.output.reset(id, ErrorCode::NoError);
        }
    }

    /// Bytes of DATA that the client permits on the connection.
    pub fn send_window(&self) -> usize {
        usize::try_from(self.shared.send_window).unwrap_or(0)
    }

    /// Bytes for the client.
    pub fn output(&self) -> &[u8] {
        self.shared.output.bytes()
    }

    /// Removes the first `length` bytes of the output.
    pub fn consume_output(&mut self, length: usize) {
        self.shared.output.consume(length);
    }

    /// Exchanges the buffer of the output for the empty `buffer`, unless there is output. So idle connections
    /// need no buffer of their own.
    pub fn swap_output_buffer(&mut self, buffer: &mut Vec<u8>) {
        self.shared.output.swap_buffer(buffer);
    }

    /// Bytes of the buffers for an incomplete frame and an incomplete header block.
    pub fn buffered(&self) -> usize {
        self.partial_frame.capacity() + self.partial_block.as_ref().map_or(0, PartialBlock::capacity)
    }

    /// Returns whether the client has sent the 24 bytes with which it has to begin.
    pub fn has_preface(&self) -> bool {
        self.missing_preface.is_empty()
    }

    /// Tells the client to send new requests on another connection. None is lost.
    pub fn start_drain(&mut self) {
        if self.drain == Drain::NotStarted {
            self.drain = Drain::Announced { streams_left: self.settings.streams_max };
            self.shared.output.goaway(STREAM_ID_MAX, ErrorCode::NoError, "");
            self.shared.output.frame(PING, 0, 0, DRAIN_PING);
        }
    }

    /// Returns whether either side has started a drain.
    pub fn is_draining(&self) -> bool {
        self.drain != Drain::NotStarted
    }

    /// Returns whether no stream is open, and none can be opened.
    pub fn is_drained(&self) -> bool {
        self.streams.is_empty() && matches!(self.drain, Drain::Final { .. })
    }

    /// Accepts no more streams. GOAWAY tells the client which requests it has to send again.
    pub fn finish_drain(&mut self) {
        if !matches!(self.drain, Drain::Final { .. }) {
            self.drain = Drain::Final { last_stream: self.last_stream };
            self.shared.output.goaway(self.last_stream, ErrorCode::NoError, "");
        }
    }

    /// Drops all streams, and tells the client why.
    fn fail(&mut self, error: ConnectionError) {
        let last_stream = match self.drain {
            Drain::Final { last_stream } => last_stream,
            Drain::NotStarted | Drain::Announced { .. } => self.last_stream,
        };

        self.drain = Drain::Final { last_stream };
        self.streams.clear();
        self.partial_frame = Vec::new();
        self.partial_block = None;
        self.shared.output.goaway(last_stream, error.code, error.reason);
    }

    /// Resets a stream for an error of the client.
    fn reject_stream(&mut self, id: u32, code: ErrorCode) -> Result<(), ConnectionError> {
        self.remove_stream(id);
        self.shared.output.reset(id, code);
        self.floods.stream_error()
    }

    fn remove_stream(&mut self, id: u32) -> Option<StreamState> {
        let stream = self.streams.remove(&id)?;
        self.shared.release(stream.state.unreleased);
        Some(stream.state)
    }
}

impl Shared {
    /// Returns received bytes to the window of the connection.
    fn release(&mut self, length: usize) {
        if let Some(increment) = self.receive_window.release(length) {
            self.output.window_update(0, increment);
        }
    }
}

/// Code in RST_STREAM and GOAWAY, for errors of streams and connections (RFC 9113, sections 5.4 and 7).
#[derive(Clone, Copy, Debug, PartialEq)]
enum ErrorCode {
    NoError = 0x0,
    Protocol = 0x1,
    Internal = 0x2,
    FlowControl = 0x3,
    StreamClosed = 0x5,
    FrameSize = 0x6,
    RefusedStream = 0x7,
    Compression = 0x9,
    EnhanceYourCalm = 0xb,
}

/// Error of a client that ends its connection.
#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
#[error("HTTP/2 error {code:?}: {reason}")]
pub struct ConnectionError {
    code: ErrorCode,
    /// The client gets it in GOAWAY.
    reason: &'static str,
}

impl ErrorCode {
    fn because(self, reason: &'static str) -> ConnectionError {
        ConnectionError { code: self, reason }
    }
}
