//! History for a command that reads an archive itself. The holder of the archive's key can read everything, so there
//! is no authorization.

use crate::request::{Host, report};
use crate::source::{Source, archive_failure};
use crate::stored::Decoder;
use crate::viewer::Action;
use futures_util::future::BoxFuture;
use pintle_archive::{Archive, Damage, Reader, Span, Timestamp};
use pintle_context::Query;
use pintle_meta::{Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_storage::ClusterIndex;
use std::sync::Arc;

/// The history in an archive, as it was when it was last [refreshed](Self::refresh).
#[expect(missing_debug_implementations, reason = "it has the keys of encryption at rest")]
pub struct ArchivedHistory {
    archive: Archive,
    reader: Arc<Reader>,
    decoder: Decoder,
}

impl ArchivedHistory {
    /// Reads the newest manifest.
    ///
    /// # Errors
    /// If the archive can't be read.
    pub async fn open(archive: Archive, decoder: Decoder) -> pintle_archive::Result<ArchivedHistory> {
        let reader = Arc::new(archive.reader().await?);
        Ok(ArchivedHistory { archive, reader, decoder })
    }

    /// Reads the newest manifest again.
    ///
    /// # Errors
    /// If the archive can't be read.
    pub async fn refresh(&mut self) -> Result<(), Status> {
        self.reader = Arc::new(self.archive.quick_reader().await.map_err(archive_failure)?);
        Ok(())
    }

    /// Set if the newest segments are damaged or missing.
    pub fn damaged_end(&self) -> Option<&Damage> {
        self.reader.damaged_end()
    }

    /// The last archived revision.
    pub fn last_revision(&self) -> u64 {
        self.reader.spans().last().map_or(0, |span| span.last.revision)
    }

    /// The time up to which the archive has all changes.
    pub fn end(&self) -> Timestamp {
        self.reader.spans().last().map_or(Timestamp(0), Span::end)
    }

    /// The document that `/debug/history` would return for this query.
    ///
    /// # Errors
    /// Those that an API server would return.
    pub async fn report(&self, query: &str) -> Result<Vec<u8>, Status> {
        report(self, self.decoder.objects(), &Query::parse(query)).await
    }
}

impl Host for ArchivedHistory {
    fn cluster_of(&self, _prefix: &str, _is_served: bool) -> ClusterIndex {
        ClusterIndex::MAIN
    }

    fn open(&self, _: ClusterIndex) -> BoxFuture<'_, Result<Source<'_>, Status>> {
        Box::pin(
            async move { Ok(Source::of_archive(&self.decoder.storage_prefix, Arc::clone(&self.reader))) },
        )
    }

    fn first_allowed<'a>(
        &'a self,
        _: Action<'a>,
        _: ClusterIndex,
    ) -> BoxFuture<'a, Result<Option<u64>, Status>> {
        Box::pin(async move { Ok(Some(0)) })
    }

    fn reserve(&self, _bytes: usize) -> Result<(), Status> {
        Ok(())
    }

    fn in_served_version<'a>(
        &'a self,
        _: &'a ResourceEndpoint,
        object: Value,
    ) -> BoxFuture<'a, Result<Value, Status>> {
        Box::pin(async move { Ok(object) })
    }
}
