//! Checks that the cluster makes progress while faults last, if it has a healthy majority.

use super::{PROGRESS_WITHIN, SECOND, Simulation};
use crate::clients::Records;
use pintle_raftstore::executor::{Device, Speed};
use std::sync::atomic::Ordering;

/// Interval of checks.
const CHECKED_EVERY: u64 = SECOND / 10;

impl Simulation {
    pub(super) fn check_progress(&mut self, records: &Records) {
        let now = self.net.now();
        if !now.is_multiple_of(CHECKED_EVERY) || !self.has_healthy_majority() {
            return;
        }
        self.count("ProgressChecks");

        let healthy = self.healthy_members();
        let last_write = records.last_write.load(Ordering::Relaxed);
        if last_write + PROGRESS_WITHIN < now {
            self.violations.push(format!(
                "no write was acknowledged since {last_write} us, although {healthy:?} are a healthy majority: {}",
                self.describe_nodes()
            ));
        }

        // Its followers commit entries without it, so writes fail only when it has run out of memory for them.
        let hung = self.hosts.iter().filter(|host| host.speeds.of(Device::Log) == Speed::Hung);
        for member in hung.filter_map(|host| host.disk.member()) {
            if healthy.iter().any(|address| self.hosts[*address].leader_in_contact() == Some(member)) {
                self.violations.push(format!("member {member:x} still leads although its log hangs"));
            }
        }
    }
}
