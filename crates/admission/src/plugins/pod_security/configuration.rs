//! PodSecurityConfiguration: the default policy, and exemptions.

use super::PodSecurity;
use crate::configuration_file::PluginSettings;
use crate::settings_error::SettingsError;
use pintle_catalog::pod_security::{Level, Mode, Policy, Standard, Version};
use pintle_config::ConfigurationKind;
use pintle_meta::{FieldError, Value, names};

const KIND: ConfigurationKind = ConfigurationKind {
    group: "pod-security.admission.config.k8s.io",
    versions: &["v1", "v1beta1", "v1alpha1"],
    kind: "PodSecurityConfiguration",
};

impl PodSecurity {
    pub(crate) fn new(settings: &PluginSettings<'_>) -> Result<PodSecurity, SettingsError> {
        let configuration = match settings.text.as_deref() {
            // Only this plugin accepts an empty file. Upstream: load.LoadFromData
            Some([]) => Value::Null,
            _ => settings.decode(&[KIND], KIND.kind)?,
        };

        let mut defaults = Policy::default();
        for mode in Mode::ALL {
            let level = default(&configuration, mode.as_str(), Level::parse)?;
            let version = default(&configuration, &format!("{}-version", mode.as_str()), Version::parse)?;
            defaults.set(mode, Standard { level, version });
        }

        let not_empty = |name: &str| match name {
            "" => vec!["username must not be empty".to_owned()],
            _ => Vec::new(),
        };
        Ok(PodSecurity {
            defaults,
            exempt_users: exemptions(&configuration, "usernames", not_empty)?,
            exempt_namespaces: exemptions(&configuration, "namespaces", |name| {
                names::name_is_dns_label(name, false)
            })?,
            exempt_runtime_classes: exemptions(&configuration, "runtimeClasses", |name| {
                names::name_is_dns_subdomain(name, false)
            })?,
            ..PodSecurity::default()
        })
    }
}

fn default<T: Default>(
    configuration: &Value,
    field: &str,
    parse: fn(&str) -> Result<T, &'static str>,
) -> Result<T, SettingsError> {
    match configuration.text_at(&["defaults", field]) {
        "" => Ok(T::default()),
        text => parse(text)
            .map_err(|why| FieldError::invalid(format!("defaults.{field}"), &text.into(), why).into()),
    }
}

fn exemptions(
    configuration: &Value,
    field: &str,
    check: fn(&str) -> Vec<String>,
) -> Result<Vec<String>, SettingsError> {
    let mut names = Vec::new();
    for (at, name) in configuration.texts_at(&["exemptions", field]).enumerate() {
        if let Some(why) = check(name).first() {
            let error = FieldError::invalid(format!("exemptions.{field}[{at}]"), &name.into(), why);
            return Err(error.into());
        }
        names.push(name.to_owned());
    }
    Ok(names)
}
