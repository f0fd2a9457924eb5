//! A cluster that a script drives step by step: a test, a case of the sweep, or the mishaps.
//!
//! ```text
//! world.rs   time, and waits for a condition      calls     requests to a member
//! builder    the cluster at the beginning         machines  processes and their disks
//! network    partitions and distance              writes    the client of the sweep and the mishaps
//! ```

mod builder;
mod calls;
mod machines;
mod network;
mod writes;

pub use builder::WorldBuilder;
pub use calls::{Call, Member};
pub(super) use machines::Moment;

use super::processes::Supervisor;
use super::run::Workload;
use super::{Outcome, STEP, Simulation};
use crate::agreement::Agreement;
use crate::network::Address;
use crate::panics;
use crate::random::Random;
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_raftstore::executor::{self, SimulationGuard};
use pintle_raftstore::node::{Node, Options};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

/// Time without any activity after which all tasks wait. It is longer than two disk operations or messages take.
const QUIET: Duration = Duration::from_millis(10);
/// Pause between two attempts of [`World::retry`].
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// A simulated cluster on virtual time. Nothing happens between its steps, and the same steps give the same result.
///
/// A member is named by the [`Address`] of its machine. There are five machines, and the first ones have the initial
/// members. A thread can have only one world at a time.
///
/// # Panics
/// A step panics if what it waits for does not happen within a simulated minute. The invariants of the simulation are
/// checked all the time: a violation panics in the next wait, or when the world is dropped. So does a member that has
/// exited, unless the test [asks why](World::await_failure).
pub struct World {
    pub(super) simulation: Simulation,
    /// The writes of [`write`](Self::write) that were acknowledged.
    pub(super) acknowledged: Arc<Mutex<BTreeMap<Bytes, Bytes>>>,
    keys: u64,
    patience: Patience,
    /// Changes the options of every member that a test starts.
    configure: Box<dyn Fn(&mut Options)>,
    may_diverge: bool,
    workload: Option<Workload>,
    /// Last, because the members need it until they are dropped.
    _simulated: SimulationGuard,
}

/// How a world waits for a condition.
#[derive(Clone, Copy)]
struct Patience {
    timeout: Duration,
    /// Interval at which the condition is checked.
    interval: Duration,
}

impl Patience {
    /// A test sees the first moment at which its condition holds.
    const OF_TESTS: Patience =
        Patience { timeout: Duration::from_secs(60), interval: Duration::from_micros(STEP) };
    /// Many random cases end with a cluster that has stopped for good, so they give up early.
    const OF_RANDOM_SCRIPTS: Patience =
        Patience { timeout: Duration::from_secs(8), interval: Duration::from_millis(20) };
}

impl World {
    /// Describes a cluster of three members, which [`WorldBuilder::start`] starts.
    #[expect(clippy::new_ret_no_self, reason = "a test begins with `World::new().members(3).start()`")]
    pub fn new() -> WorldBuilder {
        WorldBuilder::default()
    }

    /// Machines without members, with the network and the supervisor of random runs.
    pub(super) fn for_random_script(seed: u64, prints_trace: bool) -> World {
        let mut random = Random::new(seed);
        let simulated = executor::simulate(random.number());
        panics::capture();

        World {
            simulation: Simulation::new(random, prints_trace),
            acknowledged: Arc::default(),
            keys: 0,
            patience: Patience::OF_RANDOM_SCRIPTS,
            configure: Box::new(|_| {}),
            may_diverge: false,
            workload: None,
            _simulated: simulated,
        }
    }

    /// Simulated time since the world began.
    pub fn now(&self) -> Duration {
        Duration::from_micros(self.simulation.net.now())
    }

    /// Lets time pass.
    pub fn advance(&mut self, time: Duration) {
        let end = self.now() + time;
        while self.now() < end {
            self.step();
        }
    }

    /// Runs until all tasks wait: for ten milliseconds, no message was sent or received, and no member has made
    /// progress in its log. A task may then still wait for a longer timer, a slow disk or a distant member.
    #[track_caller]
    pub fn settle(&mut self) {
        let activity = |world: &World| {
            let progress: Vec<_> = world.simulation.nodes().map(Node::progress).collect();
            (world.simulation.net.trace(), progress)
        };

        let mut last_activity = activity(self);
        let mut quiet_since = self.now();
        self.expect("the members don't come to rest", |world| {
            let current = activity(world);
            if current != last_activity {
                last_activity = current;
                quiet_since = world.now();
            }
            world.now() >= quiet_since + QUIET
        });
    }

    /// Runs until the condition holds, which may be at once.
    #[track_caller]
    pub fn run_until(&mut self, condition: impl FnMut(&World) -> bool) {
        self.expect("the condition does not come true", condition);
    }

    /// Repeats steps until they succeed, as a client does whose requests may fail for a while.
    #[track_caller]
    pub fn retry<T, E: Debug>(&mut self, mut steps: impl FnMut(&mut World) -> Result<T, E>) -> T {
        let deadline = self.now() + self.patience.timeout;
        loop {
            match steps(self) {
                Ok(result) => return result,
                Err(error) if self.now() > deadline => {
                    self.fail(&format!("the last attempt has failed: {error:?}"))
                }
                Err(_) => self.advance(RETRY_INTERVAL),
            }
        }
    }

    /// Runs until all running members agree that one of them leads, and returns it.
    #[track_caller]
    pub fn leader(&mut self) -> Address {
        self.leader_among(&self.simulation.running())
    }

    /// Like [`leader`](Self::leader), for all running members but one, which may be paused or isolated.
    #[track_caller]
    pub fn leader_without(&mut self, absent: Address) -> Address {
        let mut others = self.simulation.running();
        others.retain(|member| *member != absent);
        self.leader_among(&others)
    }

    /// Like [`leader`](Self::leader), for these members.
    #[track_caller]
    pub fn leader_among(&mut self, members: &[Address]) -> Address {
        let agreed = |world: &World| {
            let leadership = |member: Address| world.simulation.hosts[member].node().map(Node::leadership);
            members.iter().copied().find(|candidate| {
                leadership(*candidate).filter(|own| own.is_leader).is_some_and(|own| {
                    members
                        .iter()
                        .all(|member| leadership(*member).is_some_and(|known| known.leader == own.leader))
                })
            })
        };

        self.expect("the members agree on no leader", |world| agreed(world).is_some());
        agreed(self).expect("no time has passed since they agreed")
    }

    /// Like [`leader`](Self::leader), and also returns the other running members, of which there must be `N`.
    #[track_caller]
    pub fn roles<const N: usize>(&mut self) -> (Address, [Address; N]) {
        let leader = self.leader();
        let mut followers = self.simulation.running();
        followers.retain(|member| *member != leader);
        (leader, followers.try_into().expect("the test names each follower"))
    }

    /// Stops comparing the members with each other, for a script that gives them different data or turns disks back.
    pub fn allow_divergence(&mut self) {
        self.may_diverge = true;
    }

    /// Starts the clients and watches of random runs. They work until the world ends, and are not judged.
    pub fn start_clients(&mut self) {
        let revision = self.simulation.nodes().map(Node::revision).max().unwrap_or_default();
        self.workload = Some(self.simulation.start_workload(revision));
    }

    pub(super) fn step(&mut self) {
        if self.may_diverge {
            self.simulation.agreement = Agreement::disabled();
            self.simulation.net.forget_leaders();
        }
        self.simulation.step();
        if self.simulation.supervisor == Supervisor::Test {
            self.restart_rejoined_members();
        }
    }

    /// Runs until nothing is being repaired, and all members have the same leader and have applied the same entries.
    pub(super) fn await_recovery(&mut self) -> Result<(), String> {
        self.wait_until("the cluster does not recover", |world| world.simulation.is_settled())
    }

    /// Runs until the condition holds. Returns `failure` after the timeout, or after a violation.
    pub(super) fn wait_until(
        &mut self,
        failure: &str,
        mut is_done: impl FnMut(&World) -> bool,
    ) -> Result<(), String> {
        let deadline = self.now() + self.patience.timeout;
        while !is_done(self) {
            if self.now() > deadline || !self.simulation.violations.is_empty() {
                return Err(failure.to_owned());
            }
            self.advance(self.patience.interval);
        }
        Ok(())
    }

    #[track_caller]
    fn expect(&mut self, failure: &str, is_done: impl FnMut(&World) -> bool) {
        if let Err(failure) = self.wait_until(failure, is_done) {
            self.fail(&failure);
        }
    }

    #[track_caller]
    fn fail(&self, failure: &str) -> ! {
        let Simulation { violations, exits, .. } = &self.simulation;
        let members = self.simulation.describe_nodes();
        panic!(
            "{failure}, at {:?}\nviolations: {violations:#?}\nexits: {exits:#x?}\nmembers: {members}",
            self.now()
        );
    }
}

impl Drop for World {
    fn drop(&mut self) {
        let is_judged = self.simulation.supervisor == Supervisor::Test && !std::thread::panicking();
        if is_judged {
            self.simulation.check_members();
            for (address, exit) in &self.simulation.exits {
                self.simulation.violations.push(format!("node {address} has exited: {exit}"));
            }
        }

        let violations = self.simulation.finish(Outcome::default()).violations;
        assert!(violations.is_empty() || std::thread::panicking(), "violations: {violations:#?}");
    }
}

/// Whether all members have completed their first start, as far as `node` knows.
pub(super) fn knows_clients(node: &Node) -> bool {
    node.introduce_for_peer().members.iter().all(|member| !member.client_urls.is_empty())
}
