//! Checks of the machine and the programs for what would make a ratio misleading.

use super::args::{CompareArgs, Contender};
use super::rows::Row;
use crate::control_plane::Program;
use crate::failure::Failure;
use pintle_launcher::etcd;
use std::path::Path;

pub(super) fn warn_if_storage_is_in_memory() -> Result<(), Failure> {
    let directory = std::env::temp_dir();
    if is_in_memory(&directory)? {
        eprintln!("warning: {} is in memory, where fsync costs nothing", directory.display());
        eprintln!("help: set $TMPDIR to a directory on a disk");
    }
    Ok(())
}

#[cfg(target_os = "linux")]
fn is_in_memory(directory: &Path) -> Result<bool, Failure> {
    /// `TMPFS_MAGIC` of statfs(2).
    const TMPFS: rustix::fs::FsWord = 0x0102_1994;

    let file_system = rustix::fs::statfs(directory)
        .map_err(|error| Failure::File { path: directory.to_owned(), why: error.to_string() })?;
    Ok(file_system.f_type == TMPFS)
}

/// Only Linux has a number for tmpfs.
#[cfg(not(target_os = "linux"))]
fn is_in_memory(_directory: &Path) -> Result<bool, Failure> {
    Ok(false)
}

/// The rows of `args`, without lists if an etcd keeps its API server from serving them out of the watch cache.
pub(super) fn fair_rows(args: &CompareArgs) -> Result<Vec<Row>, Failure> {
    let mut rows = args.rows();
    if rows.iter().any(|row| row.is_list()) && warn_if_etcd_is_old(&args.contenders)? {
        eprintln!("warning: skipping lists");
        rows.retain(|row| !row.is_list());
    }
    Ok(rows)
}

/// Returns whether it has warned.
pub(super) fn warn_if_etcd_is_old(contenders: &[Contender]) -> Result<bool, Failure> {
    for contender in contenders {
        let Some(Program::Upstream(etcd)) = &contender.storage else { continue };

        if !sends_progress(etcd_version(etcd)?) {
            eprintln!("warning: {} is too old for the watch cache to serve lists", etcd.display());
            eprintln!("help: use etcd 3.5.13 or later, or pintle as the storage");
            return Ok(true);
        }
    }
    Ok(false)
}

fn etcd_version(etcd: &Path) -> Result<[u32; 3], Failure> {
    let invalid = |why| Failure::File { path: etcd.to_owned(), why };
    let version = etcd::version(etcd).map_err(|error| invalid(error.to_string()))?;
    parse_version(&version).ok_or_else(|| invalid(format!("unexpected version {version}")))
}

fn parse_version(version: &str) -> Option<[u32; 3]> {
    let mut numbers = version.split(['.', '-', '+']).map(|number| number.parse().ok());
    Some([numbers.next()??, numbers.next()??, numbers.next()??])
}

/// Whether etcd sends watch progress on request, which a consistent list from the watch cache needs.
///
/// Upstream: feature.endpointSupportsRequestWatchProgress
fn sends_progress(version: [u32; 3]) -> bool {
    ([3, 4, 31]..[3, 5, 0]).contains(&version) || version >= [3, 5, 13]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_patched_versions_of_etcd_send_progress() {
        for (version, expected) in
            [("3.4.23", false), ("3.4.31", true), ("3.5.12", false), ("3.5.13", true), ("3.6.0-rc.1", true)]
        {
            let parsed = parse_version(version).unwrap();
            assert_eq!(sends_progress(parsed), expected, "{version}");
        }
        assert_eq!(parse_version("3.6"), None);
    }
}
