//! `cargo simulate --damage`: runs the cases of the sweep, and prints a table of their verdicts.

use parking_lot::Mutex;
use pintle_simulation::{Case, Damage, Layout, Target, Verdict, sweep_case};
use std::collections::BTreeMap;
use std::io::{IsTerminal, stderr};
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

const VERDICTS: [Verdict; 5] =
    [Verdict::Repaired, Verdict::Harmless, Verdict::Stopped, Verdict::Undecidable, Verdict::Wrong];

/// Number of cases with each verdict.
type Counts = BTreeMap<(Layout, Target, Damage), BTreeMap<Verdict, u64>>;

/// Runs `cases` seeds from `first` on.
pub(crate) fn run(first: u64, cases: u64, threads: u64, prints_trace: bool) -> ExitCode {
    println!("damaging disks from seed {first} on");
    let next = AtomicU64::new(0);
    let counts = Mutex::new(Counts::new());

    let work = || {
        while let number = next.fetch_add(1, Ordering::Relaxed)
            && number < cases
        {
            if stderr().is_terminal() {
                eprint!("\rcase {} of {cases} ", number + 1);
            }

            let seed = first.wrapping_add(number);
            let Case { layout, target, damage, verdict, violations } = sweep_case(seed, prints_trace);
            if let Some(violation) = violations.first() {
                eprintln!("seed {seed} ({layout:?}, {target:?}, {damage:?}) is wrong: {violation:.2000}");
                eprintln!("replay: cargo simulate --damage 1 --seed {seed} --trace --logs");
            }
            *counts.lock().entry((layout, target, damage)).or_default().entry(verdict).or_default() += 1;
        }
    };
    thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            scope.spawn(work);
        }
    });

    let counts = counts.into_inner();
    print(&counts);
    let is_wrong = counts.values().any(|verdicts| verdicts.contains_key(&Verdict::Wrong));
    if is_wrong { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

/// Prints a row for each layout, file and damage, and then one for each layout.
fn print(counts: &Counts) {
    let row = |name: String, verdicts: &BTreeMap<Verdict, u64>| {
        let columns =
            VERDICTS.map(|verdict| format!("{:>12}", verdicts.get(&verdict).copied().unwrap_or_default()));
        println!("{name:40}{}", columns.concat());
    };

    println!("\n{:40}{}", "", VERDICTS.map(|verdict| format!("{:>12}", format!("{verdict:?}"))).concat());
    let mut totals: BTreeMap<Layout, BTreeMap<Verdict, u64>> = BTreeMap::new();
    for ((layout, target, damage), verdicts) in counts {
        row(format!("{layout:?} {target:?} {damage:?}"), verdicts);
        for (verdict, count) in verdicts {
            *totals.entry(*layout).or_default().entry(*verdict).or_default() += count;
        }
    }

    println!();
    for (layout, verdicts) in &totals {
        row(format!("{layout:?}"), verdicts);
    }
}
