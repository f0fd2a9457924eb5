//! Restore of the whole storage under running API servers. Each must notice it, and serve only the restored state.

use super::markers::Markers;
use super::plane::ControlPlane;
use crate::failure::Failure;
use rand::Rng;

impl ControlPlane {
    /// Restores one backup twice. The first restore changes the cluster ID. The second one keeps it, so that only
    /// the history differs.
    pub(super) async fn restore(&mut self) -> Result<(), Failure> {
        let token = format!("restore-{:08x}", self.nemesis.random.random::<u32>());
        let bumps_revision = self.nemesis.random.random_bool(0.5);
        self.nemesis.note(if bumps_revision { "revision increased" } else { "revisions used again" });

        let mut saved = Markers::new(token.clone());
        for key in ["kept", "changed", "deleted"] {
            saved.set(self, key, "before the backup").await?;
        }
        // The member that saves the backup must have applied these writes.
        self.cluster.heal().await?;
        let backup = self.cluster.save_backup()?;

        for _ in 0..2 {
            let mut lost = saved.clone();
            lost.set(self, "changed", "after the backup").await?;
            lost.set(self, "created", "after the backup").await?;
            lost.remove(self, "deleted").await?;
            lost.expect_everywhere(self).await?;

            for index in 0..self.cluster.len() {
                self.nemesis.kill(&mut self.cluster, index).await?;
            }
            self.cluster.restore(&backup, &token, bumps_revision)?;
            self.cluster.heal().await?;
            saved.expect_everywhere(self).await?;
            self.heal().await?;
        }
        Ok(std::fs::remove_file(backup)?)
    }
}
