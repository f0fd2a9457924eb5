//! Tests the public interface of the cache on an in-memory store that can be paused.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests write JSON with `json!`")]

mod consistent_reads;
mod fixture;
mod history;
mod indexed_fields;
mod informer;
mod label_index;
mod loading;
mod no_progress;
mod pages;
mod past_revisions;
mod random_operations;
mod reads;
mod scopes;
mod shared_events;
mod slow_watchers;
mod uncached;
mod undecryptable;
mod unregistered_keys;
mod watches;
