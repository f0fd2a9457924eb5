//! Scans. Our own members implement them, etcd does not.

use futures_util::{StreamExt, stream};
use pintle_wire::pintle::scan::ScanResponse;
use tokio::time::timeout;
use tonic::{Response, Status, Streaming};

use super::call::{CallOptions, call};
use super::call_error::{Effect, compacted_above};
use super::client::Etcd;
use super::connection::Session;
use super::messages::{scan_request, scan_response};
use crate::{KeyRange, Reason, Result, Revision, ScanStream};

impl Etcd {
    pub(super) async fn scan_range(&self, range: KeyRange, revision: Revision) -> Result<Option<ScanStream>> {
        let request = scan_request(&range, revision);
        let send = |session: &Session, request| {
            let mut scan = session.scan.clone();
            async move {
                // With TLS, etcd sends the headers of a successful call, and "unknown service" in the
                // trailers.
                let mut parts = scan.scan(request).await?.into_inner();
                let first = parts.message().await?;
                Ok::<_, Status>(Response::new(first.map(|first| (first, parts))))
            }
        };

        match call(&self.pool, CallOptions::read(self.options.range_timeout), request, send).await {
            Ok(Some((first, rest))) => {
                let first = stream::iter([Ok(scan_response(first))]);
                Ok(Some(Box::pin(first.chain(self.parts(rest, revision)))))
            }
            Ok(None) => Ok(Some(Box::pin(stream::empty()))),
            Err(failed) if failed.unimplemented => Ok(None),
            Err(failed) => Err(compacted_above(failed.error, revision)),
        }
    }

    fn parts(&self, parts: Streaming<ScanResponse>, revision: Revision) -> ScanStream {
        let range_timeout = self.options.range_timeout;
        // The state is `None` after an error, which ends the stream.
        Box::pin(stream::unfold(Some(parts), move |parts| async move {
            let mut parts = parts?;
            match timeout(range_timeout, parts.message()).await {
                Ok(Ok(None)) => None,
                Ok(Ok(Some(part))) => Some((Ok(scan_response(part)), Some(parts))),
                Ok(Err(status)) => {
                    let error = compacted_above(Effect::Read.call_error(&status).error, revision);
                    Some((Err(error), None))
                }
                Err(_) => Some((Err(Effect::Read.uncertain(Reason::TimedOut)), None)),
            }
        }))
    }
}
