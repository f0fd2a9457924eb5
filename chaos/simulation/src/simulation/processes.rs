//! Processes of the nodes: starts, kills, and whether a fault explains it when one stops or fails to start.

use super::{HOSTS, SECOND, Simulation};
use crate::disk_contents::oversized_record;
use crate::host::{BATCH_BYTES, Flags, Host, ProcessEvent};
use crate::network::Address;
use crate::operator::MachineChange;
use pintle_raftstore::node::{FatalError, Options, Part, StartError};
use pintle_raftstore::{log, store};
use std::fmt;

/// Timeout for a member to stop after its log has failed.
const STOPS_WITHIN: u64 = 3 * SECOND;

/// What happens when a member exits by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Supervisor {
    /// That is a violation unless a fault explains it. The member is started again.
    Strict,
    /// The member is started again, whatever its reason, because only the data is judged.
    Lenient,
    /// The member stays down, and a test asks for the reason.
    Test,
}

/// Why a member has exited by itself.
#[derive(Debug)]
pub(super) enum Exit {
    StartFailed(StartError),
    Ended(FatalError),
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Exit::StartFailed(error) => error.fmt(f),
            Exit::Ended(error) => error.fmt(f),
        }
    }
}

impl Simulation {
    /// Starts the member of a machine.
    pub(crate) fn start(&mut self, address: Address) {
        self.start_with(address, self.hosts[address].options(self.scale));
    }

    /// Like [`start`](Self::start), with these options in place of those of the machine.
    pub(super) fn start_with(&mut self, address: Address, options: Options) {
        self.hosts[address].start(&self.net, self.random.number(), options);
    }

    /// Kills a member, which is restarted after a random delay.
    pub(crate) fn crash(&mut self, address: Address, power_loss: bool) {
        let host = &mut self.hosts[address];
        if host.running.is_none() {
            return;
        }

        self.net.note(format_args!("{address} is killed, power loss: {power_loss}"));
        let oversized = oversized_record(&host.disk, BATCH_BYTES * self.scale as usize);
        if let Some(length) = oversized.filter(|_| !host.is_damaged) {
            self.violations.push(format!("node {address} wrote a log record of {length} bytes"));
        }

        let random = if power_loss { Some(&mut self.random) } else { None };
        host.crash(&self.net, random);
        host.restart_at = Some(self.net.now() + self.random.within(50_000, 1_200_000));
        self.agreement.forget(address);
    }

    /// Kills a member, which stays down until it is started.
    pub(crate) fn shut_down(&mut self, address: Address) {
        self.crash(address, false);
        self.hosts[address].restart_at = None;
    }

    /// Replaces a machine by a new one with an empty disk and the same flags. Its member is not started.
    pub(crate) fn wipe(&mut self, address: Address) {
        self.shut_down(address);
        let flags = self.hosts[address].flags.clone();
        self.hosts[address] = Host::new(address);
        self.hosts[address].flags = flags;
    }

    pub(super) fn restart_due_nodes(&mut self) {
        let now = self.net.now();
        for address in 0..HOSTS {
            if self.hosts[address].restart_at.is_some_and(|due| due <= now) {
                self.start(address);
            }
        }
    }

    /// Does to the machines what the operator has decided.
    pub(super) fn change_machines(&mut self) {
        let changes = std::mem::take(&mut self.pending.lock().machines);
        for change in changes {
            self.net.note(format_args!("{change:?}"));
            self.count("MembersChanged");
            match change {
                MachineChange::Retire(address) => {
                    self.wipe(address);
                    self.hosts[address].flags = Flags::default();
                }
                MachineChange::Start(address, members) => {
                    // A member that still runs there has been removed.
                    self.wipe(address);
                    self.hosts[address].flags = Flags::added(members);
                    self.start(address);
                }
            }
        }
    }

    /// Handles started, failed and stopped members.
    pub(super) fn handle_process_events(&mut self) {
        let is_strict = self.supervisor == Supervisor::Strict;
        for address in 0..HOSTS {
            match self.hosts[address].take_event(&self.net) {
                ProcessEvent::None => self.stop_if_frozen(address),
                ProcessEvent::Started => {
                    self.net.note(format_args!("{address} has started"));
                    self.check_log_repairs(address);
                }
                ProcessEvent::StartFailed(error) if is_strict => self.handle_failed_start(address, &error),
                ProcessEvent::StartFailed(error) => self.note_exit(address, Exit::StartFailed(error)),
                ProcessEvent::Ended(reason) if is_strict => self.handle_stop(address, &reason),
                ProcessEvent::Ended(reason) => {
                    self.hosts[address].is_restarted = reason.is_repaired_by_restart();
                    self.note_exit(address, Exit::Ended(reason));
                }
                ProcessEvent::Crashed(point) => {
                    self.net.note(format_args!("{address} has reached the crash point {point}"));
                    self.count(point.name());
                    let power_loss = self.random.one_in(2);
                    self.crash(address, power_loss);
                }
            }
        }
    }

    /// Row 6 of the table of mishaps: a member whose open files were deleted waits until the operator stops it. The
    /// mishaps have an operator of their own.
    fn stop_if_frozen(&mut self, address: Address) {
        let host = &self.hosts[address];
        let advice = host.node().filter(|node| node.is_frozen()).and_then(|node| node.recovery_status());
        if host.is_damaged
            && self.supervisor == Supervisor::Strict
            && advice.is_some_and(|advice| advice.contains("stop this member"))
        {
            self.count("FrozenMembers");
            self.crash(address, false);
        }
    }

    /// Leaves the member to its supervisor.
    fn note_exit(&mut self, address: Address, exit: Exit) {
        self.net.note(format_args!("{address} exits: {exit}"));
        self.exits.insert(address, exit);
        if self.supervisor == Supervisor::Test {
            self.shut_down(address);
        } else {
            self.crash(address, false);
        }
    }

    /// Kills, power cuts and failed writes must leave a whole directory.
    fn check_log_repairs(&mut self, address: Address) {
        let host = &self.hosts[address];
        if !host.is_damaged && host.node().is_some_and(|node| node.repairs(Part::Log) > 0) {
            self.violations
                .push(format!("node {address} has repaired its log, or rejoined, without a reason"));
        }
    }

    fn handle_failed_start(&mut self, address: Address, error: &StartError) {
        self.net.note(format_args!("{address} failed to start: {error}"));
        self.count("FailedStarts");
        if matches!(error, StartError::Refused(FatalError::LostDataDir { .. }))
            && self.replace_if_lost(address)
        {
            return;
        }

        let is_refusal =
            matches!(error, StartError::Refused(FatalError::NotWhole(_)) | StartError::Waiting(_));
        if self.may_refuse && is_refusal {
            self.refusals.insert(error.to_string());
        } else if !self.may_fail_to_start(address, error) {
            self.violations.push(format!("node {address} failed to start: {error}"));
        }
        self.crash(address, false);
    }

    /// Whether the error is a consequence of an injected fault.
    fn may_fail_to_start(&self, address: Address, error: &StartError) -> bool {
        let Host { disk, flags, is_damaged, .. } = &self.hosts[address];
        match error {
            // The operator retires its machine.
            StartError::Refused(FatalError::Removed { member }) => {
                self.pending.lock().unwanted.contains(member)
            }
            _ if disk.read_errors.failures() > 0 => !error.is_permanent(),
            StartError::Log(log::OpenError::Io { .. }) => disk.log.failures() > 0,
            StartError::Store(store::OpenError::Snapshot(_)) | StartError::DataDir(_) => {
                disk.snapshots.failures() > 0 || (*is_damaged && !disk.is_healthy())
            }
            StartError::Waiting(_) => *is_damaged,
            StartError::StateUnavailable(_) => !disk.is_healthy() || disk.has_failed(),
            // The member will be added again, or the other members do not respond yet.
            StartError::NoResponse(_) | StartError::NotAdded(_) => flags.existing,
            // The log failed during the start.
            StartError::Consensus(_) => disk.has_failed(),
            _ => false,
        }
    }

    fn handle_stop(&mut self, address: Address, reason: &FatalError) {
        self.net.note(format_args!("{address} ended: {reason}"));
        if let Some(member) = self.hosts[address].disk.member() {
            // It may detect its removal before the operator gets a response, or without one. The removal is
            // verified at the end.
            let is_unwanted = self.pending.lock().unwanted.contains(&member);
            if is_unwanted && matches!(reason, FatalError::Removed { .. }) {
                self.removed_members.insert(member);
                self.wipe(address);
                return;
            }
            if *reason == (FatalError::LostDataDir { member }) && self.replace_if_lost(address) {
                return;
            }
        }

        // It has applied the write that the others have lost.
        if self.may_refuse && matches!(reason, FatalError::Contradicted { .. }) {
            return self.shut_down(address);
        }

        let host = &self.hosts[address];
        if matches!(reason, FatalError::Rejoined { .. })
            || (host.is_damaged && reason.is_repaired_by_restart())
        {
            self.count("RestartsForRepair");
            self.crash(address, false);
            self.hosts[address].is_restarted = true;
            return self.start(address);
        }

        if !host.disk.has_failed() {
            self.violations.push(format!("node {address} stopped by itself: {reason}"));
        }
        let power_loss = self.random.one_in(2);
        self.crash(address, power_loss);
    }

    /// Checks the invariants of a member, and that it stops after errors of its log.
    pub(super) fn check_node(&mut self, address: Address, hash: bool) {
        let host = &mut self.hosts[address];
        let is_delayed = host.is_delayed();
        let Some(running) = &mut host.running else { return };
        if let Some(node) = &running.node {
            self.violations.extend(self.agreement.check(address, node, hash));
        }

        if is_delayed || host.disk.log.failures() == 0 {
            running.must_stop_by = None;
            return;
        }

        let now = self.net.now();
        let deadline = *running.must_stop_by.get_or_insert(now + STOPS_WITHIN);
        if now > deadline {
            self.violations.push(format!("node {address} continues although its log has failed"));
        }
    }
}
