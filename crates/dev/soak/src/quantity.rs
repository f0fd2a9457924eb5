//! What is measured, and how much it may grow.

/// Something that must not grow while the live data is constant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantity {
    /// Resident memory, in bytes.
    Memory,
    /// Bytes that the allocator has handed out. Unlike resident memory, they do not include fragmentation.
    Allocated,
    /// Size of the stored data, in bytes.
    Disk,
    /// Bytes written to disks per round.
    Written,
    /// Open file descriptors.
    Descriptors,
    /// Asynchronous tasks or goroutines.
    Tasks,
    /// Series of metrics.
    Series,
    /// Keys in storage.
    Keys,
    /// Mean latency of requests, in seconds.
    Latency,
}

impl Quantity {
    /// Its name in reports and flags.
    pub fn name(self) -> &'static str {
        match self {
            Quantity::Memory => "memory",
            Quantity::Allocated => "allocated",
            Quantity::Disk => "disk",
            Quantity::Written => "written",
            Quantity::Descriptors => "descriptors",
            Quantity::Tasks => "tasks",
            Quantity::Series => "series",
            Quantity::Keys => "keys",
            Quantity::Latency => "latency",
        }
    }

    /// Name and size of the unit in which it is shown; `None` for a count.
    pub fn unit(self) -> Option<(&'static str, f64)> {
        match self {
            Quantity::Memory | Quantity::Allocated | Quantity::Disk => Some(("MB", 1e6)),
            Quantity::Written => Some(("KB per round", 1e3)),
            Quantity::Latency => Some(("ms", 1e-3)),
            Quantity::Descriptors | Quantity::Tasks | Quantity::Series | Quantity::Keys => None,
        }
    }

    /// The growth from `level` that is no trend.
    pub(crate) fn tolerance(self, level: f64) -> f64 {
        let (minimum, share) = match self {
            Quantity::Memory => (4e6, 0.05),
            // They include the simulated disks, whose buffers vary by several MB.
            Quantity::Allocated => (8e6, 0.0),
            Quantity::Disk => (2e6, 0.05),
            Quantity::Written => (0.0, 0.25),
            Quantity::Descriptors | Quantity::Keys => (8.0, 0.0),
            Quantity::Tasks => (16.0, 0.02),
            // The first request of a kind adds a few series, whenever it comes.
            Quantity::Series => (30.0, 0.0),
            Quantity::Latency => (1e-3, 0.5),
        };
        f64::max(minimum, share * level)
    }

    /// Whether bursts are part of what is judged, as the writes of a compaction are.
    pub(crate) fn is_rate(self) -> bool {
        self == Quantity::Written
    }
}

/// The value of [`Quantity::Series`]; `None` if there is no series. A histogram counts once, whatever the number of its buckets.
pub fn count_series(metrics: &pintle_telemetry::Scrape) -> Option<f64> {
    let is_part = |name: &str| name.ends_with("_bucket") || name.ends_with("_sum");
    let count = metrics.samples.iter().filter(|sample| !is_part(&sample.name)).count();
    if count == 0 { None } else { Some(count as f64) }
}
