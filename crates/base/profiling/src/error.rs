//! Why there is no profile.

use std::io;

/// Failure to collect a profile.
#[derive(Debug, thiserror::Error)]
pub enum ProfileError {
    /// A process has one timer for profiles. The message is Go's.
    #[error("Could not enable CPU profiling: cpu profiling already in use")]
    CpuInUse,
    /// The sampler failed.
    #[error("CPU profiling failed: {0}")]
    Sampler(#[from] pprof::Error),
    /// The program has another allocator.
    #[error(
        "heap profiles need jemalloc, which this build does not have; build it with the default features"
    )]
    NoJemalloc,
    /// jemalloc rejected a request.
    #[error("jemalloc's {name} failed: {source}; _RJEM_MALLOC_CONF must not turn off `prof`")]
    Jemalloc {
        /// Name of the request.
        name: &'static str,
        /// Error code.
        source: io::Error,
    },
    /// A dump of jemalloc can't be parsed.
    #[error("unexpected line in the heap dump of jemalloc: {0:?}")]
    HeapDump(String),
    /// No directory is writable.
    #[error("a profile needs a temporary file: {0}; set TMPDIR to a writable directory")]
    TempFile(#[source] io::Error),
    /// A file or thread failed.
    #[error("collecting the profile failed: {0}")]
    Io(#[from] io::Error),
}
