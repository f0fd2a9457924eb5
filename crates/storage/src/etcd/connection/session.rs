//! Sessions: an open connection to a member, with a client for each gRPC service.

use std::sync::Arc;

use http::Uri;
use pintle_wire::etcdserverpb::kv_client::KvClient;
use pintle_wire::etcdserverpb::lease_client::LeaseClient;
use pintle_wire::etcdserverpb::maintenance_client::MaintenanceClient;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use pintle_wire::pintle::scan::scan_client::ScanClient;
use tokio::sync::watch;

use super::call_stream::CallStream;
use super::leader::LeaderChecks;
use crate::dial::Transport;
use crate::etcd::options::Options;

/// Options of sessions and connections.
#[derive(Clone, Copy, Debug)]
pub(in crate::etcd) struct SessionOptions {
    pub(super) connect_timeout: std::time::Duration,
    pub(super) lag_timeout: std::time::Duration,
    pub(super) response_bytes: usize,
}

impl SessionOptions {
    pub(super) fn of(options: &Options) -> SessionOptions {
        SessionOptions {
            connect_timeout: options.connect_timeout,
            lag_timeout: options.lag_timeout,
            response_bytes: options.response_bytes,
        }
    }
}

/// Open connection to a member. Its clients are cheap to clone.
pub(in crate::etcd) struct Session {
    /// Index of the member.
    pub(super) member: usize,
    /// Member ID. `None` unless it is one of our own members, and no proxy may pass calls to another one.
    pub(super) id: Option<u64>,
    pub(in crate::etcd) kv: KvClient<Transport>,
    pub(in crate::etcd) lease: LeaseClient<Transport>,
    pub(in crate::etcd) watch: WatchClient<Transport>,
    pub(in crate::etcd) maintenance: MaintenanceClient<Transport>,
    pub(in crate::etcd) scan: ScanClient<Transport>,
    pub(in crate::etcd) calls: Arc<CallStream>,
    /// Whether the member's progress notifications are reliable.
    pub(in crate::etcd) progress: bool,
    pub(super) lag: LagStatus,
    pub(super) leader_checks: LeaderChecks,
}

impl Session {
    pub(super) fn new(
        member: usize,
        id: Option<u64>,
        transport: &Transport,
        origin: &Uri,
        session_options: SessionOptions,
        progress: bool,
    ) -> Arc<Session> {
        let size_max = session_options.response_bytes;
        Arc::new(Session {
            member,
            id,
            kv: KvClient::with_origin(transport.clone(), origin.clone()).max_decoding_message_size(size_max),
            lease: LeaseClient::with_origin(transport.clone(), origin.clone())
                .max_decoding_message_size(size_max),
            watch: WatchClient::with_origin(transport.clone(), origin.clone())
                .max_decoding_message_size(size_max),
            maintenance: MaintenanceClient::with_origin(transport.clone(), origin.clone()),
            scan: ScanClient::with_origin(transport.clone(), origin.clone())
                .max_decoding_message_size(size_max),
            calls: Arc::default(),
            progress,
            lag: LagStatus::none(),
            leader_checks: LeaderChecks::default(),
        })
    }

    /// Waits until the member lags behind the others.
    pub(in crate::etcd) async fn lagging(&self) {
        self.lag.wait_until_lagging().await;
    }

    /// Index of the member, for [`TriedMembers`](super::TriedMembers).
    pub(in crate::etcd) fn member(&self) -> usize {
        self.member
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.calls.close();
    }
}

/// Whether a member lags behind the others.
#[derive(Debug)]
pub(super) struct LagStatus(watch::Sender<bool>);

impl LagStatus {
    pub(super) fn none() -> LagStatus {
        LagStatus(watch::Sender::new(false))
    }

    pub(super) fn is_lagging(&self) -> bool {
        *self.0.borrow()
    }

    /// Sets the status. Returns whether it changed.
    pub(super) fn set(&self, is_lagging: bool) -> bool {
        self.0.send_if_modified(|was_lagging| std::mem::replace(was_lagging, is_lagging) != is_lagging)
    }

    /// Waits until the member begins to lag. One that lags already was chosen because no other was better.
    pub(super) async fn wait_until_lagging(&self) {
        let mut status = self.0.subscribe();
        while status.changed().await.is_ok() {
            if *status.borrow() {
                return;
            }
        }
    }
}
