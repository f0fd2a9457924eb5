//! The store that a case tests.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use crate::Storage;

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
