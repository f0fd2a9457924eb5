//! Objects in a storage cluster that does not serve their resource. They were written before
//! `--etcd-servers-overrides` changed, and no client sees them.

use super::report::{Area, Finding, Report, Severity};
use super::source::NamedSource;
use crate::options::StorageOptions;
use pintle_catalog::storage_keys::{place_keys, placement_keys};
use pintle_storage::{is_custom_prefix, override_covers};
use std::collections::BTreeSet;

const HELP: &str = "move them with `pintle ctl move-resources`, or correct --etcd-servers-overrides. Snapshots must be \
                    in the order of that flag, after the one of --etcd-servers";

/// `sources` are the main cluster, and then those of the overrides.
pub(super) fn check(
    sources: &[NamedSource],
    storage: &StorageOptions,
    report: &mut Report,
) -> Result<(), String> {
    let routes = routes(sources, storage, report)?;
    if storage.overrides.is_empty() {
        return Ok(());
    }

    let keys_of = |named: &NamedSource| keys_below(named, &storage.prefix);
    let of_every_cluster =
        [placement_keys::FENCES, place_keys::PLACES].map(|prefix| format!("{}{prefix}/", storage.prefix));
    let is_of_every_cluster =
        |key: &[u8]| of_every_cluster.iter().any(|prefix| key.starts_with(prefix.as_bytes()));
    for (index, named) in sources.iter().enumerate() {
        let mut left = keys_of(named)?;
        left.retain(|key| serving_cluster(key, &routes) != index && !is_of_every_cluster(key));

        // Two lists of servers may lead to one cluster, or to one that was restored from a snapshot of the other.
        let serving: BTreeSet<usize> = left.iter().map(|key| serving_cluster(key, &routes)).collect();
        for other in serving {
            let served = keys_of(&sources[other])?;
            left.retain(|key| serving_cluster(key, &routes) != other || !served.contains(key));
        }
        if left.is_empty() {
            continue;
        }

        // In one cluster, an object that was deleted between the two reads would seem to be left behind.
        let remaining = keys_of(named)?;
        let keys: Vec<String> =
            left.intersection(&remaining).map(|key| String::from_utf8_lossy(key).into_owned()).collect();
        if !keys.is_empty() {
            let message = format!(
                "{} has objects that were left behind ({}): their resources are served from another cluster",
                named.name,
                keys.len()
            );
            report.add(Finding { keys, ..Finding::new(Severity::Warning, Area::Storage, &message, HELP) });
        }
    }
    Ok(())
}

/// The key prefix of each resource that is not served from the main cluster, with the position of its source. Reports
/// the custom resources that would not be served at all.
fn routes(
    sources: &[NamedSource],
    storage: &StorageOptions,
    report: &mut Report,
) -> Result<Vec<(String, usize)>, String> {
    let mut overrides: Vec<(&str, usize)> = Vec::new();
    for (position, cluster) in storage.overrides.iter().enumerate() {
        overrides.extend(cluster.prefixes.iter().map(|prefix| (prefix.as_str(), position + 1)));
    }
    // An entry for a resource wins over one for its group.
    overrides.sort_by_key(|(prefix, _)| prefix.ends_with('*'));

    let route = |prefix: &str, position: usize| (format!("{}{prefix}/", storage.prefix), position);
    let built_in = overrides.iter().filter(|(prefix, _)| !is_custom_prefix(prefix));
    let mut routes: Vec<(String, usize)> =
        built_in.map(|&(prefix, position)| route(prefix, position)).collect();

    let records = placement_keys::record(&storage.prefix, "");
    for key in keys_below(&sources[0], &records)? {
        let prefix = String::from_utf8_lossy(&key[records.len()..]);
        let fences = placement_keys::fences(&storage.prefix, &prefix);

        if let Some(&(_, position)) = overrides.iter().find(|(other, _)| override_covers(other, &prefix))
            && !keys_below(&sources[position], &fences)?.is_empty()
        {
            routes.push(route(&prefix, position));
        } else {
            let message = format!(
                "{prefix} is in a storage cluster that its override does not name, and would get 503"
            );
            report.error(Area::Storage, message, HELP);
        }
    }
    Ok(routes)
}

fn keys_below(named: &NamedSource, prefix: &str) -> Result<BTreeSet<Vec<u8>>, String> {
    named.source.keys(prefix).map_err(|error| format!("{}: {error}", named.name))
}

/// Position of the source that serves a key.
fn serving_cluster(key: &[u8], routes: &[(String, usize)]) -> usize {
    let route = routes.iter().find(|(prefix, _)| key.starts_with(prefix.as_bytes()));
    route.map_or(0, |(_, position)| *position)
}
