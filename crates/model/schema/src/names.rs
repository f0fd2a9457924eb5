//! Hash table of field names, which decoding uses for each field of a document.

use pintle_meta::value::same_text;

/// No field.
const NONE: u16 = u16::MAX;

/// Field indexes by name: open addressing, at most half full.
#[derive(Debug)]
pub(crate) struct Names(Box<[u16]>);

impl Names {
    /// Table of `count` fields; of duplicate names the first one counts.
    pub(crate) fn of<'a>(count: usize, name_of: impl Fn(usize) -> &'a str) -> Names {
        let size = (count.min(usize::from(NONE)) * 2).next_power_of_two();
        let mut names = Names(vec![NONE; size].into_boxed_slice());

        for index in (0..NONE).take(count) {
            if let Err(free_slot) = names.probe(name_of(usize::from(index)), &name_of) {
                names.0[free_slot] = index;
            }
        }
        names
    }

    /// Index of the field with this name. `name_of` must be that of [`Names::of`].
    #[inline]
    pub(crate) fn find<'a>(&self, name: &str, name_of: impl Fn(usize) -> &'a str) -> Option<usize> {
        self.probe(name, name_of).ok()
    }

    /// Index of the field, or its free slot in the table.
    #[inline]
    fn probe<'a>(&self, name: &str, name_of: impl Fn(usize) -> &'a str) -> Result<usize, usize> {
        let mut slot = hash(name) & (self.0.len() - 1);
        // The table is at most half full, so the search ends at a free slot.
        loop {
            match usize::from(self.0[slot]) {
                index if index == usize::from(NONE) => return Err(slot),
                index if same_text(name_of(index), name) => return Ok(index),
                _ => slot = (slot + 1) & (self.0.len() - 1),
            }
        }
    }
}

/// Good enough for the names of schemas. Keys of a request that collide cost a comparison with each field at most.
#[inline]
fn hash(name: &str) -> usize {
    let mix = |hash: u64, word: u64| (hash.rotate_left(32) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let bytes = name.as_bytes();

    let end = match (bytes.last_chunk::<8>(), bytes.first_chunk::<4>().zip(bytes.last_chunk::<4>())) {
        (Some(last), _) => u64::from_le_bytes(*last),
        (None, Some((first, last))) => {
            u64::from(u32::from_le_bytes(*first)) ^ u64::from(u32::from_le_bytes(*last)) << 24
        }
        (None, None) => bytes.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)),
    };

    let words = bytes.as_chunks::<8>().0.iter().map(|word| u64::from_le_bytes(*word));
    let hash = words.fold(mix(bytes.len() as u64, end), mix);
    // Only the high bits of a product depend on all bits of its factors.
    hash.swap_bytes() as usize
}
