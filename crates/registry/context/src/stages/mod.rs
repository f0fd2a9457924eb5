//! Stages of a request: how long each took, for the log of slow requests, and a span for each if the request
//! is sampled. If it is traced, also the steps within them.

mod recent_requests;
mod request_trace;

pub use recent_requests::{RecentRequests, TRACE_PATH, UI_PATH, is_polled_by_page};
pub use request_trace::{RequestTrace, handler_span};

use crate::trace::{Outline, Trace, Tracer};
use futures_util::FutureExt;
use parking_lot::Mutex;
use pintle_storage::trace::STAGE;
use smallvec::SmallVec;
use std::fmt;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tracing::{Instrument, Span};

/// Number of stages that a write has.
const USUAL_STAGES: usize = 8;

/// Times of the stages of one request. A stage that runs again is added to its first run, so that the number
/// of entries is bounded.
#[derive(Debug, Default)]
pub struct Stages {
    times: Mutex<SmallVec<[StageTime; USUAL_STAGES]>>,
    is_traced: AtomicBool,
    trace: OnceLock<Box<Mutex<Trace>>>,
    outline: Mutex<Outline>,
}

#[derive(Clone, Debug)]
struct StageTime {
    name: &'static str,
    runs: u32,
    total: Duration,
}

impl Stages {
    /// Runs a stage with a span of the same name. Its time begins with this call.
    pub fn run<F: Future>(&self, name: &'static str, work: F) -> impl Future<Output = F::Output> {
        self.run_as(name, name, work)
    }

    /// Runs a stage whose span has the name that kube-apiserver gives it.
    pub fn run_as<F: Future>(
        &self,
        name: &'static str,
        span_name: &'static str,
        work: F,
    ) -> impl Future<Output = F::Output> {
        let span = tracing::info_span!(target: STAGE, "stage", otel.name = span_name);
        self.run_in(name, span, work)
    }

    /// Runs a stage with this span. It is no `async fn`, whose future would have room for `work` twice.
    pub fn run_in<F: Future>(
        &self,
        name: &'static str,
        span: Span,
        work: F,
    ) -> impl Future<Output = F::Output> {
        // Also records a stage that is dropped at the deadline.
        let running = Running { stages: self, name, started: Instant::now() };
        work.instrument(span).map(move |output| {
            drop(running);
            output
        })
    }

    /// Access to the trace of the request.
    pub fn tracer(&self) -> Tracer<'_> {
        let is_traced = self.is_traced.load(Ordering::Relaxed);
        let trace = if is_traced { self.trace.get().map(Box::as_ref) } else { None };
        Tracer { trace, outline: Some(&self.outline) }
    }

    /// Records that the authorizers have rejected the request.
    pub fn mark_forbidden(&self) {
        self.outline.lock().is_forbidden = true;
    }

    /// Whether the authorizers have rejected the request.
    pub fn is_forbidden(&self) -> bool {
        self.outline.lock().is_forbidden
    }

    /// For a request that was not traced: its times, with a trace that can take the steps of its failure. It is a
    /// copy, because the stages of a request that has timed out may still run.
    #[must_use]
    pub fn outlined(&self) -> Stages {
        Stages {
            times: Mutex::new(self.times.lock().clone()),
            is_traced: AtomicBool::new(true),
            trace: OnceLock::from(Box::new(Mutex::new(self.outline.lock().to_trace()))),
            outline: Mutex::default(),
        }
    }

    /// Records the following steps.
    pub fn start_trace(&self) {
        self.trace.get_or_init(Box::default);
        self.is_traced.store(true, Ordering::Relaxed);
    }

    /// Ends the trace, and returns it; `None` if the request is not traced.
    pub fn take_trace(&self) -> Option<Trace> {
        let trace = self.tracer().trace?;
        self.is_traced.store(false, Ordering::Relaxed);
        Some(std::mem::take(&mut *trace.lock()))
    }

    /// Name, number of runs and total time of each stage.
    pub fn times(&self) -> Vec<(&'static str, u32, Duration)> {
        self.times.lock().iter().map(|stage| (stage.name, stage.runs, stage.total)).collect()
    }

    fn add(&self, name: &'static str, time: Duration) {
        let mut stages = self.times.lock();
        match stages.iter_mut().find(|stage| stage.name == name) {
            Some(stage) => {
                stage.runs += 1;
                stage.total += time;
            }
            None => stages.push(StageTime { name, runs: 1, total: time }),
        }
    }
}

struct Running<'a> {
    stages: &'a Stages,
    name: &'static str,
    started: Instant,
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.stages.add(self.name, self.started.elapsed());
    }
}

/// `authorization 0ms, storage 612ms (3 times)`, in the order in which the stages first ended.
impl fmt::Display for Stages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, stage) in self.times.lock().iter().enumerate() {
            let separator = if at == 0 { "" } else { ", " };
            write!(f, "{separator}{} {}ms", stage.name, stage.total.as_millis())?;
            if stage.runs > 1 {
                write!(f, " ({} times)", stage.runs)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use std::future::pending;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn stages_are_added_up_and_recorded_if_dropped() {
        let stages = Stages::default();
        let work = |millis| advance(Duration::from_millis(millis));
        stages.run("authorization", work(2)).await;
        for _ in 0..3 {
            stages.run("storage", work(100)).await;
        }

        let mut dropped = Box::pin(stages.run("read body", pending::<()>()));
        assert!((&mut dropped).now_or_never().is_none());
        work(7).await;
        drop(dropped);

        assert_eq!(stages.to_string(), "authorization 2ms, storage 300ms (3 times), read body 7ms");
    }
}
