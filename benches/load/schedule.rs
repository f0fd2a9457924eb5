//! The schedule that the clients of `pintle-load requests` share. Whichever is free takes the next request.

use crate::client::request_timeout;
use crate::measure::Meter;
use crate::pace::Pace;
use crate::progress::bar;
use indicatif::ProgressBar;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// When the requests of all clients are due, and when they end.
pub(crate) struct Schedule {
    taken: AtomicU64,
    end: End,
    /// Without it, each request is due when a client is free.
    pub(crate) rate: Option<f64>,
    started: Instant,
    pub(crate) bar: ProgressBar,
}

#[derive(Clone, Copy, Debug)]
enum End {
    Count(u64),
    Time(Duration),
}

impl Schedule {
    pub(crate) fn lasting(seconds: f64, rate: Option<f64>) -> Schedule {
        if let Some(rate) = rate {
            return Schedule::of((rate * seconds).ceil() as u64, Some(rate));
        }
        let time = Duration::from_secs_f64(seconds);
        Schedule {
            end: End::Time(time),
            bar: bar(time.as_millis() as u64, "milliseconds"),
            ..Schedule::of(0, None)
        }
    }

    pub(crate) fn of(count: u64, rate: Option<f64>) -> Schedule {
        let taken = AtomicU64::new(0);
        let bar = bar(count, "requests");
        Schedule { taken, end: End::Count(count), rate, started: Instant::now(), bar }
    }

    /// Waits for the next request. Returns its number, and the time from which its latency counts; `None` at the end.
    pub(crate) async fn next(&self, pace: &mut Pace, meter: &Meter) -> Option<(u64, Instant)> {
        loop {
            let number = self.taken.fetch_add(1, Ordering::Relaxed);
            let (position, end) = match self.end {
                End::Count(count) => (number, count),
                End::Time(time) => (self.started.elapsed().as_millis() as u64, time.as_millis() as u64),
            };
            if position >= end {
                return None;
            }
            self.bar.set_position(position);

            let Some(due) = self.due(number) else { return Some((number, Instant::now())) };
            if due.elapsed() <= request_timeout() {
                return Some((number, pace.wait(due).await));
            }
            meter.failed(format!("a request was not sent, as it was more than {:?} late", request_timeout()));
        }
    }

    fn due(&self, number: u64) -> Option<Instant> {
        self.rate.map(|rate| self.started + Duration::from_secs_f64(number as f64 / rate))
    }

    /// The last request is due one interval before the end.
    pub(crate) async fn wait_for_end(&self) {
        if let End::Count(count) = self.end
            && let Some(end) = self.due(count)
        {
            sleep_until(end).await;
        }
    }
}
