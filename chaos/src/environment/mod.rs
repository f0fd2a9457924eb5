//! Environment of the members: certificates, and networks, disks and clocks with fault injection.

mod certificates;
mod clock;
mod disk;
pub(crate) mod isolate;
mod network;
mod syscalls;
pub(crate) mod tool;

pub(crate) use certificates::Certificates;
pub(crate) use clock::Clock;
pub(crate) use disk::{DEVICE_BYTES, Disk};
pub(crate) use network::{LinkFault, Network};
pub(crate) use syscalls::{Injection, SyscallFault};

use crate::failure::Failure;
use std::path::{Path, PathBuf};

/// Everything around the processes.
#[derive(Debug)]
pub(crate) struct Environment {
    pub(crate) network: Network,
    pub(crate) disks: Vec<Disk>,
    pub(crate) certificates: Certificates,
    /// Path of libfaketime, if clocks can jump.
    pub(crate) faketime: Option<PathBuf>,
    /// Whether system calls can be delayed, or made to fail.
    pub(crate) has_strace: bool,
    /// Faults that can't be injected on this machine, with the reason.
    pub(crate) skipped: Vec<String>,
}

impl Environment {
    /// Creates the environment with all faults that this machine supports.
    ///
    /// # Errors
    /// If not even directories can be created.
    pub(crate) fn prepare(
        members: usize,
        apiservers: usize,
        device_bytes: u64,
        directory: &Path,
        skip_reason: Option<String>,
    ) -> Result<Environment, Failure> {
        let mut skipped = Vec::new();
        let (network, disks) = match skip_reason {
            Some(reason) => {
                skipped.push(format!(
                    "network partitions, slow and lossy links, full and failing disks, power losses: {reason}"
                ));
                (Network::Loopback, directories(members, directory)?)
            }
            None => (
                network(members, apiservers, &mut skipped),
                disks(members, device_bytes, directory, &mut skipped)?,
            ),
        };

        let faketime = Clock::library();
        if faketime.is_none() {
            skipped.push("clock jumps: libfaketime is not installed".to_owned());
        }
        let has_strace = tool::exists("strace");
        if !has_strace {
            let reason = "the program `strace` is not installed";
            skipped.push(format!("slow and hung disks, read errors: {reason}"));
        }

        let mut addresses: Vec<_> = (0..members + apiservers).map(|index| network.address(index)).collect();
        addresses.push(network.own_address());
        addresses.dedup();
        let certificates = Certificates::create(directory, &addresses)?;

        Ok(Environment { network, disks, certificates, faketime, has_strace, skipped })
    }
}

fn network(members: usize, apiservers: usize, skipped: &mut Vec<String>) -> Network {
    Network::namespaces(members, apiservers).unwrap_or_else(|failure| {
        skipped.push(format!("network partitions, slow and lossy links: {failure}"));
        Network::Loopback
    })
}

fn disks(
    count: usize,
    bytes: u64,
    directory: &Path,
    skipped: &mut Vec<String>,
) -> Result<Vec<Disk>, Failure> {
    let devices: Result<Vec<Disk>, Failure> =
        (0..count).map(|index| Disk::device(directory, index, bytes)).collect();
    match devices {
        Ok(devices) => {
            if !devices.iter().all(Disk::can_lose_power) {
                skipped.push("power losses: the program `python3` is not installed".to_owned());
            }
            Ok(devices)
        }
        Err(failure) => {
            skipped.push(format!("full and failing disks, power losses: {failure}"));
            directories(count, directory)
        }
    }
}

fn directories(count: usize, directory: &Path) -> Result<Vec<Disk>, Failure> {
    let create = |index: usize| {
        let path = directory.join(format!("directory-{index}"));
        std::fs::create_dir_all(&path)?;
        Ok(Disk::Directory(path))
    };
    (0..count).map(create).collect()
}
