//! Version of this program, and the Kubernetes version that it is compatible with.

use pintle_config::Build;
use pintle_meta::time::Time;

pub(crate) use pintle_config::KUBERNETES_VERSION;

/// Text of `pintle version`: `0.2.0 (Kubernetes v1.36.2)`.
pub(crate) fn own() -> String {
    format!("{} (Kubernetes {KUBERNETES_VERSION})", env!("CARGO_PKG_VERSION"))
}

/// Origin of this build. `build.rs` sets the variables in release builds.
pub(crate) fn build() -> Build {
    Build {
        commit: option_env!("PINTLE_COMMIT").unwrap_or_default(),
        tree_state: option_env!("PINTLE_TREE_STATE").unwrap_or_default(),
        date: option_env!("PINTLE_BUILD_TIME").and_then(date).unwrap_or_default(),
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
}
