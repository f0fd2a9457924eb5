//! Clock of the command line, for the validity of certificates.

use std::time::{Duration, SystemTime};
use time::OffsetDateTime;

/// Current time.
#[expect(clippy::disallowed_methods, reason = "this is the clock")]
pub fn now() -> OffsetDateTime {
    SystemTime::now().into()
}

/// Time since the Unix epoch.
pub fn since_epoch() -> Duration {
    Duration::from_nanos(u64::try_from(now().unix_timestamp_nanos()).unwrap_or_default())
}
