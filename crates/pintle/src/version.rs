//! Version and commit of this program, and its default Kubernetes version.

use pintle_config::Build;
use pintle_meta::KubernetesVersion;
use pintle_meta::time::Time;
use std::sync::OnceLock;

static BUILD: OnceLock<Build> = OnceLock::new();

/// Text of `pintle --version`: `1.2.3 (Kubernetes v1.36.2)`.
pub(crate) fn own() -> String {
    format!("{} (Kubernetes {})", env!("CARGO_PKG_VERSION"), KubernetesVersion::DEFAULT.release())
}

/// Text of `pintle version`. The commit comes last and on the same line, for scripts that count words.
pub(crate) fn with_commit() -> String {
    format!("{} commit {}", own(), commit(&build()))
}

/// Keeps the result of `pintle_origin::origin!`. `SOURCE_DATE_EPOCH` (reproducible-builds.org) replaces the
/// time of the commit.
pub(crate) fn set_origin([commit, tree_state, seconds]: [&'static str; 3]) {
    let date = date(option_env!("SOURCE_DATE_EPOCH").unwrap_or(seconds)).unwrap_or_default();
    BUILD.get_or_init(|| Build { commit, tree_state, date });
}

/// Origin of this build. It is unknown if another program embeds the server.
pub(crate) fn build() -> Build {
    BUILD.get().cloned().unwrap_or_default()
}

fn commit(build: &Build) -> String {
    match build.tree_state {
        "" => "unknown".to_owned(),
        "clean" => build.commit.to_owned(),
        state => format!("{}-{state}", build.commit),
    }
}

/// Converts seconds since 1970 to RFC 3339.
fn date(seconds: &str) -> Option<String> {
    Some(Time::from_unix(seconds.parse().ok()?).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn build_time_is_converted() {
        assert_eq!(date("1784743835").as_deref(), Some("2026-07-22T18:10:35Z"));
        assert_eq!(date("yesterday"), None);
    }

    #[test]
    fn only_unchanged_sources_have_a_plain_commit() {
        for (tree_state, expected) in [("clean", "f09"), ("dirty", "f09-dirty"), ("archive", "f09-archive")] {
            assert_eq!(commit(&Build { commit: "f09", tree_state, date: String::new() }), expected);
        }
        assert_eq!(commit(&Build::default()), "unknown");
    }
}
