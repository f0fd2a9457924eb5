//! Environment variables: `ETCD_DATA_DIR` sets `--data-dir`, and so on for each flag.

use super::etcd_flags::EtcdFlags;
use super::{LogLine, Setting, usage};
use pintle_command::failure::Failure;
use std::ffi::{OsStr, OsString};

const PREFIX: &str = "ETCD_";
/// Variables of etcd that are not flags.
const OTHERS: [&str; 2] = ["ETCD_UNSUPPORTED_ARCH", "ETCD_VERSION"];

/// The variable for `--allow-open-storage`. It is no setting of etcd, so a configuration file does not replace it: the owner of
/// a generated file may have no other way to set the flag.
const ALLOW_OPEN: &str = "PINTLE_ALLOW_OPEN_STORAGE";
const ALLOW_OPEN_FLAG: &str = "allow-open-storage";

/// The setting of [`ALLOW_OPEN`], unless `settings` has that flag.
pub(super) fn allow_open(
    flags: &EtcdFlags,
    settings: &[Setting],
    environment: &[(OsString, OsString)],
) -> Option<Setting> {
    let (_, value) = environment.iter().find(|(name, _)| name == ALLOW_OPEN)?;
    let is_set = settings.iter().any(|setting| flags.is_same(&setting.name, ALLOW_OPEN_FLAG));
    (!is_set).then(|| Setting {
        name: ALLOW_OPEN_FLAG.to_owned(),
        value: value.to_string_lossy().into_owned(),
        origin: ALLOW_OPEN.to_owned(),
    })
}

/// Whether the variable configures a member.
pub(crate) fn is_variable(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(PREFIX.as_bytes())
}

/// Adds the settings of the environment. Flags on the command line have precedence.
///
/// # Errors
/// [`Failure::Usage`] if the value of a known variable is not UTF-8.
pub(super) fn add(
    flags: &EtcdFlags,
    mut settings: Vec<Setting>,
    environment: impl IntoIterator<Item = (OsString, OsString)>,
    log_lines: &mut Vec<LogLine>,
) -> Result<Vec<Setting>, Failure> {
    let variables = environment.into_iter().filter(|(name, _)| is_variable(name));
    let mut variables: Vec<(String, OsString)> =
        variables.map(|(name, value)| (name.to_string_lossy().into_owned(), value)).collect();
    variables.sort();

    let mut used = Vec::new();
    let mut shadowed = Vec::new();
    let mut unknown = Vec::new();
    for (variable, value) in variables {
        let name = variable[PREFIX.len()..].to_ascii_lowercase().replace('_', "-");
        if flags.find(&name).is_none() || variable != variable.to_ascii_uppercase() {
            if !OTHERS.contains(&variable.as_str()) {
                unknown.push(variable);
            }
        } else if value.is_empty() {
            // Same as an unset variable, as in etcd.
        } else if settings.iter().any(|set| flags.is_same(&set.name, &name)) {
            shadowed.push(variable);
        } else {
            let value = value.into_string().map_err(|_| usage(format!("{variable} is not UTF-8")))?;
            used.retain(|other: &Setting| !flags.is_same(&other.name, &name));
            used.push(Setting { name, value, origin: variable });
        }
    }

    if !used.is_empty() {
        let names: Vec<&str> = used.iter().map(|setting| setting.origin.as_str()).collect();
        log_lines.push(LogLine::Info(format!("environment variables used: {}", names.join(", "))));
    }
    for (ignored, reason) in
        [(shadowed, "the command line sets the same flags"), (unknown, "no flag has their name")]
    {
        if !ignored.is_empty() {
            let warning = format!("environment variables ignored, because {reason}: {}", ignored.join(", "));
            log_lines.push(LogLine::Warning(warning));
        }
    }

    settings.extend(used);
    Ok(settings)
}
