//! Reads of a whole range in parts, for the initial load of an API server.

use super::check::check_key;
use super::{Node, NodeError, Result};
use crate::key_index::Span;
use crate::store::{ReadError, Scan};
use futures_util::stream::{self, BoxStream, StreamExt};
use pintle_wire::pintle::scan::{ScanRequest, ScanResponse};

impl Node {
    /// Reads a whole range at one revision (0: the current one), in parts and in no particular order.
    ///
    /// # Errors
    /// [`NodeError`], immediately or as the last item of the stream.
    pub async fn scan(&self, request: ScanRequest) -> Result<BoxStream<'static, Result<ScanResponse>>> {
        check_key(&request.key)?;
        self.linearize().await?;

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
        Ok(parts.boxed())
    }

    /// Converts the error of a read from the store.
    pub(super) fn read_error(&self, error: ReadError) -> NodeError {
        NodeError::from_store_read(error, self.inner.store.compacted())
    }
}
