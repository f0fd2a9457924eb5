//! Range requests. A response that exceeds the message limit is read in pages at one revision, and returned as a result.

use futures_util::FutureExt;
use pintle_wire::etcdserverpb as wire;

use super::call::{CallOptions, call};
use super::call_error::{CallError, Effect, compacted_above};
use super::client::Etcd;
use super::connection::{Purpose, Session};
use super::kv::SMALL_BYTES;
use super::messages::{range_request, range_response};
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
            purpose: Purpose::Call,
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

        let requested = request.revision.unwrap_or_default();

        // Read before the call: concurrent responses may raise it above the revision of this one.
        let seen = self.pool.continuity.revision();
        let response = call(&self.pool, options, range_request(request.clone()), send).await;
        let response = response
            .map_err(|failed| CallError { error: compacted_above(failed.error, requested), ..failed })?;

        if request.consistency == Consistency::Linearizable && request.revision.is_none() {
            self.pool
                .continuity
                .observe_response(response.header.as_ref(), seen)
                .map_err(Error::NotApplied)?;
        }

        range_response(response).map_err(|malformed| Effect::Read.malformed(malformed).into())
    }

    async fn read_in_pages(&self, request: RangeRequest) -> Result<RangeResponse> {
        let mut page_size = FIRST_PAGE;
        let mut next_request = request.clone();
        let mut result: Option<RangeResponse> = None;
        let mut bytes = 0;

        loop {
            let keys_read = result.as_ref().map_or(0, |result| result.kvs.len() as u64);
            let keys_left = if request.limit == 0 { u64::MAX } else { request.limit - keys_read };
            next_request.limit = page_size.min(keys_left);
            let page = match self.read_once(&next_request).await {
                Ok(page) => page,
                Err(failed) if failed.response_too_large && next_request.limit > 1 => {
                    page_size = next_request.limit / 4 + 1;
                    continue;
                }
                Err(failed) if failed.response_too_large => return Err(Error::TooLarge),
                Err(failed) => return Err(paged_read_error(failed.error, &request)),
            };

            bytes += page.kvs.iter().map(kv_bytes).sum::<usize>();
            if bytes > self.options.range_bytes {
                return Err(Error::TooLarge);
            }

            let is_at_limit = page.kvs.len() as u64 >= keys_left;
            let rest = page.rest_of(&request.range);
            // Read all pages at the revision of the first one. It may be compacted meanwhile.
            next_request.revision = next_request.revision.or(Some(page.revision));
            let joined = match result.take() {
                None => page,
                Some(joined) => join(joined, page),
            };

            match rest {
                Some(rest) if !is_at_limit => next_request.range = rest,
                _ => return Ok(joined),
            }
            result = Some(joined);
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

fn join(mut joined: RangeResponse, page: RangeResponse) -> RangeResponse {
    joined.kvs.extend(page.kvs);
    RangeResponse { revision: page.revision, more: page.more, ..joined }
}

fn kv_bytes(kv: &KeyValue) -> usize {
    kv.key.len() + kv.bytes().map_or(0, |value| value.len())
}
