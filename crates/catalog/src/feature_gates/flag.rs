//! From the settings of `--feature-gates` to the gates that a server runs with.
//!
//! kube-apiserver does not start with an unknown gate, a changed locked gate or a disabled dependency. Here they are
//! warnings, so that a command line keeps working after Kubernetes has locked or removed one of its gates. Only a
//! setting without which the server would be less secure stops the start.

use super::{FeatureGates, Gate, Stage, Support};
use std::collections::{BTreeMap, BTreeSet};

/// Gates that stay enabled without their dependencies, because the server would be less secure without them.
const PROTECTIVE: [Gate; 1] = [Gate::DRAResourceClaimGranularStatusAuthorization];

/// Locked gates that administrators disabled to withhold a privilege, and what users can do with it.
const PRIVILEGES: [(Gate, &str); 3] = [
    (Gate::DRAAdminAccess, "ResourceClaims can set `adminAccess`"),
    (Gate::ProcMountType, "containers can set `procMount: Unmasked`"),
    (Gate::UserNamespacesSupport, "pods can set `hostUsers: false`, which relaxes pod security"),
];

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
    /// Settings that do not have the effect that they have in kube-apiserver.
    pub warnings: Vec<String>,
    /// Settings that can not be honored, and that it would be less secure to ignore. The server must not start.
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

    /// The gates that follow from the settings.
    ///
    /// Upstream: featuregate.featureGate.unsafeSetFromMap
    pub fn resolve(&self) -> ResolvedGates {
        let mut resolved = ResolvedGates::default();
        for name in &self.unknown {
            resolved.warnings.push(format!("{name} has no effect: Kubernetes 1.36 has no such gate"));
        }

        for &gate in Gate::ALL {
            if let Some(is_enabled) = self.setting(gate) {
                resolved.apply(gate, is_enabled);
            }
        }

        for &gate in Gate::ALL {
            if resolved.gates.is_enabled(gate)
                && let Some(dependency) = self.disabled_dependency(gate)
            {
                resolved.handle_disabled_dependency(gate, dependency);
            }
        }
        resolved
    }

    /// Setting of a gate: by its name, or else by `AllAlpha` or `AllBeta`.
    fn setting(&self, gate: Gate) -> Option<bool> {
        let stage_setting = match gate.definition().stage {
            Stage::Alpha => self.known.get(&Gate::AllAlpha),
            Stage::Beta => self.known.get(&Gate::AllBeta),
            Stage::Stable | Stage::Deprecated => None,
        };
        self.known.get(&gate).or(stage_setting).copied()
    }

    /// A disabled gate that this one depends on, directly or through others.
    fn disabled_dependency(&self, gate: Gate) -> Option<Gate> {
        gate.definition().dependencies.iter().find_map(|&dependency| {
            let is_requested = self.setting(dependency).unwrap_or(dependency.definition().default);
            if is_requested { self.disabled_dependency(dependency) } else { Some(dependency) }
        })
    }
}

impl ResolvedGates {
    fn apply(&mut self, gate: Gate, is_enabled: bool) {
        let name = gate.name();
        let definition = gate.definition();
        let is_default = is_enabled == definition.default;

        if !is_enabled && let Some((_, privilege)) = PRIVILEGES.iter().find(|(other, _)| *other == gate) {
            self.errors.push(format!(
                "{name}=false can not be honored: Kubernetes 1.36 has locked the gate, so {privilege}; forbid that \
                 with a ValidatingAdmissionPolicy, and remove the setting"
            ));
            return;
        }

        let ignored_because = match definition.support {
            Support::Switchable | Support::Elsewhere | Support::Without(_) => {
                self.gates = self.gates.with(gate, is_enabled);
                if is_enabled && let Support::Without(part) = definition.support {
                    self.warnings.push(format!("{name}=true has only a part of its effect: {part}"));
                }
                return;
            }
            Support::Locked if !is_default => "Kubernetes 1.36 has locked the gate to its default",
            Support::Missing if is_enabled => "the feature is not implemented",
            Support::AlwaysOn if !is_enabled && !is_default => "the feature can not be disabled",
            Support::Internal if !is_default => {
                "the gate selects a detail of kube-apiserver's implementation"
            }
            Support::Locked | Support::Missing | Support::AlwaysOn | Support::Internal => return,
        };
        self.warnings.push(format!("{name}={is_enabled} has no effect: {ignored_because}"));
    }

    fn handle_disabled_dependency(&mut self, gate: Gate, dependency: Gate) {
        let name = gate.name();
        let dependency = dependency.name();

        if PROTECTIVE.contains(&gate) {
            self.warnings.push(format!(
                "{name} stays enabled, although it depends on {dependency}, which is disabled"
            ));
            return;
        }

        self.gates = self.gates.with(gate, false);
        if gate.definition().support == Support::Elsewhere {
            return;
        }
        self.warnings.push(format!(
            "{name} is disabled, because it depends on {dependency}; set {dependency}=true or {name}=false"
        ));
    }
}
