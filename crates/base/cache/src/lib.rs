//! The one kind of cache for values that can be computed again, such as compiled schemas, OpenAPI documents, converted
//! objects and encodings.
//!
//! - All caches of a server share one limit in bytes, which [`Caches`] has. To stay within it, the largest cache evicts.
//! - A value is counted once, however many requests hold it. It is not evicted before the last one has dropped it,
//!   because that would free nothing, and the next request would compute a second copy.
//! - One caller computes a missing value, and the others wait for it.
//!
//! The crate does not know what the values are, and has no thread, timer or task.

mod cache;
mod caches;
mod clock;
mod computation;
#[cfg(test)]
mod tests;
mod value;

pub use cache::Cache;
pub use caches::{CacheSize, Caches};
pub use computation::{Claim, Lookup, Pending};
pub use value::{CacheKey, CacheValue};
