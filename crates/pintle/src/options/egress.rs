//! `--egress-selector-config-file`.

use super::OptionErrors;
use crate::flags::FlagValues;
use pintle_config::{Egress, EgressSelector, Network};

const FLAG: &str = "egress-selector-config-file";

/// Reads the file; without one, all connections are direct.
pub(super) fn read(
    flags: &FlagValues,
    errors: &mut OptionErrors,
    warnings: &mut Vec<String>,
) -> EgressSelector {
    let Some(path) = flags.path(FLAG) else { return EgressSelector::default() };
    let with_path = |text: String| format!("--{FLAG}: {}: {text}", path.display());

    let text = match std::fs::read(&path) {
        Ok(text) => text,
        Err(error) => {
            errors.add(with_path(error.to_string()));
            return EgressSelector::default();
        }
    };
    let selector = errors.take(pintle_config::read_egress_selector(&text).map_err(with_path));

    // The proxy applies to all other connections of its kind, and only the operator chooses this address.
    let has_proxy = !matches!(selector.to(Network::ControlPlane), Egress::Direct);
    if has_proxy && flags.path("tracing-config-file").is_some() {
        let warning = "the proxy for controlplane has no effect on the export of spans";
        warnings.push(with_path(warning.to_owned()));
    }
    selector
}
