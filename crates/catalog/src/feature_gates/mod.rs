//! Feature gates: the table of all gates, the meaning of `--feature-gates`, and the default roles that follow.
//!
//! The state of the gates is a value of one server, [`FeatureGates`]. Strategies and validation find it in their
//! context, everything else in the server's settings.

mod flag;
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

use pintle_schema::FeatureGate;

/// Maturity of a feature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Alpha,
    Beta,
    Stable,
    Deprecated,
}

/// What setting a gate does in this server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Support {
    /// Both states are implemented.
    Switchable,
    /// Kubernetes has locked the gate to its default.
    Locked,
    /// The API server does not read the gate: it is for kubelets, the scheduler, controllers, kube-proxy or client-go.
    Elsewhere,
    /// The gate can be switched, but this part of its feature is not implemented.
    Without(&'static str),
    /// The feature is not implemented, whatever its default is.
    Missing,
    /// The feature can not be disabled.
    AlwaysOn,
    /// The gate selects a detail of kube-apiserver's implementation that this server does not share.
    Internal,
}

/// Row of the table of gates.
#[derive(Debug)]
struct Definition {
    name: &'static str,
    stage: Stage,
    /// Default of kube-apiserver.
    default: bool,
    support: Support,
    /// Gates that must be enabled if this one is.
    dependencies: &'static [Gate],
}

impl Gate {
    /// Name in `--feature-gates`.
    pub fn name(self) -> &'static str {
        self.definition().name
    }

    /// Label `stage` of the metric `kubernetes_feature_enabled`.
    pub fn stage_label(self) -> &'static str {
        match self.definition().stage {
            Stage::Alpha => "ALPHA",
            Stage::Beta => "BETA",
            Stage::Stable => "",
            Stage::Deprecated => "DEPRECATED",
        }
    }

    /// Whether a server with these gates has the whole feature.
    pub fn is_in_effect(self, gates: FeatureGates) -> bool {
        gates.is_enabled(self) && !matches!(self.definition().support, Support::Without(_))
    }

    fn named(name: &str) -> Option<Gate> {
        Gate::ALL.iter().copied().find(|gate| gate.name() == name)
    }

    fn definition(self) -> &'static Definition {
        &table::DEFINITIONS[self as usize]
    }
}

impl FeatureGate for Gate {
    fn index(self) -> u8 {
        self as u8
    }

    fn is_enabled_by_default(self) -> bool {
        let definition = self.definition();
        match definition.support {
            Support::AlwaysOn => true,
            Support::Missing | Support::Internal => false,
            Support::Switchable | Support::Locked | Support::Elsewhere | Support::Without(_) => {
                definition.default
            }
        }
    }
}
