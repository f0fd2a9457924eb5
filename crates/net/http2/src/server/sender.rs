//! Sending on one stream.

use super::{ResponseHead, Shared, StreamState};
use http::{HeaderMap, StatusCode};

/// Writes the response of one stream to the output of its connection: a head, data, and perhaps trailers.
#[derive(Debug)]
pub struct Sender<'a> {
    stream: &'a mut StreamState,
    shared: &'a mut Shared,
}

impl<'a> Sender<'a> {
    pub(super) fn new(stream: &'a mut StreamState, shared: &'a mut Shared) -> Sender<'a> {
        Sender { stream, shared }
    }

    /// Lets the client send `length` more bytes, because as many of the request body have been read.
    pub fn release(&mut self, length: usize) {
        self.stream.unreleased -= length;
        self.shared.release(length);

        if !self.stream.is_request_complete
            && let Some(increment) = self.stream.receive_window.release(length)
        {
            self.shared.output.window_update(self.stream.id, increment);
        }
    }

    /// Returns whether the response is complete, and the request is not. The stream then closes by itself at the
    /// end of the request.
    pub fn has_responded_early(&self) -> bool {
        self.stream.is_response_complete && !self.stream.is_request_complete
    }

    /// Sends 100 Continue. Only before the head.
    pub fn send_continue(&mut self) {
        let Shared { output, encoder, .. } = self.shared;
        output
            .header_block(self.stream.id, false, |block| encoder.informational(StatusCode::CONTINUE, block));
    }

    /// Sends the status and the headers. With `is_last`, the response has no body.
    pub fn send_head(&mut self, head: &ResponseHead<'_>, is_last: bool) {
        let Shared { output, encoder, .. } = self.shared;
        output.header_block(self.stream.id, is_last, |block| encoder.response(head, block));
        self.stream.is_response_complete = is_last;

        if head.status.is_success() && !is_last {
            self.shared.has_served = true;
        }
    }

    /// Bytes of data that the client permits on this stream, whatever the window of the connection.
    pub fn stream_window(&self) -> usize {
        usize::try_from(self.stream.send_window).unwrap_or(0)
    }

    /// Bytes of data that may be sent now.
    pub fn window(&self) -> usize {
        usize::try_from(self.stream.send_window.min(self.shared.send_window)).unwrap_or(0)
    }

    /// Sends at most [`window`](Self::window) bytes of the body. With `is_last`, they end the response.
    pub fn send_data(&mut self, data: &[u8], is_last: bool) {
        assert!(data.len() <= self.window(), "the caller has checked the window");
        if data.is_empty() && !is_last {
            return;
        }

        self.stream.send_window -= data.len() as i64;
        self.shared.send_window -= data.len() as i64;
        self.shared.output.data(self.stream.id, data, is_last);
        self.stream.is_response_complete = is_last;
    }

    /// Ends the response with trailers.
    pub fn send_trailers(&mut self, trailers: &HeaderMap) {
        let Shared { output, encoder, .. } = self.shared;
        output.header_block(self.stream.id, true, |block| encoder.trailers(trailers, block));
        self.stream.is_response_complete = true;
    }
}
