//! Lease calls, except for keep-alives.

use std::time::Duration;

use pintle_wire::etcdserverpb as wire;

use super::call::{CallOptions, call};
use super::call_error::Effect;
use super::client::Etcd;
use super::connection::Session;
use super::messages::{MalformedResponse, header_revision, lease, wire_number};
use crate::{Error, Lease, LeaseId, LeaseTimeToLive, Result, Revision};

impl Etcd {
    pub(super) async fn grant(&self, ttl: Duration, id: Option<LeaseId>) -> Result<Lease> {
        if ttl > Lease::MAX_TTL {
            return Err(Error::LeaseTtlTooLarge);
        }

        let request = wire::LeaseGrantRequest { ttl: whole_seconds(ttl), id: id.map_or(0, LeaseId::get) };
        let send = |session: &Session, request| {
            let mut lease = session.lease.clone();
            async move { lease.lease_grant(request).await }
        };

        let response = call(&self.pool, CallOptions::write(self.options.call_timeout), request, send).await?;
        lease(response.id, response.ttl).ok_or_else(|| Effect::Write.malformed(MalformedResponse::LEASE))
    }

    pub(super) async fn revoke(&self, id: LeaseId) -> Result<Revision> {
        let request = wire::LeaseRevokeRequest { id: id.get() };
        let send = |session: &Session, request| {
            let mut lease = session.lease.clone();
            async move { lease.lease_revoke(request).await }
        };

        let response = call(&self.pool, CallOptions::write(self.options.call_timeout), request, send).await?;
        header_revision(response.header.as_ref()).map_err(|malformed| Effect::Write.malformed(malformed))
    }

    pub(super) async fn time_to_live(&self, id: LeaseId, keys: bool) -> Result<LeaseTimeToLive> {
        let request = wire::LeaseTimeToLiveRequest { id: id.get(), keys };
        let send = |session: &Session, request| {
            let mut lease = session.lease.clone();
            async move { lease.lease_time_to_live(request).await }
        };

        let response = call(&self.pool, CallOptions::read(self.options.call_timeout), request, send).await?;
        // For an unknown lease etcd returns a TTL of -1 instead of an error.
        let remaining = u64::try_from(response.ttl).map_err(|_| Error::LeaseNotFound)?;
        let granted = u64::try_from(response.granted_ttl).map_err(|_| Error::LeaseNotFound)?;

        Ok(LeaseTimeToLive {
            id,
            granted: Duration::from_secs(granted),
            remaining: Duration::from_secs(remaining),
            keys: response.keys,
        })
    }
}

/// Rounds up to at least 1 s, as etcd rejects 0.
fn whole_seconds(ttl: Duration) -> i64 {
    let seconds = ttl.as_secs().saturating_add(u64::from(ttl.subsec_nanos() > 0)).max(1);
    wire_number(seconds)
}
