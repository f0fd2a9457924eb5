//! Wake-ups of threads, which only Linux reports. Benchmarks print them, and tests limit them.

use std::collections::HashMap;
use std::ffi::OsString;
use std::{fs, io};

/// Counts how often the threads of some processes wake up. A thread that has ended is not counted.
#[derive(Debug)]
pub struct WakeUps {
    pids: Vec<u32>,
    before: HashMap<OsString, u64>,
}

impl WakeUps {
    /// Starts counting.
    ///
    /// # Errors
    /// If a process has ended.
    pub fn start(pids: &[u32]) -> io::Result<WakeUps> {
        Ok(WakeUps { pids: pids.to_vec(), before: sleeps(pids)? })
    }

    /// The wake-ups since the start.
    ///
    /// # Errors
    /// If a process has ended.
    pub fn count(&self) -> io::Result<u64> {
        let before = |thread: &OsString| self.before.get(thread).copied().unwrap_or(0);
        Ok(sleeps(&self.pids)?.iter().map(|(thread, count)| count.saturating_sub(before(thread))).sum())
    }
}

/// How often each thread of these processes has gone to sleep, by its directory in /proc.
fn sleeps(pids: &[u32]) -> io::Result<HashMap<OsString, u64>> {
    let mut sleeps = HashMap::new();
    for pid in pids {
        for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
            let thread = thread?;
            // The thread may have ended in the meantime.
            let status = fs::read_to_string(thread.path().join("status")).unwrap_or_default();
            let count = status
                .lines()
                .find_map(|line| line.strip_prefix("voluntary_ctxt_switches:")?.trim().parse().ok());
            sleeps.extend(count.map(|count| (thread.file_name(), count)));
        }
    }
    Ok(sleeps)
}
