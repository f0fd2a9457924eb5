//! The unit of fairness within a flow.

use crate::priority::Request;
use foldhash::fast::FixedState;
use std::hash::BuildHasher;

/// A verb on a resource, such as `patch deployments/status`. The operations of a flow take turns on the request threads. So
/// a controller can renew its Lease while its own expensive writes wait.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Operation(pub(crate) u64);

impl Operation {
    /// A client that makes two hashes collide only delays its own flow.
    pub(crate) fn of(request: &Request<'_>) -> Operation {
        let names = (request.verb, request.group, request.resource, request.subresource);
        Operation(FixedState::default().hash_one(names))
    }
}
