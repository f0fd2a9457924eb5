//! EventRateLimit: limits the rate at which events are written, on each API server.

use crate::configuration_file::{PluginSettings, SettingsError};
use crate::{Attributes, Lister, Rejection, Retry, Validates};
use lru::LruCache;
use parking_lot::Mutex;
use pintle_config::ConfigurationKind;
use pintle_meta::field::aggregate;
use pintle_meta::{FieldError, Reason, Status, Value};
use std::hash::{BuildHasher, RandomState};
use std::num::NonZero;
use tokio::time::Instant;

const KIND: ConfigurationKind = ConfigurationKind {
    group: "eventratelimit.admission.k8s.io",
    versions: &["v1alpha1"],
    kind: "Configuration",
};
const TYPES: [&str; 4] = ["Namespace", "Server", "SourceAndObject", "User"];
/// Default number of buckets of a limit.
const CACHE_SIZE: NonZero<usize> = NonZero::new(4096).expect("it is not zero");

/// Upstream: eventratelimit.Plugin
#[derive(Debug)]
pub(crate) struct EventRateLimit {
    limits: Vec<Limit>,
    hasher: RandomState,
}

#[derive(Debug)]
struct Limit {
    limit_type: String,
    per_second: f64,
    burst: f64,
    /// By the hash of their key: keys have texts of any length.
    buckets: Mutex<LruCache<u64, TokenBucket>>,
}

#[derive(Debug)]
struct TokenBucket {
    tokens: f64,
    refilled_at: Instant,
}

impl EventRateLimit {
    pub(crate) fn new(settings: &PluginSettings<'_>) -> Result<EventRateLimit, SettingsError> {
        let configuration = settings.decode_with_metadata(KIND, "EventRateLimitConfiguration")?;
        let configured = configuration.items_at(&["limits"]);
        if configured.is_empty() {
            return Err(SettingsError::NoEventLimits);
        }

        let mut limits = Vec::new();
        for (at, limit) in configured.iter().enumerate() {
            limits.push(Limit::new(at, limit)?);
        }
        Ok(EventRateLimit { limits, hasher: RandomState::new() })
    }
}

impl Limit {
    fn new(at: usize, limit: &Value) -> Result<Limit, SettingsError> {
        let path = |field: &str| format!("limits[{at}].{field}");
        let number = |field: &str, min: u32, why: &str| {
            let number = limit[field].as_int().unwrap_or_default();
            match u32::try_from(number) {
                Ok(number) if number >= min => Ok(number),
                _ => Err(SettingsError::from(FieldError::invalid(path(field), &limit[field], why))),
            }
        };

        let limit_type = limit.text_at(&["type"]);
        if !TYPES.contains(&limit_type) {
            return Err(FieldError::not_supported(path("type"), &limit["type"], &TYPES).into());
        }

        let size = number("cacheSize", 0, "must not be negative")?;
        let mut buckets = LruCache::unbounded();
        buckets.resize(NonZero::new(size as usize).unwrap_or(CACHE_SIZE));

        Ok(Limit {
            limit_type: limit_type.to_owned(),
            burst: number("burst", 1, "must be positive")?.into(),
            per_second: number("qps", 1, "must be positive")?.into(),
            buckets: Mutex::new(buckets),
        })
    }

    fn key(&self, attributes: &Attributes<'_>, event: &Value) -> String {
        match self.limit_type.as_str() {
            "Namespace" => attributes.namespace.to_owned(),
            "User" => attributes.user.name.clone(),
            "SourceAndObject" => {
                let source = ["component", "host"].map(|field| event.text_at(&["source", field]));
                let fields = ["kind", "namespace", "name", "uid", "apiVersion"];
                source.concat() + &fields.map(|field| event.text_at(&["involvedObject", field])).concat()
            }
            _ => String::new(),
        }
    }

    /// Takes a token, if the bucket has one.
    fn take(&self, key: u64, now: Instant) -> bool {
        let mut buckets = self.buckets.lock();
        let bucket = buckets.get_or_insert_mut(key, || TokenBucket { tokens: self.burst, refilled_at: now });

        let elapsed = now.saturating_duration_since(bucket.refilled_at);
        bucket.tokens = self.burst.min(bucket.tokens + elapsed.as_secs_f64() * self.per_second);
        bucket.refilled_at = now.max(bucket.refilled_at);

        if bucket.tokens < 1.0 {
            return false;
        }
        bucket.tokens -= 1.0;
        true
    }
}

impl Validates for EventRateLimit {
    fn validate(&self, attributes: &Attributes<'_>, event: &Value, _: &dyn Lister) -> Result<(), Rejection> {
        if !attributes.writes_object() || attributes.is_dry_run {
            return Ok(());
        }

        // Each limit counts the event, also if another one rejects it.
        let now = Instant::now();
        let mut errors = Vec::new();
        for limit in &self.limits {
            let key = limit.key(attributes, event);
            let is_allowed = limit.take(self.hasher.hash_one(&key), now);
            if !is_allowed {
                errors.push(format!("limit reached on type {} for key {key}", limit.limit_type));
            }
        }
        if errors.is_empty() {
            return Ok(());
        }

        let message = format!("Too many requests: {}", aggregate(errors));
        let status = Status::failure(429, Reason::TooManyRequests, message);
        Err(Rejection { status, retry: Retry::Never })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest, started};
    use std::time::Duration;

    const HEAD: &str = "apiVersion: eventratelimit.admission.k8s.io/v1alpha1\nkind: Configuration\n";

    #[tokio::test(start_paused = true)]
    async fn each_namespace_has_a_bucket_that_refills() {
        let plugin =
            started(&format!("{HEAD}limits: [{{type: Namespace, qps: 1, burst: 2}}]"), EventRateLimit::new)
                .unwrap();
        let write = |namespace: &str| {
            TestRequest::create("v1/Event", "{}")
                .in_namespace(namespace)
                .validated(&plugin, &FakeLister::default())
        };

        assert!(write("a").is_ok() && write("a").is_ok() && write("b").is_ok());
        assert_eq!(write("a").unwrap_err(), "Too many requests: limit reached on type Namespace for key a");

        tokio::time::advance(Duration::from_secs(1)).await;
        assert!(write("a").is_ok() && write("a").is_err());
    }

    #[test]
    fn invalid_limits_name_their_field() {
        let error =
            started(&format!("{HEAD}limits: [{{type: User, qps: 0, burst: 2}}]"), EventRateLimit::new)
                .unwrap_err();
        assert_eq!(error.to_string(), "limits[0].qps: Invalid value: 0: must be positive");
    }
}
