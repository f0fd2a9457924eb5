//! Flags of admission plugins.

use super::OptionErrors;
use crate::flags::FlagValues;
use pintle_admission::PLUGINS;
use pintle_config::AdmissionConfig;

/// Reads the configuration of admission plugins. Adds errors for unknown plugins, and for plugins that are both enabled
/// and disabled.
pub(super) fn read(flags: &FlagValues, errors: &mut OptionErrors) -> AdmissionConfig {
    let enabled = [flags.list("enable-admission-plugins"), flags.list("admission-control")].concat();
    let mut disabled = flags.list("disable-admission-plugins");

    for (flag, names) in [("enable", &enabled), ("disable", &disabled)] {
        for name in names.iter().filter(|name| !PLUGINS.iter().any(|plugin| plugin.name == *name)) {
            errors.add(format!("--{flag}-admission-plugins plugin {name:?} is unknown"));
        }
    }
    for name in enabled.iter().filter(|name| disabled.contains(name)) {
        errors.add(format!("{name} is in --enable-admission-plugins and --disable-admission-plugins"));
    }

    // The old flag lists all plugins that run, even if it is empty.
    if flags.has("admission-control") {
        if flags.has("enable-admission-plugins") || flags.has("disable-admission-plugins") {
            errors.add("--admission-control can't be used with --enable-admission-plugins or --disable-admission-plugins");
        }
        disabled = PLUGINS.iter().map(|plugin| plugin.name.to_owned()).collect();
    }

    AdmissionConfig {
        enabled,
        disabled,
        file: flags.path("admission-control-config-file"),
        circuit_breaker: flags.bool("webhook-circuit-breaker"),
        not_ready_toleration_seconds: flags.int("default-not-ready-toleration-seconds"),
        unreachable_toleration_seconds: flags.int("default-unreachable-toleration-seconds"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(words: &[&str]) -> (AdmissionConfig, Vec<String>) {
        let mut errors = OptionErrors::default();
        let config = super::read(&FlagValues::from_words(words).unwrap(), &mut errors);
        (config, errors.0)
    }

    #[test]
    fn old_flag_replaces_the_default_plugins() {
        let (config, errors) = read(&["--admission-control=NodeRestriction"]);
        assert_eq!((config.enabled, errors.len()), (vec!["NodeRestriction".to_owned()], 0));
        assert!(config.disabled.iter().any(|name| name == "ServiceAccount"));
    }

    #[test]
    fn empty_old_flag_turns_all_plugins_off() {
        assert_eq!(read(&["--admission-control="]).0.disabled.len(), PLUGINS.len());
    }

    #[test]
    fn plugins_are_enabled_and_disabled_by_name() {
        let words =
            ["--disable-admission-plugins=ServiceAccount", "--default-not-ready-toleration-seconds=5"];
        let (config, errors) = read(&words);
        assert_eq!(errors, [""; 0]);
        assert_eq!(config.disabled, ["ServiceAccount"]);
        assert_eq!(config.not_ready_toleration_seconds, 5);
        assert_eq!(config.unreachable_toleration_seconds, 300);
        assert_eq!(
            read(&["--disable-admission-plugins=Nonsense"]).1,
            ["--disable-admission-plugins plugin \"Nonsense\" is unknown"]
        );
    }
}
