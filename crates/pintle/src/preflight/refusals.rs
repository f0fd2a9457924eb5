//! Stored data on which the server would respond with 503, or would not start.

use super::report::{Area, Report};
use super::source::NamedSource;
use crate::options::StorageOptions;
use pintle_apiserver::{OriginalSettings, VersionError};
use pintle_catalog::storage_keys::place_keys::{self, HiddenObjects, RecordedPlace};
use pintle_catalog::storage_keys::version_record;
use pintle_config::Config;
use pintle_meta::KubernetesVersion;
use pintle_storage::KeyRange;

/// `sources` are the main cluster, and then those of the overrides.
pub(super) fn check(
    sources: &[NamedSource],
    config: &Config,
    storage: &StorageOptions,
    report: &mut Report,
) -> Result<(), String> {
    check_places(sources, storage, report)?;
    check_version(sources, config, storage, report)
}

fn check_places(
    sources: &[NamedSource],
    storage: &StorageOptions,
    report: &mut Report,
) -> Result<(), String> {
    let main = &sources[0];
    let records = values_below(main, &place_keys::record(&storage.prefix, ""))?;

    for (resource, prefix) in place_keys::checked_resources() {
        let named = serving(sources, storage, prefix);
        let key = place_keys::record(&storage.prefix, prefix);
        let record = value_at(&records, &key);
        if record.is_none() && std::ptr::eq(named, main) {
            continue;
        }

        let objects = KeyRange::prefix(format!("{}{prefix}/", storage.prefix));
        let has_objects = named.source.count(&objects)? > 0;
        let is_moving = named.source.count(&KeyRange::key(place_keys::moving(&storage.prefix, prefix)))? > 0;
        let marks = values_below(named, &place_keys::mark(&storage.prefix))?;
        let own_records = values_below(named, &key)?;

        let hidden = match RecordedPlace::of(
            value_at(&own_records, &key),
            record,
            marks.first().map(|(_, mark)| &mark[..]),
        ) {
            RecordedPlace::Same => continue,
            _ if has_objects && is_moving => HiddenObjects::Moving(resource),
            _ if has_objects => continue,
            RecordedPlace::Other => HiddenObjects::Elsewhere { resource, record: key },
            RecordedPlace::None if main.source.count(&objects)? > 0 => HiddenObjects::InMain(resource),
            RecordedPlace::None => continue,
        };
        report.error(Area::Storage, hidden, "until then, Pintle would respond with 503");
    }
    Ok(())
}

fn check_version(
    sources: &[NamedSource],
    config: &Config,
    storage: &StorageOptions,
    report: &mut Report,
) -> Result<(), String> {
    if let Some((_, record)) = values_below(&sources[0], &version_record(&storage.prefix))?.first() {
        report.recorded_version =
            KubernetesVersion::parse_served(String::from_utf8_lossy(record).trim()).ok();
        if report.recorded_version.is_none() && !config.membership.has_version_setting {
            let message = "storage records a Kubernetes version that this release can't serve";
            report.error(Area::Version, message, "use a later release, or set --emulated-version");
        }
        return Ok(());
    }
    if config.membership.has_version_setting {
        return Ok(());
    }

    let mut original = OriginalSettings::default();
    for (prefix, beginning) in OriginalSettings::VERSION_KEYS {
        let keys = format!("{}{prefix}/{beginning}", storage.prefix);
        for (key, value) in values_below(serving(sources, storage, prefix), &keys)? {
            original.add(&key[storage.prefix.len()..], &value);
        }
    }
    if let Some(other) = original.other_than_default(config) {
        report.error(Area::Version, VersionError::OtherData(other), "until then, Pintle would not start");
    }
    Ok(())
}

/// The source that the flags name for a built-in resource.
fn serving<'a>(sources: &'a [NamedSource], storage: &StorageOptions, prefix: &str) -> &'a NamedSource {
    let position =
        storage.overrides.iter().position(|cluster| cluster.prefixes.iter().any(|other| other == prefix));
    &sources[position.map_or(0, |position| position + 1)]
}

/// A key, and its value.
type Stored = (Vec<u8>, Vec<u8>);

fn value_at<'a>(stored: &'a [Stored], key: &str) -> Option<&'a [u8]> {
    stored.iter().find(|(other, _)| other == key.as_bytes()).map(|(_, value)| &value[..])
}

fn values_below(named: &NamedSource, prefix: &str) -> Result<Vec<Stored>, String> {
    let mut found = Vec::new();
    let visited = named.source.visit(prefix, &mut |key, value| found.push((key.to_vec(), value.to_vec())));
    visited.map_err(|error| format!("{}: {error}", named.name))?;
    Ok(found)
}
