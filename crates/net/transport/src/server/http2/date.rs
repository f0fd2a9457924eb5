//! Value of the Date header, formatted once a second on each thread.

use pintle_sources::Sources;
use std::cell::Cell;
use std::time::{Duration, UNIX_EPOCH};

/// Such as `Sun, 06 Nov 1994 08:49:37 GMT`.
type Date = [u8; 29];

thread_local! {
    /// The last date, with its Unix time.
    static LAST: Cell<Option<(u64, Date)>> = const { Cell::new(None) };
}

pub(super) fn now() -> Date {
    let seconds = Sources.since_epoch().as_secs();
    if let Some((last_seconds, date)) = LAST.get()
        && last_seconds == seconds
    {
        return date;
    }

    let text = httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(seconds));
    let date = text.as_bytes().try_into().expect("HTTP dates have a fixed length");
    LAST.set(Some((seconds, date)));
    date
}
