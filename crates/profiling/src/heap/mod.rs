//! Heap profiles: the live allocations that jemalloc has sampled.

mod dump;
mod jemalloc;

use crate::profile::{Profile, ProfileType, Sample, ValueType};
use crate::{ProfileError, temp_file};
use dump::HeapDump;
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
}
