//! `--egress-selector-config-file`.

use super::OptionErrors;
use crate::flags::FlagValues;
use pintle_config::{Egress, EgressSelector, Network};
use pintle_schema::yaml;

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
    if let Some(warning) = yaml::first_document(&text).ok().and_then(|first| first.warning) {
        warnings.push(with_path(warning));
    }

    // Only the operator chooses these addresses, so a direct connection opens no network to users.
    let has_proxy = |network| !matches!(selector.to(network), Egress::Direct);
    if has_proxy(Network::Etcd) {
        let warning = "the proxy for etcd has no effect: connections to storage are direct";
        warnings.push(with_path(warning.to_owned()));
    }
    if has_proxy(Network::ControlPlane) && flags.path("tracing-config-file").is_some() {
        let warning = "the proxy for controlplane has no effect on the export of spans";
        warnings.push(with_path(warning.to_owned()));
    }
    selector
}
