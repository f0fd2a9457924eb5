//! A flow: the requests of one FlowSchema that have the same user or namespace.

use crate::cpu::CpuAccount;
use crate::memory::MemoryAccount;
use crate::priority::SeatAccount;
use std::sync::atomic::{AtomicU32, Ordering};

/// A flow, with what it uses. All its requests, and their responses, share one.
#[derive(Debug)]
pub struct Flow {
    /// Name of the FlowSchema.
    pub schema: String,
    /// Name of the priority level.
    pub level: String,
    /// User or namespace; empty if the FlowSchema has no distinguisher method.
    pub distinguisher: String,
    /// Whether the level is of type `Exempt`.
    pub is_exempt: bool,
    /// CPU time of the flow on the workers of tokio.
    pub cpu: CpuAccount,
    /// CPU time of the flow on the request threads.
    pub(crate) thread_cpu: CpuAccount,
    /// Its requests that wait for a place for a long evaluation.
    pub(crate) place_queue: tokio::sync::Mutex<()>,
    /// Memory of the flow.
    pub memory: MemoryAccount,
    pub(crate) seats: SeatAccount,
    shares: AtomicU32,
}

impl Flow {
    /// A flow that has used nothing.
    pub fn new(schema: &str, level: &str, distinguisher: &str, is_exempt: bool, shares: u32) -> Flow {
        Flow {
            schema: schema.to_owned(),
            level: level.to_owned(),
            distinguisher: distinguisher.to_owned(),
            is_exempt,
            cpu: CpuAccount::default(),
            thread_cpu: CpuAccount::default(),
            place_queue: tokio::sync::Mutex::default(),
            memory: MemoryAccount::default(),
            seats: SeatAccount::default(),
            shares: AtomicU32::new(shares),
        }
    }

    /// `nominalConcurrencyShares` of the level. It may be 0.
    pub fn shares(&self) -> u32 {
        self.shares.load(Ordering::Relaxed)
    }

    /// Follows a change of the level.
    pub fn set_shares(&self, shares: u32) {
        self.shares.store(shares, Ordering::Relaxed);
    }
}
