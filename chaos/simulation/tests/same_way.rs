//! Seeds have no violations, and running a seed again gives the same trace.

use pintle_simulation::{is_repeatable, simulate};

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
