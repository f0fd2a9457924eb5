//! Receives header blocks: HEADERS and CONTINUATION frames, which open a stream or end its request.

use super::control::check_priority;
use super::error::{ConnectionError, ErrorCode};
use super::receive::Open;
use super::request::{Fields, HeadTooLarge};
use super::window::ReceiveWindow;
use super::{Drain, ServerConnection, Stream, StreamHandler, StreamState};
use crate::head::{END_HEADERS, END_STREAM, FRAMES_MAX, HAS_PRIORITY, Head, PRIORITY_LENGTH, take};

/// Size of trailers, as HPACK counts it, above which they are dropped. They wait for their reader outside of
/// any window.
const TRAILERS_MAX: usize = 8 * 1024;

/// Header block that waits for CONTINUATION frames.
#[derive(Debug)]
pub(super) struct PartialBlock {
    /// Header of its HEADERS frame.
    head: Head,
    fragments: Vec<u8>,
    frames: usize,
}

impl PartialBlock {
    pub(super) fn capacity(&self) -> usize {
        self.fragments.capacity()
    }
}

impl<H: StreamHandler> ServerConnection<H> {
    pub(super) fn receive_headers(
        &mut self,
        head: Head,
        payload: &[u8],
        open: Open<'_, H>,
    ) -> Result<(), ConnectionError> {
        if head.stream.is_multiple_of(2) {
            return Err(ErrorCode::Protocol.because("HEADERS on a stream with an even ID"));
        }

        let mut fragment = head.unpadded(payload).ok_or(ErrorCode::Protocol.because("invalid padding"))?;
        if head.has(HAS_PRIORITY) {
            check_priority(head.stream, take(&mut fragment, PRIORITY_LENGTH))?;
        }

        if head.has(END_HEADERS) {
            return self.receive_block(head, fragment, open);
        }
        self.partial_block = Some(PartialBlock { head, fragments: fragment.to_vec(), frames: 1 });
        Ok(())
    }

    pub(super) fn receive_continuation(
        &mut self,
        head: Head,
        fragment: &[u8],
        open: Open<'_, H>,
    ) -> Result<(), ConnectionError> {
        let Some(mut block) = self.partial_block.take_if(|block| block.head.stream == head.stream) else {
            return Err(ErrorCode::Protocol.because("CONTINUATION without HEADERS"));
        };

        block.frames += 1;
        let length = block.fragments.len() + fragment.len();
        if block.frames > FRAMES_MAX || length > self.settings.header_block_max {
            return Err(ErrorCode::EnhanceYourCalm.because("a header block is too large"));
        }
        block.fragments.extend_from_slice(fragment);

        if head.has(END_HEADERS) {
            return self.receive_block(block.head, &block.fragments, open);
        }
        self.partial_block = Some(block);
        Ok(())
    }

    fn receive_block(&mut self, head: Head, block: &[u8], open: Open<'_, H>) -> Result<(), ConnectionError> {
        let is_new = head.stream > self.last_stream;
        let size_max = if is_new { self.settings.header_list_max as usize } else { TRAILERS_MAX };

        // Also the block of a stream that is rejected changes the dynamic table.
        let mut fields = Fields::new(size_max);
        let decoded = self.decoder.decode(block, |entry| fields.add(entry));
        decoded.map_err(|_| ErrorCode::Compression.because("invalid HPACK"))?;

        if !is_new {
            return self.receive_trailers(head, fields);
        }

        match &mut self.drain {
            Drain::Announced { streams_left: 0 } => self.finish_drain(),
            Drain::Announced { streams_left } => *streams_left -= 1,
            Drain::NotStarted | Drain::Final { .. } => {}
        }
        self.last_stream = head.stream;
        self.open_stream(head, fields, open)
    }

    fn open_stream(&mut self, head: Head, fields: Fields, open: Open<'_, H>) -> Result<(), ConnectionError> {
        let id = head.stream;
        if matches!(self.drain, Drain::Final { .. }) {
            return self.floods.overhead(1);
        }
        if self.streams.len() >= self.settings.streams_max as usize {
            // The client may not know the limit yet. It can send the request again.
            self.shared.output.reset(id, ErrorCode::RefusedStream);
            return self.floods.overhead(1);
        }

        let is_request_complete = head.has(END_STREAM);
        let Ok(request) = fields.into_request(!is_request_complete) else {
            return self.reject_stream(id, ErrorCode::Protocol);
        };
        let content_length = match &request {
            Ok(request) => request.content_length,
            Err(HeadTooLarge) => None,
        };

        let state = StreamState {
            id,
            send_window: self.initial_window,
            receive_window: ReceiveWindow::new(self.settings.stream_window),
            unreleased: 0,
            missing_length: content_length,
            is_request_complete,
            is_response_complete: false,
        };

        let Ok(handler) = open(id, request) else { return self.reject_stream(id, ErrorCode::Protocol) };
        self.streams.insert(id, Box::new(Stream { state, handler }));
        Ok(())
    }

    fn receive_trailers(&mut self, head: Head, fields: Fields) -> Result<(), ConnectionError> {
        let Some(stream) = self.streams.get_mut(&head.stream) else {
            if fields.has_pseudo_headers() {
                return Err(ErrorCode::Protocol.because("a request is on a closed stream"));
            }
            // The client may have sent them before it saw the reset of the stream.
            return self.floods.overhead(1);
        };
        if stream.state.is_request_complete {
            return self.reject_stream(head.stream, ErrorCode::StreamClosed);
        }

        let is_complete = head.has(END_STREAM) && matches!(stream.state.missing_length, None | Some(0));
        match fields.into_trailers() {
            Ok(trailers) if is_complete => {
                stream.state.is_request_complete = true;
                stream.handler.end(trailers);
                if stream.state.is_response_complete {
                    self.close_stream(head.stream);
                }
                Ok(())
            }
            _ => self.reject_stream(head.stream, ErrorCode::Protocol),
        }
    }
}
