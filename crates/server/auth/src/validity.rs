//! How long a decision stays true. Authenticators and authorizers name what they have read, so that the access of an open
//! watch is decided again only when one of those inputs has changed.

use parking_lot::Mutex;
use pintle_resources::CachedResource;
use pintle_sources::Sources;
use pintle_watchcache::{CachedView, Entry};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Most conditions of one decision. One that needs more, such as the impersonation of many groups, is never current.
const CONDITIONS_MAX: usize = 32;

/// Times and conditions under which a decision would be the same if it were made again. The default is for ever.
#[derive(Clone, Default)]
pub struct Validity {
    /// End of a cached response.
    until: Option<Instant>,
    /// End of a credential, in Unix time.
    expires: Option<i64>,
    conditions: Vec<Arc<dyn Condition>>,
}

/// It is tested for every watch in every round, so it must be cheap, and must not wait.
trait Condition: Send + Sync {
    fn holds(&self) -> bool;
}

impl<F: Fn() -> bool + Send + Sync> Condition for F {
    fn holds(&self) -> bool {
        self()
    }
}

/// One reading of both clocks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Now {
    instant: Instant,
    unix_seconds: i64,
}

impl Now {
    pub(crate) fn read() -> Now {
        Now { instant: Instant::now(), unix_seconds: Sources.unix_seconds() }
    }
}

impl Validity {
    /// Validity that ends after `duration`.
    pub(crate) fn lasting(duration: Duration) -> Validity {
        Validity { until: Some(end_after(duration)), ..Validity::default() }
    }

    /// Whether the decision need not be made again.
    pub(crate) fn is_current(&self, now: Now) -> bool {
        self.until.is_none_or(|until| now.instant < until)
            && self.expires.is_none_or(|expires| now.unix_seconds < expires)
            && self.conditions.iter().all(|condition| condition.holds())
    }

    /// Ends it at `until` at the latest.
    pub(crate) fn end_at(&mut self, until: Instant) {
        self.until = Some(self.until.map_or(until, |earlier| earlier.min(until)));
    }

    pub(crate) fn end_now(&mut self) {
        self.end_at(Instant::now());
    }

    /// Ends it at this Unix time at the latest.
    pub(crate) fn expire_at(&mut self, expires: i64) {
        self.expires = Some(self.expires.map_or(expires, |earlier| earlier.min(expires)));
    }

    /// Ends it when `holds` returns false. That function must be cheap.
    pub(crate) fn require(&mut self, holds: impl Fn() -> bool + Send + Sync + 'static) {
        self.add(Arc::new(holds));
    }

    /// Ends it with the current generation. Call it before the state is read.
    pub(crate) fn require_generation(&mut self, generation: &Generation) {
        let current = Arc::clone(&generation.0.lock());
        self.add(current);
    }

    /// Ends it when an object changes. Call it before the object is read.
    pub(crate) fn require_object(&mut self, resource: &CachedResource, namespace: &str, name: &str) {
        match resource.view().get_cached(&resource.key(namespace, name)).entry {
            Some(entry) => self.require_entry(resource.view(), &entry),
            // Storage may have it already, and it may be gone again when the conditions are first tested.
            None => self.end_now(),
        }
    }

    /// Ends it when the object of an entry changes.
    pub(crate) fn require_entry(&mut self, view: &CachedView, entry: &Entry) {
        let view = view.clone();
        let key = Box::<[u8]>::from(entry.key());
        let revision = entry.mod_revision();
        // The entry may be from a snapshot, so no revision of the resource is known to have it.
        let confirmed = Confirmed::at(u64::MAX);

        self.require(move || {
            confirmed.holds_at(view.last_change().get(), || {
                view.get_cached(&key).entry.is_some_and(|entry| entry.mod_revision() == revision)
            })
        });
    }

    fn add(&mut self, condition: Arc<dyn Condition>) {
        if self.conditions.iter().any(|known| Arc::ptr_eq(known, &condition)) {
            return;
        }
        if self.conditions.len() < CONDITIONS_MAX { self.conditions.push(condition) } else { self.end_now() }
    }
}

/// Conditions are equal only if they are shared.
impl PartialEq for Validity {
    fn eq(&self, other: &Validity) -> bool {
        (self.until, self.expires, self.conditions.len())
            == (other.until, other.expires, other.conditions.len())
            && self.conditions.iter().zip(&other.conditions).all(|(one, other)| Arc::ptr_eq(one, other))
    }
}

impl Eq for Validity {}

impl fmt::Debug for Validity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Validity { until, expires, conditions } = self;
        write!(f, "Validity(until {until:?}, expires {expires:?}, {} conditions)", conditions.len())
    }
}

/// When a response expires that is cached now. Like the caches, it takes a lifetime beyond the clock for none.
pub(crate) fn end_after(lifetime: Duration) -> Instant {
    let now = Instant::now();
    now.checked_add(lifetime).unwrap_or(now)
}

/// Version of a collection at which a condition about one of its members was last true. It saves the lookup in a
/// collection that has not changed.
#[derive(Debug)]
pub(crate) struct Confirmed(AtomicU64);

impl Confirmed {
    pub(crate) fn at(version: u64) -> Confirmed {
        Confirmed(AtomicU64::new(version))
    }

    /// Calls `holds`, unless it was true at this version. The version must not be newer than what `holds` reads.
    pub(crate) fn holds_at(&self, version: u64, holds: impl FnOnce() -> bool) -> bool {
        if self.0.load(Ordering::Relaxed) == version {
            return true;
        }

        let is_true = holds();
        if is_true {
            self.0.store(version, Ordering::Relaxed);
        }
        is_true
    }
}

/// Tells decisions that a state was replaced as a whole, such as the list of authorizers.
#[derive(Debug, Default)]
pub(crate) struct Generation(Mutex<Arc<IsReplaced>>);

#[derive(Debug, Default)]
struct IsReplaced(AtomicBool);

impl Condition for IsReplaced {
    fn holds(&self) -> bool {
        !self.0.load(Ordering::Acquire)
    }
}

impl Generation {
    /// Call it after the state was replaced.
    pub(crate) fn advance(&self) {
        let previous = std::mem::take(&mut *self.0.lock());
        previous.0.store(true, Ordering::Release);
    }
}

/// Collects what the authorizers read while they decide about one watch.
#[derive(Debug, Default)]
pub struct DecisionInputs {
    validity: Mutex<Validity>,
    has_failed: AtomicBool,
    is_recheck: bool,
}

impl DecisionInputs {
    /// For a watch that is open already.
    pub(crate) fn of_recheck() -> DecisionInputs {
        DecisionInputs { is_recheck: true, ..DecisionInputs::default() }
    }

    /// Whether no request is behind the decision.
    pub(crate) fn is_recheck(&self) -> bool {
        self.is_recheck
    }

    pub(crate) fn limit<T>(&self, limit: impl FnOnce(&mut Validity) -> T) -> T {
        limit(&mut self.validity.lock())
    }

    /// Records that an authorizer has failed.
    pub(crate) fn fail(&self) {
        self.has_failed.store(true, Ordering::Relaxed);
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    pub(crate) fn validity(&self) -> Validity {
        self.validity.lock().clone()
    }

    /// Validity of a decision that has failed: until a webhook may be called again, or else none.
    pub(crate) fn validity_of_failure(&self) -> Validity {
        let mut validity = self.validity();
        validity.until.get_or_insert_with(Instant::now);
        validity
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn earliest_time_on_either_clock_counts() {
        let start = Instant::now();
        let at =
            |seconds: u64, unix_seconds| Now { instant: start + Duration::from_secs(seconds), unix_seconds };

        let mut validity = Validity::lasting(Duration::from_secs(30));
        validity.end_at(start + Duration::from_secs(300));
        validity.expire_at(1000);
        validity.expire_at(2000);

        assert!(validity.is_current(at(29, 999)));
        assert!(!validity.is_current(at(30, 999)));
        assert!(!validity.is_current(at(29, 1000)));
        assert!(!Validity::lasting(Duration::MAX).is_current(at(0, 0)));
    }

    #[test]
    fn generation_ends_only_earlier_decisions() {
        let generation = Generation::default();
        let (mut earlier, mut later) = (Validity::default(), Validity::default());

        earlier.require_generation(&generation);
        assert!(earlier.is_current(Now::read()));
        generation.advance();
        later.require_generation(&generation);

        assert!(!earlier.is_current(Now::read()));
        assert!(later.is_current(Now::read()));
    }

    #[test]
    fn decision_with_too_many_conditions_is_never_current() {
        let mut validity = Validity::default();
        for _ in 0..CONDITIONS_MAX {
            validity.require(|| true);
        }
        assert!(validity.is_current(Now::read()));

        validity.require(|| true);
        assert!(!validity.is_current(Now::read()));
    }
}
