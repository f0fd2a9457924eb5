//! Environment of the members: networks and disks with fault injection.

mod disk;
pub(crate) mod isolate;
mod network;
pub(crate) mod tool;

pub(crate) use disk::Disk;
pub(crate) use network::{LinkFault, Network};

use crate::failure::Failure;
use std::path::Path;

/// Networks and disks.
#[derive(Debug)]
pub(crate) struct Environment {
    pub(crate) network: Network,
    pub(crate) disks: Vec<Disk>,
    /// Faults that can't be injected on this machine, with the reason.
    pub(crate) left_out: Vec<String>,
}

impl Environment {
    /// Creates the environment with all faults that this machine supports.
    ///
    /// # Errors
    /// If not even directories can be created.
    pub(crate) fn prepare(
        count: usize,
        directory: &Path,
        why_not: Option<String>,
    ) -> Result<Environment, Failure> {
        let mut left_out = Vec::new();
        if let Some(why) = why_not {
            left_out.push(format!(
                "network partitions, slow and lossy links, full and failing disks, power losses: {why}"
            ));
            return Ok(Environment {
                network: Network::Loopback,
                disks: directories(count, directory)?,
                left_out,
            });
        }
        let network = match Network::namespaces(count) {
            Ok(network) => network,
            Err(failure) => {
                left_out.push(format!("network partitions, slow and lossy links: {failure}"));
                Network::Loopback
            }
        };
        let devices: Result<Vec<Disk>, Failure> =
            (0..count).map(|index| Disk::device(directory, index)).collect();
        let disks = match devices {
            Ok(devices) => devices,
            Err(failure) => {
                left_out.push(format!("full and failing disks, power losses: {failure}"));
                directories(count, directory)?
            }
        };
        if disks.iter().all(Disk::is_device) && !disks.iter().all(Disk::can_lose_power) {
            left_out.push("power losses: the program `python3` is not installed".to_owned());
        }
        Ok(Environment { network, disks, left_out })
    }
}

fn directories(count: usize, directory: &Path) -> Result<Vec<Disk>, Failure> {
    (0..count)
        .map(|index| {
            let path = directory.join(format!("directory-{index}"));
            std::fs::create_dir_all(&path)?;
            Ok(Disk::Directory(path))
        })
        .collect()
}
