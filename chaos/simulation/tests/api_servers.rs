//! A seed with API servers has no violations, and running it again gives the same trace.

use pintle_simulation::{ApiSeed, is_api_repeatable, simulate_api};
use std::path::Path;

#[test]
fn same_seed_gives_the_same_trace() {
    let program = Path::new(env!("CARGO_BIN_EXE_pintle-simulation"));
    // A seed with one storage member, which is the cheapest.
    let seed =
        ApiSeed { seed: 12, api_servers: 2, fault_seconds: 1, prints_trace: false, prints_logs: false };

    let outcome = simulate_api(program, &seed);
    assert_eq!(outcome.violations, Vec::<String>::new());
    assert!(outcome.revisions > 0 && outcome.calls[0] > 0, "{outcome:?}");
    assert!(!outcome.observed.is_empty(), "{outcome:?}");

    if is_api_repeatable() {
        let again = simulate_api(program, &seed);
        assert_eq!((outcome.trace, outcome.events), (again.trace, again.events));
    }
}
