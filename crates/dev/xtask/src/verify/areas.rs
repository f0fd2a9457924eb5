//! Which tests of the built programs a changed file can affect. CI runs all of them.

use super::ALL_TESTS;

const NO_TESTS: &str = "none()";

const API: &str = "binary(api) | binary(pintle-conform) | binary(kube-rs) \
    | binary(clients) & test(/^(kubectl|called_servers)::/) | binary(operations) & test(/^encryption::/)";
const STORAGE: &str = "binary(operations) & test(/^(storage|durable|etcdctl|ctl|releases)::/) \
    | binary(api) & test(/^(lifecycle|watches)::/)";
const UNDO: &str = "binary(operations) & test(/^(undo|archive)::/) | binary(api) & test(/^access::history::/) \
    | binary(operations) & test(/^encryption::history::/)";
const COMMANDS: &str = "binary(operations) - test(/^(storage|durable|etcdctl|helm)::/) \
    | binary(clients) & test(/^dev::/) | binary(api) & test(/^(top|admission::trace)::/)";

/// The beginning of a path, and a filter of nextest. The first row that matches counts.
const AREAS: [(&str, &str); 22] = [
    ("crates/base/", API),
    ("crates/model/", API),
    ("crates/registry/", API),
    ("crates/server/", API),
    ("crates/storage/raftstore/tests/", NO_TESTS),
    ("crates/storage/", STORAGE),
    ("crates/undo/", UNDO),
    ("crates/cli/", COMMANDS),
    ("crates/dev/xtask/", NO_TESTS),
    ("crates/testing/", NO_TESTS),
    ("tests/api/", "binary(api)"),
    ("tests/clients/", "binary(clients)"),
    ("tests/cluster/", NO_TESTS),
    ("tests/conformance/", "binary(pintle-conform)"),
    ("tests/fuzz/", NO_TESTS),
    ("tests/kube-rs/", "binary(kube-rs)"),
    ("tests/operations/", "binary(operations)"),
    ("chaos/", "binary(operations) & test(/^tools::/)"),
    ("benches/", "binary(operations) & test(/^tools::/) | binary(clients) & test(/^dev::load::/)"),
    (
        "deploy/",
        "binary(operations) & test(/^(deployment|helm|monitoring)::/) | binary(api) & test(/^metrics::/)",
    ),
    ("helm/", "binary(operations) & test(/^helm::/)"),
    (".github/", NO_TESTS),
];

/// The filter for a file. One without a row can affect every test.
pub(super) fn tests_of(file: &str) -> &'static str {
    if file.ends_with(".md") {
        return "binary(clients) & test(/^manual::/)";
    }
    AREAS.iter().find(|(path, _)| file.starts_with(path)).map_or(ALL_TESTS, |(_, tests)| tests)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_area_exists() {
        for (path, _) in AREAS {
            assert!(pintle_skip::repository().join(path).exists(), "{path}");
        }
    }

    #[test]
    fn file_without_a_row_can_affect_every_test() {
        assert_eq!(tests_of("crates/storage/raftstore/src/lib.rs"), STORAGE);
        assert_eq!(tests_of("Cargo.lock"), ALL_TESTS);
        assert_eq!(tests_of("crates/net/tls/src/lib.rs"), ALL_TESTS);
    }
}
