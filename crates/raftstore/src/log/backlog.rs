//! Commands that the writer of the log has not completed. Tasks wait here while the queue is full, because a
//! blocked thread could not even report that the disk hangs.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use tokio::sync::Notify;

/// Progress of the writer of a log.
#[derive(Debug)]
pub struct Backlog {
    capacity: usize,
    commands: AtomicUsize,
    steps: AtomicU64,
    completed: Notify,
}

impl Backlog {
    pub(super) fn new(capacity: usize) -> Backlog {
        Backlog {
            capacity,
            commands: AtomicUsize::new(0),
            steps: AtomicU64::new(0),
            completed: Notify::new(),
        }
    }

    /// Number of the step that the writer works on; `None` while it is idle. A step has at most one sync.
    pub fn current_step(&self) -> Option<u64> {
        if self.commands.load(Ordering::SeqCst) == 0 {
            return None;
        }
        Some(self.steps.load(Ordering::SeqCst))
    }

    /// Waits until another command can be queued without blocking.
    pub async fn wait_for_capacity(&self) {
        loop {
            // Created before the check, so that a command that completes in between ends the wait.
            let completed = self.completed.notified();
            if self.commands.load(Ordering::SeqCst) < self.capacity {
                return;
            }
            completed.await;
        }
    }

    /// Counts a command that is about to be queued.
    pub(super) fn add(&self) {
        self.commands.fetch_add(1, Ordering::SeqCst);
    }

    /// Ends a step within a command.
    pub(super) fn note_sync(&self) {
        self.steps.fetch_add(1, Ordering::SeqCst);
    }

    /// Ends a step that has completed this many commands.
    pub(super) fn complete(&self, commands: usize) {
        self.steps.fetch_add(1, Ordering::SeqCst);
        self.commands.fetch_sub(commands, Ordering::SeqCst);
        self.completed.notify_waiters();
    }
}
