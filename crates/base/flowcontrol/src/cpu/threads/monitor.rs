//! The monitor replaces request threads that are in long polls. It is a task of the runtime, and runs only while
//! requests wait. So a quiet server does not pay for it.

use super::long_polls::THREADS_PER_WORKER;
use super::runner::Runner;
use super::{RequestThreads, State};
use crate::cpu::LONG_POLL;
use std::sync::Once;
use std::sync::atomic::Ordering;
use tokio::time::sleep;

impl RequestThreads {
    /// Call this when a request has to wait for a poll of another one, or for a new thread.
    pub(super) fn start_monitor(&self, state: &mut State) {
        if !state.has_monitor {
            state.has_monitor = true;
            self.0.running.spawn_on(self.clone().monitor(), &self.0.runtime);
        }
    }

    async fn monitor(self) {
        loop {
            self.check_threads();
            sleep(LONG_POLL).await;

            let mut state = self.0.state.lock();
            let has_waiters = state.queue.len() > 0 || state.active.iter().any(|runner| runner.has_waiters());
            if !has_waiters {
                state.has_monitor = false;
                return;
            }
        }
    }

    fn check_threads(&self) {
        let mut state = self.0.state.lock();
        self.replace_long_polls(&mut state);
        self.start_threads(&mut state);
        self.provide_thread(&mut state);
    }

    fn replace_long_polls(&self, state: &mut State) {
        for runner in std::mem::take(&mut state.active) {
            let Some((request, waiters)) = runner.give_way() else {
                state.active.push(runner);
                continue;
            };

            state.long_polls.begin(request);
            self.0.long_polls.store(state.long_polls.len(), Ordering::Relaxed);
            for job in waiters {
                self.insert(state, job);
            }
        }
    }

    fn start_threads(&self, state: &mut State) {
        if !state.has_work() {
            return;
        }

        let free_places = self.0.active_max - state.active.len();
        let spare = THREADS_PER_WORKER * self.0.active_max - state.active.len() - state.long_polls.len();
        let wanted = free_places.min(spare).min(state.queue.len());
        for _ in state.idle.len()..wanted {
            match Runner::start(self) {
                Ok(runner) => state.active.push(runner),
                Err(error) => {
                    // The monitor tries again in a few milliseconds, and must not fill the log.
                    static WARNING: Once = Once::new();
                    WARNING.call_once(|| {
                        tracing::warn!(%error, "starting a request thread failed; raise the limit of processes");
                    });
                    return;
                }
            }
        }
    }
}
