//! For how long a run injects faults.

use indicatif::{ProgressBar, ProgressStyle};
use std::fmt;
use std::time::Duration;

/// The value of --minutes or of --faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Length {
    Time(Duration),
    /// A number of faults, which does not depend on the speed of the machine.
    Faults(u64),
}

impl Length {
    /// Whether a run is long enough after this time and this number of faults.
    pub(crate) fn is_reached(self, elapsed: Duration, faults: u64) -> bool {
        match self {
            Length::Time(time) => elapsed >= time,
            Length::Faults(count) => faults >= count,
        }
    }

    /// Progress bar of a run.
    pub(crate) fn progress(self) -> ProgressBar {
        let (length, template) = match self {
            Length::Time(time) => (time.as_secs(), "{bar:30} {pos}/{len} s  {msg}"),
            Length::Faults(count) => (count, "{bar:30} {msg}"),
        };
        ProgressBar::new(length)
            .with_style(ProgressStyle::with_template(template).expect("the template is valid"))
    }

    /// Position of that bar.
    pub(crate) fn position(self, elapsed: Duration, faults: u64) -> u64 {
        match self {
            Length::Time(time) => elapsed.min(time).as_secs(),
            Length::Faults(count) => faults.min(count),
        }
    }
}

impl fmt::Display for Length {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Length::Time(time) => write!(f, "{} minutes", time.as_secs_f64() / 60.0),
            Length::Faults(count) => write!(f, "{count} faults"),
        }
    }
}

/// Parses a flag.
pub(crate) fn minutes(text: &str) -> Result<Duration, String> {
    let duration =
        text.parse().ok().and_then(|minutes: f64| Duration::try_from_secs_f64(minutes * 60.0).ok());

    duration.ok_or_else(|| "expected a number of minutes, such as 10 or 0.5".to_owned())
}
