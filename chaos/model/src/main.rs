//! `cargo model-check`: tries every order of mishaps, Raft steps and recovery steps in a cluster of three.
//!
//! The members decide with the real [`decide`](pintle_raftstore::node::recovery::decide). Raft is abstract, because
//! the engine of openraft is private.
//!
//! ```text
//! world     the state, and the rules that must hold in it
//! raft      elections, replication and changes of the members
//! mishaps   what disks and operators do
//! member    turns the world into events for `decide`, and carries out its actions
//! healing   what the cluster does when nothing fails any more
//! ```
//!
//! The model leaves these to the simulation: the first start of a cluster, joint consensus, snapshots, older copies
//! of a directory that still have its ID, and whatever happens in the middle of an election or a survey.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

mod healing;
mod member;
mod mishaps;
mod raft;
mod world;

use clap::Parser;
use stateright::report::WriteReporter;
use stateright::{Checker, HasDiscoveries, Model, Property};
use std::io::{IsTerminal, stderr};
use std::process::ExitCode;
use world::{MACHINES, Rule, Step, World};

/// Check the recovery of storage members in all states within these bounds
#[derive(Clone, Copy, Debug, Parser)]
#[command(name = "cargo model-check")]
struct Bounds {
    /// Number of mishaps. Most kinds can hit several members at once
    #[arg(long, default_value_t = 1)]
    mishaps: u8,
    /// Highest Raft term
    #[arg(long, default_value_t = 2)]
    terms: u8,
    /// Number of new log entries. A leader's first entry is one, and a replacement needs three
    #[arg(long, default_value_t = 4)]
    entries: usize,
    /// Number of writes of clients among those entries
    #[arg(long, default_value_t = 1)]
    writes: u8,
    /// Number of members that an operator removes
    #[arg(long, default_value_t = 0)]
    removals: u8,
}

impl Model for Bounds {
    type State = World;
    type Action = Step;

    fn init_states(&self) -> Vec<World> {
        // The last two machines are alike, so one of them as the leader stands for both.
        (0..MACHINES - 1).map(|leader| World::new(leader, self)).collect()
    }

    fn actions(&self, world: &World, steps: &mut Vec<Step>) {
        if world.broken.is_none() {
            steps.extend(Step::all());
        }
    }

    fn next_state(&self, world: &World, step: Step) -> Option<World> {
        world.after(step)
    }

    fn within_boundary(&self, world: &World) -> bool {
        world.is_within(self)
    }

    fn properties(&self) -> Vec<Property<Bounds>> {
        vec![
            Property::always("every leader has every committed entry", |_, world: &World| {
                world.broken != Some(Rule::KeepCommittedEntries)
            }),
            Property::always("no member destroys the last copy of an entry", |_, world: &World| {
                world.broken != Some(Rule::DestroyNoLastCopy)
            }),
            Property::always("no two directories have the same ID", |_, world: &World| {
                world.broken != Some(Rule::OneDirectoryForEachId)
            }),
            Property::always(
                "an empty directory or log replaces its member only when told to",
                |_, world: &World| world.broken != Some(Rule::ReplaceOnlyWhenTold),
            ),
            Property::always("a healthy majority heals all members", |_, world: &World| {
                world.broken.is_some() || !world.has_healthy_majority() || world.heals()
            }),
            // Without this, bounds that are too tight would pass.
            Property::sometimes("a new directory becomes a voter", |_, world: &World| {
                world.has_replaced_voter()
            }),
        ]
    }
}

fn main() -> ExitCode {
    let bounds = Bounds::parse();
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let mut checker = bounds.checker().threads(threads).finish_when(HasDiscoveries::AnyFailures).spawn_bfs();
    if stderr().is_terminal() {
        checker = checker.report(&mut WriteReporter::new(&mut stderr()));
    }
    let checker = checker.join();
    println!("{bounds:?}: {} states, up to {} steps deep", checker.unique_state_count(), checker.max_depth());

    for property in bounds.properties() {
        match (property.expectation.discovery_is_failure(), checker.discovery(property.name)) {
            (true, Some(path)) => {
                println!("violated: {}\n{:?}\nafter these steps:", property.name, path.last_state());
                path.into_actions().iter().for_each(|step| println!("  {step:?}"));
                return ExitCode::FAILURE;
            }
            (false, None) => {
                println!("never seen: {}; raise the bounds", property.name);
                return ExitCode::FAILURE;
            }
            (true, None) | (false, Some(_)) => {}
        }
    }
    println!("all rules hold");
    ExitCode::SUCCESS
}
