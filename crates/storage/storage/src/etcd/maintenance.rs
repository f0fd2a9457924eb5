//! The status of members, and the files of their history.

use pintle_wire::pintle::history;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use pintle_wire::etcdserverpb as wire;
use tokio::time::timeout;

use super::call::{CallOptions, call};
use super::call_error::Effect;
use super::client::Etcd;
use super::connection::Session;
use super::messages;
use crate::{MemberStatus, Result, Status};

/// Time that each member has for its status, so that one that hangs does not hide the others.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(1);

impl Etcd {
    /// Requests the status of all members at once.
    pub(super) async fn fetch_members(&self) -> Vec<MemberStatus> {
        let member_status = |(address, session): (String, Option<Arc<Session>>)| async move {
            let status = async {
                let mut maintenance = session.ok_or("not connected")?.maintenance.clone();
                let response = timeout(MEMBER_TIMEOUT, maintenance.status(wire::StatusRequest {}))
                    .await
                    .map_err(|_elapsed| "no response")?;
                let response = response.map_err(|status| status.message().to_owned())?.into_inner();
                messages::status(response).map_err(|malformed| Effect::Read.malformed(malformed).to_string())
            };
            MemberStatus { address, status: status.await }
        };
        join_all(self.pool.sessions().into_iter().map(member_status)).await
    }

    pub(super) async fn fetch_history(&self, request: history::ReadRequest) -> Result<history::ReadResponse> {
        let send = |session: &Session, request| {
            let mut client = session.history.clone();
            async move { client.read(request).await }
        };
        match call(&self.pool, CallOptions::read(self.options.call_timeout), request, send).await {
            // etcd and earlier releases keep no history.
            Err(failed) if failed.unimplemented => Ok(history::ReadResponse::default()),
            other => Ok(other?),
        }
    }

    pub(super) async fn fetch_status(&self) -> Result<Status> {
        let options = CallOptions { require_leader: false, ..CallOptions::read(self.options.call_timeout) };
        let send = |session: &Session, request| {
            let mut maintenance = session.maintenance.clone();
            async move { maintenance.status(request).await }
        };
        let response = call(&self.pool, options, wire::StatusRequest {}, send).await?;
        messages::status(response).map_err(|malformed| Effect::Read.malformed(malformed))
    }
}
