//! Stage, default and lock of each gate in each Kubernetes version. `data/gates.facts` and `data/removed/gates.facts`
//! have a line for each gate, with a word for each release that changed it, the oldest first:
//!
//! ```text
//! NAME VERSION:STAGE:on|off[:locked][:min-compatibility=VERSION]... [VERSION:Removed]
//! ```

use super::Gate;
use pintle_meta::{EffectiveVersion, KubernetesVersion};
use std::collections::HashMap;
use std::sync::LazyLock;

const FACTS: [&str; 3] = [
    include_str!("../../data/gates.facts"),
    include_str!("../../data/removed/gates.facts"),
    // These two set all gates of a stage, and are in no list of upstream.
    "AllAlpha 1.0:Alpha:off\nAllBeta 1.0:Beta:off",
];

/// Maturity of a feature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Alpha,
    Beta,
    Stable,
    Deprecated,
}

/// State of a gate from one release on.
///
/// Upstream: featuregate.FeatureSpec
#[derive(Clone, Copy, Debug)]
pub(super) struct FeatureSpec {
    pub(super) stage: Stage,
    /// Default of kube-apiserver.
    pub(super) default: bool,
    /// Whether the gate can't be set to another value.
    pub(super) is_locked: bool,
    /// Lowest versions of a server for which this holds.
    since: EffectiveVersion,
}

/// All states of one gate.
#[derive(Debug, Default)]
pub(super) struct History {
    specs: Vec<FeatureSpec>,
    /// First release without the gate.
    removed: Option<KubernetesVersion>,
}

impl History {
    pub(super) fn of(gate: Gate) -> &'static History {
        static HISTORIES: LazyLock<Vec<History>> = LazyLock::new(|| {
            let lines = FACTS.iter().flat_map(|facts| facts.lines()).filter(|line| !line.starts_with('#'));
            let words: HashMap<&str, &str> = lines.filter_map(|line| line.split_once(' ')).collect();

            let read = |gate: &Gate| History::read(words.get(gate.name()).expect("each gate has a history"));
            Gate::ALL.iter().map(read).collect()
        });
        &HISTORIES[gate as usize]
    }

    /// State in a version; `None` if that version has no such gate.
    pub(super) fn at(&self, version: EffectiveVersion) -> Option<FeatureSpec> {
        let is_removed = self.removed.is_some_and(|removed| removed <= version.emulation);
        if is_removed { None } else { self.last_until(version) }
    }

    /// Like [`History::at`], but a removed gate keeps its last state, as the feature does.
    ///
    /// Upstream: featuregate.featureSpecAtEmulationAndMinCompatVersion
    pub(super) fn last_until(&self, version: EffectiveVersion) -> Option<FeatureSpec> {
        let holds = |spec: &&FeatureSpec| {
            spec.since.emulation <= version.emulation
                && spec.since.min_compatibility <= version.min_compatibility
        };
        self.specs.iter().rfind(holds).copied()
    }

    fn read(words: &str) -> History {
        let mut history = History::default();
        // A state that names no minimum has that of the state before it.
        let mut min_compatibility = KubernetesVersion::new(0);

        for word in words.split(' ') {
            let parts: Vec<&str> = word.split(':').collect();
            match parts[..] {
                [since, "Removed"] => history.removed = Some(version(since)),
                [since, stage, default, ref options @ ..] => {
                    let minimum = options.iter().find_map(|option| option.strip_prefix("min-compatibility="));
                    min_compatibility = minimum.map_or(min_compatibility, version);
                    history.specs.push(FeatureSpec {
                        stage: Stage::read(stage),
                        default: default == "on",
                        is_locked: options.contains(&"locked"),
                        since: EffectiveVersion { emulation: version(since), min_compatibility },
                    });
                }
                _ => panic!("unknown state of a gate: {word}"),
            }
        }
        history
    }
}

impl Stage {
    fn read(word: &str) -> Stage {
        match word {
            "Alpha" => Stage::Alpha,
            "Beta" => Stage::Beta,
            "GA" => Stage::Stable,
            "Deprecated" => Stage::Deprecated,
            other => panic!("unknown stage {other:?}"),
        }
    }
}

/// `-` is no version: the state has always held.
fn version(word: &str) -> KubernetesVersion {
    match word {
        "-" => KubernetesVersion::new(0),
        _ => KubernetesVersion::parse(word).expect("a state of a gate begins with a version"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn effective(emulation: u8, min_compatibility: u8) -> EffectiveVersion {
        EffectiveVersion {
            emulation: KubernetesVersion::new(emulation),
            min_compatibility: KubernetesVersion::new(min_compatibility),
        }
    }

    #[test]
    fn gate_exists_from_its_first_state_until_it_is_removed() {
        let history = History::read("1.34:Alpha:off 1.35:GA:on:locked 1.37:Removed");
        let state = |minor| history.at(effective(minor, 33)).map(|spec| (spec.default, spec.is_locked));

        assert_eq!([33, 34, 36, 37].map(state), [None, Some((false, false)), Some((true, true)), None]);
        assert!(history.last_until(effective(37, 36)).unwrap().default);
    }

    #[test]
    fn state_waits_for_its_minimum_compatibility_version() {
        let history = History::read("1.35:Beta:off 1.35:Beta:on:min-compatibility=1.35 1.36:GA:on");
        let default = |version| history.at(version).unwrap().default;

        assert!(!default(effective(35, 34)) && !default(effective(36, 34)));
        assert!(default(effective(35, 35)) && default(effective(36, 35)));
    }
}
