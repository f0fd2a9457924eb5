//! Cached result of the check of one stored value, packed into one atomic word.

use crate::protobuf::stored::EscapedRegions;
use std::sync::atomic::{AtomicU64, Ordering};

/// Whether a stored value is served as it is. Empty at first; readers fill it in. Readers that race compute the same
/// result, and one that overwrites a later result only causes it to be computed again.
#[derive(Debug, Default)]
pub struct Verdict(AtomicU64);

/// Verdict on a protobuf message, in the version in which it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MessageVerdict {
    pub(super) has_all_defaults: bool,
    pub(super) has_unknown_fields: bool,
    pub(super) escaped: EscapedRegions,
}

/// Bits of a [`MessageVerdict`], above those of its regions.
const CHECKED: u64 = 1 << 32;
const HAS_ALL_DEFAULTS: u64 = 1 << 33;
const HAS_UNKNOWN_FIELDS: u64 = 1 << 34;

/// Bits of a position in JSON. The generation of the resource is above them.
const POSITION_BITS: u32 = 24;

impl Verdict {
    /// `None` if the message has not been checked.
    pub(super) fn message(&self) -> Option<MessageVerdict> {
        let word = self.0.load(Ordering::Relaxed);
        if word & CHECKED == 0 {
            return None;
        }

        Some(MessageVerdict {
            has_all_defaults: word & HAS_ALL_DEFAULTS != 0,
            has_unknown_fields: word & HAS_UNKNOWN_FIELDS != 0,
            escaped: EscapedRegions(word as u32),
        })
    }

    pub(super) fn set_message(&self, verdict: MessageVerdict) {
        let mut word = CHECKED | u64::from(verdict.escaped.0);
        if verdict.has_all_defaults {
            word |= HAS_ALL_DEFAULTS;
        }
        if verdict.has_unknown_fields {
            word |= HAS_UNKNOWN_FIELDS;
        }
        self.0.store(word, Ordering::Relaxed);
    }

    /// Position in stored JSON at which it lacks the resourceVersion, and nothing else, for this generation of its
    /// resource.
    pub(super) fn revision_position(&self, generation: u64) -> Option<usize> {
        let word = self.0.load(Ordering::Relaxed);
        let position = (word % (1 << POSITION_BITS)) as usize;
        if word >> POSITION_BITS == generation && position > 0 { Some(position) } else { None }
    }

    /// Has no effect if the numbers are too large for the word.
    pub(super) fn set_revision_position(&self, generation: u64, position: usize) {
        if generation.leading_zeros() >= POSITION_BITS && position >> POSITION_BITS == 0 {
            self.0.store(generation << POSITION_BITS | position as u64, Ordering::Relaxed);
        }
    }
}
