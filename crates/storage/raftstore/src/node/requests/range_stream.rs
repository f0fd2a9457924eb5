//! Ranges in chunks, in key order and at one revision. A chunk is read when the client has taken the one before.
//! In between, a stream holds no lock, pin or permit, so a slow client delays nobody, and a compaction may end it.
//!
//! A scan reads a whole range in parts, for the initial load of an API server.

use crate::key_index::Span;
use crate::node::requests::check::{check_key, check_range_stream_request};
use crate::node::requests::spans;
use crate::node::{Node, NodeError, Result};
use crate::store::{ReadError, Scan, Store};
use futures_util::stream::{self, BoxStream, StreamExt};
use pintle_wire::etcdserverpb::{RangeRequest, RangeResponse, ResponseHeader};
use pintle_wire::pintle::scan::{ScanRequest, ScanResponse};
use tracing::Instrument;

impl Node {
    /// Reads the result of [`range`](Node::range) in chunks. Only the last has the header, `more` and `count`, and
    /// only the last may be empty.
    ///
    /// Upstream: etcdserver.EtcdServer.RangeStream, etcdserver.EtcdServer.rangeStream
    ///
    /// # Errors
    /// [`NodeError`], immediately or as the last item of the stream.
    pub async fn range_stream(
        &self,
        request: RangeRequest,
    ) -> Result<BoxStream<'static, Result<RangeResponse>>> {
        check_range_stream_request(&request)?;

        let span = spans::range_stream(&request);
        let first = self.read_range(&request, Store::range_chunk).instrument(span).await?;
        let (first, cursor) = Cursor::new(self.clone(), request, first.header).advance(first);

        let rest = stream::try_unfold(cursor, |cursor| async move {
            match cursor {
                Some(cursor) => cursor.read_next().await.map(Some),
                None => Ok(None),
            }
        });
        Ok(stream::iter([Ok(first)]).chain(rest).boxed())
    }
}

/// Position of a stream between two chunks.
struct Cursor {
    node: Node,
    /// Request for the keys that are not sent yet, at the revision of the stream.
    rest: RangeRequest,
    /// Header of the first read, which the last chunk gets.
    header: Option<ResponseHeader>,
    /// Number of keys that are counted so far.
    count: i64,
}

impl Cursor {
    fn new(node: Node, mut request: RangeRequest, header: Option<ResponseHeader>) -> Cursor {
        if request.revision <= 0 {
            request.revision = header.map_or(0, |header| header.revision);
        }
        Cursor { node, rest: request, header, count: 0 }
    }

    async fn read_next(self) -> Result<(RangeResponse, Option<Cursor>)> {
        let rest = self.rest.clone();
        // Not as a large read: its permit would stay taken while the stream waits for the client.
        let read = self.node.run_blocking(move |store| store.range_chunk(&rest)).await?;
        self.node.check_read(&self.rest.key, &self.rest.range_end, self.rest.revision)?;
        let chunk = read.map_err(|error| self.node.read_error(error))?;
        Ok(self.advance(chunk))
    }

    /// Returns the chunk as the client gets it, and the position after it unless it is the last.
    fn advance(mut self, chunk: RangeResponse) -> (RangeResponse, Option<Cursor>) {
        let RangeResponse { kvs, more, count, .. } = chunk;
        self.count += count;

        let mut is_last = !more;
        if self.rest.limit > 0 {
            self.rest.limit -= kvs.len() as i64;
            is_last |= self.rest.limit == 0;
        }

        match kvs.last() {
            Some(last) if !is_last => {
                self.rest.key = [&last.key[..], b"\0"].concat().into();
                (RangeResponse { kvs, ..RangeResponse::default() }, Some(self))
            }
            _ => (RangeResponse { header: self.header, kvs, more, count: self.count }, None),
        }
    }
}

impl Node {
    /// Reads a whole range at one revision (0: the current one), in parts and in no particular order.
    ///
    /// # Errors
    /// [`NodeError`], immediately or as the last item of the stream.
    pub async fn scan(&self, request: ScanRequest) -> Result<BoxStream<'static, Result<ScanResponse>>> {
        check_key(&request.key)?;
        let turn = self.take_scan_turn().await?;
        self.linearize().await?;
        self.check_read(&request.key, &request.range_end, request.revision)?;

        let requested = u64::try_from(request.revision).unwrap_or_default();
        let revision = if requested == 0 { self.revision() } else { requested };
        let span = Span::of(&request.key, &request.range_end);
        let scan = self.run_blocking(move |store| Scan::new(store, &span, revision)).await?;
        let scan = scan.map_err(|error| self.read_error(error))?;

        // Each part is read at the same revision, so writes in between do not show in the result.
        let parts = stream::unfold(Some((self.clone(), scan)), |state| async move {
            let (node, mut scan) = state?;
            let read = node.run_blocking(move |_| scan.read_part().map(|part| (part, scan))).await;
            match read.and_then(|read| read.map_err(|error| node.read_error(error))) {
                Ok((part, scan)) => Some((Ok(ScanResponse { kvs: part? }), Some((node, scan)))),
                Err(error) => Some((Err(error), None)),
            }
        });

        let node = self.clone();
        let checked = parts.map(move |part| {
            let _until_the_stream_ends = &turn;
            node.check_read(&request.key, &request.range_end, request.revision).and(part)
        });
        Ok(checked.boxed())
    }

    /// Converts the error of a read from the store.
    fn read_error(&self, error: ReadError) -> NodeError {
        NodeError::from_store_read(error, self.inner.store.compacted())
    }
}
