//! Resources of processes, according to the kernel, and of their files.

use crate::failure::Failure;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

/// Memory of a process, in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Memory {
    /// Current resident set size.
    pub(crate) resident: u64,
    /// Peak resident set size.
    pub(crate) peak: u64,
    /// The part of the resident set that is not backed by files.
    pub(crate) anonymous: u64,
}

/// CPU time of all threads, in user mode and in the kernel.
///
/// # Errors
/// If the process has ended.
pub(crate) fn cpu(process: u32) -> Result<Duration, Failure> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
    // The fields follow the name of the program in parentheses: state is field 3, utime 14, stime 15.
    let fields: Vec<&str> =
        stat.rsplit_once(')').map(|(_, rest)| rest.split_whitespace().collect()).unwrap_or_default();
    let ticks = |field: usize| fields.get(field - 3).and_then(|ticks| ticks.parse::<u64>().ok());
    let ticks = ticks(14).zip(ticks(15)).map(|(user, system)| user + system);
    let ticks = ticks.ok_or_else(|| Failure::Server(format!("can't parse /proc/{process}/stat")))?;
    Ok(Duration::from_micros(ticks * 1_000_000 / rustix::param::clock_ticks_per_second()))
}

/// Memory of a process.
///
/// # Errors
/// If the process has ended.
pub(crate) fn memory(process: u32) -> Result<Memory, Failure> {
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    let bytes = |name: &str| {
        let line = status.lines().find_map(|line| line.strip_prefix(name))?;
        line.split_whitespace().next()?.parse::<u64>().ok().map(|kilobytes| kilobytes << 10)
    };
    Ok(Memory {
        resident: bytes("VmRSS:").unwrap_or_default(),
        peak: bytes("VmHWM:").unwrap_or_default(),
        anonymous: bytes("RssAnon:").unwrap_or_default(),
    })
}

/// Bytes that a process has caused to be written to disks.
///
/// # Errors
/// If the process has ended.
pub(crate) fn written(process: u32) -> Result<u64, Failure> {
    let io = fs::read_to_string(format!("/proc/{process}/io"))?;
    let bytes = io.lines().find_map(|line| line.strip_prefix("write_bytes:")?.trim().parse().ok());
    bytes.ok_or_else(|| Failure::Server(format!("can't parse /proc/{process}/io")))
}

/// Disk usage of a directory, in bytes. Files may be created and removed in the meantime.
pub(crate) fn disk(directory: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(directory) else { return 0 };
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => disk(&entry.path()),
        Ok(metadata) => metadata.blocks() * 512,
        Err(_) => 0,
    };
    entries.flatten().map(size).sum()
}
