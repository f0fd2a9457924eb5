//! Description of the machine.

use aws_lc_rs::digest::{SHA256, digest};
use std::fmt;
use std::fs;
use std::time::Duration;
use tokio::time::Instant;

/// Properties of the machine that influence results.
#[derive(Debug, serde::Serialize)]
pub(crate) struct Machine {
    pub(crate) processor: String,
    pub(crate) processors: usize,
    pub(crate) kernel: String,
    /// Throughput of SHA-256 with blocks of 16 KB, in MB/s: an indicator for the speed and the current load of one
    /// core.
    #[serde(rename = "sha256MegabytesPerSecond")]
    pub(crate) sha256: u64,
}

impl Machine {
    pub(crate) fn look() -> Machine {
        let info = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
        let processor = info.lines().find_map(|line| line.strip_prefix("model name")?.split_once(':'));
        let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        Machine {
            processor: processor.map_or("unknown", |(_, name)| name.trim()).to_owned(),
            processors: std::thread::available_parallelism().map_or(0, usize::from),
            kernel: kernel.trim().to_owned(),
            sha256: sha256(),
        }
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Machine { processor, processors, kernel, sha256 } = self;
        write!(f, "{processor}, {processors} cores, kernel {kernel}, SHA-256 {sha256} MB/s")
    }
}

fn sha256() -> u64 {
    let block = [7; 16 << 10];
    let begun = Instant::now();
    let mut bytes = 0u64;
    while begun.elapsed() < Duration::from_millis(300) {
        std::hint::black_box(digest(&SHA256, &block));
        bytes += block.len() as u64;
    }
    (bytes as f64 / begun.elapsed().as_secs_f64() / 1e6) as u64
}
