//! Feature gates: the table of all gates, their history, the meaning of `--feature-gates`, and the default roles that
//! follow.
//!
//! The state of the gates is a value of one server, [`FeatureGates`], which also has its Kubernetes version. Strategies
//! and validation find it in their context, everything else in the server's settings.

mod flag;
mod history;
mod rbac;
#[cfg(test)]
mod reference;
mod table;
#[cfg(test)]
mod tests;

pub use flag::{GateFlag, ResolvedGates};
pub use pintle_schema::FeatureGates;
pub use rbac::bootstrap;
pub use table::Gate;

use history::{History, Stage};
use pintle_meta::{EffectiveVersion, KubernetesVersion};
use pintle_schema::FeatureGate;
use std::sync::LazyLock;

const _: () = assert!(Gate::ALL.len() <= FeatureGates::CAPACITY, "`FeatureGates` needs another word");

/// What setting a gate does in this server, in the Kubernetes versions that have not locked it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Support {
    /// Both states are implemented.
    Switchable,
    /// Each served version that has the gate has locked it, so only its default is implemented.
    Locked,
    /// The API server does not read the gate: it is for kubelets, the scheduler, controllers, kube-proxy or client-go.
    Elsewhere,
    /// The feature is not implemented, whatever its default is.
    Missing,
    /// `Switchable` in earlier versions. This one has reshaped the feature, and from it on the gate is `Missing`.
    MissingSince(KubernetesVersion),
    /// The feature can not be disabled.
    AlwaysOn,
    /// The gate selects a detail of kube-apiserver's implementation that this server does not share.
    Internal,
}

/// Row of the table of gates.
#[derive(Debug)]
struct Definition {
    name: &'static str,
    support: Support,
    /// Gates that must be enabled if this one is.
    dependencies: &'static [Gate],
}

/// Gates of a server of this version without `--feature-gates`.
pub fn default_gates(version: EffectiveVersion) -> FeatureGates {
    FeatureGates::new(version, Gate::ALL.iter().map(|&gate| (gate, gate.default_in(version))))
}

/// [`default_gates`] of Kubernetes 1.`minor`.
#[cfg(test)]
pub(crate) fn gates_of(minor: u8) -> FeatureGates {
    default_gates(EffectiveVersion::of(pintle_meta::KubernetesVersion::new(minor)))
}

impl Gate {
    /// Name in `--feature-gates`.
    pub fn name(self) -> &'static str {
        self.definition().name
    }

    /// Label `stage` of the metric `kubernetes_feature_enabled`; `None` if the version has no such gate.
    pub fn stage_label(self, version: EffectiveVersion) -> Option<&'static str> {
        Some(match History::of(self).at(version)?.stage {
            Stage::Alpha => "ALPHA",
            Stage::Beta => "BETA",
            Stage::Stable => "",
            Stage::Deprecated => "DEPRECATED",
        })
    }

    /// Whether the gate is enabled in this server if nobody sets it.
    fn default_in(self, version: EffectiveVersion) -> bool {
        match self.definition().support {
            Support::AlwaysOn => true,
            Support::Missing | Support::Internal => false,
            Support::MissingSince(first) => version.emulation < first && self.upstream_default_in(version),
            Support::Switchable | Support::Locked | Support::Elsewhere => self.upstream_default_in(version),
        }
    }

    fn upstream_default_in(self, version: EffectiveVersion) -> bool {
        History::of(self).last_until(version).is_some_and(|spec| spec.default)
    }

    fn named(name: &str) -> Option<Gate> {
        Gate::ALL.iter().copied().find(|gate| gate.name() == name)
    }

    fn definition(self) -> &'static Definition {
        &table::DEFINITIONS[self as usize]
    }
}

impl FeatureGate for Gate {
    #[inline]
    fn index(self) -> usize {
        self as usize
    }

    #[inline]
    fn is_enabled_by_default(self) -> bool {
        // Each request reads gates, so their histories are searched only once.
        static DEFAULTS: LazyLock<[bool; Gate::ALL.len()]> =
            LazyLock::new(|| std::array::from_fn(|at| Gate::ALL[at].default_in(EffectiveVersion::default())));
        DEFAULTS[self as usize]
    }
}
