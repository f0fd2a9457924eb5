//! State of the feature gates of one server, and the Kubernetes version from which their defaults follow. The gates
//! themselves are in the catalog.

use pintle_meta::{EffectiveVersion, KubernetesVersion};

/// Words of the bit set.
const WORDS: usize = 5;

/// A feature gate.
pub trait FeatureGate: Copy {
    /// Number of the gate: unique among all gates, and below [`FeatureGates::CAPACITY`].
    fn index(self) -> usize;

    /// Whether the gate is enabled if nobody sets it or the Kubernetes version.
    fn is_enabled_by_default(self) -> bool;
}

/// Kubernetes version of a server, and the state of all its feature gates. The default value has the default version,
/// and each gate at its default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FeatureGates {
    /// One bit for each gate, set if it is not as in the default value.
    switched: [u64; WORDS],
    effective_version: EffectiveVersion,
}

impl FeatureGates {
    /// Highest number of gates.
    pub const CAPACITY: usize = WORDS * 64;

    /// Gates of a server of this version. `states` has each gate, and whether it is enabled.
    pub fn new<G: FeatureGate>(
        effective_version: EffectiveVersion,
        states: impl IntoIterator<Item = (G, bool)>,
    ) -> FeatureGates {
        let initial = FeatureGates { switched: [0; WORDS], effective_version };
        states.into_iter().fold(initial, |gates, (gate, is_enabled)| gates.with(gate, is_enabled))
    }

    /// Kubernetes version that the server is.
    pub fn version(self) -> KubernetesVersion {
        self.effective_version.emulation
    }

    /// Oldest Kubernetes version that must be able to use what the server stores.
    pub fn min_compatibility_version(self) -> KubernetesVersion {
        self.effective_version.min_compatibility
    }

    /// Both versions.
    pub fn effective_version(self) -> EffectiveVersion {
        self.effective_version
    }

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

impl From<FeatureGates> for KubernetesVersion {
    fn from(gates: FeatureGates) -> KubernetesVersion {
        gates.version()
    }
}

/// Index of the word that has the bit of a gate, and the mask of that bit.
fn position(gate: impl FeatureGate) -> (usize, u64) {
    let index = gate.index();
    (index / 64, 1 << (index % 64))
}
