//! Revoked certificates of a server, from its file with revocation lists.
//!
//! The set only grows while the process runs, so no damaged, older or shorter file admits anybody again.

use crate::reload::Reloaded;
use crate::{Pem, TlsError, certificate_file};
use metrics::{describe_gauge, gauge};
use parking_lot::Mutex;
use pintle_x509::{Certificate, RevocationFile, RevocationList};
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;

const CERTIFICATES: &str = "pintle_crl_revoked_certificates";
const NUMBER: &str = "pintle_crl_number";
const NEXT_UPDATE: &str = "pintle_crl_next_update_timestamp_seconds";
const FAILED: &str = "pintle_crl_reload_failed";

/// Label names of the metrics of revocation lists.
pub const CRL_METRIC_LABELS: &[(&str, &[&str])] =
    &[(CERTIFICATES, &["file"]), (NUMBER, &["file"]), (NEXT_UPDATE, &["file"]), (FAILED, &["file"])];

/// Describes the metrics of revocation lists.
pub fn describe_crl_metrics() {
    describe_gauge!(CERTIFICATES, "Certificates that this process rejects as revoked.");
    describe_gauge!(NUMBER, "CRL number of the loaded revocation list; the sum if the file has several.");
    describe_gauge!(
        NEXT_UPDATE,
        "Time at which the first revocation list of the file expires, in seconds since the Unix epoch."
    );
    describe_gauge!(
        FAILED,
        "1 if the file with revocation lists is unusable or older than one that was loaded."
    );
}

/// Certificates that any version of the file has listed.
#[derive(Debug, Default)]
pub(crate) struct Revoked {
    /// By issuer and serial number: the [`version`] of the newest list that had it. A fingerprint would not do,
    /// because anybody can turn an ECDSA signature into a second valid one.
    by_issuer: HashMap<Vec<u8>, HashMap<Vec<u8>, i64>>,
    /// Sum of the CRL numbers in the file.
    number: i64,
    /// Earliest expiry in the file, as Unix time in seconds.
    next_update: Option<i64>,
    /// Whether the file lacks a certificate, although it has no newer list of its issuer.
    is_outdated: bool,
}

/// File with revocation lists, and what it has revoked.
#[derive(Debug)]
pub(crate) struct CrlFile {
    /// Path, as the label of metrics.
    label: String,
    pub(crate) revoked: Arc<Reloaded<Revoked>>,
}

impl Revoked {
    /// Whether a certificate is revoked.
    pub(crate) fn contains(&self, certificate: &Certificate) -> bool {
        let serial_numbers = self.by_issuer.get(&certificate.issuer_der);
        serial_numbers.is_some_and(|numbers| numbers.contains_key(&certificate.serial_number))
    }

    /// The certificates of `lists`, and those of `self`.
    fn with(&self, lists: &[RevocationList]) -> Revoked {
        let mut next = Revoked {
            number: lists.iter().filter_map(|list| list.number).fold(0, i64::saturating_add),
            next_update: lists.iter().filter_map(|list| list.next_update).min(),
            ..Revoked::default()
        };
        for list in lists {
            let entries = list.entries.iter().map(|entry| (entry.serial_number.clone(), version(list)));
            next.by_issuer.entry(list.issuer_der.clone()).or_default().extend(entries);
        }

        for (issuer, known) in &self.by_issuer {
            let newest = lists.iter().filter(|list| list.issuer_der == *issuer).map(version).max();
            let listed = next.by_issuer.entry(issuer.clone()).or_default();

            for (serial_number, &last) in known {
                // A CA may drop expired certificates from a newer list.
                next.is_outdated |= !listed.contains_key(serial_number) && newest <= Some(last);
                let kept = listed.entry(serial_number.clone()).or_insert(last);
                *kept = last.max(*kept);
            }
        }
        next
    }
}

/// Number that is higher for a newer list of the same CA.
fn version(list: &RevocationList) -> i64 {
    list.number.unwrap_or(list.this_update)
}

impl CrlFile {
    /// Loads the file, whose lists must be signed by CAs of `bundles`.
    pub(crate) fn load(path: PathBuf, bundles: Vec<PathBuf>) -> Result<CrlFile, TlsError> {
        let label = path.display().to_string();
        let sources = [&path].into_iter().chain(&bundles).cloned().map(Pem::File).collect();
        let last = Mutex::new(Revoked::default());

        let revoked = Reloaded::load(sources, move |contents| {
            let mut trusted = Vec::new();
            for (bundle, text) in bundles.iter().zip(&contents[1..]) {
                let authorities = certificate_file::client_authorities(bundle, text)?;
                trusted.extend(authorities.into_iter().map(|authority| authority.parsed));
            }

            let file = RevocationFile::parse(&contents[0]).map_err(|error| TlsError::file(&path, &error))?;
            file.verify(&trusted).map_err(|error| TlsError::file(&path, &error))?;

            let mut last = last.lock();
            let next = last.with(&file.lists);
            last.by_issuer.clone_from(&next.by_issuer);
            if next.is_outdated {
                tracing::warn!(
                    file = %path.display(),
                    "revocation list is older than one that was loaded; the certificates that it lacks stay \
                     revoked only until a restart"
                );
            }
            Ok(next)
        })?;
        Ok(CrlFile { label, revoked })
    }

    /// Sets the gauges of this file.
    pub(crate) fn observe(&self) {
        let set = |name: &'static str, value: f64| gauge!(name, "file" => self.label.clone()).set(value);
        let revoked = self.revoked.last();

        set(CERTIFICATES, revoked.by_issuer.values().map(HashMap::len).sum::<usize>() as f64);
        set(NUMBER, revoked.number as f64);
        set(NEXT_UPDATE, revoked.next_update.unwrap_or(i64::MAX) as f64);
        set(FAILED, u8::from(revoked.is_outdated || self.revoked.is_stale()).into());
    }
}
