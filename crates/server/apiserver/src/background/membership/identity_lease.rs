//! Identity lease: the Lease `kube-system/ID` shows that this API server runs, and on which host.
//!
//! Upstream: lease.controller, apiserver.labelAPIServerHeartbeatFunc

use super::{Renewals, peer_endpoint, ready, stopping, with_timeout};
use pintle_handlers::{Server, loopback};
use pintle_meta::{Status, Value, names};
use pintle_sources::micro_time;
use std::sync::Arc;
use tokio::time::sleep_until;

pub(super) const NAMESPACE: &str = "kube-system";
pub(super) const IDENTITY_LABEL: &str = "apiserver.kubernetes.io/identity";
/// Value of [`IDENTITY_LABEL`] for API servers.
pub(super) const IDENTITY: &str = "kube-apiserver";
const HOSTNAME_LABEL: &str = "kubernetes.io/hostname";
const PEER_ADDRESS_ANNOTATION: &str = "kubernetes.io/peer-advertise-address";
/// Upstream: apiserver.IdentityLeaseDurationSeconds
const DURATION_SECONDS: i64 = 3600;
/// Attempts if another client writes the Lease at the same time.
const ATTEMPTS: usize = 5;

/// Lease of this server.
struct IdentityLease<'a> {
    server: &'a Arc<Server>,
    id: String,
    /// The ID and a random UUID: another one after each start.
    holder: String,
    /// Whether this server has created its Lease. Servers with the same host name share a Lease; the one that
    /// started last is the holder.
    is_claimed: bool,
}

/// Renews the Lease until a shutdown begins, and then deletes it.
pub(super) async fn run(server: Arc<Server>) {
    let server = &server;
    if !ready(server).await {
        return;
    }

    let id = server.config.membership.server_id();
    let holder = format!("{id}_{}", server.sources.uuid());
    let mut lease = IdentityLease { server, id, holder, is_claimed: false };
    let mut renewals = Renewals::new("identity_lease", "the identity lease");

    loop {
        let next = renewals.run(lease.renew()).await;
        tokio::select! {
            () = stopping(server) => break,
            () = sleep_until(next) => {}
        }
    }

    if let Err(status) = with_timeout(lease.remove()).await {
        tracing::warn!(%status, "identity lease not deleted; it expires after an hour");
    }
}

impl IdentityLease<'_> {
    async fn renew(&mut self) -> Result<(), Status> {
        let mut attempt = 1;
        while let Err(status) = self.try_renew().await {
            if status.code != 409 || attempt == ATTEMPTS {
                return Err(status);
            }
            attempt += 1;
        }

        self.is_claimed = true;
        Ok(())
    }

    async fn try_renew(&self) -> Result<(), Status> {
        let Some(endpoint) = self.server.served().preferred("coordination.k8s.io", "leases") else {
            return Ok(());
        };

        let found = loopback::get_stored(self.server, &endpoint, &self.named()).await?;
        if let Some(found) = found {
            if self.is_claimed {
                loopback::update(self.server, &endpoint, self.renewed(found)).await?;
                return Ok(());
            }
            // The time of creation is that of the start.
            loopback::delete(self.server, &endpoint, &found).await?;
        }

        loopback::create(self.server, &endpoint, self.renewed(self.named())).await?;
        Ok(())
    }

    /// The Lease with the current time and the labels of this server.
    fn renewed(&self, mut lease: Value) -> Value {
        let membership = &self.server.config.membership;
        let lease_is_new = lease.get("spec").is_none();
        let mut set = |path: &[&str], value: Value| {
            if let Some(slot) = lease.entry_at(path) {
                *slot = value;
            }
        };

        set(&["metadata", "labels", IDENTITY_LABEL], IDENTITY.into());
        // A host name may be too long for a label.
        if names::label_value(&membership.hostname).is_empty() {
            set(&["metadata", "labels", HOSTNAME_LABEL], membership.hostname.as_str().into());
        }

        let address = peer_endpoint::address(self.server).to_string();
        set(&["metadata", "annotations", PEER_ADDRESS_ANNOTATION], address.into());

        if lease_is_new {
            set(&["spec", "holderIdentity"], self.holder.as_str().into());
        }
        set(&["spec", "leaseDurationSeconds"], DURATION_SECONDS.into());
        set(&["spec", "renewTime"], micro_time(self.server.sources.since_epoch()).to_value());
        lease
    }

    /// Deletes the Lease, unless another server with this host name is its holder.
    async fn remove(&self) -> Result<(), Status> {
        let Some(endpoint) = self.server.served().preferred("coordination.k8s.io", "leases") else {
            return Ok(());
        };

        let found = loopback::get_stored(self.server, &endpoint, &self.named()).await?;
        let is_held_by_self = |lease: &Value| lease.text_at(&["spec", "holderIdentity"]) == self.holder;
        match found.filter(is_held_by_self) {
            Some(lease) => loopback::delete(self.server, &endpoint, &lease).await,
            None => Ok(()),
        }
    }

    fn named(&self) -> Value {
        loopback::named(NAMESPACE, &self.id)
    }
}
