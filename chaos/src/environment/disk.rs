//! Disk of a member: a small device that can be full, fail, or lose power.
//!
//! ```text
//! DIRECTORY/disk-0/           tmpfs that contains the device
//! DIRECTORY/disk-0/device     sparse file with a file system, attached to a loop device
//! DIRECTORY/disk-0/mounted/   mount point with the data directory
//! ```
//!
//! Full: a large file uses the free space. Failing: the tmpfs has no space for new blocks of the device, so that writes
//! to them fail with EIO or ENOSPC. Power loss: the file system is shut down without flushing its caches, and mounted
//! again from the contents of the device.

use super::tool::{exists, run};
use crate::failure::Failure;
use rustix::fs::FallocateFlags;
use std::fs::File;
use std::path::{Path, PathBuf};

/// Usual size of a device.
pub(crate) const DEVICE_BYTES: u64 = 384 << 20;
/// Additional size of the tmpfs.
const OVERHEAD_BYTES: u64 = 16 << 20;
/// Space that is left on the tmpfs of a failing device.
const SLACK_BYTES: u64 = 64 << 10;
/// Maximum of the same under a high write load.
const SLACK_MAX: u64 = 8 << 20;
/// Shuts down a file system without flushing its journal (linux/fs.h, EXT4_IOC_SHUTDOWN with NOLOGFLUSH).
const SHUT_DOWN: &str = "import fcntl,os,struct,sys\n\
    fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587d, struct.pack('I', 2))";

/// Disk of a member.
#[derive(Debug)]
pub(crate) enum Disk {
    /// A normal directory.
    Directory(PathBuf),
    /// A separate file system on a loop device.
    Device {
        /// Mount point of the tmpfs.
        tmpfs: PathBuf,
        /// Size of the device.
        bytes: u64,
        /// Whether a power loss can be simulated.
        can_lose_power: bool,
    },
}

impl Disk {
    /// Creates a device in `directory`. Requires separate mount namespaces.
    pub(crate) fn device(directory: &Path, index: usize, bytes: u64) -> Result<Disk, Failure> {
        let tmpfs = directory.join(format!("disk-{index}"));
        std::fs::create_dir_all(&tmpfs)?;
        let size = format!("size={}", bytes + OVERHEAD_BYTES);
        run(&["mount", "-t", "tmpfs", "-o", &size, "pintle-chaos", text(&tmpfs)])?;

        let device = tmpfs.join("device");
        File::create(&device)?.set_len(bytes)?;
        run(&["mkfs.ext4", "-q", "-F", "-b", "4096", text(&device)])?;

        std::fs::create_dir(tmpfs.join("mounted"))?;
        let disk = Disk::Device { tmpfs, bytes, can_lose_power: exists("python3") };
        disk.mount()?;
        Ok(disk)
    }

    /// Parent of the data directory.
    pub(crate) fn path(&self) -> PathBuf {
        match self {
            Disk::Directory(path) => path.clone(),
            Disk::Device { tmpfs, .. } => tmpfs.join("mounted"),
        }
    }

    /// Whether it can be full or fail.
    pub(crate) fn is_device(&self) -> bool {
        matches!(self, Disk::Device { .. })
    }

    /// Whether a power loss can be simulated.
    pub(crate) fn can_lose_power(&self) -> bool {
        matches!(self, Disk::Device { can_lose_power: true, .. })
    }

    /// Fills the disk except for `leave` bytes.
    pub(crate) fn fill(&self, leave: u64) -> Result<(), Failure> {
        let disk = rustix::fs::statvfs(self.path()).map_err(std::io::Error::from)?;
        let bytes = disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(leave);
        let ballast = File::create(self.path().join("ballast"))?;

        match rustix::fs::fallocate(&ballast, FallocateFlags::empty(), 0, bytes.max(1)) {
            // Concurrent writes may have used the remaining space.
            Ok(()) | Err(rustix::io::Errno::NOSPC) => Ok(()),
            Err(error) => Err(std::io::Error::from(error).into()),
        }
    }

    /// Frees the space again.
    pub(crate) fn free(&self) -> Result<(), Failure> {
        Ok(std::fs::remove_file(self.path().join("ballast"))?)
    }

    /// Makes writes to unused blocks fail.
    pub(crate) fn fail_writes(&self) -> Result<(), Failure> {
        let Disk::Device { tmpfs, .. } = self else { return Ok(()) };

        // Concurrent writes increase the usage, so the limit is raised until it is accepted.
        let mut slack = SLACK_BYTES;
        loop {
            let usage = rustix::fs::statvfs(tmpfs).map_err(std::io::Error::from)?;
            let used = usage.f_blocks.saturating_sub(usage.f_bfree) * usage.f_frsize;
            match run(&["mount", "-o", &format!("remount,size={}", used + slack), text(tmpfs)]) {
                Ok(_) => return Ok(()),
                Err(failure) if slack > SLACK_MAX => return Err(failure),
                Err(_) => slack *= 2,
            }
        }
    }

    /// Repairs the device and its file system, which must not be in use.
    pub(crate) fn repair(&self) -> Result<(), Failure> {
        let Disk::Device { tmpfs, bytes, .. } = self else { return Ok(()) };
        run(&["umount", text(&self.path())])?;
        let size = format!("remount,size={}", bytes + OVERHEAD_BYTES);
        run(&["mount", "-o", &size, text(tmpfs)])?;

        match run(&["e2fsck", "-y", text(&tmpfs.join("device"))]) {
            // Exit status 1 means that errors were corrected.
            Ok(_) | Err(Failure::Tool { .. }) => {}
            Err(failure) => return Err(failure),
        }
        self.mount()
    }

    /// Simulates a power loss. Processes that use the disk must end before [`power_on`](Self::power_on).
    pub(crate) fn power_off(&self) -> Result<(), Failure> {
        run(&["python3", "-c", SHUT_DOWN, text(&self.path())]).map(drop)
    }

    /// Mounts the disk again, with what was written to the device.
    pub(crate) fn power_on(&self) -> Result<(), Failure> {
        run(&["umount", text(&self.path())])?;
        self.mount()
    }

    /// Unmounts the device and deletes its contents.
    pub(crate) fn remove(&self) -> Result<(), Failure> {
        let Disk::Device { tmpfs, .. } = self else { return Ok(()) };
        run(&["umount", text(&self.path())])?;
        run(&["umount", text(tmpfs)]).map(drop)
    }

    /// Mounts the device with `discard`, so that deleted files free space on the tmpfs.
    fn mount(&self) -> Result<(), Failure> {
        let Disk::Device { tmpfs, .. } = self else { return Ok(()) };
        run(&["mount", "-o", "loop,discard", text(&tmpfs.join("device")), text(&self.path())])?;

        // Linux (6.18) reports a partial write to a loop device as a success, also to fsync. Requests of a single page
        // can't be partial.
        let device = rustix::fs::stat(self.path()).map_err(std::io::Error::from)?.st_dev;
        let major = rustix::fs::major(device);
        let minor = rustix::fs::minor(device);
        Ok(std::fs::write(format!("/sys/dev/block/{major}:{minor}/queue/max_sectors_kb"), "4")?)
    }
}

/// Path as text; all paths are created by this program.
fn text(path: &Path) -> &str {
    path.to_str().unwrap_or_default()
}
