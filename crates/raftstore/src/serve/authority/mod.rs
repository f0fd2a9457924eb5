//! Filter between a connection and the HTTP/2 server that corrects invalid values of `:authority`.
//!
//! etcdctl 3.4 sends a whole URL (`http://127.0.0.1:2379`, `unix:///run/etcd.sock`) with some requests. Go servers
//! accept it, but the h2 crate resets the stream. gRPC services do not use the authority, so its bytes may be changed;
//! docs/decisions/invalid-authority.md explains why this is safe.
//!
//! The filter stops when the first header block is valid or the connection does not use HTTP/2.

mod block;
mod frames;

use frames::FrameFilter;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, ReadBuf};

/// Bytes read at once while filtering.
const READ_BYTES: usize = 8 << 10;

/// Filtered data that was not read yet. Its size is limited by one read and one header block.
#[derive(Default)]
pub(super) struct AuthorityFilter {
    frames: FrameFilter,
    ready: Vec<u8>,
    /// Number of bytes in `ready` that were read.
    read: usize,
}

impl AuthorityFilter {
    /// Whether the filter is finished, so that the connection can be read directly.
    pub(super) fn is_over(&self) -> bool {
        self.frames.is_over() && self.ready.is_empty()
    }

    /// Reads filtered data from `inner`.
    pub(super) fn poll_read(
        &mut self,
        mut inner: Pin<&mut (impl AsyncRead + ?Sized)>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.ready.is_empty() {
            let mut bytes = [0; READ_BYTES];
            let mut read = ReadBuf::new(&mut bytes);
            ready!(inner.as_mut().poll_read(cx, &mut read))?;

            if read.filled().is_empty() {
                // End of the connection: the HTTP/2 server handles incomplete data.
                self.frames.end(&mut self.ready);
                if self.ready.is_empty() {
                    return Poll::Ready(Ok(()));
                }
            } else {
                self.frames.take(read.filled(), &mut self.ready);
            }
        }

        let unread = &self.ready[self.read..];
        let count = unread.len().min(buffer.remaining());
        buffer.put_slice(&unread[..count]);
        self.read += count;

        if self.read == self.ready.len() {
            self.read = 0;
            // Not `clear`, so that an idle connection keeps no buffer.
            self.ready = Vec::new();
        }
        Poll::Ready(Ok(()))
    }
}
