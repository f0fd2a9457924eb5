//! Resources of processes, according to the kernel, and of their files.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

/// Memory of a process, in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Memory {
    /// Current resident set size.
    pub resident: u64,
    /// Peak resident set size.
    pub peak: u64,
    /// The part of the resident set that is not backed by files.
    pub anonymous: u64,
}

/// CPU time of all threads, in user mode and in the kernel.
///
/// # Errors
/// If the process has ended.
pub fn cpu(pid: u32) -> io::Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;

    // The name of the program may contain spaces, so fields are counted from its closing parenthesis. The first one
    // after it is field 3; utime is 14, and stime is 15.
    let after_name = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
    let field = |number: usize| after_name.split_whitespace().nth(number - 3)?.parse::<u64>().ok();
    let Some((user, system)) = field(14).zip(field(15)) else {
        return Err(io::Error::other(format!("can't parse /proc/{pid}/stat")));
    };

    Ok(Duration::from_micros((user + system) * 1_000_000 / rustix::param::clock_ticks_per_second()))
}

/// Memory of a process.
///
/// # Errors
/// If the process has ended.
pub fn memory(pid: u32) -> io::Result<Memory> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let bytes = |name: &str| number_after(name, &status).unwrap_or_default() * 1024;
    Ok(Memory { resident: bytes("VmRSS:"), peak: bytes("VmHWM:"), anonymous: bytes("RssAnon:") })
}

/// The IDs of all processes; none on a system without `/proc`.
pub fn pids() -> impl Iterator<Item = u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// The program and the arguments of a process. They are empty once it has ended, until its parent waits for it.
///
/// # Errors
/// If there is no such process.
pub fn command_line(pid: u32) -> io::Result<Vec<String>> {
    let words = fs::read(format!("/proc/{pid}/cmdline"))?;
    Ok(String::from_utf8_lossy(&words).split_terminator('\0').map(str::to_owned).collect())
}

/// The ID of the parent of a process; `None` if the process has ended.
pub fn parent(pid: u32) -> Option<u32> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    number_after("PPid:", &status)?.try_into().ok()
}

/// The value of a flag in a command line, as `--flag=value` or as `--flag value`.
pub fn flag<'a>(command: &'a [String], name: &str) -> Option<&'a str> {
    command.iter().enumerate().rev().find_map(|(index, word)| match word.strip_prefix(name)? {
        "" => command.get(index + 1).map(String::as_str),
        rest => rest.strip_prefix('='),
    })
}

/// Whether a signal such as SIGSTOP has stopped a process.
///
/// # Errors
/// If the process has ended.
pub fn is_paused(pid: u32) -> io::Result<bool> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    Ok(stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('T')))
}

/// The number of cores on which a process may run.
///
/// # Errors
/// If the process has ended.
pub fn allowed_cores(pid: u32) -> io::Result<u32> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let mask = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed:"));
    let mask = mask.ok_or_else(|| io::Error::other(format!("can't parse /proc/{pid}/status")))?;
    Ok(mask.chars().filter_map(|digit| digit.to_digit(16)).map(u32::count_ones).sum())
}

/// How all cores of the machine have spent their time, in clock ticks.
#[derive(Clone, Copy, Debug)]
pub struct MachineTimes {
    /// The number of cores.
    pub cores: usize,
    /// Neither idle nor waiting for a disk.
    pub busy: u64,
    /// All time.
    pub total: u64,
}

/// `None` on a system without `/proc`.
pub fn machine_times() -> Option<MachineTimes> {
    let stat = fs::read_to_string("/proc/stat").ok()?;
    let mut lines = stat.lines().filter(|line| line.starts_with("cpu"));

    // The first line has the sums. The times of guests come after these eight, and are part of them.
    let fields = lines.next()?.split_whitespace().skip(1).take(8);
    let ticks: Vec<u64> = fields.map(|field| field.parse().ok()).collect::<Option<_>>()?;
    let [_user, _nice, _system, idle, iowait, ..] = ticks[..] else { return None };
    let total: u64 = ticks.iter().sum();
    Some(MachineTimes { cores: lines.count(), busy: total - idle - iowait, total })
}

/// Memory of the machine that new processes can use, in bytes.
///
/// # Errors
/// If the kernel does not report it.
pub fn available_memory() -> io::Result<u64> {
    let kibibytes = number_after("MemAvailable:", &fs::read_to_string("/proc/meminfo")?);
    Ok(kibibytes.ok_or_else(|| io::Error::other("can't parse /proc/meminfo"))? * 1024)
}

/// Bytes that a process has caused to be written to disks.
///
/// # Errors
/// If the process has ended.
pub fn written(pid: u32) -> io::Result<u64> {
    let counters = fs::read_to_string(format!("/proc/{pid}/io"))?;
    let bytes = number_after("write_bytes:", &counters);
    bytes.ok_or_else(|| io::Error::other(format!("can't parse /proc/{pid}/io")))
}

/// Disk usage of a directory, in bytes. Files may be created and removed in the meantime.
pub fn disk(directory: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(directory) else { return 0 };

    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => disk(&entry.path()),
        Ok(metadata) => metadata.blocks() * 512,
        Err(_) => 0,
    };
    entries.flatten().map(size).sum()
}

/// The number in the line that begins with `name`.
fn number_after(name: &str, text: &str) -> Option<u64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_whitespace().next()?.parse().ok()
}
