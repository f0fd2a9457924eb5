//! Seeds have no violations, and running a seed again gives the same trace.

use pintle_simulation::{is_repeatable, simulate, simulate_with_users};

#[test]
fn same_seed_gives_the_same_trace_and_other_seeds_do_not() {
    let last = if pintle_skip::is_long_run() { 3 } else { 2 };
    let mut traces = Vec::new();
    for seed in 1..=last {
        let outcome = simulate(seed, false);
        assert_eq!(outcome.violations, Vec::<String>::new(), "seed {seed}");
        assert!(!traces.contains(&outcome.trace), "seed {seed}");
        traces.push(outcome.trace);

        // Without `tokio_unstable` the simulation is not fully deterministic.
        if is_repeatable() && (seed == 1 || pintle_skip::is_long_run()) {
            let again = simulate(seed, false);
            assert_eq!((outcome.trace, outcome.events), (again.trace, again.events), "seed {seed}");
        }
    }
}

#[test]
fn rights_hold_while_they_change_under_faults() {
    let wanted = if pintle_skip::is_long_run() { 1500 } else { 100 };
    let mut denied = 0;
    for seed in 8..40 {
        let outcome = simulate_with_users(seed, false);
        assert_eq!(
            outcome.violations,
            Vec::<String>::new(),
            "cargo simulate --users --seed {seed} --seeds 1"
        );
        denied += outcome.faults.iter().find(|(name, _)| name == "UserDenied").map_or(0, |(_, count)| *count);
        if denied >= wanted {
            return;
        }
    }
    panic!("only {denied} calls were denied");
}
