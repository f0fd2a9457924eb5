//! The limits of HTTP/2 for all clients of the program. hyper's and h2's defaults protect a server against strangers, and
//! change between releases. Our clients speak HTTP/2 only to servers that an administrator has chosen.

/// Limits of one connection. Each client applies all of them.
#[derive(Clone, Copy, Debug)]
pub struct ClientLimits {
    /// Receive window of a stream, in bytes.
    pub stream_window: u32,
    /// Receive window of the connection, in bytes. h2 also closes a connection that has more unread small frames than
    /// one for each 512 bytes of this.
    pub connection_window: u32,
    /// Largest frame that the server may send, in bytes.
    pub frame_bytes_max: u32,
    /// Largest header of a response, in bytes.
    pub header_bytes_max: u32,
    /// Number of cancelled requests that are remembered for some seconds, so that their responses are dropped silently.
    pub cancelled_streams_max: usize,
    /// Number of frames for forgotten requests after which the connection is closed; `None` if it stays open.
    pub late_frames_max: Option<usize>,
}

impl ClientLimits {
    /// For webhooks, identity providers, plugins and collectors of traces.
    pub const SERVICES: ClientLimits = ClientLimits {
        stream_window: 2 << 20,
        connection_window: 5 << 20,
        frame_bytes_max: 16 << 10,
        // Upstream: http.Transport.maxHeaderResponseSize
        header_bytes_max: 10 << 20,
        cancelled_streams_max: 8192,
        // A server that is slow for a moment responds to many cancelled requests, and h2 counts those for the whole life
        // of a connection. Closing it would end all other requests. Go's clients have no such limit.
        late_frames_max: None,
    };

    /// For the connections to storage members: of API servers, tools and other members.
    pub const STORAGE: ClientLimits = ClientLimits {
        // Large, so that a long list needs few round trips. Everything that arrives is read at once, so they do not limit
        // memory.
        stream_window: 4 << 20,
        connection_window: 16 << 20,
        // Each frame costs a member a system call, and one of the default 16 KiB needs a second TLS record for its last
        // nine bytes.
        frame_bytes_max: 128 << 10,
        ..ClientLimits::SERVICES
    };
}
