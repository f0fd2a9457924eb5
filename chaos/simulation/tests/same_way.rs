//! Seeds have no violations, and running a seed again gives the same trace.

use pintle_simulation::{is_repeatable, simulate};

#[test]
fn same_seed_gives_the_same_trace_and_other_seeds_do_not() {
    let hashes: Vec<u64> = (1..4)
        .map(|seed| {
            let (one, other) = (simulate(seed, false), simulate(seed, false));
            assert_eq!(one.broken, Vec::<String>::new(), "seed {seed}");
            // Without `tokio_unstable` the simulation is not fully deterministic.
            if is_repeatable() {
                assert_eq!((one.trace, one.events), (other.trace, other.events), "seed {seed}");
            }
            one.trace
        })
        .collect();
    assert!(hashes[0] != hashes[1] && hashes[1] != hashes[2]);
}
