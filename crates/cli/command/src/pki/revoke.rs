//! Adds certificates to a file with revocation lists. The file is replaced atomically, and only if all of it is intact.

use super::file;
use crate::failure::{Failure, failed};
use pintle_x509::{Certificate, CertificateFile, PrivateKey, RevocationFile, Subject};
use std::fmt;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use time::OffsetDateTime;

const CERTIFICATE_HELP: &str = "name a PEM file with a certificate";
const KEY_HELP: &str = "pass the private key of the CA as --issuer-key";
const KUBECONFIG_HELP: &str = "nothing was revoked; pass the CA of that user. If the file has users of several \
                               clusters, `kubectl config view --minify --flatten --context NAME` writes one of them";

/// Certificates to revoke, and the files for it.
#[derive(Debug)]
pub struct Revocation<'a> {
    /// File with revocation lists.
    pub crl: &'a Path,
    /// Whether that file may be missing.
    pub may_create: bool,
    /// Whether the certificates are taken off the list instead.
    pub is_undo: bool,
    /// Certificate of the CA. The file may have those of other CAs, too.
    pub issuer: &'a Path,
    /// Private key of the CA.
    pub issuer_key: &'a Path,
    /// The first certificate of each is revoked.
    pub certificates: Vec<CertificateSource>,
    /// Serial numbers of further certificates, big-endian.
    pub serial_numbers: Vec<Vec<u8>>,
}

/// Certificates in PEM, or one in DER, and where they come from.
#[derive(Debug)]
pub struct CertificateSource {
    /// The file that the user has named.
    pub path: PathBuf,
    /// If that file is a kubeconfig, the name of the user in it.
    pub user: Option<String>,
    /// The certificates.
    pub content: Vec<u8>,
}

/// A certificate that a command has named.
#[derive(Debug)]
pub struct Revoked {
    /// Big-endian.
    pub serial_number: Vec<u8>,
    /// `None` if only the serial number is known.
    pub subject: Option<Subject>,
}

impl fmt::Display for Revoked {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let serial: String = self.serial_number.iter().map(|byte| format!("{byte:02X}")).collect();
        match &self.subject {
            Some(subject) if subject.organizations.is_empty() => {
                write!(formatter, "{:?}, serial={serial}", subject.common_name)
            }
            Some(subject) => {
                write!(
                    formatter,
                    "{:?} in the groups {:?}, serial={serial}",
                    subject.common_name, subject.organizations
                )
            }
            None => write!(
                formatter,
                "serial={serial}; without its certificate, nothing shows that the CA has issued it"
            ),
        }
    }
}

/// State of a file with revocation lists, as the metrics of a server show it.
#[derive(Debug)]
pub struct RevocationSummary {
    /// Whether the file was written.
    pub is_changed: bool,
    /// Sum of the CRL numbers.
    pub number: i64,
    /// Number of revoked certificates.
    pub revoked: usize,
    /// The certificates of this command.
    pub named: Vec<Revoked>,
}

/// Revokes certificates at `now`.
///
/// # Errors
/// If a file is missing or damaged, or the CA has not signed a certificate. Nothing is changed then.
pub fn revoke(revocation: Revocation<'_>, now: OffsetDateTime) -> Result<RevocationSummary, Failure> {
    let path = revocation.issuer;
    let content = pintle_input::file::read_text_or_bytes(path)
        .map_err(|error| Failure::file(path, &error, CERTIFICATE_HELP))?;
    let authorities = certificates(path, &content)?;
    let key = pintle_input::file::read_text_or_bytes(revocation.issuer_key)
        .map_err(|error| Failure::file(revocation.issuer_key, &error, KEY_HELP))?;
    let (issuer, key) = find_issuer(&authorities, &key, revocation.issuer_key)?;

    let by_number = revocation.serial_numbers.into_iter();
    let mut named: Vec<Revoked> =
        by_number.map(|serial_number| Revoked { serial_number, subject: None }).collect();
    for source in &revocation.certificates {
        named.push(issued_certificate(source, issuer)?);
    }
    let serial_numbers: Vec<Vec<u8>> = named.iter().map(|revoked| revoked.serial_number.clone()).collect();

    // A link stays a link. The lock of the directory keeps a concurrent command from dropping these entries.
    let path = fs::canonicalize(revocation.crl).unwrap_or_else(|_| Path::new(".").join(revocation.crl));
    let unusable =
        |error: io::Error| Failure::file(revocation.crl, &error, "check the path and its permissions");
    let directory = File::open(path.parent().unwrap_or(&path)).map_err(unusable)?;
    directory.lock().map_err(unusable)?;

    let mut crl = match pintle_input::file::read_text_or_bytes(&path) {
        Ok(bytes) => RevocationFile::parse(&bytes).map_err(|error| damaged(revocation.crl, &error))?,
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(unusable(error)),
        Err(_) if revocation.may_create => RevocationFile::default(),
        Err(error) => {
            let help = "copy the file that the servers use; if they have none yet, pass --create";
            return Err(Failure::file(revocation.crl, &error, help));
        }
    };

    verify(&mut crl, &authorities, revocation.crl)?;

    let is_changed = crl
        .revoke(issuer, &key, &serial_numbers, revocation.is_undo, now.unix_timestamp())
        .map_err(failed)?;
    if is_changed {
        file::write(&path, &crl.encode(), file::PUBLIC)?;
        directory.sync_all().map_err(unusable)?;
    }

    Ok(RevocationSummary {
        is_changed,
        number: crl.lists.iter().filter_map(|list| list.number).fold(0, i64::saturating_add),
        revoked: crl.lists.iter().map(|list| list.entries.len()).sum(),
        named,
    })
}

/// The same in memory: returns the new text of the file at `path`, whose present one is `list`. The CA and its key are in PEM.
///
/// # Errors
/// If the list is damaged, or the CA has not signed a certificate.
pub fn with_revoked(
    path: &Path,
    list: Option<&str>,
    authority: &str,
    key: &str,
    sources: &[CertificateSource],
    now: OffsetDateTime,
) -> Result<(String, Vec<Revoked>), Failure> {
    let authorities = certificates(path, authority.as_bytes())?;
    let (issuer, key) = find_issuer(&authorities, key.as_bytes(), path)?;
    let named: Vec<Revoked> =
        sources.iter().map(|source| issued_certificate(source, issuer)).collect::<Result<_, _>>()?;

    let parsed = list.map(|text| RevocationFile::parse(text.as_bytes())).transpose();
    let mut crl = parsed.map_err(|error| damaged(path, &error))?.unwrap_or_default();
    verify(&mut crl, &authorities, path)?;

    let serial_numbers = Vec::from_iter(named.iter().map(|revoked| revoked.serial_number.clone()));
    crl.revoke(issuer, &key, &serial_numbers, false, now.unix_timestamp()).map_err(failed)?;
    Ok((String::from_utf8(crl.encode()).map_err(failed)?, named))
}

/// Adds the certificates of the issuers, with which the file can be verified without other files.
fn verify(crl: &mut RevocationFile, authorities: &[Certificate], path: &Path) -> Result<(), Failure> {
    for authority in authorities {
        if !crl.certificates.iter().any(|known| known.der == authority.der) {
            crl.certificates.push(authority.clone());
        }
    }
    crl.verify(&crl.certificates).map(drop).map_err(|error| damaged(path, &error))
}

/// The CA among `authorities` whose private key is in `text`, and that key. `path` is for errors.
fn find_issuer<'a>(
    authorities: &'a [Certificate],
    text: &[u8],
    path: &Path,
) -> Result<(&'a Certificate, PrivateKey), Failure> {
    let help = KEY_HELP;
    let keys = PrivateKey::of_file(text).map_err(|error| invalid(path, &error, help))?;

    let found = keys.into_iter().find_map(|key| {
        let issuer = authorities.iter().find(|authority| authority.key == key.public)?;
        Some((issuer, key))
    });
    found.ok_or_else(|| invalid(path, &"the key belongs to no certificate of --issuer", help))
}

fn issued_certificate(source: &CertificateSource, issuer: &Certificate) -> Result<Revoked, Failure> {
    let path = &source.path;
    let mut chain = certificates(path, &source.content)?;
    if !chain.is_sorted_by(|certificate, next| certificate.is_issued_by(next)) {
        let help = "nothing was changed; pass each certificate that you want to revoke in a file of its own";
        return Err(invalid(path, &"the file has several certificates that are not one chain", help));
    }
    let certificate = chain.swap_remove(0);
    if certificate.der == issuer.der {
        return Err(invalid(
            path,
            &"a CA can't revoke itself",
            "remove it from the CA bundles of the servers",
        ));
    }
    if !certificate.is_issued_by(issuer) {
        let help = "pass the CA that has signed it; `pintle ctl certs FILE` shows its name";
        let of_user = source.user.as_ref().map(|user| format!(" of the user {user:?}")).unwrap_or_default();
        let help = if source.user.is_some() { KUBECONFIG_HELP } else { help };
        return Err(invalid(path, &format!("the certificate{of_user} is not signed by --issuer"), help));
    }
    Ok(Revoked { serial_number: certificate.serial_number, subject: Some(certificate.subject) })
}

/// Certificates of a file; never empty.
fn certificates(path: &Path, content: &[u8]) -> Result<Vec<Certificate>, Failure> {
    if let Ok(certificate) = Certificate::parse_tolerantly(content) {
        return Ok(vec![certificate]);
    }

    // After a damaged certificate, the next one of a chain, an intermediate CA, would be revoked.
    CertificateFile::whole(content).map_err(|error| invalid(path, &error, CERTIFICATE_HELP))
}

fn damaged(path: &Path, error: &pintle_x509::Error) -> Failure {
    let help = "nothing was changed; restore the file from a server, or, if it has the list of another CA, \
                append that CA's certificate to a copy of --issuer";
    invalid(path, error, help)
}

fn invalid(path: &Path, reason: &dyn std::fmt::Display, help: &str) -> Failure {
    Failure::File { path: path.to_owned(), reason: reason.to_string(), help: help.to_owned() }
}
