//! The traces of a server: those that clients have asked for, those of failed requests, and samples of all
//! requests while somebody looks at them.

use super::Trace;
use super::failures::Failures;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// Time after the last list for which requests are sampled. Browsers run the timers of hidden tabs once a
/// minute.
const SAMPLED_FOR: Duration = Duration::from_secs(120);
/// Samples in each second: of one user, so that a flood leaves room for its victims, and of all.
pub(super) const USER_RATE_MAX: usize = 50;
const RATE_MAX: usize = 250;
/// Sampled requests that may run at once. Of the second half, a user gets one in each second, so that a flood
/// of slow requests leaves room for its victims.
const RUNNING_MAX: usize = 128;
/// Size of each of the two buffers, in bytes.
pub(super) const BUFFER_MAX: usize = 8 * 1024 * 1024;
/// Number of traces in a list.
const LISTED_MAX: usize = 100;

/// Traces of a server.
#[derive(Debug)]
pub struct Traces {
    /// Lets requests skip the lock.
    is_sampling: AtomicBool,
    running: Arc<Semaphore>,
    state: Mutex<State>,
}

/// Why a request is traced.
#[derive(Debug)]
pub enum Purpose {
    /// Its client has asked for it, and may read traces.
    Requested,
    /// Somebody looks at the recent requests.
    Sampled(OwnedSemaphorePermit),
}

/// Trace of a request that has ended.
#[derive(Debug)]
pub struct FinishedTrace {
    /// Number that this server has given it.
    pub id: u64,
    /// Audit ID. A client may choose it, so it need not be unique.
    pub audit_id: String,
    /// Method of the request, such as `PATCH`.
    pub method: String,
    /// Path, without the query and without the part that a proxied server interprets.
    pub path: String,
    /// Options of the query that can't hold secrets.
    pub query: String,
    /// Clock time at which the request arrived, in RFC 3339. For an outline, that at which it failed.
    pub arrival: String,
    /// HTTP status code; 0 if the client has disconnected.
    pub code: u16,
    /// Time until the head of the response.
    pub time: Duration,
    /// Name, number of runs and total time of each stage.
    pub stages: Vec<(&'static str, u32, Duration)>,
    /// What was recorded while the request ran.
    pub trace: Trace,
}

#[derive(Debug, Default)]
struct State {
    last_id: u64,
    /// Apart from the samples, so that no other client can displace them.
    requested: Buffer,
    failures: Failures,
    /// `None` while nobody looks.
    sampling: Option<Sampling>,
}

#[derive(Debug)]
struct Sampling {
    listed: Instant,
    samples: Buffer,
    /// Start of the current second, and its samples by user.
    second: Instant,
    counts: BTreeMap<String, usize>,
}

/// Traces, the newest first.
#[derive(Debug, Default)]
struct Buffer {
    traces: VecDeque<Arc<FinishedTrace>>,
    size: usize,
}

impl Default for Traces {
    fn default() -> Traces {
        let running = Arc::new(Semaphore::new(RUNNING_MAX));
        Traces { is_sampling: AtomicBool::new(false), running, state: Mutex::default() }
    }
}

impl Traces {
    /// Whether somebody looks at the recent requests.
    pub fn is_sampling(&self) -> bool {
        self.is_sampling.load(Ordering::Relaxed)
    }

    /// Decides whether a request of this user is traced as a sample.
    pub fn sample(&self, user: &str) -> Option<Purpose> {
        let mut state = self.state.lock();
        state.sampling.take_if(|sampling| sampling.listed.elapsed() > SAMPLED_FOR);
        self.is_sampling.store(state.sampling.is_some(), Ordering::Relaxed);

        let has_room = self.running.available_permits() > RUNNING_MAX / 2;
        let user_rate_max = if has_room { USER_RATE_MAX } else { 1 };
        let is_within_rates = state.sampling.as_mut()?.count(user, user_rate_max);
        if !is_within_rates {
            return None;
        }

        let permit = Arc::clone(&self.running).try_acquire_owned().ok()?;
        Some(Purpose::Sampled(permit))
    }

    /// Keeps a trace that has a purpose or has failed, and gives it its ID.
    pub fn add(&self, mut finished: FinishedTrace) {
        let purpose = finished.trace.purpose.take();
        let has_failed = FinishedTrace::is_failure(finished.code);
        if purpose.is_none() && !has_failed {
            return;
        }

        let mut state = self.state.lock();
        state.last_id += 1;
        finished.id = state.last_id;

        let finished = Arc::new(finished);
        if has_failed {
            state.failures.add(Arc::clone(&finished));
        }
        if matches!(purpose, Some(Purpose::Requested)) {
            state.requested.add(Arc::clone(&finished));
        }
        if purpose.is_some()
            && let Some(sampling) = &mut state.sampling
        {
            sampling.samples.add(finished);
        }
    }

    /// Returns the last failed requests, the newest first.
    pub fn failures(&self) -> Vec<Arc<FinishedTrace>> {
        self.state.lock().failures.list()
    }

    /// Returns the last samples, the newest first, and samples the next requests.
    pub fn list(&self) -> Vec<Arc<FinishedTrace>> {
        let now = Instant::now();
        let new =
            || Sampling { listed: now, samples: Buffer::default(), second: now, counts: BTreeMap::new() };

        let mut state = self.state.lock();
        let sampling = state.sampling.get_or_insert_with(new);
        sampling.listed = now;
        self.is_sampling.store(true, Ordering::Relaxed);

        sampling.samples.traces.iter().take(LISTED_MAX).cloned().collect()
    }

    /// The newest trace that meets a condition. Requested ones come before samples, and those before failures.
    pub fn find(&self, is_wanted: impl Fn(&FinishedTrace) -> bool) -> Option<Arc<FinishedTrace>> {
        let state = self.state.lock();
        let samples = state.sampling.iter().flat_map(|sampling| &sampling.samples.traces);
        let found = state.requested.traces.iter().chain(samples).find(|trace| is_wanted(trace)).cloned();
        found.or_else(|| state.failures.list().into_iter().find(|trace| is_wanted(trace)))
    }
}

impl Sampling {
    /// Counts a sample. Returns whether the rates allow it.
    fn count(&mut self, user: &str, user_rate_max: usize) -> bool {
        if self.second.elapsed() >= Duration::from_secs(1) {
            self.second = Instant::now();
            self.counts.clear();
        }

        let user = pintle_storage::trace::shorten(user);
        let of_user = self.counts.get(user).copied().unwrap_or_default();
        if of_user >= user_rate_max || self.counts.values().sum::<usize>() >= RATE_MAX {
            return false;
        }

        self.counts.insert(user.to_owned(), of_user + 1);
        true
    }
}

impl Buffer {
    fn add(&mut self, trace: Arc<FinishedTrace>) {
        self.size += trace.size();
        self.traces.push_front(trace);

        while self.size > BUFFER_MAX
            && let Some(oldest) = self.traces.pop_back()
        {
            self.size -= oldest.size();
        }
    }
}

impl FinishedTrace {
    /// Whether a request with this [`code`](Self::code) has failed.
    pub fn is_failure(code: u16) -> bool {
        code == 0 || code >= 400
    }

    pub(super) fn size(&self) -> usize {
        let texts = self.audit_id.len() + self.method.len() + self.path.len() + self.query.len();
        size_of::<FinishedTrace>() + texts + size_of_val(&self.stages[..]) + self.trace.size()
    }
}
