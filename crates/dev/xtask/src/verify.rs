//! `cargo verify`: the checks of CI, except `.ci/lint` and `.ci/manual`. It does not change the work tree.
//!
//! ```text
//! format > features > lint and build > catalog > tests > other tests > cluster > chaos > soak > benchmarks > instructions
//!                                     in the background: model > simulate      > wire > rustdoc
//! ```
//!
//! Tests of real processes often wait for timers. The stages that no clock affects use the cores meanwhile.

use crate::Outcome;
use crate::benchmarks;
use crate::catalog;
use crate::chaos;
use crate::failure::Failure;
use crate::generated;
use crate::program::{self, cargo, linting};
use crate::soak;
use crate::stages::Stages;
use crate::test_runner::QUICK_BUILDS;
use std::collections::BTreeSet;
use std::process::Command;

/// Flags of the short simulations. One without `--seed` has new seeds each time, and prints them.
const SIMULATIONS: [&str; 5] = [
    // A fixed virtual time, in which storage is compacted seven times. This run also judges memory.
    "--soak=0.6 --members=1 --seed=1 --minutes=60",
    "--seeds=4 --threads=2 --minutes=60",
    // Four times each kind of damage in each kind of file. The seed is fixed, so that a fault that these cases find is
    // found each time.
    "--damage=196 --seed=3000 --threads=2",
    // Each mishap in each size of cluster.
    "--mishaps --seed=0 --seeds=55 --threads=2 --minutes=60",
    // This run goes on after its time until it has observed each guarantee.
    "--api-servers=2 --fault-seconds=4 --threads=2 --minutes=0.25",
];

const TEST_ADVICE: &str = "run the failed test alone: `cargo tests NAME`";

/// Flags of `cargo verify`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Also run `cargo cluster`, which needs root and cgroup v1 for its kubelets
    #[arg(long)]
    cluster: bool,
}

/// Runs all stages, and prints their durations.
///
/// # Errors
/// Error of the first failed stage.
pub(crate) fn run(args: &Args) -> Outcome {
    let mut stages = Stages::default();
    let outcome = verify(&mut stages, args);
    print!("\n{}", stages.table());
    outcome
}

fn verify(stages: &mut Stages, args: &Args) -> Outcome {
    let check_format = || program::run(&mut cargo(&["fmt", "--all", "--check"]));
    stages.run("format", "run `cargo fmt --all`", check_format)?;
    stages.run("features", "name the missing features in tests/features/Cargo.toml", features)?;

    // This stage builds all tests and programs that the following stages run.
    stages.run("lint", "fix the warnings of clippy; each `expect` needs a reason", program::build_all)?;
    stages.run("catalog", "run `cargo catalog CHECKOUT...` and commit what it writes", catalog::verify)?;

    stages.run("tests", TEST_ADVICE, || program::run(linting(&mut cargo(&["tests"]))))?;
    stages.run_together(|stages| other_tests(stages, args), model_and_simulations)?;
    // These builds can't begin earlier: they lock the target directory, in which some tests build programs.
    stages.run_together(workloads, further_builds)
}

fn further_builds(stages: &mut Stages) -> Outcome {
    stages.run("wire", "run `cargo xtask wire` and commit what it writes", || generated::wire(true))?;
    stages.run("rustdoc", "fix the doc comment that the warning names", rustdoc)
}

fn other_tests(stages: &mut Stages, args: &Args) -> Outcome {
    stages
        .run("other tests", TEST_ADVICE, || program::run(linting(&mut cargo(&["tests", "--second-tier"]))))?;
    if args.cluster {
        stages.run("cluster", "run `cargo cluster`", cluster)?;
    }
    Ok(())
}

fn model_and_simulations(stages: &mut Stages) -> Outcome {
    stages.run("model", "follow the printed steps in `decide`", || {
        program::run_in_background(&Command::new(program::built("pintle-model")?))
    })?;
    stages.run("simulate", "run the printed command, which replays the seed", || {
        let simulation = program::built("pintle-simulation")?;
        for flags in SIMULATIONS {
            program::run_in_background(Command::new(&simulation).args(flags.split(' ')))?;
        }
        Ok(())
    })
}

fn workloads(stages: &mut Stages) -> Outcome {
    stages.run("chaos", "run the printed command again with the printed `--seed`", chaos::run_briefly)?;
    stages.run("soak", "see docs/operations/soak-test.md", soak::run_briefly)?;
    stages.run("benchmarks", "run the printed command", benchmarks::run_briefly)?;
    stages.run("instructions", "run the printed command", benchmarks::count_instructions)
}

/// Runs the programs that are built. `cargo cluster` would compile them again, without clippy.
fn cluster() -> Outcome {
    program::run(Command::new(program::built("pintle-cluster")?).arg("--binary").arg(program::server()?))
}

/// Builds the documentation of all crates. A warning, such as that for a broken link, is an error.
fn rustdoc() -> Outcome {
    let mut command =
        cargo(&["doc", "--quiet", "--no-default-features", "--workspace", "--no-deps", "--keep-going"]);
    // `.ci/run` names clippy here, which has already checked these crates.
    command.env("RUSTC_WORKSPACE_WRAPPER", "");
    // With the `--cfg`, rustdoc reads the same code as the compiler: see .cargo/config.toml.
    program::run_in_background(command.env("RUSTDOCFLAGS", "--deny warnings --cfg tokio_unstable"))
}

/// Checks that `cargo dev` and the quick tests select the same features as all tests. Otherwise each would compile the
/// packages again.
fn features() -> Outcome {
    let workspace = ["--workspace".to_owned()];
    let of_all_tests = packages_with_features(&workspace, "normal,build,dev")?;
    let mut of_others = packages_with_features(&workspace, "normal,build")?;
    for build in &QUICK_BUILDS {
        of_others.extend(packages_with_features(&build.package_arguments(), "normal,build,dev")?);
    }

    let different: Vec<_> = of_others.difference(&of_all_tests).cloned().collect();
    if different.is_empty() {
        return Ok(());
    }
    Err(Failure::Found(format!("the tests select more features than these:\n{}", different.join("\n"))))
}

fn packages_with_features(selection: &[String], edges: &str) -> Result<BTreeSet<String>, Failure> {
    let mut command = cargo(&["tree", "--no-default-features", "--prefix", "none", "--format", "{p} {f}"]);
    let text = program::printed(command.args(selection).args(["--edges", edges]))?;
    // The mark follows a package that was printed before.
    Ok(text.replace(" (*)", "").lines().map(|line| line.trim_end().to_owned()).collect())
}
