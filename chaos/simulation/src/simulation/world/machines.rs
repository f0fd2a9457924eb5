//! What a script does to processes and their disks.

use super::World;
use crate::host::{Flags, RAFT_TIMEOUTS};
use crate::network::Address;
use crate::simulation::HOSTS;
use crate::simulation::processes::Exit;
use pintle_fakedisk::Disk;
use pintle_raftstore::executor::{Device, Speed};
use pintle_raftstore::node::{FatalError, Options, StartError};
use std::time::Duration;

/// The state of a member when something happens to its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    Running,
    Stopped,
    Killed,
    /// After a power loss during a write.
    PowerLoss,
}

impl World {
    /// The election timeout of members whose test sets no other.
    pub const ELECTION: Duration = RAFT_TIMEOUTS.election;

    /// Whether a machine has a process, which may be starting or paused.
    pub fn is_running(&self, member: Address) -> bool {
        self.simulation.hosts[member].running.is_some()
    }

    /// Whether the process of a machine has completed its start, so that it has a [`node`](Self::node).
    pub fn has_started(&self, member: Address) -> bool {
        self.simulation.hosts[member].node().is_some()
    }

    /// Pauses a process, as SIGSTOP does. Its clock has jumped when it resumes.
    pub fn pause(&mut self, member: Address) {
        self.simulation.hosts[member].pause(false);
    }

    /// Lets a paused process continue.
    pub fn resume(&mut self, member: Address) {
        self.simulation.hosts[member].resume();
    }

    /// Kills a process, if there is one. Its disk keeps all that it has written, and the others see their connections close.
    pub fn kill(&mut self, member: Address) {
        self.simulation.shut_down(member);
    }

    /// Like [`kill`](Self::kill), and the disk loses a random share of what was not synced.
    pub fn cut_power(&mut self, member: Address) {
        self.simulation.crash(member, true);
        self.simulation.hosts[member].restart_at = None;
    }

    /// Stops a member properly, if it runs. A leader does not resign first.
    #[track_caller]
    pub fn stop(&mut self, member: Address) {
        if let Err(failure) = self.end(member, Moment::Stopped) {
            self.fail(&failure);
        }
    }

    /// Stops all members, one after the other.
    #[track_caller]
    pub fn stop_all(&mut self) {
        for member in 0..HOSTS {
            self.stop(member);
        }
    }

    pub(crate) fn end(&mut self, member: Address, moment: Moment) -> Result<(), String> {
        match moment {
            Moment::Running => {}
            Moment::Stopped if self.has_started(member) => {
                self.ignore_failure(member);
                let stopping = self.begin(member, async move |node| node.stop().await);
                self.wait_until("a member does not stop", |_| stopping.is_finished())?;
                self.kill(member);
            }
            Moment::Stopped | Moment::Killed => self.kill(member),
            Moment::PowerLoss => self.cut_power(member),
        }
        Ok(())
    }

    /// Starts a member that is down, and runs until it accepts requests. It may not have a leader yet. A start that
    /// waits for other members is repeated, as the program does.
    #[track_caller]
    pub fn restart(&mut self, member: Address) {
        self.restart_with(member, |_| {});
    }

    /// Like [`restart`](Self::restart), with other options for this process.
    #[track_caller]
    pub fn restart_with(&mut self, member: Address, change: impl Fn(&mut Options)) {
        let started = self.retry(|world| match world.try_restart(member, &change) {
            Err(error @ StartError::Waiting(_)) => Err(error),
            started => Ok(started),
        });
        if let Err(error) = started {
            self.fail(&format!("node {member} does not start: {error}"));
        }
    }

    /// Like [`restart_with`](Self::restart_with), with one attempt.
    ///
    /// # Errors
    /// Those of the start.
    #[track_caller]
    pub fn try_restart(
        &mut self,
        member: Address,
        change: impl FnOnce(&mut Options),
    ) -> Result<(), StartError> {
        let mut options = self.options(member);
        change(&mut options);
        self.launch(member, options);

        self.expect("the start does not end", |world| world.has_started(member) || !world.is_running(member));
        match self.simulation.exits.remove(&member) {
            None => Ok(()),
            Some(Exit::StartFailed(error)) => Err(error),
            Some(ended @ Exit::Ended(_)) => {
                self.simulation.exits.insert(member, ended);
                Ok(())
            }
        }
    }

    /// Starts a member that was added, on a spare machine. Its flags name the machines up to its own.
    #[track_caller]
    pub fn join(&mut self, machine: Address) {
        self.simulation.hosts[machine].flags = Flags::added((0..=machine).collect());
        self.restart(machine);
    }

    /// The options with which a member starts, unless a test changes them.
    pub fn options(&self, member: Address) -> Options {
        let mut options = self.simulation.hosts[member].options(self.simulation.scale);
        (self.configure)(&mut options);
        options
    }

    /// Starts the process of a member that is down, and lets no time pass.
    #[track_caller]
    pub fn launch(&mut self, member: Address, options: Options) {
        if self.is_running(member) || self.simulation.exits.contains_key(&member) {
            self.fail(&format!("node {member} still runs, or the test has not asked why it has exited"));
        }
        self.simulation.start_with(member, options);
    }

    /// Runs until a member exits by itself, and returns why. It stays down.
    #[track_caller]
    pub fn await_failure(&mut self, member: Address) -> FatalError {
        self.expect("the member does not exit", |world| world.simulation.exits.contains_key(&member));
        match self.simulation.exits.remove(&member).expect("it has exited") {
            Exit::Ended(error) | Exit::StartFailed(StartError::Refused(error)) => error,
            Exit::StartFailed(error) => self.fail(&format!("node {member} does not start: {error}")),
        }
    }

    /// Lets the process of a member go on after that has failed.
    pub fn ignore_failure(&mut self, member: Address) {
        self.simulation.hosts[member].ignores_failure = true;
    }

    /// A member restarts itself to use a new ID. That is no failure.
    pub(super) fn restart_rejoined_members(&mut self) {
        for member in 0..HOSTS {
            if matches!(self.simulation.exits.get(&member), Some(Exit::Ended(FatalError::Rejoined { .. }))) {
                self.simulation.exits.remove(&member);
                self.launch(member, self.options(member));
            }
        }
    }

    /// The disk of a machine. It is another value after each end of the process.
    pub fn disk(&self, member: Address) -> &Disk {
        &self.simulation.hosts[member].disk
    }

    /// The disk of a machine, for a test that damages or replaces files. The member may then repair them.
    pub fn tamper(&mut self, member: Address) -> &mut Disk {
        let host = &mut self.simulation.hosts[member];
        host.is_damaged = true;
        &mut host.disk
    }

    /// Stops a member, and gives it an empty disk.
    #[track_caller]
    pub fn wipe(&mut self, member: Address) {
        self.stop(member);
        *self.tamper(member) = Disk::default();
    }

    /// Makes a disk of a machine slow, hung or normal.
    pub fn set_speed(&mut self, member: Address, device: Device, speed: Speed) {
        self.simulation.hosts[member].speeds.set(device, speed);
    }
}
