//! Backup and restore of the whole cluster, with the commands of an operator.

use super::{Bootstrap, Cluster};
use crate::environment::tool;
use crate::failure::Failure;
use std::path::{Path, PathBuf};

impl Cluster {
    /// Saves a backup of a healthy cluster, and returns its path.
    pub(crate) fn save_backup(&self) -> Result<PathBuf, Failure> {
        let backup = self.directory.join("backup.db");
        let mut flags = vec![format!("--endpoints={}", self.members[0].client_url())];
        flags.extend(self.environment.certificates.flags("cacert", "cert", "key"));
        flags.extend(["--dial-timeout=30s", "--command-timeout=60s"].map(str::to_owned));
        self.run_snapshot_command("save", &backup, &flags)?;

        Ok(backup)
    }

    /// Output of `pintle ctl snapshot status` for a backup, in JSON.
    pub(crate) fn backup_status(&self, backup: &Path) -> Result<String, Failure> {
        self.run_snapshot_command("status", backup, &["--write-out=json".to_owned()])
    }

    /// Replaces the data directories of all members, which must be stopped. The same token gives the same
    /// cluster ID. Without `bumps_revision`, revisions are used again.
    pub(crate) fn restore(
        &mut self,
        backup: &Path,
        token: &str,
        bumps_revision: bool,
    ) -> Result<(), Failure> {
        self.token = token.to_owned();
        self.founder_url = None;

        for index in 0..self.len() {
            self.lose_directory(index)?;
            self.members[index].bootstrap = Bootstrap::Together;

            let mut flags = self.members[index].identity_flags(&self.members, token);
            if !bumps_revision {
                flags.extend(["--bump-revision=0", "--mark-compacted=false"].map(str::to_owned));
            }
            self.run_snapshot_command("restore", backup, &flags)?;
        }
        Ok(())
    }

    fn run_snapshot_command(
        &self,
        command: &str,
        backup: &Path,
        flags: &[String],
    ) -> Result<String, Failure> {
        let binary = self.members[0].process.binary.to_string_lossy();
        let backup = backup.to_string_lossy();
        let mut argv = vec![&*binary, "ctl", "snapshot", command, &*backup];
        argv.extend(flags.iter().map(String::as_str));

        tool::run(&argv)
    }
}
