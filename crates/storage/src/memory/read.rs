//! Range requests. The lock is held while a range is read.

use super::state::State;
use crate::{Error, RangeRequest, RangeResponse, Result, Revision, Select};

impl State {
    /// Serves a validated range request.
    pub(super) fn range(&self, request: &RangeRequest) -> Result<RangeResponse> {
        self.check_readable(request.revision)?;
        Ok(self.collect(request, self.revision))
    }

    /// Checks that `revision` can be read.
    pub(super) fn check_readable(&self, revision: Option<Revision>) -> Result<()> {
        match revision {
            Some(revision) if revision > self.revision => Err(Error::FutureRevision),
            Some(revision) if revision < self.compacted => Err(Error::Compacted { revision: self.compacted }),
            _ => Ok(()),
        }
    }

    /// Reads a range at a readable revision. `now` is the revision of the response.
    pub(super) fn collect(&self, request: &RangeRequest, now: Revision) -> RangeResponse {
        let mut versions = self.index.range(&request.range, request.revision);
        if request.select == Select::Count {
            return RangeResponse {
                revision: now,
                kvs: Vec::new(),
                more: false,
                count: versions.count() as u64,
            };
        }

        let limit = match request.limit {
            0 => usize::MAX,
            limit => usize::try_from(limit).unwrap_or(usize::MAX),
        };
        let kvs: Vec<_> =
            versions.by_ref().take(limit).filter_map(|version| version.key_value(request.select)).collect();

        let remaining = versions.count();
        RangeResponse { revision: now, more: remaining > 0, count: (kvs.len() + remaining) as u64, kvs }
    }
}
