//! Options, requests and waits that the tests of members share.

use pintle_raftstore::log;
use pintle_raftstore::node::{Node, Options, ResourceLimits};
use pintle_raftstore::raft::RaftTimeouts;
use pintle_storage::Storage;
use pintle_storage_suite::{Running, Subject};
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Time limit for a step that only a very busy machine delays.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// Timeouts with which a leader stays on a busy machine. A longer election timeout would delay the first election, and
/// raise the minimum TTL above the four seconds of the suite's leases.
const STABLE: RaftTimeouts =
    RaftTimeouts { heartbeat: Duration::from_millis(500), election: Duration::from_millis(2500) };

/// Options of the member at `index` in a new cluster. Each member is named by its index.
pub(crate) fn options(directory: &Path, index: usize, peer_urls: &[String]) -> Options {
    let members = peer_urls.iter().enumerate().map(|(index, url)| (index.to_string(), vec![url.clone()]));
    // Small segments, because a start reads all of the last one.
    let log = log::Options { segment_bytes: 1 << 20, ..log::Options::default() };

    Options {
        directory: directory.to_owned(),
        name: index.to_string(),
        members: members.collect(),
        existing: false,
        token: "test".to_owned(),
        timeouts: STABLE,
        limits: pintle_storage::Limits::default(),
        resource_limits: ResourceLimits { reserve_bytes: 0, log, ..ResourceLimits::default() },
        // So a member that begins alone does not wait for 1.5 election timeouts.
        is_disposable: true,
        replaces_lost_member: true,
        is_restarted: false,
        since_epoch: || Duration::from_secs(1_000_000_000),
    }
}

/// Like [`options`], for a cluster of `size` members that are connected without a network.
pub(crate) fn in_process_options(directory: &Path, index: usize, size: usize) -> Options {
    // A sole voter can't lose an election, and short timeouts let it notice a stalled disk early.
    let timeouts = if size == 1 { RaftTimeouts::default() } else { STABLE };

    let peer_urls: Vec<String> = (0..size).map(|index| format!("http://member-{index}:2380")).collect();
    let resource_limits = ResourceLimits { reserve_bytes: 0, ..ResourceLimits::default() };
    Options { timeouts, resource_limits, ..options(directory, index, &peer_urls) }
}

pub(crate) fn put(key: &str, value: impl Into<Vec<u8>>) -> PutRequest {
    PutRequest { key: key.to_owned().into(), value: value.into().into(), ..PutRequest::default() }
}

pub(crate) fn get(key: &str) -> RangeRequest {
    RangeRequest { key: key.to_owned().into(), ..RangeRequest::default() }
}

pub(crate) fn get_all() -> RangeRequest {
    RangeRequest { range_end: "\0".into(), ..get("\0") }
}

pub(crate) fn delete(key: &str) -> DeleteRangeRequest {
    DeleteRangeRequest { key: key.to_owned().into(), ..DeleteRangeRequest::default() }
}

pub(crate) fn operation(request: Request) -> RequestOp {
    RequestOp { request: Some(request) }
}

/// Transaction without compares.
pub(crate) fn txn(requests: impl IntoIterator<Item = Request>) -> TxnRequest {
    TxnRequest { success: requests.into_iter().map(operation).collect(), ..TxnRequest::default() }
}

/// Number of keys that a range returns.
pub(crate) async fn count_keys(node: &Node, request: RangeRequest) -> usize {
    node.range(&request).await.unwrap().kvs.len()
}

/// Waits until a member votes. One that has missed the first election does so only after a read through the leader.
pub(crate) async fn wait_until_voting(node: &Node) {
    tokio::time::timeout(TIMEOUT, node.wait_until_bootstrapped()).await.expect("the member votes");
}

/// Writes a snapshot of the applied state, and waits until consensus knows it.
pub(crate) async fn snapshot(node: &Node) {
    let applied = node.progress().applied;
    node.snapshot_now().await.unwrap();
    eventually!(node.progress().snapshot >= applied).await;
}

/// Storage for the suite. `guard` is what it needs to run, such as its members or its directory.
pub(crate) fn suite_subject(
    storage: Arc<dyn Storage>,
    guard: impl Send + Sync + 'static,
) -> Arc<dyn Subject> {
    Arc::new(SuiteSubject { storage, _guard: Box::new(guard) })
}

struct SuiteSubject {
    storage: Arc<dyn Storage>,
    _guard: Box<dyn Send + Sync>,
}

impl Subject for SuiteSubject {
    fn storage(&self) -> Arc<dyn Storage> {
        Arc::clone(&self.storage)
    }

    fn advance(&self, time: Duration) -> Running<'_> {
        Box::pin(tokio::time::sleep(time))
    }

    fn uses_short_form(&self) -> bool {
        !pintle_skip::is_long_run()
    }
}
