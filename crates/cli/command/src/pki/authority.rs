//! Certificate authority (CA) that is stored in a directory. Stored certificates are checked before they are used
//! again. If in doubt, they are generated again.

use super::certificate_spec::CertificateSpec;
use super::file;
use crate::failure::Failure;
use pintle_x509::{Certificate, PublicKey};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256, PublicKeyData,
};
use std::path::{Path, PathBuf};
use time::{Duration, OffsetDateTime};

/// Validity of a CA certificate.
const AUTHORITY_LIFE: Duration = Duration::days(3650);
/// Validity of an issued certificate.
const LEAF_LIFE: Duration = Duration::days(365);
/// `notBefore` is this much earlier than the time of issue, in case of clock skew.
const SKEW: Duration = Duration::minutes(5);

/// Certificates are renewed when they expire within this time.
pub const RENEW_WITHIN: Duration = Duration::days(30);

/// CA that issues certificates into its directory.
#[derive(Debug)]
pub struct Authority {
    directory: PathBuf,
    renewal: Renewal,
    signer: Signer,
}

/// Which certificates are issued again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Renewal {
    /// Those that are missing, invalid or about to expire.
    IfNeeded,
    /// All.
    All,
}

/// Paths of a certificate and its private key.
#[derive(Debug)]
pub struct CertificateFiles {
    /// Certificate in PEM.
    pub certificate: PathBuf,
    /// Private key in PEM, accessible to its owner only.
    pub key: PathBuf,
}

/// Certificate and private key in PEM, in memory.
#[expect(missing_debug_implementations, reason = "it has a private key")]
pub struct CertificateAndKey {
    /// The certificate.
    pub certificate: String,
    /// Its key.
    pub key: String,
}

/// A CA in memory. It reads and writes no file.
#[derive(Debug)]
pub struct Signer {
    certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Signer {
    /// The certificate of a new CA with this key and common name.
    ///
    /// # Errors
    /// If the key is invalid.
    pub fn new_certificate(key: &str, name: &str, now: OffsetDateTime) -> Result<String, Failure> {
        Ok(authority_params(name, now).self_signed(&KeyPair::from_pem(key)?)?.pem())
    }

    /// `None` unless the text begins with the certificate of a CA that has this key.
    pub fn parse(certificate: &str, key: &str) -> Option<Signer> {
        if !is_ca_with_key(certificate, key) {
            return None;
        }
        let issuer = Issuer::from_ca_cert_pem(certificate, KeyPair::from_pem(key).ok()?).ok()?;
        Some(Signer { certificate: certificate.to_owned(), issuer })
    }

    /// A certificate with a new key, which is valid for `life`.
    ///
    /// # Errors
    /// If a name is invalid.
    pub fn issue(
        &self,
        spec: &CertificateSpec,
        now: OffsetDateTime,
        life: Duration,
    ) -> Result<CertificateAndKey, Failure> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let params = with_validity(spec.params()?, now, life);
        let certificate = params.signed_by(&key, &self.issuer)?.pem();
        Ok(CertificateAndKey { certificate, key: key.serialize_pem() })
    }

    /// Whether a certificate is of this CA, matches `spec` and its key, and does not expire soon.
    pub fn can_reuse(
        &self,
        certificate: &str,
        key: &str,
        spec: &CertificateSpec,
        now: OffsetDateTime,
    ) -> bool {
        is_reusable_certificate(certificate, key, spec, &self.certificate, now)
    }
}

/// A new private key in PEM.
///
/// # Errors
/// If the system has no random numbers.
pub fn new_key() -> Result<String, Failure> {
    Ok(KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?.serialize_pem())
}

/// The public part of a private key, in PEM. `None` if the key is invalid.
pub fn public_key(key: &str) -> Option<String> {
    Some(KeyPair::from_pem(key).ok()?.public_key_pem())
}

impl Authority {
    /// Reads the CA of `directory` (`ca.crt` and `ca.key`). Generates a new one with the common name `name`
    /// if it is missing, invalid or about to expire.
    ///
    /// # Errors
    /// If the files can't be read or written.
    pub fn load_or_create(
        directory: &Path,
        name: &str,
        renewal: Renewal,
        now: OffsetDateTime,
    ) -> Result<Authority, Failure> {
        let certificate = directory.join("ca.crt");
        let key = directory.join("ca.key");
        if let (Some(pem), Some(key)) = (file::read(&certificate)?, file::read(&key)?)
            && is_reusable_ca(&pem, &key, now + LEAF_LIFE)
            && let Some(signer) = Signer::parse(&pem, &key)
        {
            return Ok(Authority { directory: directory.to_owned(), renewal, signer });
        }

        let key_pem = new_key()?;
        let generated =
            CertificateAndKey { certificate: Signer::new_certificate(&key_pem, name, now)?, key: key_pem };
        file::write_pair(&certificate, &key, &generated)?;

        let signer = Signer::parse(&generated.certificate, &generated.key)
            .expect("the CA was just made with this key");
        Ok(Authority { directory: directory.to_owned(), renewal, signer })
    }

    /// Reads an existing CA, which is to issue certificates into `directory`.
    ///
    /// # Errors
    /// If the files can't be read, or don't belong together; `help` is the hint of the error.
    pub fn load(certificate: &Path, key: &Path, directory: &Path, help: &str) -> Result<Authority, Failure> {
        let read = |path| pintle_input::file::read(path).map_err(|error| Failure::file(path, &error, help));
        let (pem, key_pem) = (read(certificate)?, read(key)?);
        let Some(signer) = Signer::parse(&pem, &key_pem) else {
            let problem = format!(
                "{} does not begin with the CA whose key is {}",
                certificate.display(),
                key.display()
            );
            return Err(Failure::with_help(problem, help));
        };
        Ok(Authority { directory: directory.to_owned(), renewal: Renewal::IfNeeded, signer })
    }

    /// CA certificate in PEM.
    pub fn certificate(&self) -> &str {
        &self.signer.certificate
    }

    /// Returns the certificate `name` of the directory, after issuing a new one if necessary.
    ///
    /// # Errors
    /// If the files can't be read or written.
    pub fn issued(
        &self,
        name: &str,
        spec: &CertificateSpec,
        now: OffsetDateTime,
    ) -> Result<CertificateFiles, Failure> {
        let certificate = self.directory.join(format!("{name}.crt"));
        let key = self.directory.join(format!("{name}.key"));

        let is_reusable = match (file::read(&certificate)?, file::read(&key)?) {
            (Some(pem), Some(key)) => self.signer.can_reuse(&pem, &key, spec, now),
            _ => false,
        };
        if !is_reusable || self.renewal == Renewal::All {
            file::write_pair(&certificate, &key, &self.signer.issue(spec, now, LEAF_LIFE)?)?;
        }
        Ok(CertificateFiles { certificate, key })
    }
}

/// Generates a self-signed serving certificate.
pub(super) fn self_signed_certificate(
    spec: &CertificateSpec,
    now: OffsetDateTime,
) -> Result<CertificateAndKey, Failure> {
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    let params = with_validity(spec.params()?, now, LEAF_LIFE);
    Ok(CertificateAndKey { certificate: params.self_signed(&key)?.pem(), key: key.serialize_pem() })
}

/// Returns the key pair `name.key` and `name.pub` of a directory, after generating it if it is missing.
///
/// # Errors
/// If the files can't be read or written.
pub fn key_pair(directory: &Path, name: &str) -> Result<(PathBuf, PathBuf), Failure> {
    let public = directory.join(format!("{name}.pub"));
    let key = directory.join(format!("{name}.key"));

    let existing = file::read(&key)?.and_then(|pem| KeyPair::from_pem(&pem).ok());
    let pair = match existing {
        Some(pair) => pair,
        None => {
            let generated = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
            file::write_key(&key, &generated.serialize_pem())?;
            generated
        }
    };

    let pem = pair.public_key_pem();
    if file::read(&public)?.as_deref() != Some(pem.as_str()) {
        file::write_public(&public, &pem)?;
    }
    Ok((public, key))
}

fn authority_params(name: &str, now: OffsetDateTime) -> CertificateParams {
    let mut params = with_validity(CertificateParams::default(), now, AUTHORITY_LIFE);
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages =
        vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign, KeyUsagePurpose::DigitalSignature];
    params
}

fn with_validity(mut params: CertificateParams, now: OffsetDateTime, life: Duration) -> CertificateParams {
    params.not_before = now - SKEW;
    params.not_after = now + life;
    params
}

/// Whether a CA certificate matches its key and is valid until `until` or longer.
fn is_reusable_ca(certificate: &str, key: &str, until: OffsetDateTime) -> bool {
    is_ca_with_key(certificate, key)
        && first_of(certificate)
            .is_some_and(|ca| ca.not_after >= until.unix_timestamp() && ca.check_signature(&ca.key).is_ok())
}

/// Whether a certificate is that of a CA with this key. Another CA may have signed it.
fn is_ca_with_key(certificate: &str, key: &str) -> bool {
    first_of(certificate).is_some_and(|certificate| {
        certificate.extensions.basic_constraints.is_some_and(|constraints| constraints.is_ca)
            && matches_key(key, &certificate)
    })
}

/// Whether a certificate matches `spec` and its key, is signed by the CA, and does not expire soon.
pub(super) fn is_reusable_certificate(
    certificate: &str,
    key: &str,
    spec: &CertificateSpec,
    authority: &str,
    now: OffsetDateTime,
) -> bool {
    let (Some(certificate), Some(authority)) = (first_of(certificate), first_of(authority)) else {
        return false;
    };
    certificate.not_after >= (now + RENEW_WITHIN).unix_timestamp()
        && matches_key(key, &certificate)
        && has_subject(&certificate, spec)
        && certificate.check_signature(&authority.key).is_ok()
}

fn first_of(pem: &str) -> Option<Certificate> {
    Certificate::parse_tolerantly(&pintle_x509::pem::blocks(pem.as_bytes()).next()?.bytes).ok()
}

fn matches_key(key: &str, certificate: &Certificate) -> bool {
    let public =
        KeyPair::from_pem(key).ok().and_then(|key| PublicKey::parse(&key.subject_public_key_info()).ok());
    public.as_ref() == Some(&certificate.key)
}

/// Whether the certificate has the subject and all alternative names of `spec`.
fn has_subject(certificate: &Certificate, spec: &CertificateSpec) -> bool {
    let alternatives = certificate.extensions.names.clone().unwrap_or_default();
    certificate.subject.common_name == spec.common_name
        && certificate.subject.organizations.first() == spec.organization.as_ref()
        && spec.names.iter().all(|name| alternatives.dns.contains(name))
        && spec.addresses.iter().all(|address| alternatives.addresses.contains(address))
}
