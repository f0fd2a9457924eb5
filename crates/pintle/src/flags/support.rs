//! How far each flag is supported: implemented, or accepted without effect.
//!
//! When a feature is built, its flags move from `PENDING` to `IMPLEMENTED`; nothing else changes. The reasons
//! for the flags about security are in docs/decisions/unimplemented-flags.md.

use super::flag_values::FlagValues;
use super::implemented::IMPLEMENTED;
use pintle_command::glob::matches;

/// What the server does with a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Support {
    /// Implemented; holds the help text.
    Implemented(&'static str),
    /// Accepted with a warning until the feature is implemented.
    Pending(PendingFeature),
    /// Accepted with a warning that gives this reason: there is nothing to configure.
    NoEffect(&'static str),
}

impl Support {
    /// Whether the flag has an effect.
    pub(crate) fn is_implemented(self) -> bool {
        matches!(self, Support::Implemented(_))
    }

    /// What the flag does, or why it has no effect.
    pub(crate) fn description(self) -> String {
        match self {
            Support::Implemented(text) | Support::NoEffect(text) => text.to_owned(),
            Support::Pending(PendingFeature { name, instead, .. }) => {
                format!("{name} is not implemented yet; {instead}")
            }
        }
    }
}

/// Feature that is not implemented yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PendingFeature {
    name: &'static str,
    /// `*` at the end matches any suffix.
    flags: &'static [&'static str],
    /// What the server does without it.
    instead: &'static str,
}

/// Features that are not implemented yet.
const PENDING: &[PendingFeature] = &[
    PendingFeature {
        name: "rejection of requests during the start",
        flags: &["send-retry-*"],
        instead: "let the load balancer wait for /readyz",
    },
    PendingFeature {
        name: "serving of log files",
        flags: &["enable-logs-handler"],
        instead: "in kube-apiserver, /logs exposes /var/log of its host",
    },
    PendingFeature {
        name: "bandwidth limiting of connections",
        flags: &["max-connection-bytes-per-sec"],
        instead: "exec, attach, port-forward and proxy streams are not throttled",
    },
];

const ONE_WATCH_CACHE: &str = "the watch cache is always on and has no size for each resource; --watch-history-bytes sets that of its history";
const NO_GO_PROFILER: &str = "it is for the profiler of Go, in which this server is not written";

/// Flags that have nothing to configure here, with the reason.
const NO_EFFECT: &[(&str, &str)] = &[
    ("watch-cache", ONE_WATCH_CACHE),
    ("default-watch-cache-size", ONE_WATCH_CACHE),
    ("contention-profiling", NO_GO_PROFILER),
    ("debug-socket-path", NO_GO_PROFILER),
    ("show-hidden-metrics-for-version", "this server hides none of its metrics"),
    ("kubelet-read-only-port", "only the secure port of kubelets is used"),
    (
        "storage-initialization-timeout",
        "the server is not ready until its storage is initialized, however long that takes",
    ),
];

/// The support of one flag.
pub(crate) fn support(name: &str) -> Support {
    if let Some((_, help)) = IMPLEMENTED.iter().find(|(flag, _)| *flag == name) {
        return Support::Implemented(help);
    }
    if let Some((_, reason)) = NO_EFFECT.iter().find(|(flag, _)| *flag == name) {
        return Support::NoEffect(reason);
    }

    let feature = PENDING.iter().find(|feature| feature.flags.iter().any(|pattern| matches(pattern, name)));
    Support::Pending(*feature.expect("a test checks that each flag is in a table"))
}

/// A warning for each flag on the command line that has no effect.
pub(crate) fn warnings(values: &FlagValues) -> Vec<String> {
    let ignored = values.names().filter(|name| !support(name).is_implemented());
    ignored.map(warning).collect()
}

/// The warning for a flag that is not implemented.
pub(crate) fn warning(name: &str) -> String {
    format!("--{name} has no effect: {}", support(name).description())
}

#[cfg(test)]
mod tests {
    use super::super::FlagTable;
    use super::*;

    #[test]
    fn each_flag_is_in_a_table_and_each_entry_names_a_flag() {
        let flags = FlagTable::load();
        for flag in flags.iter() {
            support(flag.name);
        }

        let named = IMPLEMENTED.iter().chain(NO_EFFECT).map(|(name, _)| *name);
        let named = named.chain(PENDING.iter().flat_map(|feature| feature.flags.iter().copied()));
        for pattern in named {
            assert!(flags.iter().any(|flag| matches(pattern, flag.name)), "{pattern} is no flag");
        }
    }

    #[test]
    fn flags_without_effect_are_warned_about() {
        let values = FlagValues::from_words(&[
            "--max-connection-bytes-per-sec=1",
            "--secure-port=1",
            "--storage-initialization-timeout=5s",
        ])
        .unwrap();
        assert_eq!(
            warnings(&values),
            [
                "--max-connection-bytes-per-sec has no effect: bandwidth limiting of connections is not implemented \
                 yet; exec, attach, port-forward and proxy streams are not throttled",
                "--storage-initialization-timeout has no effect: the server is not ready until its storage is \
                 initialized, however long that takes",
            ]
        );
    }
}
