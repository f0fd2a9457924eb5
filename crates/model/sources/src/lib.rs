//! Clock, UUIDs and random numbers. Only this crate gets them from the system; all other code takes them as
//! values, so that a test can replay it.

use pintle_meta::time::MicroTime;
use rand::Rng;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Clock and random number source of one server.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sources;

/// Characters of generated name suffixes: no vowels, and no characters that look alike.
const SUFFIX_LETTERS: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";

/// Time of the API. `since_epoch` is wall clock time.
pub fn micro_time(since_epoch: Duration) -> MicroTime {
    MicroTime::from_unix_micros(i64::try_from(since_epoch.as_micros()).unwrap_or(i64::MAX))
}

impl Sources {
    /// Wall clock time.
    #[expect(clippy::disallowed_methods, reason = "this is the clock")]
    pub fn now(&self) -> SystemTime {
        SystemTime::now()
    }

    /// Wall clock time since the Unix epoch.
    pub fn since_epoch(&self) -> Duration {
        self.now().duration_since(UNIX_EPOCH).unwrap_or_default()
    }

    /// Unix time in seconds.
    pub fn unix_seconds(&self) -> i64 {
        i64::try_from(self.since_epoch().as_secs()).unwrap_or(i64::MAX)
    }

    /// A random (version 4) UUID.
    pub fn uuid(&self) -> String {
        let mut buffer = uuid::Uuid::encode_buffer();
        uuid::Uuid::new_v4().hyphenated().encode_lower(&mut buffer).to_owned()
    }

    /// Wall clock time as objects store it: RFC 3339, in whole seconds.
    pub fn timestamp(&self) -> String {
        pintle_meta::time::Time::from_unix(self.unix_seconds()).to_string()
    }

    /// Random suffix of five characters for `generateName`.
    pub fn name_suffix(&self) -> String {
        let mut rng = rand::rng();
        let mut letter = || char::from(SUFFIX_LETTERS[rng.random_range(0..SUFFIX_LETTERS.len())]);
        (0..5).map(|_| letter()).collect()
    }

    /// True with the probability `chance`, from 0 to 1.
    pub fn happens(&self, chance: f64) -> bool {
        chance > 0.0 && rand::rng().random::<f64>() < chance
    }

    /// Random number in `[0, bound)`. `bound` must not be 0.
    pub fn below(&self, bound: u64) -> u64 {
        rand::rng().random_range(0..bound)
    }

    /// Random duration in `[0, whole)`.
    pub fn part_of(&self, whole: Duration) -> Duration {
        whole.mul_f64(rand::rng().random::<f64>())
    }

    /// Random duration in `[least, least + spread)`. Its distance from `least` is in whole seconds.
    pub fn spread(&self, least: Duration, spread: Duration) -> Duration {
        let seconds = rand::rng().random_range(0..spread.as_secs().max(1));
        least + Duration::from_secs(seconds)
    }
}
