//! `--etcd-servers-overrides`: further storage clusters, each for whole resources.

use crate::flags::FlagValues;
use crate::options::{OptionErrors, OverrideCluster, StorageBackend};
use pintle_catalog::storage_keys::{OverriddenResource, assign_prefixes};
use pintle_command::etcd::EtcdServers;
use pintle_storage::override_covers;

const FLAG: &str = "etcd-servers-overrides";

/// One entry of the flag: `group/resource#URL;URL`.
struct Entry {
    resource: OverriddenResource,
    servers: Vec<String>,
}

/// One cluster for each distinct list of servers, in the order of the entries. kube-apiserver numbers its
/// health checks in this way, so a cluster stays even if it gets no resource.
pub(super) fn read(
    flags: &FlagValues,
    main: &StorageBackend,
    errors: &mut OptionErrors,
    warnings: &mut Vec<String>,
) -> Vec<OverrideCluster> {
    let entries: Option<Vec<Entry>> = flags.list(FLAG).iter().map(|text| parse(text)).collect();
    let Some(entries) = entries else {
        errors.add(format!(
            "--{FLAG} invalid, must be of format: group/resource#servers, where servers are URLs, semicolon separated"
        ));
        return Vec::new();
    };
    if entries.is_empty() {
        return Vec::new();
    }

    // All clusters have the same TLS files.
    let main = match main {
        StorageBackend::Etcd(servers) => servers.clone(),
        StorageBackend::Memory | StorageBackend::Directory(_) => super::etcd(flags, Vec::new(), errors),
    };

    let mut clusters: Vec<OverrideCluster> = Vec::new();
    let mut placements = Vec::new();
    for Entry { resource, servers } in entries {
        if resource.prefixes().is_empty() {
            warnings.push(format!(
                "--{FLAG}: the entry for {resource} has no effect, as in kube-apiserver: it names neither a built-in \
                 nor a custom resource; CRDs and APIServices can't be overridden, and all Events are /events"
            ));
        }

        let is_main = are_same(&main.servers, &servers);
        let known = clusters.iter().position(|cluster| are_same(&cluster.servers.servers, &servers));
        let index = known.unwrap_or(clusters.len());
        if known.is_none() {
            clusters.push(OverrideCluster {
                servers: EtcdServers { servers, ..main.clone() },
                prefixes: Vec::new(),
            });
        }
        placements.push((resource, if is_main { None } else { Some(index) }));
    }

    let assigned = assign_prefixes(&placements).map_err(|error| format!("--{FLAG}: {error}"));
    let assigned = errors.take(assigned);

    let in_main = placements.iter().filter(|(_, cluster)| cluster.is_none());
    for prefix in in_main.filter_map(|(resource, _)| resource.custom_prefix()) {
        if let Some(other) = assigned.keys().find(|other| override_covers(other, &prefix)) {
            warnings.push(format!(
                "--{FLAG}: the entry that keeps {prefix} in the main cluster has no effect, because of that for \
                 {other}; name only the custom resources that should move"
            ));
        }
    }

    for (prefix, index) in assigned {
        clusters[index].prefixes.push(prefix);
    }
    clusters
}

/// Upstream: options.ParseEtcdServersOverrides
fn parse(text: &str) -> Option<Entry> {
    let (resource, servers) = text.split_once('#').filter(|(_, servers)| !servers.contains('#'))?;
    let servers: Vec<String> = servers.split(';').map(str::to_owned).collect();
    if servers.iter().any(String::is_empty) {
        return None;
    }
    Some(Entry { resource: OverriddenResource::parse(resource)?, servers })
}

/// Whether two lists have the same servers, in any order.
fn are_same(first: &[String], other: &[String]) -> bool {
    let sorted = |servers: &[String]| {
        let mut servers = servers.to_vec();
        servers.sort();
        servers
    };
    sorted(first) == sorted(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug)]
    struct Outcome {
        clusters: Vec<OverrideCluster>,
        errors: Vec<String>,
        warnings: Vec<String>,
    }

    fn read(storage: &str, entries: &str) -> Outcome {
        let flags =
            FlagValues::from_words(&[storage, "--etcd-cafile=ca", &format!("--{FLAG}={entries}")]).unwrap();
        let mut errors = OptionErrors::default();
        let mut warnings = Vec::new();
        let clusters = super::super::read(&flags, &mut errors, &mut warnings).overrides;
        Outcome { clusters, errors: errors.0, warnings }
    }

    fn cluster(servers: &[&str], prefixes: &[&str]) -> OverrideCluster {
        let servers = servers.iter().map(|server| (*server).to_owned()).collect();
        let servers = EtcdServers { servers, ca: Some("ca".into()), certificate: None };
        OverrideCluster { servers, prefixes: prefixes.iter().map(|prefix| (*prefix).to_owned()).collect() }
    }

    #[test]
    fn entries_with_the_same_servers_share_a_cluster() {
        let entries = "/events#a;b,coordination.k8s.io/leases#b;a,/pods#b;c,/secrets#n;m";
        let outcome = read("--etcd-servers=m,n", entries);

        let expected = [
            cluster(&["a", "b"], &["events", "leases"]),
            cluster(&["b", "c"], &["pods"]),
            cluster(&["n", "m"], &[]),
        ];
        assert_eq!(outcome.clusters, expected);
        assert!(outcome.errors.is_empty() && outcome.warnings.is_empty(), "{outcome:?}");
    }

    #[test]
    fn embedded_storage_can_have_overrides() {
        assert_eq!(read("--embedded-storage=memory", "/events#a").clusters, [cluster(&["a"], &["events"])]);
        assert_eq!(read("--embedded-storage=memory", "").clusters, []);
    }

    #[test]
    fn malformed_entries_are_errors() {
        for entries in [
            "/events",
            "/events/http://a",
            "events#a",
            "/a/b#c",
            "/events#",
            "/events#a;",
            "/events#a#b",
            "/events#a,",
        ] {
            let errors = read("--etcd-servers=m", entries).errors;
            assert!(errors.len() == 1 && errors[0].contains("must be of format"), "{entries}: {errors:?}");
        }

        let errors = read("--etcd-servers=m", "rbac.authorization.k8s.io/roles#a").errors;
        assert!(errors[0].contains("must be in one storage cluster"), "{errors:?}");
    }

    #[test]
    fn entry_without_effect_causes_a_warning() {
        let outcome = read("--etcd-servers=m", "apps/widgets#a");

        assert_eq!(outcome.clusters, [cluster(&["a"], &[])]);
        assert!(outcome.warnings[0].contains("apps/widgets has no effect"), "{outcome:?}");

        let outcome = read("--etcd-servers=m", "example.com/*#a,example.com/widgets#m");

        assert_eq!(outcome.clusters, [cluster(&["a"], &["example.com/*"]), cluster(&["m"], &[])]);
        assert!(outcome.warnings[0].contains("keeps example.com/widgets in the main cluster"), "{outcome:?}");
    }
}
