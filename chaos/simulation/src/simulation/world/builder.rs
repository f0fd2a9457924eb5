//! The cluster with which a test begins.

use super::{Patience, World, knows_clients};
use crate::faults::BUMP;
use crate::host::{Flags, set_time};
use crate::network::NetworkQuality;
use crate::simulation::processes::Supervisor;
use bytes::Bytes;
use pintle_raftstore::node::Options;
use pintle_raftstore::raft::RaftTimeouts;

/// Factor of the limits in bytes with which no member purges its log unless a test makes it.
const ROOMY: u64 = 100;

/// Description of a new cluster. Its network loses nothing, its clocks are exact, and its members have a heartbeat of
/// 50 ms and the election timeout [`World::ELECTION`].
#[must_use]
pub struct WorldBuilder {
    members: usize,
    seed: u64,
    scale: u64,
    announces: bool,
    prints_trace: bool,
    /// One for each member, or none.
    backups: Vec<Bytes>,
    configure: Box<dyn Fn(&mut Options)>,
}

impl Default for WorldBuilder {
    fn default() -> WorldBuilder {
        WorldBuilder {
            members: 3,
            seed: 1,
            scale: ROOMY,
            announces: true,
            prints_trace: false,
            backups: Vec::new(),
            configure: Box::new(|_| {}),
        }
    }
}

impl WorldBuilder {
    /// Sets the number of initial members, from 1 to 5.
    pub fn members(self, members: usize) -> WorldBuilder {
        WorldBuilder { members, ..self }
    }

    /// Sets the seed, from which the latencies of disks and the random timeouts of elections follow.
    pub fn seed(self, seed: u64) -> WorldBuilder {
        WorldBuilder { seed, ..self }
    }

    /// Sets the heartbeat interval and the election timeout.
    pub fn timeouts(self, timeouts: RaftTimeouts) -> WorldBuilder {
        self.options(move |options| options.timeouts = timeouts)
    }

    /// Changes the options of every member, at each of its starts.
    pub fn options(self, change: impl Fn(&mut Options) + 'static) -> WorldBuilder {
        let earlier = self.configure;
        let configure = Box::new(move |options: &mut Options| {
            earlier(options);
            change(options);
        });
        WorldBuilder { configure, ..self }
    }

    /// Gives the members the limits of random runs: a few writes fill their caches and their segments of the log.
    pub fn small_limits(self) -> WorldBuilder {
        WorldBuilder { scale: 1, ..self }
    }

    /// Keeps the members from publishing their client URLs until the test [announces](World::announce) them. The
    /// cluster takes such a member for one that has never started, and does not raise its version.
    pub fn unannounced(self) -> WorldBuilder {
        WorldBuilder { announces: false, ..self }
    }

    /// Restores one member from each [backup](World::backup). They are not compared with each other.
    pub fn restored_from(self, backups: Vec<Bytes>) -> WorldBuilder {
        WorldBuilder { members: backups.len(), backups, ..self }
    }

    /// Prints every message, start and exit with its simulated time.
    pub fn trace(self) -> WorldBuilder {
        WorldBuilder { prints_trace: true, ..self }
    }

    /// Starts the members, and runs until all of them vote, follow one leader, and have applied the same entries.
    #[track_caller]
    pub fn start(self) -> World {
        let announces = self.announces;
        let mut world = self.launch();
        world.expect("the cluster does not start", |world| {
            world.simulation.is_settled() && (!announces || world.simulation.nodes().all(knows_clients))
        });
        world.settle();
        world
    }

    /// Starts the processes of the members, and lets no time pass.
    #[track_caller]
    pub fn launch(self) -> World {
        let mut world = World::for_random_script(self.seed, self.prints_trace);
        world.patience = Patience::OF_TESTS;
        world.configure = self.configure;
        world.simulation.supervisor = Supervisor::Test;
        world.simulation.scale = self.scale;
        world.simulation.net.set_quality(NetworkQuality::RELIABLE);
        set_time(0);

        let mut flags = Flags::initial((0..self.members).collect());
        if !self.backups.is_empty() {
            // Restored members need other IDs than those of the backups.
            flags.token = "restored".to_owned();
        }
        for host in &mut world.simulation.hosts {
            host.announces = self.announces;
            host.flags = flags.clone();
        }

        for (member, backup) in self.backups.iter().enumerate() {
            let token = Some(flags.token.clone());
            match world.simulation.restored_disk(backup, member, self.members, BUMP, token) {
                Some((disk, _)) => world.simulation.hosts[member].disk = disk,
                None => world.fail("a backup can't be restored"),
            }
            world.allow_divergence();
        }

        for member in 0..self.members {
            world.launch(member, world.options(member));
        }
        world
    }
}
