//! The tests that every implementation of [`Storage`] must pass: in memory, one member, three members,
//! and etcd. They only use the trait, and each case gets a new, empty store as its [`Subject`].
//!
//! [`for_each_storage_case!`](crate::for_each_storage_case) lists the cases. An implementation makes its own
//! tests of them with a macro, as `tests/memory.rs` of `pintle-storage` does. Cases fail by panicking.

mod cases;
mod steps;
mod test_watch;

pub use cases::{CASES, Case};

use pintle_storage::Storage;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// Runs the case `name` (`group::case`) on a new store.
///
/// # Panics
/// When the case fails, or when there is no such case.
pub async fn run<F>(name: &str, new_store: impl Fn() -> F)
where
    F: Future<Output = Arc<dyn Subject>>,
{
    let case = CASES.iter().find(|case| case.name == name);
    let case = case.unwrap_or_else(|| panic!("no storage case is called {name}"));
    let subject = new_store().await;
    (case.run)(&*subject).await;
}

/// A future of a test.
pub type Running<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

/// A store under test, and its clock.
pub trait Subject: Send + Sync {
    /// The store, which is the same on each call.
    fn storage(&self) -> Arc<dyn Storage>;

    /// Lets `time` pass for the store, either by waiting or by advancing its clock. What the store does at that time
    /// may happen only after this returns.
    fn advance(&self, time: Duration) -> Running<'_>;

    /// Whether cases with many writes run fewer rounds, because a write to this store is expensive.
    fn uses_short_form(&self) -> bool {
        false
    }
}
