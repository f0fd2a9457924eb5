//! Errors of streams and connections (RFC 9113, sections 5.4 and 7).

/// Code in RST_STREAM and GOAWAY.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ErrorCode {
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
    pub(super) code: ErrorCode,
    /// The client gets it in GOAWAY.
    pub(super) reason: &'static str,
}

impl ErrorCode {
    pub(super) fn because(self, reason: &'static str) -> ConnectionError {
        ConnectionError { code: self, reason }
    }
}
