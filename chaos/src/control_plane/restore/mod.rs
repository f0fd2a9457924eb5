//! Restores of the whole storage. Each API server must notice one, and serve only the restored state.

mod checks;
mod clients;

use super::markers::Markers;
use super::plane::ControlPlane;
use crate::cluster::HEAL_TIMEOUT;
use crate::failure::Failure;
use crate::nemesis::within;
use checks::Record;
use clients::{Clients, versions};
use pintle_guarantees::version_of;
use rand::Rng;
use serde_json::Value;
use std::path::Path;
use tokio::time::Instant;

impl ControlPlane {
    /// Saves and restores a backup with the commands of the manual, while clients create objects and watch them. The
    /// API servers are stopped for it, or left running.
    pub(super) async fn restore(&mut self) -> Result<(), Failure> {
        let token = self.new_token();
        let clients = Clients::start(&self.servers, &token);
        let saved = self.set_markers(&token).await?;
        self.await_clients(&clients).await?;

        let backup = self.cluster.save_backup()?;
        let backup_revision = self.revision_of(&backup)?;
        self.change_markers(&saved).await?;
        self.await_clients(&clients).await?;

        if self.nemesis.random.random_bool(0.5) || self.cluster.is_embedded() {
            for process in &mut self.processes {
                self.nemesis.kill_process(process).await?;
            }
            self.nemesis.note("API servers stopped");
        } else {
            self.nemesis.note("API servers left running");
        }
        self.replace_storage(&backup, &token, true).await?;
        self.heal().await?;

        saved.expect_everywhere(self).await?;
        self.await_clients(&clients).await?;
        self.check_clients(clients, backup_revision).await?;
        Ok(std::fs::remove_file(backup)?)
    }

    /// Restores one backup twice under running API servers. The first restore changes the cluster ID. The second one
    /// keeps it, so that only the history differs.
    pub(super) async fn restore_twice(&mut self) -> Result<(), Failure> {
        let token = self.new_token();
        let bumps_revision = self.nemesis.random.random_bool(0.5);
        self.nemesis.note(if bumps_revision { "revision increased" } else { "revisions used again" });

        let saved = self.set_markers(&token).await?;
        let backup = self.cluster.save_backup()?;

        for _ in 0..2 {
            self.change_markers(&saved).await?;
            self.replace_storage(&backup, &token, bumps_revision).await?;
            self.cluster.heal().await?;
            saved.expect_everywhere(self).await?;
            self.heal().await?;
        }
        Ok(std::fs::remove_file(backup)?)
    }

    fn new_token(&mut self) -> String {
        format!("restore-{:08x}", self.nemesis.random.random::<u32>())
    }

    /// Sets the markers that the backup must have.
    async fn set_markers(&mut self, series: &str) -> Result<Markers, Failure> {
        let mut saved = Markers::new(series.to_owned());
        for key in ["kept", "changed", "deleted"] {
            saved.set(self, key, "before the backup").await?;
        }

        // The member that saves the backup must have applied these writes.
        self.cluster.heal().await?;
        Ok(saved)
    }

    /// Makes the changes that the restore must undo.
    async fn change_markers(&mut self, saved: &Markers) -> Result<(), Failure> {
        let mut lost = saved.clone();
        lost.set(self, "changed", "after the backup").await?;
        lost.set(self, "created", "after the backup").await?;
        lost.remove(self, "deleted").await?;

        lost.expect_everywhere(self).await
    }

    async fn replace_storage(
        &mut self,
        backup: &Path,
        token: &str,
        bumps_revision: bool,
    ) -> Result<(), Failure> {
        for index in 0..self.cluster.len() {
            self.nemesis.kill(&mut self.cluster, index).await?;
        }
        self.cluster.restore(backup, token, bumps_revision)
    }

    fn revision_of(&self, backup: &Path) -> Result<u64, Failure> {
        let status = self.cluster.backup_status(backup)?;
        let revision =
            serde_json::from_str::<Value>(&status).ok().and_then(|status| status["revision"].as_u64());

        revision.ok_or_else(|| {
            self.cluster.unhealthy(format!("the status of the backup has no revision: {status}"))
        })
    }

    /// Waits until each server has acknowledged a new create, and each reflector has passed these creates.
    async fn await_clients(&self, clients: &Clients) -> Result<(), Failure> {
        let since = Instant::now();
        let has_passed = |record: &Record| {
            record.newest_of_first_creates(since).is_some_and(|version| record.has_reached(version))
        };

        if within(HEAL_TIMEOUT, async || has_passed(&clients.record.lock())).await {
            return Ok(());
        }

        let positions: Vec<u64> =
            clients.record.lock().reflectors.iter().map(|reflector| reflector.position).collect();
        let what = format!("creates fail, or watches miss them; the watches are at {positions:?}");
        Err(self.cluster.unhealthy(what))
    }

    /// Compares what the clients have seen with a list of each server, and deletes their objects.
    async fn check_clients(&mut self, clients: Clients, backup_revision: u64) -> Result<(), Failure> {
        let collection = clients.collection.clone();
        let record = clients.stop().await;

        for index in 0..self.servers.len() {
            let list =
                self.until_success(index, "serve a list", async |api| api.get(&collection).await).await?.body;
            let list_version = version_of(&list).unwrap_or_default();

            if let Err(violation) = record.check(backup_revision, list_version, &versions(&list)) {
                let server = &self.servers[index].name;
                self.nemesis.add_violation(format!("{violation} (compared with a list of {server})"));
                return Ok(());
            }
        }

        self.until_success(0, "delete a collection", async |api| api.delete(&collection).await)
            .await
            .map(drop)
    }
}
