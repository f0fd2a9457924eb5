//! Objects in a storage cluster that does not serve their resource. They were written before
//! `--etcd-servers-overrides` changed, and no client sees them.

use super::report::{Area, Finding, Report, Severity};
use super::source::NamedSource;
use crate::options::StorageOptions;
use std::collections::BTreeSet;

const HELP: &str = "move them with `pintle ctl move-resources`, or correct --etcd-servers-overrides. Snapshots must be \
                    in the order of that flag, after the one of --etcd-servers";

/// `sources` are the main cluster, and then those of the overrides.
pub(super) fn check(
    sources: &[NamedSource],
    storage: &StorageOptions,
    report: &mut Report,
) -> Result<(), String> {
    if storage.overrides.is_empty() {
        return Ok(());
    }

    let keys_of = |named: &NamedSource| {
        named.source.keys(&storage.prefix).map_err(|error| format!("{}: {error}", named.name))
    };
    for (index, named) in sources.iter().enumerate() {
        let mut left = keys_of(named)?;
        left.retain(|key| serving_cluster(key, storage) != index);

        // Two lists of servers may lead to one cluster, or to one that was restored from a snapshot of the other.
        let serving: BTreeSet<usize> = left.iter().map(|key| serving_cluster(key, storage)).collect();
        for other in serving {
            let served = keys_of(&sources[other])?;
            left.retain(|key| serving_cluster(key, storage) != other || !served.contains(key));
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

/// Position of the source that serves a key.
fn serving_cluster(key: &[u8], storage: &StorageOptions) -> usize {
    let path = key.strip_prefix(storage.prefix.as_bytes()).unwrap_or(key);
    let has_key =
        |prefix: &&str| path.strip_prefix(prefix.as_bytes()).is_some_and(|rest| rest.starts_with(b"/"));

    let position = storage.overrides.iter().position(|cluster| cluster.prefixes.iter().any(has_key));
    position.map_or(0, |position| position + 1)
}
