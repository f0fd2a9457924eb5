//! The watches of the actors, and what they do with their events.

use super::actor::{Actor, Role};
use super::objectives::{RECOVERY, Scope};
use crate::encoding::Encoding::Protobuf;
use crate::failure::Failure;
use crate::frames::Stamp;
use crate::reflector::{End, INFORMER_SECONDS, Reflector, Subscriber};
use crate::retry::retry;
use parking_lot::Mutex;
use rand::random_range;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// The shortest timeout of a kubelet's watch of a ConfigMap.
const CONFIG_MAP_SECONDS: u64 = 30 * 60;

/// What an actor watches.
#[derive(Clone, Debug)]
pub(super) enum Target {
    /// Path with selectors.
    Informer(String),
    /// Path that selects a ConfigMap of a kubelet's Pods.
    ConfigMap(String),
}

/// What an actor does with the objects that it watches. They are in protobuf.
pub(super) trait Handler {
    fn event(&mut self, actor: &Actor, event: &[u8]);

    /// The items stand in for the events that were missed.
    fn list(&mut self, actor: &Actor, list: &[u8]);
}

struct Watch<H> {
    actor: Arc<Actor>,
    handler: H,
    /// Whether its last request has ended before its time.
    is_broken: bool,
}

/// Opens a watch after the resourceVersion `since`. The returned future reads it until it is dropped.
pub(super) async fn start<H: Handler>(
    actor: Arc<Actor>,
    target: Target,
    since: String,
    handler: H,
) -> Result<impl Future<Output = ()>, Failure> {
    let (path, timeout_seconds) = match &target {
        Target::Informer(path) => (path.clone(), INFORMER_SECONDS),
        Target::ConfigMap(path) => (path.clone(), CONFIG_MAP_SECONDS),
    };
    let mut reflector =
        Reflector { client: actor.client(), path, encoding: Protobuf, version: since, timeout_seconds };

    // As in a cluster that has run for long, each watch is at a random point of its timeout.
    let seconds = random_range(1..=reflector.random_timeout());
    let stream = match target {
        Target::Informer(_) => reflector.open(seconds).await?,
        // The Node authorizer may not know the last Pods yet, which give a kubelet access.
        Target::ConfigMap(_) => retry(async || reflector.open(seconds).await).await?,
    };
    Ok(reflector.run(stream, Watch { actor, handler, is_broken: false }))
}

impl<H: Handler> Subscriber for Watch<H> {
    fn changed(&mut self, event: &[u8], _version: &str, _arrived: Instant) {
        self.handler.event(&self.actor, event);
    }

    fn listed(&mut self, list: &[u8], _version: &str) {
        self.handler.list(&self.actor, list);
    }

    fn ended(&mut self, end: End<'_>) {
        let meter = &self.actor.recorder.meter;
        self.is_broken = end != End::Timeout;
        meter.failed(match end {
            End::Timeout => return,
            End::Early => "watches that ended early",
            End::LostConnection(server) => {
                meter.lost(server);
                "watches that lost their connection"
            }
            End::Expired => "watches that ended with 410",
            End::ErrorEvent => "watches that ended with another error event",
        });
    }

    fn failed(&mut self, failure: Failure) {
        self.is_broken = true;
        self.actor.recorder.note::<()>(Err(failure));
    }

    fn resumed(&mut self, closed_for: Duration) {
        let (name, scope) =
            if self.is_broken { (RECOVERY, Scope::List) } else { ("resume a watch", Scope::Other) };
        self.actor.recorder.record(name, scope, closed_for, 0);
    }
}

impl Handler for Arc<Arrivals> {
    fn event(&mut self, actor: &Actor, event: &[u8]) {
        if let Some(stamp) = Stamp::find(event) {
            self.announce(&actor.role, stamp);
        }
    }

    fn list(&mut self, actor: &Actor, list: &[u8]) {
        Stamp::find_all(list).for_each(|stamp| self.announce(&actor.role, stamp));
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
