//! How the flows of requests share a server.

use pintle_config::ConcurrencyConfig;
use pintle_flowcontrol::accounts::Accounts;
use pintle_flowcontrol::cpu::CpuScheduler;
use pintle_flowcontrol::memory::MemoryBudget;
use pintle_flowcontrol::priority::{FlowControl, Mode};
use std::sync::Arc;

/// Seats, CPU time and memory, and the accounts of their use.
pub struct Flows {
    /// Flows, seats and queues.
    pub priority: FlowControl,
    /// Shares CPU time between flows.
    pub cpu: CpuScheduler,
    /// Memory that requests and connections may take.
    pub memory: Arc<MemoryBudget>,
    /// What clients have cost in the last minutes.
    pub accounts: Accounts,
}

impl Flows {
    /// Call it on the runtime whose workers are to be scheduled.
    pub fn new(limits: ConcurrencyConfig) -> Flows {
        let mode = if limits.priority_and_fairness {
            Mode::PriorityAndFairness(limits.reads.saturating_add(limits.writes))
        } else {
            Mode::MaxInFlight { reads: limits.reads, writes: limits.writes }
        };

        Flows {
            priority: FlowControl::new(mode),
            cpu: CpuScheduler::for_current_runtime(),
            memory: Arc::default(),
            accounts: Accounts::default(),
        }
    }
}
