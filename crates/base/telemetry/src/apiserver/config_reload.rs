//! Reloads of the configuration files of authentication, authorization and encryption, and of admission
//! manifests.
//!
//! Upstream: metrics.RecordAuthenticationConfigAutomaticReloadSuccess,
//! metrics.RecordAuthorizationConfigAutomaticReloadSuccess

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::HEXLOWER;
use metrics::{Label, counter, gauge};
use std::time::Duration;

/// Metrics of the reloads of one file.
#[derive(Clone, Debug)]
pub struct ConfigReloads {
    /// `authentication`, `authorization`, `encryption` or `manifest_admission`.
    file: &'static str,
    /// Admission plugin that has the manifests.
    plugin: Option<&'static str>,
    server_id_hash: String,
}

impl ConfigReloads {
    /// Metrics of `file`, which is `authentication`, `authorization` or `encryption`.
    pub fn new(file: &'static str, server_id: &str) -> ConfigReloads {
        ConfigReloads { file, plugin: None, server_id_hash: ConfigReloads::hash(server_id.as_bytes()) }
    }

    /// Metrics of the manifests of an admission plugin.
    pub fn of_manifests(plugin: &'static str, server_id: &str) -> ConfigReloads {
        ConfigReloads { plugin: Some(plugin), ..ConfigReloads::new("manifest_admission", server_id) }
    }

    /// `sha256:HEX`, as labels have it.
    pub fn hash(content: &[u8]) -> String {
        format!("sha256:{}", HEXLOWER.encode(digest(&SHA256, content).as_ref()))
    }

    /// Records a reload. `now` is the time since the Unix epoch.
    pub fn record(&self, succeeded: bool, now: Duration) {
        let mut labels = vec![
            Label::from_static_parts("status", if succeeded { "success" } else { "failure" }),
            Label::new("apiserver_id_hash", self.server_id_hash.clone()),
        ];
        if let Some(plugin) = self.plugin {
            labels.push(Label::from_static_parts("plugin", plugin));
        }

        let prefix = format!("apiserver_{}_config_controller_automatic_reload", self.file);
        counter!(format!("{prefix}s_total"), labels.clone()).increment(1);
        gauge!(format!("{prefix}_last_timestamp_seconds"), labels).set(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Exporter;
    use crate::apiserver::descriptors::descriptors;

    #[test]
    fn reloads_are_counted_by_file_and_status() {
        let exporter = Exporter::new([]);
        metrics::with_local_recorder(&exporter, || {
            let reloads = ConfigReloads::new("authentication", "abc");
            reloads.record(true, Duration::from_secs(5));
            reloads.record(false, Duration::from_secs(7));
            reloads.record(false, Duration::from_secs(9));
            ConfigReloads::new("authorization", "abc").record(true, Duration::ZERO);
        });

        let text = exporter.render(|_| true);
        // SHA-256 of "abc" (FIPS 180-4).
        let hash = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        for expected in [
            format!(
                r#"authentication_config_controller_automatic_reloads_total{{apiserver_id_hash="sha256:{hash}",status="failure"}} 2"#
            ),
            format!(r#"last_timestamp_seconds{{apiserver_id_hash="sha256:{hash}",status="failure"}} 9"#),
        ] {
            assert!(text.contains(&expected), "{text}");
        }

        let names = text.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next());
        for name in names {
            assert!(descriptors().any(|descriptor| descriptor.name == name), "{name}");
        }
    }
}
