//! Faults of one machine's disks.

use super::Undo;
use crate::damage::{Damage, Target, damage};
use crate::host::MEMBERS;
use crate::network::Address;
use crate::simulation::{SECOND, Simulation};
use pintle_raftstore::executor::{Device, Speed};
use pintle_raftstore::files::MemoryFiles;
use std::time::Duration;

const DEVICES: [Device; 3] = [Device::Log, Device::Snapshots, Device::State];

impl Simulation {
    pub(super) fn fail_log(&mut self, victim: Address) {
        let after = self.random.below(30);
        let log = &self.hosts[victim].disk.log;
        if self.random.one_in(2) { log.fail_after(after) } else { log.fail_once_after(after) }
    }

    pub(super) fn fail_reads(&mut self, victim: Address) {
        // A running member reads little, and a start reads everything.
        if self.random.one_in(2) {
            self.crash(victim, false);
        }

        let device = self.random.choose(&DEVICES);
        let after = self.random.below(8);
        let count = self.random.choose(&[1, 3, u64::MAX]);
        self.net.note(format_args!("{count} reads of {device:?} of {victim} fail after {after}"));

        self.hosts[victim].disk.read_errors.begin(device, after, count);
        self.undo_within(3 * SECOND, Undo::ReadErrors(victim));
    }

    pub(super) fn slow_down_disk(&mut self, victim: Address) {
        self.undo_within(4 * SECOND, Undo::DiskSpeeds(victim));
        let delay = Duration::from_millis(self.random.within(20, 600));
        self.set_speed(victim, Speed::Slow(delay));
    }

    /// Only a long hang is detected as a stall, and only that of the leader can stop the cluster.
    pub(super) fn hang_disk(&mut self, victim: Address) {
        let victim = if self.random.one_in(2) { self.leader().unwrap_or(victim) } else { victim };
        self.schedule_end(3 * SECOND, 2, Undo::DiskSpeeds(victim));
        self.set_speed(victim, Speed::Hung);
        self.hosts[victim].hung_since = Some(self.net.now());
    }

    /// Sets the speed of one device, or of all.
    fn set_speed(&mut self, victim: Address, speed: Speed) {
        let device = self.random.choose(&DEVICES);
        let devices = if self.random.one_in(4) { DEVICES.to_vec() } else { vec![device] };

        self.net.note(format_args!("{devices:?} of {victim}: {speed:?}"));
        for device in devices {
            self.hosts[victim].speeds.set(device, speed);
        }
    }

    /// Damages a file, mostly after a crash.
    pub(super) fn damage_file(&mut self, victim: Address) -> bool {
        let victim = self.active.fragile.unwrap_or(victim);
        let target = self.random.choose(&Target::ALL);
        let kind = self.random.choose(&Damage::ALL);
        if !self.begin_damage(victim, target) {
            return false;
        }

        if !self.random.one_in(3) {
            let power_loss = self.random.one_in(2);
            self.crash(victim, power_loss);
        }
        let description = damage(&self.hosts[victim].disk, target, kind, &mut self.random);
        self.net.note(format_args!("{victim} is damaged: {description:?}"));
        description.is_some()
    }

    pub(super) fn lose_log(&mut self, victim: Address) -> bool {
        if !self.begin_damage(victim, Target::Log) {
            return false;
        }

        self.crash(victim, false);
        self.hosts[victim].disk.log = MemoryFiles::new();
        true
    }

    /// Whether a file of this machine may be damaged: the other members must be a majority without it.
    fn begin_damage(&mut self, victim: Address, target: Target) -> bool {
        let sets = self.hosts[victim].node().map(|node| node.voter_sets()).unwrap_or_default();
        // An initial member that has not founded the cluster yet has no ID, and so can't be a part of that majority.
        let has_directory = |voter: &u64| self.hosts.iter().any(|host| host.disk.member() == Some(*voter));
        let is_redundant = !sets.is_empty()
            && sets.iter().all(|voters| voters.len() >= MEMBERS && voters.iter().all(has_directory));
        let is_being_repaired =
            self.active.data_loss.is_in_progress() || !self.pending.lock().jobs.is_empty();
        let other_is_fragile = self.active.fragile.is_some_and(|fragile| fragile != victim);
        if !is_redundant || is_being_repaired || other_is_fragile {
            return false;
        }

        // A lost record goes unnoticed if the writes of its marker and its witness are lost, too. And without both
        // copies of its identity, a member that has begun alone knows nobody to ask.
        let group = match target {
            Target::LogEnd | Target::Log | Target::Witness => Some(Target::Log),
            Target::MemberFile => Some(target),
            Target::Snapshot | Target::StateIndex | Target::ValueFile => None,
        };
        if group.is_some_and(|group| !self.active.damaged.insert(group)) {
            return false;
        }

        self.active.fragile = Some(victim);
        self.hosts[victim].is_damaged = true;
        true
    }
}
