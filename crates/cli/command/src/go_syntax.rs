//! Flag values in Go's syntax that servers and tools share.

use pintle_meta::time;
use std::time::Duration;

/// Boolean, in the spellings of Go's `strconv.ParseBool`.
pub fn bool(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

/// Duration in Go's syntax, not negative.
///
/// # Errors
/// The parse error in Go's words, or that the duration is negative.
pub fn duration(text: &str) -> Result<Duration, String> {
    let explain = |error| format!("{error}; expected a duration without days, such as 30s or 1h15m");
    let nanos = time::Duration::parse(text).map_err(explain)?.nanos();
    u64::try_from(nanos).map(Duration::from_nanos).map_err(|_| format!("{text} is negative"))
}
