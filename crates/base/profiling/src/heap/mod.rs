//! Heap profiles: the live allocations that jemalloc has sampled.
//!
//! They are parsed from its heap dumps (`man jemalloc`, "Heap profile format"):
//!
//! ```text
//! heap_v2/2097152              mean distance between two samples, in bytes
//!   t*: 94: 214350 [0: 0]      total
//! @ 0x510a2c 0x533ea3          a stack, the innermost address first
//!   t*: 53: 67841 [0: 0]       its sampled objects and bytes
//!   t0: 53: 67841 [0: 0]       the same for one thread
//! MAPPED_LIBRARIES:
//! ```

mod jemalloc;

use crate::profile::{Profile, ProfileType, Sample, ValueType, Values};
use crate::{ProfileError, temp_file};
use std::io;
use std::time::Duration;
use tokio::sync::Semaphore;

static HEAP: ProfileType = ProfileType {
    values: &[
        ValueType { name: "inuse_objects", unit: "count" },
        ValueType { name: "inuse_space", unit: "bytes" },
    ],
    period: ValueType { name: "space", unit: "bytes" },
};

/// Beginnings of the names of Rust functions that only pass an allocation on.
const ALLOCATOR_PREFIXES: [&str; 4] =
    ["__rustc::", "tikv_jemallocator::", "alloc::alloc::", "alloc::raw_vec::"];

/// Lets one request at a time dump the heap or read the symbol table, which bounds their memory.
static WORKER: Semaphore = Semaphore::const_new(1);

/// Starts to sample allocations. Heap profiles lack those that were made before. Does nothing in a build without
/// jemalloc.
///
/// # Errors
/// If the environment has turned off jemalloc's profiler.
pub fn start_heap_sampling() -> Result<(), ProfileError> {
    match jemalloc::start_sampling() {
        Err(ProfileError::NoJemalloc) => Ok(()),
        started => started,
    }
}

/// The live allocations.
pub(crate) async fn profile() -> Result<Profile, ProfileError> {
    run_blocking(|| Ok(symbolize(&read_dump()?))).await
}

/// The change of the live allocations during `duration`.
pub(crate) async fn delta_profile(duration: Duration) -> Result<Profile, ProfileError> {
    let before = run_blocking(read_dump).await?;
    tokio::time::sleep(duration).await;

    let mut profile = run_blocking(|| Ok(symbolize(&difference(read_dump()?, before)))).await?;
    profile.duration = duration;
    Ok(profile)
}

async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ProfileError> + Send + 'static,
) -> Result<T, ProfileError> {
    let permit = WORKER.acquire().await.expect("the semaphore is never closed");
    let task = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        work()
    });
    task.await.map_err(io::Error::other)?
}

fn read_dump() -> Result<HeapDump, ProfileError> {
    let file = temp_file::create()?;
    jemalloc::dump(file.path())?;

    // The names of libraries at its end need not be UTF-8.
    HeapDump::parse(&String::from_utf8_lossy(&std::fs::read(file.path())?))
}

fn difference(mut after: HeapDump, before: HeapDump) -> HeapDump {
    for Sample { addresses, values } in before.samples {
        after.samples.push(Sample { addresses, values: values.map(|value| -value) });
    }
    after
}

fn symbolize(dump: &HeapDump) -> Profile {
    Profile::new(&HEAP, dump.period).with_samples(&dump.samples, is_allocator)
}

/// Whether a function at the inner end of a stack is part of the allocator. jemalloc's own have names of C.
fn is_allocator(name: &str) -> bool {
    let is_c = !name.contains("::") && !name.starts_with("0x");
    is_c || ALLOCATOR_PREFIXES.iter().any(|prefix| name.trim_start_matches('<').starts_with(prefix))
}

/// Live allocations by stack.
#[derive(Debug)]
struct HeapDump {
    /// Mean distance between two samples, in bytes.
    period: i64,
    /// Estimates of all objects and bytes, not only of the sampled ones.
    samples: Vec<Sample>,
}

impl HeapDump {
    fn parse(text: &str) -> Result<HeapDump, ProfileError> {
        let unexpected = |line: &str| ProfileError::HeapDump(line.to_owned());
        let mut lines = text.lines().take_while(|line| *line != "MAPPED_LIBRARIES:");

        let header = lines.next().unwrap_or_default();
        let period = header.strip_prefix("heap_v2/").and_then(|period| period.parse().ok());
        let period = period.ok_or_else(|| unexpected(header))?;

        let mut samples = Vec::new();
        while let Some(line) = lines.next() {
            let Some(stack) = line.strip_prefix('@') else { continue };
            let addresses = addresses(stack).ok_or_else(|| unexpected(line))?;
            let totals = lines.next().unwrap_or_default();
            let sampled = objects_and_bytes(totals).ok_or_else(|| unexpected(totals))?;
            samples.push(Sample { addresses, values: estimate(sampled, period) });
        }
        Ok(HeapDump { period, samples })
    }
}

fn addresses(stack: &str) -> Option<Vec<usize>> {
    let address = |word: &str| usize::from_str_radix(word.strip_prefix("0x")?, 16).ok();
    stack.split_whitespace().map(address).collect()
}

fn objects_and_bytes(line: &str) -> Option<Values> {
    let (live, _all_time) = line.trim_start().strip_prefix("t*: ")?.split_once(" [")?;
    let (objects, bytes) = live.split_once(": ")?;
    Some([objects.parse().ok()?, bytes.parse().ok()?])
}

/// Divides sampled values by the probability that an object of their mean size is sampled, as jeprof does.
fn estimate(sampled: Values, period: i64) -> Values {
    let [objects, bytes] = sampled;
    if objects == 0 || bytes == 0 {
        return sampled;
    }

    let mean_size = bytes as f64 / objects as f64;
    let probability = -(-mean_size / period as f64).exp_m1();
    sampled.map(|value| (value as f64 / probability).round() as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dump(samples: &[(usize, [i64; 2])]) -> HeapDump {
        let samples =
            samples.iter().map(|(address, values)| Sample { addresses: vec![*address], values: *values });
        HeapDump { period: 1, samples: samples.collect() }
    }

    #[test]
    fn difference_has_only_the_stacks_that_changed() {
        let before = dump(&[(1, [1, 100]), (2, [1, 200]), (3, [1, 300])]);
        let after = dump(&[(1, [1, 100]), (2, [3, 600])]);

        assert_eq!(
            symbolize(&difference(after, before)).to_string(),
            "inuse_objects: 1\ninuse_space: 100\n\n2: 400\n#\t0x2\n\n-1: -300\n#\t0x3\n"
        );
    }

    #[test]
    fn stacks_begin_at_the_caller_of_the_allocator() {
        for name in ["_rjem_je_prof_backtrace", "__rustc::__rust_alloc", "alloc::raw_vec::finish_grow"] {
            assert!(is_allocator(name), "{name}");
        }
        for name in ["pintle_watchcache::store::insert", "<alloc::string::String as Clone>::clone", "0x12"] {
            assert!(!is_allocator(name), "{name}");
        }
    }

    /// Written by jemalloc 5.3 in a Python process that held 100,000 objects of 1,280 bytes, and one of 80 MiB.
    const DUMP: &str = include_str!("../../testdata/jemalloc.heap");

    #[test]
    fn sampled_allocations_are_scaled_to_estimates() {
        let dump = HeapDump::parse(DUMP).unwrap();
        assert_eq!(dump.period, 2 << 20);
        assert_eq!(dump.samples.len(), 3);
        assert_eq!(dump.samples[1].addresses[4], 0x5e_b479);
        assert_eq!(dump.samples[1].values, [1, 80 << 20]);

        let [objects, bytes] = dump.samples[2].values;
        assert!((80_000..120_000).contains(&objects), "{objects}");
        assert_eq!(bytes / objects, 1280);
    }

    #[test]
    fn other_formats_are_errors() {
        for text in
            ["", "heap_v3/1", "heap_v2/1\n@ main", "heap_v2/1\n@ 0x1", "heap_v2/1\n@ 0x1\n  t*: 1: x [0: 0]"]
        {
            assert!(matches!(HeapDump::parse(text), Err(ProfileError::HeapDump(_))), "{text:?}");
        }
    }
}
