//! The two tiers that CI always runs. Each test is in one of them, or in a long suite.

use crate::suites;
use std::time::Duration;

/// The tests that run the built programs. Cargo does not know which code those depend on.
pub(super) const TESTS_OF_THE_PROGRAM: &str =
    "package(pintle-tests) | package(pintle-kube-rs-tests) | binary_id(pintle-benches::load)";

/// The other tests that start servers on the real clock.
const TESTS_OF_SERVERS: &str = "package(pintle) & kind(test) | package(pintle-testing) \
    | package(pintle-example-operator) \
    | binary_id(pintle-storage::integration) & test(/^etcd::/) \
    | binary_id(pintle-raftstore::integration) - test(/^(log|store)::/)";

/// What a test needs.
#[derive(Clone, Copy, clap::ValueEnum)]
pub(super) enum Tier {
    /// Units, tables, and scripted clusters on virtual time
    Logic,
    /// Servers on the real clock, with sockets, signals and other people's programs
    Processes,
}

impl Tier {
    pub(super) fn name(self) -> &'static str {
        match self {
            Tier::Logic => "logic",
            Tier::Processes => "processes",
        }
    }

    /// Time for the whole tier on two cores.
    pub(super) fn budget(self) -> Duration {
        match self {
            Tier::Logic => Duration::from_mins(3),
            Tier::Processes => Duration::from_mins(10),
        }
    }

    /// Number of tests that run at once. Tests of servers wait for about half of their time.
    pub(super) fn threads(self) -> usize {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        match self {
            Tier::Logic => cores + 1,
            Tier::Processes => 3 * cores,
        }
    }

    /// The filter of nextest that matches its tests.
    pub(super) fn filter(self) -> String {
        let processes = format!("{TESTS_OF_THE_PROGRAM} | ({TESTS_OF_SERVERS})");
        let long = suites::all_tests();
        match self {
            Tier::Logic => format!("all() - ({processes}) - ({long})"),
            Tier::Processes => format!("({processes}) - ({long})"),
        }
    }
}
