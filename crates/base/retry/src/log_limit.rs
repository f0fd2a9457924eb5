//! Limits the lines about failures that others repeat, such as a client with a wrong token.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::time::Duration;
use tokio::time::Instant;

/// Most lines in one interval.
const SUBJECTS_MAX: usize = 256;

/// Allows one line for each subject in an interval. A subject is, for example, the address of a client.
#[derive(Debug)]
pub struct LogLimit {
    interval: Duration,
    /// By the hash of the subject.
    silent_until: Mutex<BTreeMap<u64, Instant>>,
}

impl LogLimit {
    /// A limit under which nothing was logged yet.
    pub const fn new(interval: Duration) -> LogLimit {
        LogLimit { interval, silent_until: Mutex::new(BTreeMap::new()) }
    }

    /// Whether a line about `subject` is to be logged now.
    pub fn is_due(&self, subject: impl Hash) -> bool {
        let subject = BuildHasherDefault::<DefaultHasher>::default().hash_one(subject);
        let now = Instant::now();
        let mut silent_until = self.silent_until.lock();
        if silent_until.get(&subject).is_some_and(|until| now < *until) {
            return false;
        }

        silent_until.retain(|_, until| now < *until);
        if silent_until.len() >= SUBJECTS_MAX {
            return false;
        }
        silent_until.insert(subject, now + self.interval);
        true
    }
}

/// Whether this place in the code is to log now, which it is once in ten seconds for each subject.
#[macro_export]
macro_rules! is_line_due {
    ($subject:expr) => {{
        static LINES: $crate::LogLimit = $crate::LogLimit::new(std::time::Duration::from_secs(10));
        LINES.is_due($subject)
    }};
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn subject_is_logged_once_in_an_interval() {
        let interval = Duration::from_secs(60);
        let limit = LogLimit::new(interval);

        assert!(limit.is_due(0));
        advance(interval / 2).await;
        assert!(!limit.is_due(0));
        advance(interval / 2).await;
        assert!(limit.is_due(0));

        assert_eq!((1..1000).filter(|subject| limit.is_due(subject)).count(), SUBJECTS_MAX - 1);
        advance(interval).await;
        assert!(limit.is_due(999), "the other subjects have expired");
    }
}
