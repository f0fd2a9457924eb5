//! Range requests. A response that exceeds the message limit is read in pages at one revision, and returned as a result.

use futures_util::FutureExt;
use pintle_wire::etcdserverpb as wire;

use super::call::{CallOptions, call};
use super::call_error::{CallError, Effect, compacted_above};
use super::client::Etcd;
use super::connection::Session;
use super::kv::SMALL_BYTES;
use super::messages::{range_request, range_response};
use crate::key::successor;
use crate::{Consistency, Error, KeyRange, KeyValue, RangeRequest, RangeResponse, Reason, Result};

/// Number of keys in the first page.
const FIRST_PAGE: u64 = 4096;

impl Etcd {
    pub(super) async fn read(&self, request: RangeRequest) -> Result<RangeResponse> {
        request.check()?;
        match self.read_once(&request).await {
            Err(failed) if failed.response_too_large => self.read_in_pages(request).await,
            response => response.map_err(Error::from),
        }
    }

    async fn read_once(&self, request: &RangeRequest) -> std::result::Result<RangeResponse, CallError> {
        let options = CallOptions {
            effect: Effect::Read,
            require_leader: request.consistency == Consistency::Linearizable,
            timeout: match request.range {
                KeyRange::Key(_) => self.options.call_timeout,
                KeyRange::Between { .. } | KeyRange::From(_) => self.options.range_timeout,
            },
        };
        // Every call on the stream requires a leader.
        let is_small = options.require_leader
            && matches!(&request.range, KeyRange::Key(key) if key.len() <= SMALL_BYTES);
        let send = |session: &Session, request: tonic::Request<wire::RangeRequest>| {
            if is_small && let Some(slot) = session.calls.reserve() {
                return slot.range(request.into_inner()).left_future();
            }
            let mut kv = session.kv.clone();
            async move { kv.range(request).await }.boxed().right_future()
        };
        let asked = request.revision.unwrap_or_default();

        let seen = self.pool.continuity.revision();
        let response = call(&self.pool, options, range_request(request.clone()), send).await;
        let response =
            response.map_err(|failed| CallError { error: compacted_above(failed.error, asked), ..failed })?;

        if request.consistency == Consistency::Linearizable && request.revision.is_none() {
            self.pool
                .continuity
                .observe_response(response.header.as_ref(), seen)
                .map_err(Error::NotApplied)?;
        }
        range_response(response).map_err(|malformed| Effect::Read.malformed(malformed).into())
    }

    async fn read_in_pages(&self, request: RangeRequest) -> Result<RangeResponse> {
        let mut page = FIRST_PAGE;
        let mut rest = request.clone();
        let mut result: Option<RangeResponse> = None;
        let mut bytes = 0;
        loop {
            let read = result.as_ref().map_or(0, |result| result.kvs.len() as u64);
            let wanted = if request.limit == 0 { u64::MAX } else { request.limit - read };
            rest.limit = page.min(wanted);
            let part = match self.read_once(&rest).await {
                Ok(part) => part,
                Err(failed) if failed.response_too_large && rest.limit > 1 => {
                    page = rest.limit / 4 + 1;
                    continue;
                }
                Err(failed) if failed.response_too_large => return Err(Error::TooLarge),
                Err(failed) => return Err(paged_read_error(failed.error, &request)),
            };
            bytes += part.kvs.iter().map(kv_bytes).sum::<usize>();
            if bytes > self.options.range_bytes {
                return Err(Error::TooLarge);
            }
            let complete = !part.more || part.kvs.len() as u64 >= wanted;
            let last = part.kvs.last().map(|kv| kv.key.clone());
            // Read all pages at the revision of the first one. It may be compacted meanwhile.
            rest.revision = rest.revision.or(Some(part.revision));
            let joined_pages = match result.take() {
                None => part,
                Some(joined_pages) => join(joined_pages, part),
            };
            match last {
                Some(last) if !complete => rest.range = after(&last, &request.range),
                _ => return Ok(joined_pages),
            }
            result = Some(joined_pages);
        }
    }
}

/// Converts a compaction error of a read without a revision, as the caller did not choose the revision of the pages.
fn paged_read_error(error: Error, request: &RangeRequest) -> Error {
    match error {
        Error::Compacted { .. } if request.revision.is_none() => {
            Error::NotApplied(Reason::Unavailable("the revision was compacted during a paged read".into()))
        }
        error => error,
    }
}

fn join(mut joined_pages: RangeResponse, part: RangeResponse) -> RangeResponse {
    joined_pages.kvs.extend(part.kvs);
    RangeResponse { revision: part.revision, more: part.more, ..joined_pages }
}

fn after(last: &[u8], range: &KeyRange) -> KeyRange {
    match range {
        KeyRange::Between { end, .. } => KeyRange::between(successor(last), end.clone()),
        KeyRange::Key(_) | KeyRange::From(_) => KeyRange::starting_at(successor(last)),
    }
}

fn kv_bytes(kv: &KeyValue) -> usize {
    kv.key.len() + kv.bytes().map_or(0, |value| value.len())
}
