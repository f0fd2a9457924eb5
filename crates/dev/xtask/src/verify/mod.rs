//! `cargo verify`: the verdict on a change, and with `--all` that of CI. It does not change the work tree.
//!
//! ```text
//! format > build > clippy > the checks of other files > logic > processes > long suites
//! ```
//!
//! Every stage runs, whatever the earlier ones have found. Only a failed build ends a run, because no test exists then.

mod areas;
mod build;
mod changes;
mod checks;
mod gate;
mod nextest;
mod results;
mod tiers;

use crate::Outcome;
use crate::failure::Failure;
use crate::program;
use crate::stages::Stages;
use crate::suites::{self, SUITES, Suite};
use changes::Changes;
use clap::builder::PossibleValuesParser;
use results::Results;
use tiers::Tier;

pub(crate) use gate::Gate;

/// A filter of nextest that matches every test.
const ALL_TESTS: &str = "all()";
const ALL_SUITES: &str = "all";
const TEST_ADVICE: &str = "the list of failed tests above has a command for each";

/// Flags of `cargo verify`.
#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("scope").args(["since", "all", "tier", "suite", "names"]))]
#[command(after_help = suites::help())]
pub(crate) struct Args {
    /// Check what differs from this commit [default: HEAD, which gives the uncommitted changes]
    #[arg(long, value_name = "COMMIT")]
    since: Option<String>,
    /// Run what CI runs: all checks, both tiers, and the one long suite that the commit chooses
    #[arg(long)]
    all: bool,
    /// Leave this suite out of `--all` or `--suite all`, on a machine that can't run it
    #[arg(long, value_name = "SUITE", value_parser = suite_names(), hide_possible_values = true)]
    without: Vec<String>,
    /// Run only this tier
    #[arg(long)]
    tier: Option<Tier>,
    /// Run only these long suites, or `all` of them
    #[arg(long, num_args = 1.., value_parser = suite_names(), hide_possible_values = true)]
    suite: Vec<String>,
    /// Run only the tests whose names contain one of these texts, such as watches::
    names: Vec<String>,
    /// Run each test this many times, to find those that fail by chance
    #[arg(long, value_name = "COUNT")]
    repeat: Option<u16>,
}

fn suite_names() -> PossibleValuesParser {
    PossibleValuesParser::new(SUITES.iter().map(|suite| suite.name).chain([ALL_SUITES]))
}

/// What a run has to show.
enum Scope<'a> {
    /// All that the changed files can affect, apart from the long suites.
    Change(Changes),
    /// The checks of CI, with this long suite.
    All(&'static Suite),
    Tier(Tier),
    Suites(Vec<&'static Suite>),
    Names(&'a [String]),
}

impl Args {
    fn scope(&self, seed: u64) -> Result<Scope<'_>, Failure> {
        let has = |names: &[String], suite: &Suite| {
            names.iter().any(|name| name == suite.name || name == ALL_SUITES)
        };
        let is_wanted = |suite: &&Suite| (self.all || has(&self.suite, suite)) && !has(&self.without, suite);

        if self.all || !self.suite.is_empty() {
            let wanted = Vec::from_iter(SUITES.iter().filter(is_wanted));
            if wanted.is_empty() {
                return Err(Failure::Found("--without leaves no suite".to_owned()));
            }
            return Ok(if self.all {
                Scope::All(suites::choose(&wanted, seed))
            } else {
                Scope::Suites(wanted)
            });
        }
        if let Some(tier) = self.tier {
            return Ok(Scope::Tier(tier));
        }
        if !self.names.is_empty() {
            return Ok(Scope::Names(&self.names));
        }
        Changes::since(self.since.as_deref().unwrap_or("HEAD")).map(Scope::Change)
    }
}

/// Runs the stages, and prints their durations, the slowest tests and all failures.
///
/// # Errors
/// If a stage has failed, or no file has changed.
pub(crate) fn run(args: &Args) -> Outcome {
    let gate = Gate::open()?;
    let scope = args.scope(gate.seed())?;

    let mut run = Run { gate, repeat: args.repeat, stages: Stages::default(), results: Results::default() };
    run.all_stages(&scope);

    print!("{}", run.results);
    let outcome = run.stages.finish();
    if let Scope::Change(changes) = &scope {
        println!("\n{}", suites::advice(changes.files()));
    }
    println!("\n{}={}\n{}", pintle_skip::SEED, run.gate.seed(), run.results.counts());
    outcome
}

struct Run {
    gate: Gate,
    repeat: Option<u16>,
    stages: Stages,
    results: Results,
}

impl Run {
    fn all_stages(&mut self, scope: &Scope<'_>) {
        match scope {
            Scope::Change(changes) => self.checks(|check| check.reads_one_of(changes.files())),
            Scope::All(_) => self.checks(|_| true),
            Scope::Tier(_) | Scope::Suites(_) | Scope::Names(_) => {}
        }
        if !self.build() {
            return;
        }

        match scope {
            Scope::Change(changes) => {
                let affected = changes.affected_tests();
                self.tier(Tier::Logic, &affected);
                self.tier(Tier::Processes, &affected);
            }
            Scope::All(suite) => {
                self.examples();
                let others = format!("{ALL_TESTS} - ({})", build::README_TESTS);
                self.tier(Tier::Logic, &others);
                self.tier(Tier::Processes, &others);
                self.suite(suite);
            }
            Scope::Tier(tier) => self.tier(*tier, ALL_TESTS),
            Scope::Suites(suites) => suites.iter().for_each(|suite| self.suite(suite)),
            Scope::Names(names) => self.named_tests(names),
        }
    }

    fn checks(&mut self, is_needed: impl Fn(&checks::Check) -> bool) {
        for check in checks::CHECKS.iter().filter(|check| is_needed(check)) {
            self.stages.run(check.name, check.advice, || (check.run)(&self.gate));
        }
    }

    /// Builds all programs and tests, and returns whether they exist.
    fn build(&mut self) -> bool {
        let mut warnings = 0;
        let is_built = self.stages.run("build", "fix the errors of the compiler above", || {
            warnings = build::all_targets(&self.gate)?;
            Ok(())
        });

        if is_built {
            self.stages.run("clippy", "fix them; each `expect` needs a reason", || match warnings {
                0 => Ok(()),
                _ => Err(Failure::Found(format!("the build has printed {warnings} warnings"))),
            });
        }
        is_built
    }

    /// Runs what nextest can't: the README's command, as a new user has it, and the examples in doc comments.
    fn examples(&mut self) {
        self.stages.run("cargo tests", "run `cargo tests`", || build::readme_tests(&self.gate));
        self.stages.run("doc tests", "fix the example in the doc comment", || {
            let arguments = format!("test --quiet --no-default-features --doc {}", build::WITH_DOC_TESTS);
            program::run(&mut self.gate.cargo(&arguments))
        });
    }

    fn tier(&mut self, tier: Tier, selected: &str) {
        let filter = format!("({}) & ({selected})", tier.filter());
        self.stages.run_within(tier.name(), tier.budget(), TEST_ADVICE, || {
            nextest::run(&self.gate, tier, &filter, self.repeat, &mut self.results)
        });
    }

    fn suite(&mut self, suite: &Suite) {
        let Run { gate, repeat, stages, results } = self;
        let name = format!("suite {}", suite.name);
        let advice = format!("`cargo verify --suite {}` runs it again with the same seeds", suite.name);

        stages.run_within(&name, suites::BUDGET, &advice, || {
            let mut failures = Vec::new();
            for step in suite.steps {
                let mut test = |gate: &Gate, filter: &str| nextest::run_some(gate, filter, *repeat, results);
                let outcome = match step {
                    suites::Step::Tests(filter) => test(gate, filter),
                    suites::Step::Shape(shape) => {
                        let gate = gate.with("PINTLE_TEST_SHAPE", shape);
                        let tested = test(&gate, &suites::shapes::filter(shape));
                        tested.and_then(|()| suites::shapes::check_lines(shape, &results.names()))
                    }
                    suites::Step::Program(run) => run(gate),
                };
                failures.extend(outcome.err());
            }
            Failure::all(failures)
        });
    }

    fn named_tests(&mut self, names: &[String]) {
        let filter = Vec::from_iter(names.iter().map(|name| format!("test(~{name})"))).join(" | ");
        self.stages.run("tests", "a name is a part of a test's path, such as watches::", || {
            nextest::run_some(&self.gate, &filter, self.repeat, &mut self.results)
        });
    }
}
