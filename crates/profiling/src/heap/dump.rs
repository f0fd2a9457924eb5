//! Parser of jemalloc's heap dumps (`man jemalloc`, "Heap profile format").
//!
//! ```text
//! heap_v2/2097152              mean distance between two samples, in bytes
//!   t*: 94: 214350 [0: 0]      total
//! @ 0x510a2c 0x533ea3          a stack, the innermost address first
//!   t*: 53: 67841 [0: 0]       its sampled objects and bytes
//!   t0: 53: 67841 [0: 0]       the same for one thread
//! MAPPED_LIBRARIES:
//! ```

use crate::ProfileError;
use crate::profile::{Sample, Values};

/// Live allocations by stack.
#[derive(Debug)]
pub(super) struct HeapDump {
    /// Mean distance between two samples, in bytes.
    pub(super) period: i64,
    /// Estimates of all objects and bytes, not only of the sampled ones.
    pub(super) samples: Vec<Sample>,
}

impl HeapDump {
    pub(super) fn parse(text: &str) -> Result<HeapDump, ProfileError> {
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
