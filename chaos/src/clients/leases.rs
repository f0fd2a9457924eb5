//! The life of a lease with one key.

use super::{Client, Members, Method};
use crate::keys::LEASED;
use crate::observations::Leased;
use bytes::Bytes;
use pintle_storage::{Error, KeyRange, LeaseId, Op, RangeRequest, Txn};
use std::time::Duration;
use tokio::time::sleep;

/// Limits of the number of keepalives, with their relative frequencies. A few leases outlast several faults.
const KEEP_ALIVES: [(u64, u64); 2] = [(4, 7), (12, 1)];
/// Limits of the time before a keepalive, in milliseconds. The last one lets leases expire.
const PAUSES: [u64; 3] = [900, 900, 3000];

/// A lease whose key is written.
#[derive(Clone, Copy)]
struct Held {
    id: LeaseId,
    /// Its index in the records.
    index: usize,
}

impl<M: Members> Client<M> {
    /// Grants a lease with a key; keeps it alive for some time, and then abandons it, revokes it, or grants it again
    /// with the same ID.
    pub(super) async fn lease(&mut self) {
        let ttl = Duration::from_secs(self.random.within(1, 5));
        let Some(held) = self.grant_with_key(ttl, None).await else { return };
        if self.random.one_in(4) {
            sleep(ttl * self.random.below(100) as u32 / 100).await;
            if self.revoke(held).await {
                self.grant_with_key(ttl, Some(held.id)).await;
            }
            return;
        }

        let limit = self.random.choose_weighted(&KEEP_ALIVES);
        for _ in 0..self.random.below(limit) {
            if self.records.is_stopped() {
                return;
            }
            let pause = self.random.choose(&PAUSES);
            sleep(Duration::from_millis(self.random.below(pause))).await;
            self.keep_alive(held).await;
        }
        if self.random.one_in(3) {
            self.revoke(held).await;
        }
    }

    async fn grant_with_key(&mut self, ttl: Duration, id: Option<LeaseId>) -> Option<Held> {
        let renewed = self.members.now();
        let target = self.target();
        let lease =
            self.send(target, Method::Grant, move |storage| storage.lease_grant(ttl, id)).await.ok()?;

        let (key, index) = {
            let mut leases = self.records.leases.lock();
            let key = Bytes::from(format!("{LEASED}{:x}/{}", lease.id.get(), leases.len()));
            leases.push(Leased {
                key: key.clone(),
                is_attached: false,
                lifetime: lease.ttl.as_secs() * 1000 * M::LEASE_THOUSANDTHS,
                renewed,
                not_found: None,
                is_outlived: false,
                is_revoked: false,
            });
            (key, leases.len() - 1)
        };

        let target = self.target();
        self.txn(target, Method::Attach, Txn::new().then(Op::put_leased(key, "held", lease.id)))
            .await
            .ok()?;
        self.records.leases.lock()[index].is_attached = true;
        Some(Held { id: lease.id, index })
    }

    async fn revoke(&mut self, Held { id, index }: Held) -> bool {
        self.records.leases.lock()[index].is_revoked = true;
        let target = self.target();
        self.send(target, Method::Revoke, move |storage| storage.lease_revoke(id)).await.is_ok()
    }

    async fn keep_alive(&mut self, Held { id, index }: Held) {
        let sent = self.members.now();
        let target = self.target();
        let outcome = self.send(target, Method::KeepAlive, move |storage| storage.lease_keep_alive(id)).await;

        match outcome {
            Ok(_) => self.records.leases.lock()[index].renewed = sent,
            Err(Error::LeaseNotFound) => {
                self.records.leases.lock()[index].not_found.get_or_insert(self.members.now());
                let key = self.records.leases.lock()[index].key.clone();
                let found = self.range(Method::Read, RangeRequest::new(KeyRange::key(key))).await;
                self.records.leases.lock()[index].is_outlived |= found.is_some_and(|keys| !keys.is_empty());
            }
            // The keepalive may not have been applied, so the last known one still counts.
            Err(_) => {}
        }
    }
}
