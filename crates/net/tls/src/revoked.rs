//! Revoked certificates of a server, from its file with revocation lists.
//!
//! The set only grows while the process runs, so no damaged, older or shorter file admits anybody again.
//! For the next process, the server keeps a copy of the newest lists. They count until a file has newer ones.

use crate::reload::Reloaded;
use crate::{Pem, TlsError, certificate_file};
use metrics::{describe_gauge, gauge};
use parking_lot::Mutex;
use pintle_x509::{Certificate, RevocationFile, RevocationList};
use std::collections::HashMap;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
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
    /// A certificate is known by its issuer and serial number. A fingerprint would not do, because anybody can turn an
    /// ECDSA signature into a second valid one.
    by_issuer: Vec<Issuer>,
    /// Sum of the CRL numbers in the file.
    number: i64,
    /// Earliest expiry in the file, as Unix time in seconds.
    next_update: Option<i64>,
    /// Whether the file lacks a certificate, although it has no newer list of its issuer.
    is_outdated: bool,
    /// The newest list of each CA that this process knows, as a file.
    pub(crate) newest: Vec<u8>,
}

/// What one CA has revoked.
#[derive(Clone, Debug)]
struct Issuer {
    certificate: Certificate,
    /// For each serial number, the [version](RevocationList::version) of the newest list that had it.
    serial_numbers: HashMap<Vec<u8>, i64>,
}

/// A verified list, with its CA.
struct Signed<'a> {
    issuer: &'a Certificate,
    list: &'a RevocationList,
}

/// What outlasts a version of the file.
#[derive(Debug, Default)]
struct Memory {
    revoked: Revoked,
    /// The newest lists, of this process and of earlier ones.
    lists: RevocationFile,
}

/// File with revocation lists, and what it has revoked.
#[derive(Debug)]
pub(crate) struct CrlFile {
    /// Path, as the label of metrics.
    label: String,
    pub(crate) revoked: Arc<Reloaded<Revoked>>,
    memory: Arc<Mutex<Memory>>,
    /// Where the copy of the newest lists is kept, if it is a file.
    copy: Option<PathBuf>,
    /// What this process has last written there.
    written: Arc<tokio::sync::Mutex<Vec<u8>>>,
}

impl Revoked {
    /// Whether a certificate is revoked.
    pub(crate) fn contains(&self, certificate: &Certificate) -> bool {
        let mut issuers =
            self.by_issuer.iter().filter(|issuer| issuer.certificate.subject_der == certificate.issuer_der);
        issuers.any(|issuer| issuer.serial_numbers.contains_key(&certificate.serial_number))
    }

    fn serial_numbers(&mut self, ca: &Certificate) -> &mut HashMap<Vec<u8>, i64> {
        let index = self.by_issuer.iter().position(|known| is_same_ca(&known.certificate, ca));
        let index = index.unwrap_or_else(|| {
            self.by_issuer.push(Issuer { certificate: ca.clone(), serial_numbers: HashMap::new() });
            self.by_issuer.len() - 1
        });
        &mut self.by_issuer[index].serial_numbers
    }

    /// The certificates of `lists`, and those of `self`.
    fn with(&self, lists: &[Signed<'_>]) -> Revoked {
        let mut next = Revoked {
            number: lists.iter().filter_map(|signed| signed.list.number).fold(0, i64::saturating_add),
            next_update: lists.iter().filter_map(|signed| signed.list.next_update).min(),
            ..Revoked::default()
        };
        for Signed { issuer, list } in lists {
            let entries = list.entries.iter().map(|entry| (entry.serial_number.clone(), list.version()));
            next.serial_numbers(issuer).extend(entries);
        }

        let mut is_outdated = false;
        for known in &self.by_issuer {
            let newest = newest_version(lists, &known.certificate);
            let listed = next.serial_numbers(&known.certificate);

            for (serial_number, &last) in &known.serial_numbers {
                // A CA may drop expired certificates from a newer list.
                is_outdated |= !listed.contains_key(serial_number) && newest <= Some(last);
                let kept = listed.entry(serial_number.clone()).or_insert(last);
                *kept = last.max(*kept);
            }
        }
        Revoked { is_outdated, ..next }
    }
}

/// During a rotation, two CAs have the same name, and each numbers its own lists.
fn is_same_ca(left: &Certificate, right: &Certificate) -> bool {
    left.subject_der == right.subject_der && left.key == right.key
}

fn newest_version(lists: &[Signed<'_>], ca: &Certificate) -> Option<i64> {
    lists.iter().filter(|signed| is_same_ca(signed.issuer, ca)).map(|signed| signed.list.version()).max()
}

/// Whether a list has the highest number of its CA, or was signed last. Those are two lists if the CA has lost its file,
/// and has begun to count again.
fn is_newest(signed: &Signed<'_>, all: &[Signed<'_>]) -> bool {
    let by_time = |signed: &Signed<'_>| (signed.list.this_update, signed.list.version());
    let signed_last = all.iter().filter(|other| is_same_ca(other.issuer, signed.issuer)).map(by_time).max();

    newest_version(all, signed.issuer) == Some(signed.list.version()) || signed_last == Some(by_time(signed))
}

/// The lists of a file that a trusted CA has signed.
fn signed_lists<'a>(file: &'a RevocationFile, trusted: &'a [Certificate]) -> Vec<Signed<'a>> {
    let mut lists = Vec::new();
    for list in &file.lists {
        let mut issuers = file.issuers_of(list, trusted);
        issuers.sort_by_key(|issuer| &issuer.subject_der);
        issuers.dedup_by(|left, right| is_same_ca(left, right));
        lists.extend(issuers.into_iter().map(|issuer| Signed { issuer, list }));
    }
    lists
}

impl Memory {
    fn add_lists(&mut self, file: &RevocationFile) {
        // Servers compare their copies, so the order must not depend on who has seen what first.
        self.lists.lists.extend(file.lists.iter().cloned());
        self.lists.lists.sort_by(|left, right| left.der.cmp(&right.der));
        self.lists.lists.dedup_by(|left, right| left.der == right.der);

        self.lists.certificates.extend(file.certificates.iter().cloned());
        self.lists.certificates.sort_by(|left, right| left.der.cmp(&right.der));
        self.lists.certificates.dedup_by(|left, right| left.der == right.der);
    }

    /// What is revoked with this version of the file.
    fn load(&mut self, file: &RevocationFile, trusted: &[Certificate]) -> Revoked {
        self.add_lists(file);
        let all = signed_lists(&self.lists, trusted);
        let mut newest = signed_lists(&self.lists, trusted);
        newest.retain(|signed| is_newest(signed, &all));

        let mut next = self.revoked.with(&newest).with(&signed_lists(file, trusted));
        self.revoked.by_issuer.clone_from(&next.by_issuer);

        // A list that this server can't verify stays, because another server may trust its CA.
        let is_kept = |list: &&RevocationList| {
            let is_in = |lists: &[Signed<'_>]| lists.iter().any(|signed| signed.list.der == list.der);
            is_in(&newest) || !is_in(&all)
        };
        self.lists.lists = self.lists.lists.iter().filter(is_kept).cloned().collect();
        next.newest = self.lists.encode();
        next
    }
}

impl CrlFile {
    /// Loads the file, whose lists must be signed by CAs of `bundles`, and the copy of an earlier process.
    pub(crate) fn load(
        path: PathBuf,
        copy: Option<PathBuf>,
        bundles: Vec<PathBuf>,
    ) -> Result<CrlFile, TlsError> {
        let label = path.display().to_string();
        let sources = [&path].into_iter().chain(&bundles).cloned().map(Pem::File).collect();
        let memory = Arc::new(Mutex::new(Memory::default()));
        if let Some(copy) = &copy {
            match pintle_input::file::read_text_or_bytes(copy) {
                Ok(bytes) => recall(&memory, &bytes),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    tracing::warn!(%error, file = %copy.display(), "reading the copy of revocation lists failed")
                }
            }
        }

        let shared = Arc::clone(&memory);
        let revoked = Reloaded::load(sources, move |contents| {
            let mut trusted = Vec::new();
            for (bundle, text) in bundles.iter().zip(&contents[1..]) {
                let authorities = certificate_file::client_authorities(bundle, text)?;
                trusted.extend(authorities.into_iter().map(|authority| authority.parsed));
            }

            let file = RevocationFile::parse(&contents[0]).map_err(|error| TlsError::file(&path, &error))?;
            file.verify(&trusted).map_err(|error| TlsError::file(&path, &error))?;

            let next = shared.lock().load(&file, &trusted);
            if next.is_outdated {
                tracing::warn!(
                    file = %path.display(),
                    "revocation list is older than one that was loaded; the certificates that it lacks stay revoked"
                );
            }
            Ok(next)
        })?;
        Ok(CrlFile { label, revoked, memory, copy, written: Arc::default() })
    }

    /// Adds the lists of an earlier process, or of another server.
    pub(crate) async fn recall(&self, bytes: &[u8]) {
        if bytes != self.revoked.last().newest {
            recall(&self.memory, bytes);
            self.revoked.parse_again().await;
        }
    }

    /// Writes the copy, if it is a file and has changed.
    pub(crate) async fn write_copy(&self) -> io::Result<()> {
        let Some(path) = self.copy.clone() else { return Ok(()) };
        // Several listeners can share this file, and only one may write at a time.
        let Ok(mut written) = Arc::clone(&self.written).try_lock_owned() else { return Ok(()) };

        let content = self.revoked.last().newest.clone();
        if *written == content {
            return Ok(());
        }

        let write = move || replace_file(&path, &content).map(|()| *written = content);
        tokio::task::spawn_blocking(write).await?
    }

    /// Sets the gauges of this file.
    pub(crate) fn observe(&self) {
        let set = |name: &'static str, value: f64| gauge!(name, "file" => self.label.clone()).set(value);
        let revoked = self.revoked.last();

        set(
            CERTIFICATES,
            revoked.by_issuer.iter().map(|issuer| issuer.serial_numbers.len()).sum::<usize>() as f64,
        );
        set(NUMBER, revoked.number as f64);
        set(NEXT_UPDATE, revoked.next_update.unwrap_or(i64::MAX) as f64);
        set(FAILED, u8::from(revoked.is_outdated || self.revoked.is_stale()).into());
    }
}

/// A damaged copy must not stop the server, because the next version of the file replaces it.
fn recall(memory: &Mutex<Memory>, bytes: &[u8]) {
    match RevocationFile::parse(bytes) {
        Ok(file) => memory.lock().add_lists(&file),
        Err(error) => {
            tracing::warn!(%error, "the copy of the revocation lists is damaged; using only the file")
        }
    }
}

fn replace_file(path: &Path, content: &[u8]) -> io::Result<()> {
    let next = path.with_extension("next");
    let mut file = std::fs::File::create(&next)?;
    file.write_all(content)?;
    file.sync_all()?;

    std::fs::rename(&next, path)?;
    path.parent().map_or(Ok(()), |directory| std::fs::File::open(directory)?.sync_all())
}
