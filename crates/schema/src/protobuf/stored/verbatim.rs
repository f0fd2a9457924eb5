//! Remembers which texts of a message are the same in JSON, so that they are examined only once.

/// Number of regions into which a message is divided.
const REGIONS: u32 = u32::BITS;

/// Regions of a message, one bit each, in which a text may begin that is not the same in JSON: a string with
/// escapes, or a quantity or field set that is not canonical.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EscapedRegions(pub(crate) u32);

impl EscapedRegions {
    /// For a message that has not been printed yet.
    pub(crate) const ALL: EscapedRegions = EscapedRegions(u32::MAX);
}

/// What is known of the texts of one message before it is printed, and what is found meanwhile.
pub(super) struct Verbatim {
    /// A position shifted by this is its region.
    shift: u32,
    suspected: u32,
    found: u32,
}

impl Verbatim {
    pub(super) fn new(message_len: usize, suspected: EscapedRegions) -> Verbatim {
        let position_bits = usize::BITS - message_len.leading_zeros();
        Verbatim { shift: position_bits.saturating_sub(REGIONS.ilog2()), suspected: suspected.0, found: 0 }
    }

    /// Whether the text at this position can be copied without being examined.
    #[inline(always)]
    pub(super) fn is_known(&self, position: usize) -> bool {
        let region = position >> self.shift;
        (self.suspected >> region) & 1 == 0
    }

    /// Notes that the text at this position is not the same in JSON.
    pub(super) fn mark_escaped(&mut self, position: usize) {
        self.found |= 1 << (position >> self.shift);
    }

    pub(super) fn found(&self) -> EscapedRegions {
        EscapedRegions(self.found)
    }
}
