//! What disks and operators do to the members. The comments name the rows of the table of mishaps.

use crate::world::{DataDir, Files, Group, MACHINES, Machine, Process, World, groups, require};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mishap {
    /// Row 1: a power cut interrupts the write of a leader's last entry.
    PowerCut(usize),
    /// Rows 2 and 3: these members restart while one of their files can't be read. That may pass at any time.
    ReadErrors(Group),
    /// Row 3: these members restart with directories that are not whole.
    Damage(Group),
    /// Row 4: the member starts in an empty directory. Its volume may be mounted later, which is row 5.
    MissingVolume(usize),
    /// Row 4: these members restart without the disks of their logs.
    MissingLogs(Group),
    /// Row 6: the files of these running members are deleted.
    Deletion(Group),
}

impl Mishap {
    pub(crate) fn all() -> impl Iterator<Item = Mishap> {
        let of_one = [Mishap::PowerCut, Mishap::MissingVolume];
        let of_one = of_one.into_iter().flat_map(|mishap| (0..MACHINES).map(mishap));
        let of_many = [Mishap::ReadErrors, Mishap::Damage, Mishap::MissingLogs, Mishap::Deletion];
        of_one.chain(of_many.into_iter().flat_map(|mishap| groups().map(mishap)))
    }
}

impl World {
    pub(crate) fn inflict(&mut self, mishap: Mishap) -> Option<()> {
        self.mishaps_left = self.mishaps_left.checked_sub(1)?;
        let each = |victims: Group| (0..MACHINES).filter(move |victim| victims[*victim]);

        match mishap {
            Mishap::PowerCut(victim) => {
                let Machine { dir, process, .. } = &self.machines[victim];
                require(
                    matches!(process, Process::Leading { .. }) && dir.log.len() > self.committed_on(victim),
                )?;
                // The leader has synced the entries of earlier terms as a follower.
                require(dir.log.last()?.term == dir.term)?;
                self.restart(victim)?.dir.log.pop();
            }
            Mishap::ReadErrors(victims) => {
                for victim in each(victims) {
                    self.restart_member(victim)?.files = Files::Unreadable;
                }
            }
            Mishap::Damage(victims) => {
                for victim in each(victims) {
                    self.restart_member(victim)?.dir.is_damaged = true;
                }
            }
            Mishap::MissingVolume(victim) => {
                let machine = self.restart(victim)?;
                machine.unmounted = Some(std::mem::replace(&mut machine.dir, DataDir::new(victim)));
            }
            Mishap::MissingLogs(victims) => {
                for victim in each(victims) {
                    self.restart_member(victim)?.files = Files::LogMissing;
                }
            }
            Mishap::Deletion(victims) => {
                for victim in each(victims) {
                    require(
                        self.machines[victim].is_running() && self.machines[victim].dir.state.is_in_raft(),
                    )?;
                    self.machines[victim].files = Files::Deleted;
                }
            }
        }
        Some(())
    }

    /// Lets the member replace a lost directory, whether or not its directory is lost, and starts it again.
    pub(crate) fn tell(&mut self, machine: usize) -> Option<()> {
        let machine = &mut self.machines[machine];
        require(machine.process == Process::Exited)?;
        machine.is_told = true;
        machine.process = Process::Starting;
        Some(())
    }

    pub(crate) fn mount_volume(&mut self, machine: usize) -> Option<()> {
        let machine = self.restart(machine)?;
        machine.dir = machine.unmounted.take()?;
        Some(())
    }

    /// Ends read errors, or mounts the disk of the log.
    pub(crate) fn return_files(&mut self, machine: usize) -> Option<()> {
        let machine = &mut self.machines[machine];
        require(matches!(machine.files, Files::Unreadable | Files::LogMissing))?;
        machine.files = Files::InPlace;
        machine.process = Process::Starting;
        Some(())
    }

    fn restart_member(&mut self, machine: usize) -> Option<&mut Machine> {
        self.restart(machine).filter(|machine| machine.dir.state.is_in_raft())
    }

    fn restart(&mut self, machine: usize) -> Option<&mut Machine> {
        let machine = &mut self.machines[machine];
        require(machine.files == Files::InPlace)?;
        machine.process = Process::Starting;
        Some(machine)
    }
}
