//! Receives header blocks: HEADERS and CONTINUATION frames, which open a stream or end its request. Their fields become
//! requests and trailers (RFC 9113, section 8).

use super::control::check_priority;
use super::decoder::{Entry, Header};
use super::forbidden_header::ForbiddenHeader;
use super::receive::Open;
use super::window::ReceiveWindow;
use super::{ConnectionError, Drain, ErrorCode, ServerConnection, Stream, StreamHandler, StreamState};
use crate::Malformed;
use crate::frames::{END_HEADERS, END_STREAM, FRAMES_MAX, HAS_PRIORITY, Head, PRIORITY_LENGTH, take};
use bytes::Bytes;
use http::header::{CONTENT_LENGTH, COOKIE};
use http::uri::{Authority, Scheme};
use http::{HeaderMap, HeaderValue, Method};
use std::borrow::Cow;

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

/// Request without its body.
#[derive(Debug)]
pub struct RequestHead {
    /// `:method`.
    pub method: Method,
    /// `:scheme`; `None` only for CONNECT.
    pub scheme: Option<Scheme>,
    /// `:authority`.
    pub authority: Option<Authority>,
    /// `:path`, which may have any bytes and is not empty; `None` only for CONNECT.
    pub path: Option<Bytes>,
    /// The other fields.
    pub headers: HeaderMap,
    /// Length of the body, if the client has announced it. The stream is reset if the body has another one.
    pub content_length: Option<u64>,
    /// Whether DATA or trailers follow.
    pub has_body: bool,
    /// If it has one, the request must get 400 and reach no handler.
    pub forbidden_header: Option<ForbiddenHeader>,
}

/// The headers of a request exceed the limit, and were dropped. The request still needs a response.
#[derive(Debug, PartialEq)]
pub struct HeadTooLarge;

/// Collects the fields of one header block.
#[derive(Debug, Default)]
struct Fields {
    method: Option<Method>,
    scheme: Option<Scheme>,
    authority: Option<Authority>,
    path: Option<Bytes>,
    headers: HeaderMap,
    /// Bytes that may still be added.
    room: usize,
    is_too_large: bool,
    is_malformed: bool,
}

impl Fields {
    /// Starts a block whose fields may have `size_max` bytes, as HPACK counts them.
    fn new(size_max: usize) -> Fields {
        Fields { room: size_max, ..Fields::default() }
    }

    fn add(&mut self, entry: Cow<'_, Entry>) {
        // One byte of a block can stand for a field of thousands.
        if self.is_too_large || entry.size > self.room {
            self.is_too_large = true;
            return;
        }
        self.room -= entry.size;

        let is_repeated = match entry.into_owned().header {
            Header::Method(method) => self.method.replace(method).is_some(),
            Header::Scheme(scheme) => self.scheme.replace(scheme).is_some(),
            Header::Authority(authority) => self.authority.replace(authority).is_some(),
            Header::Path(path) => self.path.replace(path).is_some(),
            Header::Regular(name, value) => {
                self.is_too_large = self.headers.try_append(name, value).is_err();
                return;
            }
            Header::Invalid(_) => {
                self.is_malformed = true;
                return;
            }
        };

        let follows_regular_header = !self.headers.is_empty();
        if is_repeated || follows_regular_header {
            self.is_malformed = true;
        }
    }

    fn has_pseudo_headers(&self) -> bool {
        self.method.is_some() || self.scheme.is_some() || self.authority.is_some() || self.path.is_some()
    }

    /// A request that is too large gets a response; the stream of a malformed one is reset.
    fn into_request(self, has_body: bool) -> Result<Result<RequestHead, HeadTooLarge>, Malformed> {
        if self.is_malformed {
            return Err(Malformed);
        }
        if self.is_too_large {
            return Ok(Err(HeadTooLarge));
        }

        let Fields { method, scheme, authority, path, mut headers, .. } = self;
        let method = method.ok_or(Malformed)?;
        let has_target = if method == Method::CONNECT {
            authority.is_some() && scheme.is_none() && path.is_none()
        } else {
            scheme.is_some() && path.is_some()
        };

        let content_length = content_length(&headers)?;
        let lacks_body = !has_body && matches!(content_length, Some(1..));
        if !has_target || lacks_body {
            return Err(Malformed);
        }

        join_cookies(&mut headers)?;
        let forbidden_header = ForbiddenHeader::find(&headers);
        Ok(Ok(RequestHead {
            method,
            scheme,
            authority,
            path,
            headers,
            content_length,
            has_body,
            forbidden_header,
        }))
    }

    /// Returns the trailers; `None` if they are too large.
    fn into_trailers(self) -> Result<Option<HeaderMap>, Malformed> {
        if self.is_malformed || self.has_pseudo_headers() || ForbiddenHeader::find(&self.headers).is_some() {
            return Err(Malformed);
        }
        Ok(if self.is_too_large { None } else { Some(self.headers) })
    }
}

/// Browsers send a field for each cookie, and a backend with HTTP/1.1 expects one (RFC 9113, section 8.2.3).
fn join_cookies(headers: &mut HeaderMap) -> Result<(), Malformed> {
    let cookies: Vec<&[u8]> = headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
    if cookies.len() < 2 {
        return Ok(());
    }

    let joined = HeaderValue::try_from(cookies.join(&b"; "[..])).map_err(|_| Malformed)?;
    headers.try_insert(COOKIE, joined).map_err(|_| Malformed)?;
    Ok(())
}

/// Returns the number that all Content-Length headers have.
fn content_length(headers: &HeaderMap) -> Result<Option<u64>, Malformed> {
    let mut earlier = None;
    for value in headers.get_all(CONTENT_LENGTH) {
        let length = parse_length(value).ok_or(Malformed)?;
        if earlier.is_some_and(|earlier| earlier != length) {
            return Err(Malformed);
        }
        earlier = Some(length);
    }
    Ok(earlier)
}

fn parse_length(value: &HeaderValue) -> Option<u64> {
    let text = value.to_str().ok()?;
    // `parse` accepts a sign.
    if text.starts_with('+') {
        return None;
    }
    text.parse().ok()
}
