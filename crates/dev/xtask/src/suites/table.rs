//! The one table that leads from paths to the long suites.
//!
//! A test that needs more than about 10 s of CPU time belongs into a module named `long`, which is in a suite by that name.

use super::Step::{Program, Shape, Tests};
use super::{Suite, benchmarks, chaos, cluster, simulation, soak};
use crate::verify::Gate;
use crate::{Outcome, generated, program};

const RAFTSTORE: &str = "crates/storage/raftstore/";
const WATCH_CACHE: &str = "crates/registry/watchcache/";
const UNDO_COMMANDS: &str = "crates/cli/tools/src/undo/";
const SETUP_COMMANDS: &str = "crates/cli/tools/src/setup/";

/// All long suites.
pub(crate) const SUITES: &[Suite] = &[
    Suite {
        name: "libraries",
        about: "the modules named `long` in crates/, and the growth of work",
        paths: &["crates/base/", "crates/model/", "crates/storage/", "crates/server/apiserver/"],
        steps: &[Tests("test(/(^|::)long::/) - package(pintle-tests) | binary(growth)")],
    },
    Suite {
        name: "api",
        about: "the modules named `long` in tests/api",
        paths: &["tests/api/", "crates/model/", "crates/net/", "crates/registry/", "crates/server/"],
        steps: &[Tests("test(/(^|::)long::/) & binary(api)")],
    },
    Suite {
        name: "operations",
        about: "the modules named `long` in tests/operations and tests/clients",
        paths: &[
            "tests/operations/",
            "tests/clients/",
            "crates/cli/",
            "crates/pintle/",
            "crates/storage/",
            "crates/undo/",
        ],
        steps: &[Tests("test(/(^|::)long::/) & package(pintle-tests) - binary(api)")],
    },
    Suite {
        name: "manual",
        about: "the commands of the manual, and other people's programs",
        paths: &[
            "README.md",
            "docs/guides/",
            "docs/operations/",
            "docs/start/",
            "tests/clients/manual/",
            "crates/cli/",
        ],
        steps: &[Tests("binary(clients) & test(/^manual::(pages|programs|tour)::/)")],
    },
    Suite {
        name: "charts",
        about: "real charts, applied with Helm and kubectl",
        paths: &[
            "tests/clients/charts/",
            "crates/model/schema/",
            "crates/server/handlers/src/request/write/",
        ],
        steps: &[Tests("binary(clients) & test(/^charts::/)")],
    },
    Suite {
        name: "peers",
        about: "Pintle beside kube-apiserver, its controllers and etcd",
        paths: &[
            "tests/operations/peers/",
            "deploy/kubeadm/",
            "crates/server/apiserver/",
            "crates/storage/raftstore/src/etcd_api/",
        ],
        steps: &[Tests("binary(operations) & test(/^peers::/)")],
    },
    Suite {
        name: "differences",
        about: "generated requests against kube-apiserver",
        paths: &["tests/differences/", "crates/model/"],
        steps: &[Tests("binary(differences)")],
    },
    Suite {
        name: "shapes",
        about: "the API server as a tenant and on etcd, with TLS and encryption",
        paths: &[
            "tests/harness/shape.rs",
            "tests/shapes.txt",
            "crates/storage/storage/",
            "crates/registry/encryption/",
            "crates/undo/history/",
        ],
        steps: &[Shape("tenant"), Shape("etcd")],
    },
    Suite {
        name: "drills",
        about: "generated incidents, and their undo",
        paths: &["tests/clients/drill/", UNDO_COMMANDS, "crates/undo/"],
        steps: &[Tests("binary(clients) & test(/^drill::/)")],
    },
    Suite {
        name: "browser",
        about: "the web UI in Chromium",
        paths: &["tests/clients/dev/", "crates/server/handlers/src/request/route/ui/"],
        steps: &[Tests("binary(clients) & test(/^dev::web_page::/)")],
    },
    Suite {
        name: "alerts",
        about: "rules and dashboards in Prometheus, under real faults",
        paths: &["tests/operations/monitoring/", "deploy/monitoring/", "crates/base/telemetry/"],
        steps: &[Tests("binary(operations) & test(/^monitoring::/)")],
    },
    Suite {
        name: "packages",
        about: "the Debian package, the image and their licences",
        paths: &["crates/dev/xtask/src/package/", "deploy/", "tests/operations/deployment/", "Cargo.lock"],
        steps: &[Tests(
            "binary(operations) & test(/^(deployment::(debian|image|licenses)|helm::archive)::/)",
        )],
    },
    Suite {
        name: "cluster",
        about: "a kubeadm cluster with real kubelets; needs root and cgroup v1",
        paths: &["tests/cluster/", "deploy/kubeadm/", "helm/", "docs/install/", SETUP_COMMANDS],
        steps: &[Program(cluster::run)],
    },
    Suite {
        name: "simulation",
        about: "the model, and random faults, damage and mishaps of storage",
        paths: &["chaos/model/", "chaos/simulation/", "chaos/src/", RAFTSTORE],
        steps: &[
            Tests("binary(same_way)"),
            Program(simulation::model),
            Program(simulation::faults),
            Program(simulation::damage),
            Program(simulation::mishaps),
        ],
    },
    Suite {
        name: "guarantees",
        about: "the guarantees of the API, with simulated API servers",
        paths: &["chaos/simulation/", "crates/dev/guarantees/", "crates/storage/storage/", WATCH_CACHE],
        steps: &[Tests("binary(api_servers)"), Program(simulation::api_servers)],
    },
    Suite {
        name: "chaos",
        about: "real members and API servers under faults",
        paths: &["chaos/src/", "crates/dev/launcher/", "crates/storage/", WATCH_CACHE],
        steps: &[Program(chaos::storage), Program(chaos::control_plane_briefly)],
    },
    Suite {
        name: "soak",
        about: "leaks of tasks, descriptors, series and memory",
        paths: &[
            "crates/dev/soak/",
            "benches/load/soak/",
            "crates/base/cache/",
            "crates/server/apiserver/",
            WATCH_CACHE,
        ],
        steps: &[Program(soak::of_processes), Program(soak::simulated)],
    },
    Suite {
        name: "benchmarks",
        about: "each benchmark, just long enough to show that it works",
        paths: &["benches/"],
        steps: &[
            Tests("binary_id(pintle-benches::load)"),
            Program(benchmarks::run_briefly),
            Program(benchmarks::roll_out_briefly),
        ],
    },
    Suite {
        name: "instructions",
        about: "the instructions of the main requests, against their baseline",
        paths: &[
            "benches/instructions.txt",
            "crates/model/",
            "crates/net/",
            "crates/server/",
            "crates/storage/",
            WATCH_CACHE,
        ],
        steps: &[Program(|_| benchmarks::instructions(false))],
    },
    Suite {
        name: "generated",
        about: "the code of proto/, and the documentation of pintle-testing",
        paths: &["proto/", "crates/dev/wiregen/", "crates/storage/wire/", "crates/testing/"],
        steps: &[Program(|_| generated::wire(true)), Program(rustdoc)],
    },
];

/// Builds the documentation of the only library for other projects. A warning, such as that for a broken link, is an
/// error.
fn rustdoc(gate: &Gate) -> Outcome {
    let mut cargo = gate.cargo("doc --quiet --no-default-features --no-deps --package=pintle-testing");
    // Clippy has already checked these crates.
    cargo.env("RUSTC_WORKSPACE_WRAPPER", "").env("CARGO_INCREMENTAL", "0");
    // With the `--cfg`, rustdoc reads the same code as the compiler: see .cargo/config.toml.
    program::run(cargo.env("RUSTDOCFLAGS", "--deny warnings --cfg tokio_unstable"))
}
