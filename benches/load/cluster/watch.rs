//! The watch of an informer: it has a random timeout, and then resumes from its last event or bookmark. After an
//! error event, such as 410, it backs off and lists again. It does the same after the loss of its connection. That is the
//! worst case: client-go first tries to resume, which fails if the other server has just started.
//!
//! Only the scheduler resumes then. Each start of a Pod waits for it, so its list would have to meet the objective for those
//! starts, and not the longer one for lists.
//!
//! Upstream: cache.Reflector.watch

use super::actor::{Actor, Role};
use super::metadata::{is_expiry, read_list, version_of_event};
use super::objectives::{OWN_LIST_DELAY, RECOVERY, Scope};
use crate::encoding::Encoding::Protobuf;
use crate::failure::Failure;
use crate::frames::{Frames, Stamp};
use crate::retry::retry;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use parking_lot::Mutex;
use pintle_soak::Call;
use rand::random_range;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

/// Minimum timeouts; the maximum is twice as long.
const INFORMER_SECONDS: u64 = 5 * 60;
const CONFIG_MAP_SECONDS: u64 = 30 * 60;
/// The pause after a failure doubles between these bounds, and jitter adds up to as much again.
const BACKOFF_MIN: Duration = Duration::from_millis(800);
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// Time without a failure after which the pause is the shortest again.
const BACKOFF_RESET: Duration = Duration::from_secs(120);

const LOST_CONNECTION: &str = "watches that lost their connection";

/// Kubelets begin their lists one by one, and don't wait for each other's responses. Thousands at the same instant
/// would delay the other actors within this program, which separate machines don't.
static LIST_TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// What an actor watches.
#[derive(Clone, Debug)]
pub(super) enum Target {
    /// Path with selectors.
    Informer(String),
    /// Path that selects a ConfigMap of a kubelet's Pods.
    ConfigMap(String),
}

pub(super) struct Watch {
    pub(super) actor: Arc<Actor>,
    pub(super) target: Target,
    /// The last resourceVersion that the actor has seen.
    pub(super) version: String,
    pub(super) arrivals: Arc<Arrivals>,
}

/// The response to one request of a watch.
struct Stream {
    body: Incoming,
    deadline: Instant,
}

impl Watch {
    /// Opens the watch, and returns the future that reads it.
    pub(super) async fn start(self) -> Result<impl Future<Output = ()>, Failure> {
        // As in a cluster that has run for long, each watch is at a random point of its timeout.
        let seconds = random_range(1..=self.random_timeout());

        let stream = match self.target {
            Target::Informer(_) => self.open(seconds).await?,
            // The Node authorizer may not know the last Pods yet, which give a kubelet access.
            Target::ConfigMap(_) => retry(async || self.open(seconds).await).await?,
        };
        Ok(self.run(stream))
    }

    /// Runs until it is dropped: writers wait for its events.
    async fn run(mut self, mut stream: Stream) {
        let recorder = Arc::clone(&self.actor.recorder);
        let mut backoff = BACKOFF_MIN;
        let mut last_failure = Instant::now();

        loop {
            let error = self.read(&mut stream.body).await;
            let ended = Instant::now();
            let is_early = ended < stream.deadline;
            let failure = error.or(is_early.then_some("watches that ended early"));
            if let Some(failure) = failure {
                recorder.meter.failed(failure.to_owned());
            }

            let resumes_anyway = error == Some(LOST_CONNECTION) && self.actor.role == Role::Scheduler;
            let mut needs_list = error.is_some() && !resumes_anyway;
            let mut has_failed = failure.is_some();
            if ended > last_failure + BACKOFF_RESET {
                backoff = BACKOFF_MIN;
            }

            recorder.closed_watches.send_modify(|count| *count += 1);
            stream = loop {
                if has_failed {
                    last_failure = Instant::now();
                    sleep(backoff.mul_f64(random_range(1.0..2.0))).await;
                    backoff = BACKOFF_MAX.min(2 * backoff);
                }

                // The future of a request is large, and would otherwise be part of each watch all the time.
                match Box::pin(self.resume(&mut needs_list)).await {
                    Ok(stream) => break stream,
                    failed => recorder.note(failed),
                }
                has_failed = true;
            };
            recorder.closed_watches.send_modify(|count| *count -= 1);
            if has_failed {
                recorder.record(RECOVERY, Scope::List, ended.elapsed(), 0);
            }
        }
    }

    async fn resume(&mut self, needs_list: &mut bool) -> Result<Stream, Failure> {
        if *needs_list {
            self.list().await?;
            *needs_list = false;
        }

        let start = Instant::now();
        let stream = self.open(self.random_timeout()).await?;
        self.actor.recorder.record("resume a watch", Scope::Other, start.elapsed(), 0);
        Ok(stream)
    }

    /// The items stand in for the events that were missed.
    async fn list(&mut self) -> Result<(), Failure> {
        // The start of a Pod waits for the list of Pods, and must not depend on this program's queue.
        let lists_pods = matches!(&self.target, Target::Informer(path) if path.starts_with("/api/v1/pods"));
        if matches!(self.actor.role, Role::Kubelet(_)) && !lists_pods {
            let due = Instant::now();
            let _turn = LIST_TURN.lock().await;
            tokio::task::yield_now().await;
            self.actor.recorder.record(OWN_LIST_DELAY, Scope::Other, due.elapsed(), 0);
        }

        let start = Instant::now();
        // As for an informer, the watch cache may serve the list without asking storage.
        let response = self.actor.send_unrecorded(&self.call("resourceVersion=0")).await?;
        self.actor.recorder.record("list again for a watch", Scope::List, start.elapsed(), 0);

        let version = read_list(&response, |item| self.announce(item));
        let version = version.ok_or_else(|| Failure::Server("a list has no resourceVersion".to_owned()))?;
        version.clone_into(&mut self.version);
        Ok(())
    }

    fn call(&self, query: &str) -> Call {
        let (Target::Informer(path) | Target::ConfigMap(path)) = &self.target;
        let separator = if path.contains('?') { '&' } else { '?' };
        Protobuf.get(format!("{path}{separator}{query}"))
    }

    async fn open(&self, seconds: u64) -> Result<Stream, Failure> {
        let query =
            format!("allowWatchBookmarks=true&resourceVersion={}&timeoutSeconds={seconds}", self.version);
        let call = self.call(&format!("{query}&watch=true"));

        let deadline = Instant::now() + Duration::from_secs(seconds);
        Ok(Stream { body: self.actor.open(&call).await?, deadline })
    }

    /// Reads until the end, or until an error. Returns the name under which that is counted.
    async fn read(&mut self, body: &mut Incoming) -> Option<&'static str> {
        let mut events = Frames::new(Protobuf);
        while let Some(frame) = body.frame().await {
            let Ok(frame) = frame else { return Some(LOST_CONNECTION) };
            let Ok(data) = frame.into_data() else { continue };

            let mut error = None;
            events.push(&data, |event| {
                match version_of_event(event) {
                    Some(version) => version.clone_into(&mut self.version),
                    None if is_expiry(event) => error = Some("watches that ended with 410"),
                    None => error = Some("watches that ended with another error event"),
                }
                self.announce(event);
            });

            if error.is_some() {
                return error;
            }
        }
        None
    }

    fn announce(&self, object: &[u8]) {
        if let Some(stamp) = Stamp::find(object) {
            self.arrivals.announce(&self.actor.role, stamp);
        }
    }

    /// In seconds.
    fn random_timeout(&self) -> u64 {
        let minimum = match self.target {
            Target::Informer(_) => INFORMER_SECONDS,
            Target::ConfigMap(_) => CONFIG_MAP_SECONDS,
        };
        random_range(minimum..2 * minimum)
    }
}

/// Lets a writer wait until its change has reached the watch of another actor.
#[derive(Debug, Default)]
pub(super) struct Arrivals(Mutex<HashMap<u32, Expected>>);

/// The event that is awaited for one Pod.
#[derive(Debug)]
struct Expected {
    stamp: Stamp,
    watcher: Role,
    arrived: oneshot::Sender<Instant>,
}

impl Arrivals {
    /// Returns the time at which the event arrives. Call it before the write, whose event may precede its response.
    pub(super) fn expect(&self, watcher: Role, stamp: Stamp) -> oneshot::Receiver<Instant> {
        let (arrived, arrival) = oneshot::channel();
        self.0.lock().insert(stamp.object, Expected { stamp, watcher, arrived });
        arrival
    }

    fn announce(&self, watcher: &Role, stamp: Stamp) {
        let mut by_pod = self.0.lock();
        let is_expected = |expected: &Expected| expected.stamp == stamp && expected.watcher == *watcher;
        if !by_pod.get(&stamp.object).is_some_and(is_expected) {
            return;
        }

        if let Some(expected) = by_pod.remove(&stamp.object) {
            // A writer that has given up has reported that.
            let _ = expected.arrived.send(Instant::now());
        }
    }
}
