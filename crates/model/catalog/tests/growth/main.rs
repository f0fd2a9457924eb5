//! Tests that patches, applies, selectors, conversions and schemas need no quadratic time.
//!
//! Each case runs at two sizes, one four times the other. valgrind counts the instructions of both, so the result does
//! not depend on the load of the machine. The test runs itself under valgrind and is skipped without it.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]
#![allow(clippy::print_stdout, reason = "a failed test shows all counts")]

mod cases;
mod schemas;

use cases::Case;
use std::hint::black_box;
use std::path::Path;
use std::process::Command;

/// Maximum ratio of instructions at four times the size: enough for n log n.
const GROWTH_MAX: f64 = 6.0;

/// Environment variable that is set in the measured process.
const IS_COUNTED: &str = "PINTLE_GROWTH_IS_COUNTED";

#[test]
fn work_grows_less_than_quadratically() {
    if std::env::var_os(IS_COUNTED).is_some() {
        return work();
    }
    if let Err(error) = Command::new("valgrind").arg("--version").output() {
        return pintle_skip::skip(format_args!("install valgrind to measure the growth of work ({error})"));
    }

    let counts = counts();
    assert_eq!(counts.len(), 2 * cases().count(), "valgrind counts once for each case and size");

    let mut all_pass = true;
    for (case, counts) in cases().zip(counts.chunks_exact(2)) {
        let growth = counts[1] as f64 / counts[0] as f64;
        let verdict = if growth <= GROWTH_MAX { "ok" } else { "FAILED" };
        all_pass &= growth <= GROWTH_MAX;
        println!("{verdict}: {} at {} and 4 times that: {counts:?}, {growth:.1} times", case.name, case.size);
    }

    assert!(all_pass, "the work of a case grows more than {GROWTH_MAX} times");
}

fn cases() -> impl Iterator<Item = Case> {
    cases::CASES.into_iter().chain(schemas::CASES)
}

/// Runs every case at its size, then at four times that.
fn work() {
    for case in cases() {
        for size in [case.size, 4 * case.size] {
            let work = (case.prepare)(size);
            boundary();
            let result = work();
            boundary();
            drop(black_box(result));
        }
    }
}

/// Makes valgrind write its counts to a new file.
#[inline(never)]
fn boundary() {
    black_box(());
}

/// Instructions of each case at each size.
fn counts() -> Vec<u64> {
    let directory = std::env::temp_dir().join(format!("pintle-growth-{}", std::process::id()));
    std::fs::create_dir_all(&directory).unwrap();
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--dump-before=*growth::boundary*"])
        .arg(format!("--callgrind-out-file={}", directory.join("counts").display()))
        .arg(std::env::current_exe().unwrap())
        .env(IS_COUNTED, "1")
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    // Every other file is of preparations.
    let files = (1..).step_by(2).map(|at| directory.join(format!("counts.{}", at + 1)));
    let counts = files.map_while(|file| total(&file)).collect();

    std::fs::remove_dir_all(&directory).unwrap();
    counts
}

fn total(file: &Path) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let total = text.lines().find_map(|line| line.strip_prefix("totals: "));
    Some(total.unwrap().trim().parse().unwrap())
}
