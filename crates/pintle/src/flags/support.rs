//! How far each flag is supported: implemented, or accepted without effect.
//!
//! A flag is accepted without effect only if that changes nothing that clients or security depend on: see
//! docs/decisions/unimplemented-flags.md.

use super::flag_values::FlagValues;
use super::implemented::IMPLEMENTED;

/// What the server does with a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Support {
    /// Implemented; holds the help text.
    Implemented(&'static str),
    /// Accepted with a warning that gives this reason.
    NoEffect(&'static str),
}

impl Support {
    /// Whether the flag has an effect.
    pub(crate) fn is_implemented(self) -> bool {
        matches!(self, Support::Implemented(_))
    }

    /// What the flag does, or why it has no effect.
    pub(crate) fn description(self) -> String {
        let (Support::Implemented(text) | Support::NoEffect(text)) = self;
        text.to_owned()
    }
}

const ONE_WATCH_CACHE: &str = "the watch cache is always on and has no size for each resource; --watch-history-bytes sets that of its history";
const NO_GO_PROFILER: &str = "it is for the profiler of Go, in which this server is not written";

/// Flags without effect, with the reason.
const NO_EFFECT: &[(&str, &str)] = &[
    ("enable-logs-handler", "this server does not serve /logs, and refuses the value true"),
    ("max-connection-bytes-per-sec", "exec, attach, port-forward and proxy streams are not throttled"),
    ("send-retry-after-while-not-ready-once", "let the load balancer wait for /readyz"),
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
    let (_, reason) =
        NO_EFFECT.iter().find(|(flag, _)| *flag == name).expect("a test checks that each flag is in a table");
    Support::NoEffect(reason)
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

        for (name, _) in IMPLEMENTED.iter().chain(NO_EFFECT) {
            assert!(flags.find(name).is_some(), "{name} is no flag");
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
                "--max-connection-bytes-per-sec has no effect: exec, attach, port-forward and proxy streams are not throttled",
                "--storage-initialization-timeout has no effect: the server is not ready until its storage is \
                 initialized, however long that takes",
            ]
        );
    }
}
