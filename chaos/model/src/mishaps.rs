//! What disks and operators do to the members.

use crate::world::{
    DataDir, FOLLOWING, Files, Group, MACHINES, Machine, Process, World, groups, membership, others, require,
};
use pintle_raftstore::log::EntryId;
use pintle_raftstore::raft::Doubt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mishap {
    /// The member starts in an empty directory. Its volume may be mounted later, or never.
    MissingVolume(usize),
    /// Damage destroys the last entry.
    DamagedEnd(usize),
    /// Damage destroys all entries but the first.
    DamagedLog(usize),
    /// A power loss interrupts the write of a leader's last entry.
    PowerLoss(usize),
    /// These members restart while their disks fail all reads.
    ReadErrors(Group),
    /// These members restart without the disks of their logs. Their states have the committed entries.
    MissingLogs(Group),
    /// The files of these running members are deleted.
    Deletion(Group),
}

impl Mishap {
    pub(crate) fn all() -> impl Iterator<Item = Mishap> {
        let of_one = [Mishap::MissingVolume, Mishap::DamagedEnd, Mishap::DamagedLog, Mishap::PowerLoss];
        let of_one = of_one.into_iter().flat_map(|mishap| (0..MACHINES).map(mishap));
        let of_many = [Mishap::ReadErrors, Mishap::MissingLogs, Mishap::Deletion];
        of_one.chain(of_many.into_iter().flat_map(|mishap| groups().map(mishap)))
    }
}

impl World {
    pub(crate) fn inflict(&mut self, mishap: Mishap) -> Option<()> {
        self.mishaps_left = self.mishaps_left.checked_sub(1)?;
        match mishap {
            Mishap::MissingVolume(victim) => {
                let machine = self.restart(victim)?;
                machine.unmounted = Some(std::mem::replace(&mut machine.dir, DataDir::new(victim)));
            }
            Mishap::DamagedEnd(victim) => {
                self.cut_log(victim, self.machines[victim].dir.log.len().checked_sub(1)?)?
            }
            Mishap::DamagedLog(victim) => self.cut_log(victim, 1)?,
            Mishap::PowerLoss(victim) => {
                let Machine { dir, process: Process::Leading { .. }, .. } = &self.machines[victim] else {
                    return None;
                };
                require(dir.log.len() > self.committed_on(victim))?;
                self.cut_log(victim, dir.log.len() - 1)?;
                self.machines[victim].dir.missing.as_mut()?.is_damage = false;
            }
            Mishap::ReadErrors(victims) => {
                for victim in (0..MACHINES).filter(|victim| victims[*victim]) {
                    self.restart(victim)?.files = Files::Unreadable { applied: 0 };
                }
            }
            Mishap::MissingLogs(victims) => {
                for victim in (0..MACHINES).filter(|victim| victims[*victim]) {
                    let applied = self.committed_on(victim);
                    self.restart(victim)?.files = Files::Unreadable { applied };
                }
            }
            Mishap::Deletion(victims) => {
                for victim in (0..MACHINES).filter(|victim| victims[*victim]) {
                    require(self.machines[victim].is_running())?;
                    self.machines[victim].files = Files::Deleted;
                }
            }
        }
        Some(())
    }

    pub(crate) fn crash(&mut self, machine: usize) -> Option<()> {
        let machine = &mut self.machines[machine];
        require(
            matches!(machine.process, Process::Following { claimed: Some(_) })
                && machine.files == Files::InPlace,
        )?;
        machine.process = FOLLOWING;
        Some(())
    }

    pub(crate) fn mount_volume(&mut self, machine: usize) -> Option<()> {
        let machine = self.restart(machine)?;
        machine.dir = machine.unmounted.take()?;
        Some(())
    }

    pub(crate) fn end_read_errors(&mut self, machine: usize) -> Option<()> {
        require(matches!(self.machines[machine].files, Files::Unreadable { .. }))?;
        self.machines[machine].files = Files::InPlace;
        Some(())
    }

    /// An operator accepts a loss too early. Both other members have every entry, so nothing may be lost by that.
    pub(crate) fn accept_loss(&mut self, machine: usize) -> Option<()> {
        let has_all = |other: usize| {
            let Machine { dir, files, unmounted, .. } = &self.machines[other];
            let is_voter = membership(&self.committed)[other].is_some_and(|member| member.is_voter);
            is_voter && dir.log == self.committed && *files == Files::InPlace && unmounted.is_none()
        };
        require(
            self.mishaps_left == 0
                && self.machines[machine].dir.state.doubt().is_some()
                && others(machine).all(has_all),
        )?;
        self.machines[machine].dir.is_loss_accepted = true;
        Some(())
    }

    fn cut_log(&mut self, victim: usize, kept: usize) -> Option<()> {
        let dir = &mut self.restart(victim)?.dir;
        require(kept < dir.log.len())?;
        let through = EntryId { term: dir.term.into(), index: dir.log.len() as u64 };
        dir.missing = Some(Doubt { through, is_damage: true });
        dir.log.truncate(kept);
        Some(())
    }

    fn restart(&mut self, machine: usize) -> Option<&mut Machine> {
        let machine = &mut self.machines[machine];
        require(machine.files == Files::InPlace && machine.process != Process::Starting)?;
        machine.process = Process::Starting;
        Some(machine)
    }
}
