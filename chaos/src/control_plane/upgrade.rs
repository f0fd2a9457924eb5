//! Rolling upgrade, in the order of the manual: first the members, then the API servers, one after the other.

use super::markers::Markers;
use super::plane::ControlPlane;
use crate::cluster::{HEAL_MAX, Process};
use crate::failure::Failure;
use crate::nemesis::Nemesis;
use rustix::process::Signal;
use std::path::Path;

/// Name of the upgrade in the table of faults.
const UPGRADE: &str = "upgrade";

impl ControlPlane {
    /// Replaces each process by one of `binary`. Writes must continue, and none from any step may be lost.
    pub(super) async fn upgrade(&mut self, binary: &Path) -> Result<(), Failure> {
        self.nemesis.begin(UPGRADE);
        self.restart_each(binary).await.map_err(|failure| failure.under(UPGRADE))
    }

    async fn restart_each(&mut self, binary: &Path) -> Result<(), Failure> {
        let mut markers = Markers::new(UPGRADE.to_owned());

        for index in 0..self.cluster.len() {
            markers.set(self, &format!("member-{index}"), "before its upgrade").await?;
            shut_down(&mut self.nemesis, &mut self.cluster.members[index].process).await?;
            self.nemesis.expect_progress_without_one(&self.cluster).await;

            self.cluster.members[index].process.binary = binary.to_owned();
            self.heal().await?;
        }

        for index in 0..self.servers.len() {
            markers.set(self, &format!("apiserver-{index}"), "before its upgrade").await?;
            shut_down(&mut self.nemesis, &mut self.servers[index].process).await?;
            self.nemesis.expect_progress().await;

            self.servers[index].process.binary = binary.to_owned();
            self.heal().await?;
        }

        markers.expect_everywhere(self).await
    }
}

/// Ends a process with SIGTERM, after the workload has used the current mix of versions for a while.
async fn shut_down(nemesis: &mut Nemesis, process: &mut Process) -> Result<(), Failure> {
    nemesis.rest(1000..2000).await;
    process.signal(Signal::TERM)?;

    if !process.await_end(HEAL_MAX).await? {
        nemesis.note("an old process had to be killed");
        nemesis.kill_process(process).await?;
    }
    Ok(())
}
