//! The verdict on one series of samples.
//!
//! ```text
//!          /|  /|  /|  /|  /|
//!      /| / | / | / | / | / |      A run has six parts. Two are the warm-up. Each other one is reduced to its
//!     / |/  |/  |/  |/  |/  |      minimum: the level to which compactions and the allocator bring the
//!    /      |   |   |   |   |      server back. A leak raises it from each part to the next.
//!   warm-up | 1 | 2 | 3 | 4 |
//! ```

use crate::Quantity;
use std::time::Duration;

const WARM_UP_PARTS: usize = 2;
const JUDGED_PARTS: usize = 4;
const PARTS: usize = WARM_UP_PARTS + JUDGED_PARTS;
/// Fewest values in a part.
const VALUES_MIN: usize = 5;
/// Growth is steady if each step from part to part is at least this share of the mean step.
const STEADY_SHARE: f64 = 1.0 / 3.0;

/// Samples of a quantity, with about the same work between each two.
#[derive(Clone, Debug)]
pub struct Series {
    /// What was measured.
    pub quantity: Quantity,
    samples: Vec<Sample>,
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    at: Duration,
    value: Option<f64>,
}

/// A verdict with its evidence.
#[derive(Clone, Debug)]
pub struct Trend {
    /// The verdict.
    pub verdict: Verdict,
    /// The parts after the warm-up; empty if there are too few values.
    pub parts: Vec<Part>,
    /// The growth that would have been no trend.
    pub tolerance: f64,
}

/// A part of a run.
#[derive(Clone, Copy, Debug)]
pub struct Part {
    /// Time of the sample before it.
    pub from: Duration,
    /// Time of its last sample.
    pub to: Duration,
    /// Its minimum; for a rate, its mean.
    pub level: f64,
}

/// Whether a quantity grows. A later variant is worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// No part exceeds an earlier one by more than the tolerance.
    Level,
    /// The run can't tell.
    Unknown(Unknown),
    /// It grows steadily, and by more than the tolerance.
    Rises,
}

/// Reason why a run can't tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unknown {
    /// Values are missing.
    NotMeasured,
    /// A part is shorter than a cycle of the server, or has too few samples.
    TooShort,
    /// It has grown, but that may be a long warm-up or a long cycle.
    Unsteady,
    /// The run has ended before its time.
    Aborted,
}

impl Series {
    /// A series without samples.
    pub fn new(quantity: Quantity) -> Series {
        Series { quantity, samples: Vec::new() }
    }

    /// The same with memory for this many samples.
    pub fn with_capacity(quantity: Quantity, samples: usize) -> Series {
        Series { quantity, samples: Vec::with_capacity(samples) }
    }

    /// Adds a sample; `None` if the quantity could not be measured. `at` is the time since the start.
    pub fn push(&mut self, at: Duration, value: Option<f64>) {
        self.samples.push(Sample { at, value: value.filter(|value| value.is_finite()) });
    }

    /// All measured values, with their times.
    pub fn values(&self) -> impl Iterator<Item = (Duration, f64)> {
        self.samples.iter().filter_map(|sample| Some((sample.at, sample.value?)))
    }

    /// Judges the series. `cycle` is the longest time that the server takes to free what it no longer needs.
    pub fn trend(&self, cycle: Duration) -> Trend {
        let parts = match self.parts() {
            Ok(parts) => parts,
            Err(reason) => {
                return Trend { verdict: Verdict::Unknown(reason), parts: Vec::new(), tolerance: 0.0 };
            }
        };
        let levels: Vec<f64> = parts.iter().map(|part| part.level).collect();
        let tolerance = self.quantity.tolerance(levels[0]);

        let verdict = if parts.iter().any(|part| part.to.saturating_sub(part.from) < cycle) {
            Verdict::Unknown(Unknown::TooShort)
        } else if largest_rise(&levels) <= tolerance {
            Verdict::Level
        } else if is_steady(&levels) && !self.has_been_at(levels[JUDGED_PARTS - 1]) {
            Verdict::Rises
        } else {
            Verdict::Unknown(Unknown::Unsteady)
        };
        Trend { verdict, parts, tolerance }
    }

    /// Parts have equal numbers of samples, not equal durations: a slow phase must not leave one empty.
    fn part_length(&self) -> usize {
        self.samples.len() / PARTS
    }

    fn parts(&self) -> Result<Vec<Part>, Unknown> {
        let length = self.part_length();
        if length < VALUES_MIN {
            return Err(Unknown::TooShort);
        }

        let first = self.samples.len() - JUDGED_PARTS * length;
        let part = |start: usize| {
            let samples = &self.samples[start..start + length];
            let level = self.level(samples).ok_or(Unknown::NotMeasured)?;
            Ok(Part { from: self.samples[start - 1].at, to: samples[length - 1].at, level })
        };
        (first..self.samples.len()).step_by(length).map(part).collect()
    }

    /// `None` if more than a tenth of the values is missing.
    fn level(&self, samples: &[Sample]) -> Option<f64> {
        let values: Vec<f64> = samples.iter().filter_map(|sample| sample.value).collect();
        if values.len() * 10 < samples.len() * 9 {
            return None;
        }

        if self.quantity.is_rate() {
            return Some(values.iter().sum::<f64>() / values.len() as f64);
        }
        values.into_iter().reduce(f64::min)
    }

    /// Whether the series has had this level for as long as a part, before the last one. It has then come down
    /// again, so its growth may be one tooth of a long cycle.
    fn has_been_at(&self, level: f64) -> bool {
        let length = self.part_length();
        let earlier = &self.samples[..self.samples.len() - length];
        earlier.windows(length).filter_map(|window| self.level(window)).any(|earlier| earlier >= level)
    }
}

/// The most by which a level exceeds an earlier one.
fn largest_rise(levels: &[f64]) -> f64 {
    let mut lowest = f64::INFINITY;
    let mut largest = 0.0;
    for level in levels {
        lowest = lowest.min(*level);
        largest = f64::max(largest, level - lowest);
    }
    largest
}

fn is_steady(levels: &[f64]) -> bool {
    let steps: Vec<f64> = levels.windows(2).map(|pair| pair[1] - pair[0]).collect();
    let mean = steps.iter().sum::<f64>() / steps.len() as f64;
    mean > 0.0 && steps.iter().all(|step| *step >= mean * STEADY_SHARE)
}

#[cfg(test)]
mod tests {
    //! Verdicts on synthetic servers. Times are in seconds, and memory is in MB.

    use super::Unknown::{NotMeasured, TooShort, Unsteady};
    use super::Verdict::{Level, Rises};
    use super::*;
    use rand::rngs::StdRng;
    use rand::{Rng, SeedableRng};

    const RUN: f64 = 3600.0;
    const PART: f64 = RUN / 6.0;
    const CYCLE: Duration = Duration::from_secs(300);
    const SAMPLES: u32 = 600;
    const SEEDS: u64 = 100;

    fn sampled(quantity: Quantity, samples: u32, mut value: impl FnMut(f64) -> Option<f64>) -> Series {
        let mut series = Series::new(quantity);
        for number in 1..=samples {
            let at = RUN * f64::from(number) / f64::from(samples);
            series.push(Duration::from_secs_f64(at), value(at));
        }
        series
    }

    fn verdict_on_memory(mut megabytes: impl FnMut(f64) -> f64) -> Verdict {
        sampled(Quantity::Memory, SAMPLES, |at| Some(megabytes(at) * 1e6)).trend(CYCLE).verdict
    }

    /// A server of 200 MB without a leak: it warms up, compacts, and has noise and spikes. Its tolerance is 10 MB.
    fn healthy(seed: u64) -> impl FnMut(f64) -> f64 {
        let mut random = StdRng::seed_from_u64(seed);
        let warm_up = random.random_range(1.0..2.0 * PART);
        let period = random.random_range(100.0..PART * 0.95);
        let phase = random.random_range(0.0..1.0);
        let tooth = random.random_range(0.0..80.0);

        move |at| {
            let spike = if random.random_ratio(1, 50) { 300.0 } else { 0.0 };
            let noise = random.random_range(0.0..2.0);
            200.0 * f64::min(at / warm_up, 1.0) + tooth * (at / period + phase).fract() + spike + noise
        }
    }

    #[test]
    fn warm_up_compactions_and_spikes_are_level() {
        for seed in 0..SEEDS {
            assert_eq!(verdict_on_memory(healthy(seed)), Level, "seed {seed}");
        }
    }

    #[test]
    fn steady_leak_is_never_level_even_below_larger_teeth() {
        for seed in 0..SEEDS {
            let mut server = healthy(seed);
            assert_ne!(verdict_on_memory(|at| server(at) + 50.0 * at / RUN), Level, "seed {seed}");
        }
    }

    #[test]
    fn steady_leak_rises() {
        let with_leak = |seed| {
            let mut server = healthy(seed);
            verdict_on_memory(|at| server(at) + 100.0 * at / RUN)
        };

        let missed: Vec<u64> = (0..SEEDS).filter(|seed| with_leak(*seed) != Rises).collect();
        assert_eq!(missed, [0; 0]);
    }

    #[test]
    fn leak_in_small_steps_and_faster_leak_rise() {
        assert_eq!(verdict_on_memory(|at| 200.0 + 8.0 * (at / 450.0).floor()), Rises);
        assert_eq!(verdict_on_memory(|at| 200.0 + (at / 200.0).powi(2)), Rises);
    }

    #[test]
    fn cycle_that_is_longer_than_a_part_does_not_rise() {
        for seed in 0..SEEDS {
            let mut random = StdRng::seed_from_u64(seed);
            let period = random.random_range(PART..3.9 * PART);
            let phase = random.random_range(0.0..1.0);

            let verdict = verdict_on_memory(|at| 200.0 + 500.0 * (at / period + phase).fract());
            assert_ne!(verdict, Rises, "seed {seed}");
        }
    }

    #[test]
    fn late_warm_up_and_single_step_are_unknown() {
        assert_eq!(verdict_on_memory(|at| at.min(3.5 * PART)), Verdict::Unknown(Unsteady));
        assert_eq!(
            verdict_on_memory(|at| if at < 4.0 * PART { 200.0 } else { 250.0 }),
            Verdict::Unknown(Unsteady)
        );
    }

    #[test]
    fn leak_that_a_drop_interrupts_is_not_level() {
        for drop_at in (0..36).map(|step| f64::from(step) * 100.0) {
            let verdict = verdict_on_memory(|at| 200.0 + 0.1 * if at < drop_at { at } else { at - drop_at });
            assert_ne!(verdict, Level, "drop at {drop_at}");
        }
    }

    #[test]
    fn decline_is_level() {
        assert_eq!(verdict_on_memory(|at| 500.0 - at / 10.0), Level);
    }

    #[test]
    fn growing_bursts_of_a_rate_rise() {
        let written = |burst: fn(f64) -> f64| {
            let value = |at: f64| Some(if at % 300.0 < 6.0 { burst(at) } else { 1000.0 });
            sampled(Quantity::Written, SAMPLES, value).trend(CYCLE).verdict
        };

        assert_eq!(written(|_| 1e6), Level);
        assert_eq!(written(|at| 1e3 * at), Rises);
    }

    #[test]
    fn short_run_is_unknown_with_or_without_a_leak() {
        for slope in [0.0, 1.0] {
            let tasks = |samples| sampled(Quantity::Tasks, samples, |at| Some(100.0 + slope * at));

            assert_eq!(tasks(SAMPLES).trend(Duration::from_secs(601)).verdict, Verdict::Unknown(TooShort));
            for samples in [0, 1, 29] {
                assert_eq!(tasks(samples).trend(Duration::ZERO).verdict, Verdict::Unknown(TooShort));
            }
            assert!(matches!(tasks(30).trend(Duration::from_secs(600)).verdict, Level | Rises));
        }
    }

    #[test]
    fn missing_values_are_unknown() {
        let verdict =
            |value: fn(f64) -> Option<f64>| sampled(Quantity::Tasks, SAMPLES, value).trend(CYCLE).verdict;

        assert_eq!(verdict(|_| None), Verdict::Unknown(NotMeasured));
        assert_eq!(verdict(|_| Some(f64::NAN)), Verdict::Unknown(NotMeasured));
        assert_eq!(verdict(|at| (at < RUN - 100.0).then_some(7.0)), Verdict::Unknown(NotMeasured));
        assert_eq!(verdict(|at| (at < RUN - 10.0).then_some(7.0)), Level);
    }
}
