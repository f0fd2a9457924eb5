//! The bounds on request threads. A poll can't be interrupted, and nothing tells how long it will be. So the long polls that
//! are under way decide whose next poll may begin.

use super::request::Request;
use crate::cpu::CpuAccount;
use crate::operation::Operation;
use std::sync::Arc;

/// Most request threads for each worker. The first long poll of a flow looks like any other poll, so each flow that computes
/// needs a thread, or light flows would find none. The kernel then shares the processors, and runs a thread that has slept
/// soon. With more busy threads than these, that would take too long.
pub(super) const THREADS_PER_WORKER: usize = 32;
/// Threads that a flow leaves to the others for each one that it has.
const LEFT_FOR_EACH: usize = 8;

/// The requests whose threads have been replaced, and are still in their polls.
#[derive(Debug)]
pub(super) struct LongPolls {
    workers: usize,
    requests: Vec<Arc<Request>>,
}

impl LongPolls {
    pub(super) fn new(workers: usize) -> LongPolls {
        LongPolls { workers, requests: Vec::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.requests.len()
    }

    pub(super) fn begin(&mut self, request: Arc<Request>) {
        self.requests.push(request);
    }

    pub(super) fn end(&mut self, request: &Arc<Request>) {
        let position = self.requests.iter().position(|found| Arc::ptr_eq(found, request));
        self.requests.swap_remove(position.expect("the poll has begun"));
    }

    /// Once there are more long polls than workers, a further one would only slow the others down. So more of the same waits.
    /// A flow gets a further thread only if many are free, and its first one if any is. The last thread for each worker is only for
    /// operations without a long poll.
    pub(super) fn may_run(&self, flow: &CpuAccount, operation: Operation) -> bool {
        if self.len() <= self.workers {
            return true;
        }

        let of_flow = || self.requests.iter().filter(|request| request.account().is_same(flow));
        if of_flow().any(|request| request.operation() == operation) {
            return false;
        }

        let free = THREADS_PER_WORKER * self.workers - self.len();
        if free <= self.workers && self.requests.iter().any(|request| request.operation() == operation) {
            return false;
        }
        LEFT_FOR_EACH * of_flow().count() < free
    }
}
