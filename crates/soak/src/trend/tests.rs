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
