//! Stored data on which the server would respond with 503, or would not start.

use super::report::{Area, Report};
use super::source::NamedSource;
use crate::options::StorageOptions;
use pintle_apiserver::{OriginalSettings, VersionError};
use pintle_catalog::storage_keys::place_keys::{self, Choice, Objects, Records};
use pintle_catalog::storage_keys::version_record;
use pintle_config::Config;
use pintle_meta::KubernetesVersion;
use pintle_storage::KeyRange;

/// Position of the main cluster among the sources.
const MAIN: usize = 0;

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
    let records: Vec<Records> =
        sources.iter().map(|named| read_records(named, &storage.prefix)).collect::<Result<_, _>>()?;

    for (resource, prefix) in place_keys::checked_resources() {
        let named = serving(storage, prefix);
        let choice = Choice { main: &records[MAIN], other: (named != MAIN).then(|| &records[named]) };
        if choice.is_settled(prefix) {
            continue;
        }

        let range = KeyRange::prefix(format!("{}{prefix}/", storage.prefix));
        let objects = if sources[named].source.count(&range)? > 0 {
            Objects::InNamed
        } else if sources[MAIN].source.count(&range)? > 0 {
            Objects::OnlyInMain
        } else {
            Objects::InNeither
        };
        if let Err(hidden) = choice.judge(resource, prefix, objects) {
            report.error(Area::Storage, hidden, "until then, Pintle would respond with 503");
        }
    }
    Ok(())
}

fn read_records(named: &NamedSource, storage_prefix: &str) -> Result<Records, String> {
    let mut records = Records::new(storage_prefix);
    for (key, value) in values_below(named, &place_keys::all(storage_prefix))? {
        records.insert(&key, &value);
    }
    Ok(records)
}

fn check_version(
    sources: &[NamedSource],
    config: &Config,
    storage: &StorageOptions,
    report: &mut Report,
) -> Result<(), String> {
    if let Some((_, record)) = values_below(&sources[MAIN], &version_record(&storage.prefix))?.first() {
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
        for (key, value) in values_below(&sources[serving(storage, prefix)], &keys)? {
            original.add(&key[storage.prefix.len()..], &value);
        }
    }
    if let Some(other) = original.other_than_default(config) {
        report.error(Area::Version, VersionError::OtherData(other), "until then, Pintle would not start");
    }
    Ok(())
}

/// Position of the source that the flags name for a built-in resource.
fn serving(storage: &StorageOptions, prefix: &str) -> usize {
    let position =
        storage.overrides.iter().position(|cluster| cluster.prefixes.iter().any(|other| other == prefix));
    position.map_or(MAIN, |position| position + 1)
}

/// A key, and its value.
type Stored = (Vec<u8>, Vec<u8>);

fn values_below(named: &NamedSource, prefix: &str) -> Result<Vec<Stored>, String> {
    let mut found = Vec::new();
    let visited = named.source.visit(prefix, &mut |key, value| found.push((key.to_vec(), value.to_vec())));
    visited.map_err(|error| format!("{}: {error}", named.name))?;
    Ok(found)
}
