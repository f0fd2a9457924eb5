//! Table of all flags: those of kube-apiserver from `data/flags.facts`, its hidden ones, and our own.

use super::flag_type::FlagType;

const FACTS: &str = include_str!("../../data/flags.facts");

/// Deprecated flags that kube-apiserver accepts and hides in its help: name, type, default.
const HIDDEN: [(&str, &str, &str); 4] = [
    ("apiserver-count", "int", "1"),
    ("default-watch-cache-size", "int", "100"),
    ("kubelet-port", "int", "10250"),
    ("kubelet-read-only-port", "int", "10255"),
];

/// Flags that kube-apiserver does not have: group, name, type, default.
const OWN: [(&str, &str, &str, &str); 25] = [
    ("Generic", "controllers", "bool", "false"),
    ("Generic", "root-ca-file", "string", ""),
    ("Generic", "balance-connections", "bool", "false"),
    ("Generic", "batch-node-heartbeats", "bool", "true"),
    ("Generic", "connection-max-age", "ownDuration", "0s"),
    ("Generic", "memory-limit-bytes", "int", "0"),
    ("Generic", "plain-git-version", "bool", "false"),
    // k3s adds it to kube-apiserver, and always sets it.
    ("Secure serving", "advertise-port", "int", ""),
    ("Authentication", "client-crl-file", "string", ""),
    ("Authorization", "aggregated-cluster-roles", "bool", "false"),
    ("Admission", "default-service-accounts", "bool", "false"),
    ("Admission", "webhook-circuit-breaker", "bool", "true"),
    // Alternative to `--etcd-servers`.
    ("Etcd", "embedded-storage", "string", ""),
    ("Etcd", "embedded-storage-listen-client-urls", "strings", ""),
    ("Etcd", "embedded-storage-max-cluster-version", "int", "0"),
    ("Etcd", "embedded-storage-cert-file", "string", ""),
    ("Etcd", "embedded-storage-key-file", "string", ""),
    ("Etcd", "embedded-storage-trusted-ca-file", "string", ""),
    ("Etcd", "embedded-storage-client-crl-file", "string", ""),
    ("Etcd", "embedded-storage-state-cache-bytes", "int", "4194304"),
    ("Etcd", "embedded-storage-history-retention", "ownDuration", ""),
    ("Etcd", "embedded-storage-history-max-bytes", "int", "8589934592"),
    ("Etcd", "watch-history-bytes", "int", ""),
    ("Etcd", "archive-url", "string", ""),
    ("Etcd", "archive-key-file", "string", ""),
];

/// Definition of a flag.
#[derive(Debug)]
pub(crate) struct Flag {
    /// Name without dashes.
    pub(crate) name: &'static str,
    /// Type of its value.
    pub(crate) kind: FlagType,
    /// Default as text; "" for the zero value of the type.
    pub(crate) default: &'static str,
    /// Group in help texts.
    pub(crate) group: &'static str,
    /// Whether it is hidden in help texts.
    pub(crate) hidden: bool,
}

impl Flag {
    /// Whether kube-apiserver lacks it.
    #[cfg(test)]
    pub(crate) fn is_own(&self) -> bool {
        OWN.iter().any(|(_, name, ..)| *name == self.name)
    }
}

/// All flags, in the order of help texts.
#[derive(Debug)]
pub(crate) struct FlagTable(Vec<Flag>);

impl FlagTable {
    /// Parses the embedded table.
    pub(crate) fn load() -> FlagTable {
        let mut flags = Vec::new();
        let mut group = "";
        for line in FACTS.lines() {
            let Some(name) = line.strip_prefix("group ") else {
                flags.push(read(line, group));
                continue;
            };

            group = name;
            let own = OWN.iter().filter(|(heading, ..)| *heading == group);
            flags.extend(own.map(|(_, name, kind, default)| flag(name, kind, default, group, false)));
        }

        flags.extend(HIDDEN.map(|(name, kind, default)| flag(name, kind, default, "Deprecated", true)));
        FlagTable(flags)
    }

    /// Finds a flag by name.
    pub(crate) fn find(&self, name: &str) -> Option<&Flag> {
        self.0.iter().find(|flag| flag.name == name)
    }

    /// Iterates over all flags.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Flag> {
        self.0.iter()
    }
}

/// Parses `  name type default`; the default may contain spaces.
fn read(line: &'static str, group: &'static str) -> Flag {
    let mut words = line.trim_start().splitn(3, ' ');
    let mut word = || words.next().unwrap_or_default();
    flag(word(), word(), word(), group, false)
}

fn flag(
    name: &'static str,
    kind: &'static str,
    default: &'static str,
    group: &'static str,
    hidden: bool,
) -> Flag {
    Flag { name, kind: FlagType::of(name, kind), default, group, hidden }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_valid_values() {
        for flag in FlagTable::load().iter().filter(|flag| !flag.default.is_empty()) {
            assert!(flag.kind.accepts(flag.default), "--{}={}", flag.name, flag.default);
        }
    }

    #[test]
    fn names_are_unique() {
        let flags = FlagTable::load();
        for flag in flags.iter() {
            assert_eq!(flags.iter().filter(|other| other.name == flag.name).count(), 1, "--{}", flag.name);
        }
        assert!(flags.iter().count() > 170);
    }
}
