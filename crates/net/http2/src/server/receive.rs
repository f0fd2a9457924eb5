//! Splits the bytes of the client into frames, and receives DATA.

use super::{
    ConnectionError, ErrorCode, HeadTooLarge, RequestHead, STREAM_ID_MAX, Sender, ServerConnection, Stream,
    StreamHandler,
};
use crate::Malformed;
use crate::frames::{
    ACK, CONTINUATION, DATA, END_STREAM, GOAWAY, HEAD, HEADERS, Head, PAYLOAD_MAX, PING, PRIORITY,
    PUSH_PROMISE, RST_STREAM, SETTINGS, WINDOW_UPDATE, take,
};

/// Makes the handler of a new stream from its ID and its request. An error resets the stream.
pub(super) type Open<'a, H> =
    &'a mut dyn FnMut(u32, Result<RequestHead, HeadTooLarge>) -> Result<H, Malformed>;

impl<H: StreamHandler> ServerConnection<H> {
    /// Processes the next bytes of the client, which may arrive in pieces of any size. `open` gets the ID and
    /// the request of each new stream, and returns its handler. An error from it resets the stream.
    ///
    /// # Errors
    /// If the client has broken the protocol or a limit. All streams are closed then, and the output ends
    /// with GOAWAY. Nothing more may be received.
    pub fn receive(
        &mut self,
        bytes: &[u8],
        mut open: impl FnMut(u32, Result<RequestHead, HeadTooLarge>) -> Result<H, Malformed>,
    ) -> Result<(), ConnectionError> {
        self.receive_frames(bytes, &mut open).inspect_err(|error| self.fail(*error))
    }

    /// Records that all bytes of the client so far are received. Some limits count from here.
    pub fn end_burst(&mut self) {
        self.floods.end_burst(self.last_stream);
    }

    fn receive_frames(&mut self, mut bytes: &[u8], open: Open<'_, H>) -> Result<(), ConnectionError> {
        if !self.has_preface() {
            let start = take(&mut bytes, self.missing_preface.len());
            let missing = self.missing_preface.strip_prefix(start);
            self.missing_preface = missing.ok_or(ErrorCode::Protocol.because("invalid preface"))?;
        }

        while !bytes.is_empty() {
            if self.partial_frame.is_empty()
                && let Some(head) = read_head(bytes)?
                && bytes.len() >= HEAD + head.length
            {
                let frame = take(&mut bytes, HEAD + head.length);
                self.receive_frame(head, &frame[HEAD..], open)?;
            } else if let Some(head) = self.extend_partial_frame(&mut bytes)? {
                let frame = std::mem::take(&mut self.partial_frame);
                self.receive_frame(head, &frame[HEAD..], open)?;
            }
        }
        Ok(())
    }

    /// Moves bytes to the incomplete frame. Returns its header once the frame is complete.
    fn extend_partial_frame(&mut self, bytes: &mut &[u8]) -> Result<Option<Head>, ConnectionError> {
        let frame = &mut self.partial_frame;
        frame.extend_from_slice(take(bytes, HEAD.saturating_sub(frame.len())));
        let Some(head) = read_head(frame)? else { return Ok(None) };

        let missing = HEAD + head.length - frame.len();
        frame.reserve_exact(missing);
        frame.extend_from_slice(take(bytes, missing));
        Ok(if frame.len() == HEAD + head.length { Some(head) } else { None })
    }

    fn receive_frame(
        &mut self,
        head: Head,
        payload: &[u8],
        open: Open<'_, H>,
    ) -> Result<(), ConnectionError> {
        if !self.has_client_settings && (head.kind != SETTINGS || head.has(ACK)) {
            return Err(ErrorCode::Protocol.because("the first frame is not SETTINGS"));
        }
        if self.partial_block.is_some() && head.kind != CONTINUATION {
            return Err(ErrorCode::Protocol.because("a header block is interrupted"));
        }

        match head.kind {
            DATA => self.receive_data(head, payload),
            HEADERS => self.receive_headers(head, payload, open),
            CONTINUATION => self.receive_continuation(head, payload, open),
            WINDOW_UPDATE => self.receive_window_update(head, payload),
            RST_STREAM => self.receive_reset(head, payload),
            PRIORITY => self.receive_priority(head, payload),
            SETTINGS | PING | GOAWAY if head.stream != 0 => {
                Err(ErrorCode::Protocol.because("a frame of the connection is on a stream"))
            }
            SETTINGS => self.receive_settings(head, payload),
            PING => self.receive_ping(head, payload),
            GOAWAY => self.receive_goaway(payload),
            PUSH_PROMISE => Err(ErrorCode::Protocol.because("PUSH_PROMISE from a client")),
            _ => self.floods.overhead(1),
        }
    }

    fn receive_data(&mut self, head: Head, payload: &[u8]) -> Result<(), ConnectionError> {
        self.check_not_idle(head.stream)?;
        let data = head.unpadded(payload).ok_or(ErrorCode::Protocol.because("invalid padding"))?;
        if !self.shared.receive_window.receive(payload.len()) {
            return Err(ErrorCode::FlowControl.because("DATA exceeds the window of the connection"));
        }

        let is_last = head.has(END_STREAM);
        if data.is_empty() && !is_last {
            self.floods.overhead(1)?;
        }

        let Some(stream) = self.streams.get_mut(&head.stream) else {
            // The client may have sent it before it saw the reset of the stream.
            self.shared.release(payload.len());
            if is_last {
                self.floods.overhead(1)?;
            }
            return Ok(());
        };
        let Stream { state, handler } = &mut **stream;
        state.unreleased += payload.len();

        if state.is_request_complete {
            return self.reject_stream(head.stream, ErrorCode::StreamClosed);
        }
        if !state.receive_window.receive(payload.len()) {
            return self.reject_stream(head.stream, ErrorCode::FlowControl);
        }

        if is_last && state.is_response_complete {
            // A client that has its response may end the body before its Content-Length.
            state.is_request_complete = true;
            self.close_stream(head.stream);
            return Ok(());
        }

        if let Some(missing) = &mut state.missing_length {
            let length = data.len() as u64;
            if length > *missing || (is_last && length < *missing) {
                return self.reject_stream(head.stream, ErrorCode::Protocol);
            }
            *missing -= length;
        }

        state.is_request_complete = is_last;
        Sender::new(state, &mut self.shared).release(payload.len() - data.len());
        if !data.is_empty() {
            handler.data(data);
        }
        if is_last {
            handler.end(None);
        }
        Ok(())
    }

    /// Rejects stream 0, and streams that the client has not opened.
    pub(super) fn check_not_idle(&self, stream: u32) -> Result<(), ConnectionError> {
        if stream.is_multiple_of(2) || stream > self.last_stream {
            return Err(ErrorCode::Protocol.because("a frame is on a stream that was not opened"));
        }
        Ok(())
    }
}

/// Reads the header of the frame at the start of `bytes`; `None` if it is incomplete.
fn read_head(bytes: &[u8]) -> Result<Option<Head>, ConnectionError> {
    let Some(head) = Head::of(bytes) else { return Ok(None) };
    if head.length > PAYLOAD_MAX {
        return Err(ErrorCode::FrameSize.because("a frame is too large"));
    }
    Ok(Some(Head { stream: head.stream & STREAM_ID_MAX, ..head }))
}
