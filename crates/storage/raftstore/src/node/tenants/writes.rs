//! The limits of what a tenant stores. None of them may block its own remedy, and Kubernetes updates most objects
//! before it deletes them. So a full tenant can still update, and a full history only slows small writes down.

use super::Limit;
use crate::key_index::{FRAME, Span, first_segment};
use crate::node::{Node, Result};
use crate::state_machine::State;
use crate::state_machine::auth::lease_ids;
use parking_lot::Mutex;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{PutRequest, TxnRequest};
use pintle_wire::pintle::tenants::Tenant;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Where Kubernetes stores Leases and the addresses of API servers, below its prefix.
const LEASE_DIRECTORIES: [&[u8]; 2] = [b"leases/", b"masterleases/"];
/// A tenant with its history may be this many times as large as its limit. A delete hardly changes that sum.
const TOTAL_MULTIPLIER: u64 = 3;
/// Beyond that it has a reserve as large as its limit. Writes are slowed so that the rest of it would last this long,
/// which is the default time until a compaction.
const RESERVE_TIME: Duration = Duration::from_secs(300);
/// The reserve never counts as smaller than this, in bytes.
const RESERVE_MIN: u64 = 4 << 20;
/// A write that would have to wait longer is rejected.
const DELAY_MAX: Duration = Duration::from_secs(4);
/// But one such update passes in each of these intervals, so that a large object with a finalizer can be deleted.
const LARGE_UPDATE_INTERVAL: Duration = Duration::from_secs(5);

/// Leases of the smallest tenant. An API server needs one for each minute or each thousand Events.
const LEASES_MIN: u64 = 8192;
/// Leases of the largest tenant. The leader looks at all leases four times a second.
const LEASES_MAX: u64 = 65_536;
/// Between those, a tenant gets one lease for each multiple of this in its limit.
const LEASE_BYTES: u64 = 16 << 10;
/// Longest TTL in seconds of the leases with which API servers announce themselves.
const SHORT_TTL: i64 = 60;

/// What a member remembers of the writes of one user.
#[derive(Debug, Default)]
pub(in crate::node) struct WriteAccount {
    /// Each delayed write has a clone.
    delayed: Arc<()>,
    last_large_update: Mutex<Option<Instant>>,
    smallest: Mutex<Option<SmallestSize>>,
}

/// The smallest size that a tenant has had since its limit was set, or since it was restored.
#[derive(Debug)]
struct SmallestSize {
    tenant: Tenant,
    bytes: u64,
}

/// What a transaction takes of a full history.
#[derive(Clone, Copy, Default)]
pub(in crate::node) struct HistoryCost {
    /// How long it waits if it is alone.
    delay: Duration,
    creates_keys: bool,
}

impl WriteAccount {
    fn take_large_update(&self) -> bool {
        let mut last = self.last_large_update.lock();
        let is_due = last.is_none_or(|last| last.elapsed() >= LARGE_UPDATE_INTERVAL);
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }

    /// The size from which the allowance for updates counts. It is the limit, unless the tenant has never been below that.
    fn full_size(&self, tenant: &Tenant, current: u64) -> u64 {
        let mut smallest = self.smallest.lock();
        smallest.take_if(|smallest| smallest.tenant != *tenant);
        let smallest =
            smallest.get_or_insert_with(|| SmallestSize { tenant: tenant.clone(), bytes: current });
        smallest.bytes = smallest.bytes.min(current);
        smallest.bytes.max(tenant.limit_bytes)
    }
}

impl Node {
    /// Waits until the tenant's history has room for a transaction.
    pub(in crate::node) async fn wait_for_history(&self, txn: &TxnRequest) -> Result<()> {
        let Some(account) = &self.account else { return Ok(()) };
        let HistoryCost { delay: alone, creates_keys } = self.check_size(txn)?;
        if alone.is_zero() {
            return Ok(());
        }

        // Writes that wait at the same time share the rate. A small one still gets through when large ones no longer do.
        let delayed = Arc::clone(&account.writes.delayed);
        let delay = alone.saturating_mul(u32::try_from(Arc::strong_count(&delayed) - 1).unwrap_or(u32::MAX));
        if delay > DELAY_MAX {
            let may_pass = !creates_keys && account.writes.take_large_update();
            return if may_pass { Ok(()) } else { Err(self.reject_at(Limit::History)) };
        }
        self.note_limit(Limit::History);
        Box::pin(tokio::time::sleep(delay)).await;
        Ok(())
    }

    /// Checks the puts in all branches of a transaction.
    pub(in crate::node) fn check_size(&self, txn: &TxnRequest) -> Result<HistoryCost> {
        let (Some(account), Some(user)) = (&self.account, &self.user) else {
            return Ok(HistoryCost::default());
        };
        let cost = self.store().with_state(|state| {
            let mut counter = WriteCounter {
                state,
                user,
                account: &account.writes,
                bytes: 0,
                cost: HistoryCost::default(),
            };
            counter.add_txn(txn).map(|()| counter.cost)
        });
        cost.ok_or_else(|| self.reject_at(Limit::Size))
    }

    /// Checks that the client may have one more lease with this TTL in seconds.
    pub(in crate::node) fn check_lease_count(&self, ttl: i64) -> Result<()> {
        let Some(tenant) = self.with_tenant(Tenant::clone) else { return Ok(()) };
        let allowed = match tenant.limit_bytes {
            0 => LEASES_MAX,
            bytes => (bytes / LEASE_BYTES).clamp(LEASES_MIN, LEASES_MAX),
        };
        // An API server that restarts with a lower TTL for Events must be able to announce itself.
        let extra = if ttl <= SHORT_TTL { allowed / 8 } else { 0 };

        let count = self.store().with_state(|state| state.leases.count_in(lease_ids(&tenant.name)));
        if (count as u64) < allowed + extra { Ok(()) } else { Err(self.reject_at(Limit::Leases)) }
    }
}

/// Its methods return `None` at the size limit.
struct WriteCounter<'a> {
    state: &'a State,
    user: &'a str,
    account: &'a WriteAccount,
    bytes: u64,
    cost: HistoryCost,
}

impl WriteCounter<'_> {
    fn add_txn(&mut self, txn: &TxnRequest) -> Option<()> {
        txn.success.iter().chain(&txn.failure).try_for_each(|operation| match &operation.request {
            Some(Request::RequestPut(put)) => self.add_put(put),
            Some(Request::RequestTxn(nested)) => self.add_txn(nested),
            Some(Request::RequestRange(_) | Request::RequestDeleteRange(_)) | None => Some(()),
        })
    }

    fn add_put(&mut self, put: &PutRequest) -> Option<()> {
        let tenant = first_segment(&put.key).and_then(|name| self.state.rights.tenant(name));
        let Some(tenant) = tenant.filter(|tenant| tenant.limit_bytes > 0) else { return Some(()) };

        let stored = self.state.index.range(&Span::Key(put.key.clone()), None).next();
        let old_bytes = stored.map_or(0, |stored| u64::from(stored.record_bytes));
        let new_bytes =
            if put.ignore_value { old_bytes } else { (FRAME + put.key.len() + put.value.len()) as u64 };
        self.bytes += new_bytes;
        self.cost.creates_keys |= stored.is_none();

        let size = self.state.index.directory_size(tenant.name.as_bytes());
        let is_own = tenant.name == self.user;
        let full = if is_own { self.account.full_size(tenant, size.current) } else { tenant.limit_bytes };

        // Controllers stop without their Leases, so those get more than other updates.
        let path = &put.key[tenant.name.len() + "//".len()..];
        let allowed = if LEASE_DIRECTORIES.iter().any(|directory| path.starts_with(directory)) {
            full.saturating_add(full / 4)
        } else if stored.is_some() {
            full.saturating_add(full / 8)
        } else {
            tenant.limit_bytes
        };
        if new_bytes > old_bytes && size.current - old_bytes + self.bytes > allowed {
            return None;
        }

        let excess =
            (size.current + size.history + self.bytes).saturating_sub(full.saturating_mul(TOTAL_MULTIPLIER));
        if excess > 0 {
            let reserve = full.saturating_sub(excess).max(RESERVE_MIN);
            self.cost.delay = self.cost.delay.max(RESERVE_TIME.mul_f64(self.bytes as f64 / reserve as f64));
        }
        Some(())
    }
}
