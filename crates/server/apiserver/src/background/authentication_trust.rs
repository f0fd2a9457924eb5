//! Keeps the ConfigMap `kube-system/extension-apiserver-authentication` up to date: the CA bundles and header
//! names with which extension API servers authenticate requests. All API servers of a cluster write to it, so
//! what others have added stays, until it expires.
//!
//! Upstream: clusterauthenticationtrust.Controller

use super::settings;
use pintle_handlers::{Server, loopback};
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Map, Status, Value};
use pintle_resources::CachedResource;
use pintle_retry::next_tick;
use pintle_watchcache::Freshness;
use pintle_x509::{Certificate, pem};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Keys with CA bundles.
const BUNDLES: [&str; 2] = ["client-ca-file", "requestheader-client-ca-file"];
/// A certificate is removed this many seconds after it has expired.
const EXPIRY_SLACK_SECONDS: i64 = 5 * 60;

/// Attempts if other API servers write at the same time.
const ATTEMPTS: usize = 5;

/// Interval at which the CA files and the ConfigMap are compared with what they were.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of updates without a change, which remove expired certificates and repeat failed updates.
const RESYNC_INTERVAL: Duration = Duration::from_secs(60);

/// Updates the ConfigMap after each change of it or of a CA file, until the future is dropped.
pub(super) async fn run(server: &Arc<Server>) {
    let config_maps = CachedResource::new(&server.storage.cache, "", "configmaps");
    let files = [&server.config.tls.client_ca, &server.config.authentication.front_proxy.client_ca];
    let files: Vec<&PathBuf> = files.into_iter().flatten().collect();
    let mut last = None;
    let mut updated = Instant::now();

    loop {
        next_tick(POLL_INTERVAL).await;

        // The update reports what is unreadable.
        let mut bundles = Vec::new();
        for path in &files {
            bundles.push(tokio::fs::read(path).await.ok());
        }
        let stored = config_maps.get("kube-system", settings::AUTHENTICATION, Freshness::Any).await.ok();

        let current = Some((bundles, stored));
        if current != last || updated.elapsed() >= RESYNC_INTERVAL {
            update(server).await;
            last = current;
            updated = Instant::now();
        }
    }
}

/// Adds what is missing. An error is logged; the next call tries again.
pub(super) async fn update(server: &Arc<Server>) {
    let mut outcome = Ok(());
    for _ in 0..ATTEMPTS {
        outcome = try_update(server).await;
        if !matches!(&outcome, Err(status) if status.code == 409) {
            break;
        }
    }

    if let Err(status) = outcome {
        tracing::warn!(%status, "ConfigMap extension-apiserver-authentication was not updated; retrying later");
    }
}

async fn try_update(server: &Arc<Server>) -> Result<(), Status> {
    let Some(endpoint) = server.served().preferred("", "configmaps") else { return Ok(()) };

    let shared = Arc::clone(server);
    let reading = tokio::task::spawn_blocking(move || settings::authentication(&shared.config));
    let wanted = reading.await.map_err(|error| Status::internal(error.to_string()))?;

    let Some(mut found) = loopback::get_stored(server, &endpoint, &wanted).await? else {
        loopback::create(server, &endpoint, wanted).await?;
        return Ok(());
    };

    let data_of = |object: &Value| object.get("data").and_then(Value::as_map).cloned().unwrap_or_default();
    let old = data_of(&found);
    let combined = combine(&old, &data_of(&wanted), server.sources.unix_seconds());
    let is_same =
        combined.len() == old.len() && combined.iter().all(|(key, value)| old.get(key) == Some(value));
    if is_same {
        return Ok(());
    }

    if let Some(slot) = found.entry_at(&["data"]) {
        *slot = Value::Map(combined);
        loopback::update(server, &endpoint, found).await?;
        tracing::info!("ConfigMap extension-apiserver-authentication updated");
    }
    Ok(())
}

/// Union of `old` and `wanted`, without expired certificates. Unknown keys stay.
///
/// Upstream: clusterauthenticationtrust.combinedClusterAuthenticationInfo
fn combine(old: &Map, wanted: &Map, now: i64) -> Map {
    let mut data = old.clone();
    let keys = wanted.keys().chain(old.keys().filter(|key| BUNDLES.contains(&key.as_str())));

    for key in keys {
        let old_text = old.get(key).and_then(Value::as_str).unwrap_or_default();
        let wanted_text = wanted.get(key).and_then(Value::as_str).unwrap_or_default();
        let text = if BUNDLES.contains(&key.as_str()) {
            merge_bundles(old_text, wanted_text, now)
        } else {
            merge_names(old_text, wanted_text)
        };

        if text.is_empty() {
            data.remove(key);
        } else {
            data.insert(key.clone(), text);
        }
    }
    data
}

/// Certificates of both bundles. The text of `old` stays if it has all of them, and no private key.
fn merge_bundles(old: &str, wanted: &str, now: i64) -> String {
    let old_certificates = certificates(old);
    let wanted_certificates = certificates(wanted);

    let mut all: Vec<&[u8]> = Vec::new();
    for certificate in old_certificates.iter().chain(&wanted_certificates) {
        let is_expired = certificate.not_after <= now - EXPIRY_SLACK_SECONDS;
        if !is_expired && !all.contains(&certificate.der.as_slice()) {
            all.push(&certificate.der);
        }
    }

    let old_ders = old_certificates.iter().map(|certificate| certificate.der.as_slice());
    let is_complete = all.iter().copied().eq(old_ders);
    if is_complete && !old.contains("PRIVATE KEY") {
        return old.to_owned();
    }
    all.iter().map(|der| pem::encode(pem::CERTIFICATE, der)).collect()
}

/// Certificates that extension API servers read. One that they cannot parse would make them reject the
/// bundle.
fn certificates(text: &str) -> Vec<Certificate> {
    pintle_x509::root_certificates(text.as_bytes()).unwrap_or_default()
}

/// JSON list of the names of both lists.
fn merge_names(old: &str, wanted: &str) -> String {
    let read = |text: &str| match parse(text.as_bytes()) {
        Ok(Value::List(names)) => names.iter().cloned().collect(),
        _ => Vec::new(),
    };

    let mut all: Vec<Value> = read(old);
    for name in read(wanted) {
        if !all.contains(&name) {
            all.push(name);
        }
    }

    let json = to_json(&all.into_iter().collect());
    String::from_utf8_lossy(&json).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::pki::{Subject, private_key};

    /// 2026-01-01.
    const NOW: i64 = 1_767_225_600;

    fn authority(last_year: i32) -> String {
        let subject = Subject::default().not_before(2020, 1, 1).not_after(last_year, 1, 1);
        pem::encode(pem::CERTIFICATE, &subject.self_signed().der)
    }

    fn map<const N: usize>(entries: [(&str, &str); N]) -> Map {
        entries.into_iter().map(|(key, value)| (key.into(), Value::from(value))).collect()
    }

    #[test]
    fn certificates_and_names_are_added() {
        let first = authority(2030);
        let second = authority(2030);
        let expired = authority(2025);
        let old = map([
            ("client-ca-file", &format!("{expired}{first}")),
            ("requestheader-allowed-names", r#"["a"]"#),
            ("other", "x"),
        ]);
        let wanted = map([
            ("client-ca-file", &second),
            ("requestheader-client-ca-file", &first),
            ("requestheader-allowed-names", r#"["b","a"]"#),
        ]);

        let combined = combine(&old, &wanted, NOW);

        let text = |key: &str| combined.get(key).and_then(Value::as_str).unwrap();
        assert_eq!(text("client-ca-file"), format!("{first}{second}"));
        assert_eq!(text("requestheader-client-ca-file"), first);
        assert_eq!(text("requestheader-allowed-names"), r#"["a","b"]"#);
        assert_eq!(text("other"), "x");
    }

    #[test]
    fn published_private_key_is_removed() {
        let authority = authority(2030);
        let key = private_key();
        let old = map([("client-ca-file", &format!("{authority}{key}"))]);
        let wanted = map([("client-ca-file", &authority)]);

        assert_eq!(combine(&old, &wanted, NOW), wanted);
    }

    #[test]
    fn complete_data_is_not_changed() {
        let authority = authority(2030);
        // Written by another program, with other line breaks.
        let old = map([("client-ca-file", &authority.replace('\n', "\r\n"))]);

        assert_eq!(combine(&old, &map([("client-ca-file", &authority)]), NOW), old);
        assert_eq!(combine(&old, &Map::new(), NOW), old);
    }
}
