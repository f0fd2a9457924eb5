//! Filter of the log: the verbosity of `-v`, and exceptions for single modules (`--vmodule`).

use pintle_storage::trace;
use tracing::subscriber::Interest;
use tracing::{Level, Metadata, Subscriber};
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, Filter};

/// Prefix of the targets of this project's crates. Other libraries log warnings and errors only.
const OURS: &str = "pintle";
/// openraft prints member IDs in decimal, all others in hexadecimal.
const CONSENSUS: &str = "openraft";

/// Which lines are logged.
#[derive(Clone, Debug)]
pub(crate) struct LogFilter {
    /// Minimum level.
    pub(crate) level: Level,
    /// Minimum level of single modules, by a pattern of their names, if it is lower.
    pub(crate) modules: Vec<(String, Level)>,
}

impl LogFilter {
    fn allows(&self, metadata: &Metadata<'_>) -> bool {
        let target = metadata.target();
        let level = if target == trace::REQUEST || target == trace::STAGE {
            return false;
        } else if target.starts_with(OURS) {
            let path = metadata.module_path().unwrap_or(target);
            let modules = self.modules.iter();
            let of_module = modules.filter(|(pattern, _)| matches_module(pattern, path));
            of_module.map(|(_, level)| *level).fold(self.level, Level::max)
        } else if target.starts_with(CONSENSUS) {
            // Its warnings are about single attempts; the storage node logs their consequences.
            if self.level == Level::TRACE { Level::DEBUG } else { Level::ERROR }
        } else {
            self.level.min(Level::WARN)
        };
        *metadata.level() <= level
    }
}

impl<S: Subscriber> Filter<S> for LogFilter {
    fn enabled(&self, metadata: &Metadata<'_>, _: &Context<'_, S>) -> bool {
        self.allows(metadata)
    }

    fn callsite_enabled(&self, metadata: &'static Metadata<'static>) -> Interest {
        if self.allows(metadata) { Interest::always() } else { Interest::never() }
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        let levels = self.modules.iter().map(|(_, level)| *level);
        Some(levels.fold(self.level, Level::max).into())
    }
}

/// Whether a pattern matches a name in the path of a module. A crate also matches without `pintle_`.
fn matches_module(pattern: &str, path: &str) -> bool {
    let short_path = path.strip_prefix("pintle_").unwrap_or(path);
    path.split("::").chain(short_path.split("::").take(1)).any(|name| matches(pattern, name))
}

/// Whether a name matches a pattern, in which `*` is any text and `?` any character.
fn matches(pattern: &str, name: &str) -> bool {
    match pattern.chars().next() {
        None => name.is_empty(),
        Some('*') => name
            .char_indices()
            .map(|(at, _)| at)
            .chain([name.len()])
            .any(|at| matches(&pattern[1..], &name[at..])),
        Some(wanted) => {
            let mut rest = name.chars();
            rest.next().is_some_and(|char| wanted == '?' || wanted == char)
                && matches(&pattern[wanted.len_utf8()..], rest.as_str())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crates_match_with_and_without_their_prefix() {
        let path = "pintle_transport::server::listener";
        for pattern in ["transport", "pintle_transport", "listener"] {
            assert!(matches_module(pattern, path), "{pattern}");
        }
        assert!(!matches_module("admission", path));
    }

    #[test]
    fn patterns_match_whole_names() {
        for (pattern, name) in
            [("write", "write"), ("w*e", "write"), ("*", ""), ("etcd*", "etcd"), ("r?ft", "raft")]
        {
            assert!(matches(pattern, name), "{pattern} {name}");
        }
        for (pattern, name) in [("write", "writer"), ("w*x", "write"), ("?", ""), ("", "a")] {
            assert!(!matches(pattern, name), "{pattern} {name}");
        }
    }
}
