//! State of the feature gates of one server. The gates themselves are in the catalog.

/// A feature gate.
pub trait FeatureGate: Copy {
    /// Number of the gate, unique among all gates.
    fn index(self) -> u8;

    /// Whether the gate is enabled if nobody sets it.
    fn is_enabled_by_default(self) -> bool;
}

/// State of all feature gates. The default value has each gate at its default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FeatureGates {
    /// One bit for each gate, set if it is not at its default.
    switched: [u64; 4],
}

impl FeatureGates {
    /// Whether the gate is enabled.
    pub fn is_enabled(self, gate: impl FeatureGate) -> bool {
        let (word, bit) = position(gate);
        let is_switched = self.switched[word] & bit != 0;
        gate.is_enabled_by_default() != is_switched
    }

    /// These gates, with one of them set. Gates that depend on it do not change.
    #[must_use]
    pub fn with(mut self, gate: impl FeatureGate, is_enabled: bool) -> FeatureGates {
        let (word, bit) = position(gate);
        if is_enabled == gate.is_enabled_by_default() {
            self.switched[word] &= !bit;
        } else {
            self.switched[word] |= bit;
        }
        self
    }
}

/// Index of the word that has the bit of a gate, and the mask of that bit.
fn position(gate: impl FeatureGate) -> (usize, u64) {
    let index = gate.index();
    (usize::from(index / 64), 1 << (index % 64))
}
