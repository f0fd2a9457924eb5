//! `--feature-gates`.

use super::OptionErrors;
use crate::flags::FlagValues;
use pintle_config::{FeatureGates, GateFlag};
use pintle_meta::EffectiveVersion;

/// Component of kube-apiserver's gates and versions. One without a prefix belongs to it.
pub(super) const COMPONENT: &str = "kube";

/// The gates that the server runs with.
pub(super) fn read(
    flags: &FlagValues,
    version: EffectiveVersion,
    errors: &mut OptionErrors,
    warnings: &mut Vec<String>,
) -> FeatureGates {
    let resolved = settings(flags, errors).resolve(version);
    for error in resolved.errors {
        errors.add(format!("--feature-gates: {error}"));
    }
    for warning in resolved.warnings {
        warnings.push(format!("--feature-gates: {warning}"));
    }
    resolved.gates
}

/// The gates that the command line sets.
pub(crate) fn settings(flags: &FlagValues, errors: &mut OptionErrors) -> GateFlag {
    let mut flag = GateFlag::default();
    for (component, name, is_enabled) in flags.gates("feature-gates") {
        if component.is_empty() || component == COMPONENT {
            flag.set(&name, is_enabled);
        } else {
            errors.add(format!("--feature-gates: {component}:{name}: the only component is `{COMPONENT}`"));
        }
    }
    flag
}
