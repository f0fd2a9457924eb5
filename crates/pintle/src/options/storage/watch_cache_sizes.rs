//! `--watch-cache-sizes`: custom resources whose objects are not cached.

use crate::flags::FlagValues;
use crate::options::OptionErrors;
use pintle_catalog::storage_keys::OverriddenResource;
use std::collections::BTreeSet;

const FLAG: &str = "watch-cache-sizes";
/// Resources that are never cached.
const EVENTS: [&str; 2] = ["events", "events.events.k8s.io"];

/// Key prefixes of the custom resources whose last entry has the size 0. Other sizes only cause a warning, because they
/// change no response.
///
/// Upstream: options.ParseWatchCacheSizes
pub(super) fn read(flags: &FlagValues, errors: &mut OptionErrors, warnings: &mut Vec<String>) -> Vec<String> {
    let mut uncached = BTreeSet::new();

    for entry in flags.list(FLAG) {
        let sized =
            entry.split_once('#').and_then(|(resource, size)| Some((resource, size.parse::<u64>().ok()?)));
        let Some((resource, size)) = sized else {
            errors.add(format!("--{FLAG}: the entry {entry:?} is invalid; expected PLURAL.GROUP#SIZE"));
            continue;
        };
        let is_zero = size == 0;

        match custom_prefix(resource) {
            Some(prefix) if is_zero => {
                uncached.insert(prefix);
            }
            None if is_zero && EVENTS.contains(&resource) => {}
            prefix => {
                uncached.retain(|earlier| Some(earlier) != prefix.as_ref());
                warnings.push(format!(
                    "--{FLAG}: the entry {entry:?} has no effect: only custom resources can be left out of the watch \
                     cache, with PLURAL.GROUP#0; --watch-history-bytes sets the size of its history"
                ));
            }
        }
    }
    uncached.into_iter().collect()
}

fn custom_prefix(resource: &str) -> Option<String> {
    let (plural, group) = resource.split_once('.').filter(|(plural, _)| *plural != "*")?;
    OverriddenResource::parse(&format!("{group}/{plural}"))?.custom_prefix()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_custom_resources_with_size_zero_are_not_cached() {
        let cases: [(&str, &[&str], usize); 5] = [
            ("tabs.example.com#0,tabs.example.com#0,events#0", &["example.com/tabs"], 0),
            ("tabs.example.com#0,tabs.example.com#5", &[], 1),
            ("pods#0,leases.coordination.k8s.io#0,deployments.apps#0,events#5", &[], 4),
            ("customresourcedefinitions.apiextensions.k8s.io#0", &[], 1),
            ("*.example.com#0,a/b.example.com#0,#0", &[], 3),
        ];
        for (entries, uncached, warned) in cases {
            let flags = FlagValues::from_words(&[&format!("--{FLAG}={entries}")]).unwrap();
            let mut warnings = Vec::new();

            assert_eq!(read(&flags, &mut OptionErrors::default(), &mut warnings), uncached, "{entries}");
            assert_eq!(warnings.len(), warned, "{entries}");
        }
    }

    #[test]
    fn entry_without_a_size_is_an_error() {
        let flags = FlagValues::from_words(&["--watch-cache-sizes=tabs.example.com,pods#-1"]).unwrap();
        let mut errors = OptionErrors::default();
        read(&flags, &mut errors, &mut Vec::new());
        assert_eq!(errors.0.len(), 2);
    }
}
