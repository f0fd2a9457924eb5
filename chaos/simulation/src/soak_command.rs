//! `cargo simulate --soak`: runs one seed for days of virtual time, and prints its trends.

use pintle_simulation::{Soak, SoakOutcome};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

const HOUR: f64 = 3600.0;
const DAY_SECONDS: u64 = 24 * 3600;

/// Parses `--soak`.
pub(crate) fn hours(text: &str) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(hours) if (0.01..=9000.0).contains(&hours) => Ok(Duration::from_secs_f64(hours * HOUR)),
        _ => Err("expected a number from 0.01 to 9000".to_owned()),
    }
}

/// `limit` is real time.
pub(crate) fn run(soak: &Soak, limit: Duration) -> ExitCode {
    println!("soak test with seed {}", soak.seed);
    let begun = crate::now();

    // The thread of the simulation has no real clock. This one ends with the process.
    let is_over = Arc::new(AtomicBool::new(false));
    let alarm = Arc::clone(&is_over);
    thread::spawn(move || {
        thread::sleep(limit);
        alarm.store(true, Ordering::Relaxed);
    });

    let mut days = 0;
    let should_continue = |reached: Duration| {
        if reached.as_secs() / DAY_SECONDS > days {
            days += 1;
            println!("day {days} is over");
        }
        !is_over.load(Ordering::Relaxed)
    };

    match pintle_simulation::soak(soak, should_continue) {
        Ok(SoakOutcome { reached, rounds, report }) => {
            println!(
                "{rounds} rounds in {:.1} of {:.1} simulated hours, which took {:.0} s",
                reached.as_secs_f64() / HOUR,
                soak.duration.as_secs_f64() / HOUR,
                begun.elapsed().as_secs_f64()
            );
            print!("{report}");
            report.exit_status().into()
        }
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}
