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
    let named = |text: String| format!("--{FLAG}: {}: {text}", path.display());

    let text = match std::fs::read(&path) {
        Ok(text) => text,
        Err(error) => return errors.take(Err(named(error.to_string()))),
    };
    let selector = errors.take(EgressSelector::read(&text).map_err(named));
    if let Some(warning) = yaml::first_document(&text).ok().and_then(|first| first.warning) {
        warnings.push(named(warning));
    }

    // Only the operator chooses these addresses, so a direct connection opens no network to users.
    let has_proxy = |network| !matches!(selector.to(network), Egress::Direct);
    if has_proxy(Network::Etcd) {
        warnings
            .push(named("the proxy for etcd has no effect: connections to storage are direct".to_owned()));
    }
    if has_proxy(Network::ControlPlane) && flags.path("tracing-config-file").is_some() {
        warnings.push(named("the proxy for controlplane has no effect on the export of spans".to_owned()));
    }
    selector
}
