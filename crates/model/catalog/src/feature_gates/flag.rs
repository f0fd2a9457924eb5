//! From the settings of `--feature-gates` to the gates that a server runs with.
//!
//! As in kube-apiserver, an unknown gate and a changed locked gate are errors. So is a gate that is set by name to a state
//! that this server does not implement, or that its dependencies rule out.

use super::history::{History, Stage};
use super::{FeatureGates, Gate, Support, default_gates};
use pintle_meta::EffectiveVersion;
use std::collections::{BTreeMap, BTreeSet};

/// The server would be less secure without this gate, so only its name can disable it.
const PROTECTIVE: Gate = Gate::DRAResourceClaimGranularStatusAuthorization;

/// Gates that add resources which this server lacks in some version. A component with such a gate waits for their lists.
const WITH_RESOURCES: [Gate; 3] = [Gate::CompositePodGroup, Gate::EvictionRequestAPI, Gate::GenericWorkload];

/// Settings of `--feature-gates`. The last setting of a gate counts.
#[derive(Clone, Debug, Default)]
pub struct GateFlag {
    known: BTreeMap<Gate, bool>,
    unknown: BTreeSet<String>,
}

/// Result of [`GateFlag::resolve`].
#[derive(Clone, Debug, Default)]
pub struct ResolvedGates {
    /// The gates that the server runs with.
    pub gates: FeatureGates,
    /// Settings without effect that were not asked for by name, or that no client can notice.
    pub warnings: Vec<String>,
    /// Settings that can not be honored. The server must not start.
    pub errors: Vec<String>,
}

impl GateFlag {
    /// Adds the setting `name=is_enabled`.
    pub fn set(&mut self, name: &str, is_enabled: bool) {
        if let Some(gate) = Gate::named(name) {
            self.known.insert(gate, is_enabled);
        } else {
            self.unknown.insert(name.to_owned());
        }
    }

    /// The gates that follow from the settings in a server of this version.
    ///
    /// Upstream: featuregate.featureGate.unsafeSetFromMap
    pub fn resolve(&self, version: EffectiveVersion) -> ResolvedGates {
        let mut resolved = ResolvedGates { gates: default_gates(version), ..ResolvedGates::default() };
        for name in &self.unknown {
            resolved.refuse_unknown(name);
        }

        for &gate in Gate::ALL {
            if let Some(is_enabled) = self.setting(gate, version) {
                resolved.apply(gate, is_enabled, self.known.contains_key(&gate));
            }
        }

        for &gate in Gate::ALL {
            if resolved.gates.is_enabled(gate)
                && let Some(dependency) = self.disabled_dependency(gate, version)
            {
                resolved.follow_dependency(gate, dependency, self.known.contains_key(&gate));
            }
        }
        resolved
    }

    /// The gates with which kube-apiserver would serve resources that this server lacks.
    pub fn missing_resources(&self, version: EffectiveVersion) -> Vec<Gate> {
        let gates = self.resolve(version).gates;
        let is_requested =
            |gate: Gate| History::of(gate).at(version).is_some() && self.setting(gate, version) == Some(true);
        WITH_RESOURCES.into_iter().filter(|gate| is_requested(*gate) && !gates.is_enabled(*gate)).collect()
    }

    /// Setting of a gate: by its name, or else by `AllAlpha` or `AllBeta`.
    fn setting(&self, gate: Gate, version: EffectiveVersion) -> Option<bool> {
        let stage_setting = match History::of(gate).at(version).map(|spec| spec.stage) {
            Some(Stage::Alpha) => self.known.get(&Gate::AllAlpha),
            Some(Stage::Beta) => self.known.get(&Gate::AllBeta),
            Some(Stage::Stable | Stage::Deprecated) | None => None,
        };
        self.known.get(&gate).or(stage_setting).copied()
    }

    /// A disabled gate that this one depends on, directly or through others.
    fn disabled_dependency(&self, gate: Gate, version: EffectiveVersion) -> Option<Gate> {
        gate.definition().dependencies.iter().find_map(|&dependency| {
            let can_be_set = History::of(dependency).at(version).is_some_and(|spec| !spec.is_locked);
            let setting = if can_be_set { self.setting(dependency, version) } else { None };

            let is_requested = setting.unwrap_or_else(|| dependency.upstream_default_in(version));
            if is_requested { self.disabled_dependency(dependency, version) } else { Some(dependency) }
        })
    }
}

impl ResolvedGates {
    fn apply(&mut self, gate: Gate, is_enabled: bool, is_named: bool) {
        let name = gate.name();
        let history = History::of(gate);
        let version = self.gates.version();
        let is_locked = history.last_until(self.gates.effective_version()).is_some_and(|spec| spec.is_locked);

        let Some(spec) = history.at(self.gates.effective_version()) else {
            self.refuse_unknown(name);
            return;
        };
        let is_default = is_enabled == spec.default;
        let support = if is_locked { Support::Locked } else { gate.definition().support };

        let ignored_because = match support {
            Support::MissingSince(first) if version >= first && is_enabled => {
                format!("the feature is not implemented as Kubernetes {version} has it")
            }
            Support::Switchable | Support::MissingSince(_) | Support::Elsewhere => {
                self.gates = self.gates.with(gate, is_enabled);
                return;
            }
            Support::Locked if !is_default => {
                format!("Kubernetes {version} has locked the gate to its default")
            }
            Support::Missing if is_enabled => "the feature is not implemented".to_owned(),
            Support::AlwaysOn if !is_enabled && !is_default => "the feature can not be disabled".to_owned(),
            Support::Internal if !is_default => {
                "the gate selects a detail of kube-apiserver's implementation".to_owned()
            }
            Support::Locked | Support::Missing | Support::AlwaysOn | Support::Internal => return,
        };
        if is_named && !is_default && support != Support::Internal {
            self.errors.push(format!(
                "{name}={is_enabled} can not be honored: {ignored_because}; remove the setting"
            ));
        } else {
            self.warnings.push(format!("{name}={is_enabled} has no effect: {ignored_because}"));
        }
    }

    /// kube-apiserver 1.34 starts with a disabled dependency, so a gate that nobody has asked for is disabled with it.
    fn follow_dependency(&mut self, gate: Gate, dependency: Gate, is_named: bool) {
        let name = gate.name();
        let dependency = dependency.name();
        if is_named || gate == PROTECTIVE {
            self.errors.push(format!(
                "{name} depends on {dependency}, which is disabled; set {dependency}=true or {name}=false"
            ));
            return;
        }

        self.gates = self.gates.with(gate, false);
        if gate.definition().support != Support::Elsewhere {
            self.warnings.push(format!("{name} is disabled, because it depends on {dependency}"));
        }
    }

    fn refuse_unknown(&mut self, name: &str) {
        let version = self.gates.version();
        self.errors.push(format!(
            "unrecognized feature gate: {name}; Kubernetes {version} has no such gate, so remove it"
        ));
    }
}
