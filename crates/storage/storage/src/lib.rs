//! Storage interface of the API server, in etcd's terms: ordered keys, opaque values, one revision counter, watches and
//! leases. It contains the [`Storage`] trait, an in-memory implementation ([`memory::Memory`]), and a client of etcd's API
//! ([`etcd::Etcd`]).
//!
//! The crate does not know what a value means: no schemas, resources or HTTP status codes. It never repeats a request
//! that may have been applied, and does not authorize callers.

pub mod dial;
pub mod etcd;
pub mod key;
pub mod memory;

mod batcher;
mod clusters;
mod error;
mod lease;
mod limits;
mod range;
mod revision;
mod status;
mod storage;
mod txn;
mod value;
mod watch;

pub use batcher::{ActiveWriter, Batcher, Urgency, with_urgency};
pub use clusters::{
    ClusterIndex, ClusterRevision, StorageClusters, Switchable, is_custom_prefix, override_covers,
};
pub use error::{Error, Reason, Result};
pub use key::KeyRange;
pub use lease::{Lease, LeaseId, LeaseTimeToLive};
pub use limits::Limits;
pub use pintle_calls::trace;
pub use range::{Consistency, FIRST_PAGE_KEYS, RangeRequest, RangeResponse, Select, read_pages};
pub use revision::Revision;
pub use status::{AuthReport, MemberStatus, Status};
pub use storage::{ScanStream, Storage, StorageFuture, WatchStream};
pub use txn::{Compare, Op, OpResponse, Relation, Target, Txn, TxnResponse};
pub use value::{KeyValue, Payload};
pub use watch::{Event, WatchRequest, WatchUpdate};
