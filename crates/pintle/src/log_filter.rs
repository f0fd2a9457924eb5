//! Filter of the log: the verbosity of `-v`, and exceptions for single modules (`--vmodule`).

use pintle_command::glob;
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
        if target == trace::REQUEST || target == trace::STAGE {
            return false;
        }

        let level = if target.starts_with(OURS) {
            let path = metadata.module_path().unwrap_or(target);
            let of_module = self.modules.iter().filter(|(pattern, _)| matches_module(pattern, path));
            of_module.map(|(_, level)| *level).fold(self.level, Level::max)
        } else if target.starts_with(CONSENSUS) {
            // Its warnings are about single attempts; the storage member logs their consequences.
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
    path.split("::").chain(short_path.split("::").take(1)).any(|name| glob::matches(pattern, name))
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
}
