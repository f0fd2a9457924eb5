//! Restore of all members from a backup. Writes after the backup are legitimately lost.

use super::DataLoss;
use crate::host::{Flags, MEMBERS, clock};
use crate::network::Address;
use crate::simulation::{HOSTS, Simulation};
use bytes::Bytes;
use pintle_fakedisk::Disk;
use pintle_raftstore::backup::{Bump, Remains, RestoreOptions, Restored, restore_at};
use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Number by which a restore increases the revision: more than a run writes.
pub(crate) const BUMP: u64 = 1_000_000;

/// Number of backup files that this process has written.
static FILES: AtomicU64 = AtomicU64::new(0);

impl Simulation {
    /// Number of restores so far.
    pub(crate) fn restores(&self) -> u64 {
        self.active.restores
    }

    /// Replaces the cluster by three members that are restored from the newest snapshot of a random member.
    /// Returns `None` if that member has none, or after a violation.
    pub(crate) fn restore(&mut self) -> Option<Restored> {
        self.restore_with(BUMP)
    }

    /// Like [`restore`](Self::restore). With a `bump` of 0 the revision goes back, and nothing is compacted.
    pub(crate) fn restore_with(&mut self, bump: u64) -> Option<Restored> {
        let backup = self.backup()?;
        self.restore_members(&backup, MEMBERS, bump)
    }

    /// The offline procedure: stops all members, and restores `size` of them from the newest directory.
    pub(crate) fn accept_loss(&mut self, size: usize) -> Result<Restored, String> {
        (0..HOSTS).for_each(|address| self.shut_down(address));
        let disks = self
            .hosts
            .iter()
            .filter(|host| !host.flags.members.is_empty())
            .map(|host| host.disk.after_exit());
        let backup =
            save_newest(disks.collect()).map_err(|error| format!("the procedure has failed: {error}"))?;
        self.restore_members(&backup, size, BUMP).ok_or_else(|| "the restore has failed".to_owned())
    }

    fn restore_members(&mut self, backup: &[u8], size: usize, bump: u64) -> Option<Restored> {
        self.net.note(format_args!("all members are restored"));
        self.count("Restored");
        self.active.restores += 1;

        for address in 0..HOSTS {
            self.wipe(address);
        }
        self.active.data_loss = DataLoss::default();
        self.active.fragile = None;
        self.begin_cluster();

        let mut last = None;
        for address in 0..size {
            let (disk, restored) = self.restored_disk(backup, address, size, bump, None)?;
            let host = &mut self.hosts[address];
            host.disk = disk;
            host.flags =
                Flags { token: restored.identity.token.clone(), ..Flags::initial((0..size).collect()) };
            host.restart_at = Some(self.net.now() + self.random.within(50_000, 500_000));
            last = Some(restored);
        }
        last
    }

    /// The newest snapshot of a random member.
    pub(crate) fn backup(&mut self) -> Option<Bytes> {
        let address = self.victim()?;
        let snapshot = self.hosts[address].node()?.store().newest_snapshot()?;
        snapshot.verify().ok()?;
        snapshot.read(0, usize::MAX).ok()
    }

    /// Restores a backup to a new disk, for one of `size` members. Without a `token`, the backup gives one. Returns
    /// `None` after a violation.
    pub(crate) fn restored_disk(
        &mut self,
        backup: &[u8],
        address: Address,
        size: usize,
        bump: u64,
        token: Option<String>,
    ) -> Option<(Disk, Restored)> {
        let options = RestoreOptions {
            backup: backup_path(),
            directory: PathBuf::new(),
            name: address.to_string(),
            members: Flags::initial((0..size).collect()).peer_urls(),
            token,
            bump: Bump::By(bump),
            undone_revisions: 0,
            discard_auth: false,
            id_from_content: false,
        };

        let restored = restore_to_new_disk(backup, &options);
        restored.inspect_err(|error| self.violations.push(format!("the restore failed: {error}"))).ok()
    }
}

/// A backup is read and written by its path.
fn backup_path() -> PathBuf {
    let number = FILES.fetch_add(1, Ordering::Relaxed);
    std::env::temp_dir().join(format!("pintle-simulation-{}-{number}", std::process::id()))
}

fn save_newest(disks: Vec<Disk>) -> Result<Vec<u8>, Box<dyn Error>> {
    let path = backup_path();
    clock(0).block_on(async {
        let read = disks.into_iter().map(|disk| Remains::read_at(Arc::new(disk)));
        let newest =
            read.collect::<Result<Vec<_>, _>>()?.into_iter().max_by_key(|remains| remains.summary.last);
        newest.ok_or("there is no directory")?.save(&path)?;
        Ok::<(), Box<dyn Error>>(())
    })?;

    let backup = std::fs::read(&path)?;
    std::fs::remove_file(&path)?;
    Ok(backup)
}

fn restore_to_new_disk(backup: &[u8], options: &RestoreOptions) -> Result<(Disk, Restored), Box<dyn Error>> {
    let disk = Disk::default();
    std::fs::write(&options.backup, backup)?;
    // The writer of a simulated log is a task.
    let restored = clock(0).block_on(async { restore_at(&disk, options, &mut |_, _, _| ()) });
    std::fs::remove_file(&options.backup)?;
    Ok((disk, restored?))
}
