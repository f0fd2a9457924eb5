//! Announces the expiry of the certificates and CAs that this process has loaded, with a gauge and in the log.

use metrics::{Key, Label, describe_gauge, gauge};
use pintle_command::clock;
use pintle_command::pki::RENEW_WITHIN;
use pintle_meta::time::Time;
use pintle_retry::{LogLimit, next_tick};
use pintle_tls::{EXPIRY_METRIC, LoadedCertificate, loaded_certificates, reload_all};
use std::collections::HashSet;
use std::time::Duration;
use tokio::task::JoinSet;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);
const WARNING_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);

pub(super) const LABELS: [&str; 3] = ["file", "serial", "subject"];

pub(super) fn describe() {
    describe_gauge!(
        EXPIRY_METRIC,
        "Time at which a loaded certificate or CA expires, in seconds since the Unix epoch."
    );
}

/// Sets the gauges, and removes those of replaced certificates.
#[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
pub(super) fn observe() {
    let mut current = HashSet::new();
    for LoadedCertificate { not_after, file, subject, serial } in loaded_certificates() {
        let pairs = LABELS.into_iter().zip([file, serial, subject]);
        let labels: Vec<Label> = pairs.map(|(name, value)| Label::new(name, value)).collect();
        // Two CAs may have the same name and serial number. The one that expires first counts.
        if current.insert(labels.clone()) {
            gauge!(EXPIRY_METRIC, labels).set(not_after as f64);
        }
    }

    let is_current = |key: &Key| current.contains(key.labels().as_slice());
    super::exporter().retain(|key| key.name() != EXPIRY_METRIC || is_current(key));
}

/// Loads renewed certificates, and warns of those that expire, until the result is dropped.
pub(crate) fn watch_certificates() -> JoinSet<()> {
    JoinSet::from_iter([async {
        let warnings = LogLimit::new(WARNING_INTERVAL);
        loop {
            next_tick(CHECK_INTERVAL).await;
            reload_all().await;
            for certificate in loaded_certificates() {
                warn_if_due(&certificate, &warnings);
            }
        }
    }])
}

fn warn_if_due(certificate: &LoadedCertificate, warnings: &LogLimit) {
    let LoadedCertificate { not_after, file, subject, serial } = certificate;
    let seconds_left = not_after - clock::now().unix_timestamp();
    let has_expired = seconds_left < 0;
    if seconds_left > RENEW_WITHIN.whole_seconds() || !warnings.is_due((certificate, has_expired)) {
        return;
    }

    let not_after = Time::from_unix(*not_after);
    if has_expired {
        tracing::error!(file, subject, serial, %not_after, "a certificate has expired; renew it, or remove it from the file");
    } else {
        tracing::warn!(file, subject, serial, %not_after, "a certificate expires soon; renew it");
    }
}
