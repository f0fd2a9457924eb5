//! Certificate authority (CA) that is stored in a directory.

use super::certificate_spec::CertificateSpec;
use super::file;
use super::verify;
use crate::failure::Failure;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256,
};
use std::path::{Path, PathBuf};
use time::{Duration, OffsetDateTime};

/// Validity of a CA certificate.
const AUTHORITY_LIFE: Duration = Duration::days(3650);
/// Validity of an issued certificate.
const LEAF_LIFE: Duration = Duration::days(365);
/// `notBefore` is this much earlier than the time of issue, in case of clock skew.
const SKEW: Duration = Duration::minutes(5);

/// CA that issues certificates into its directory.
#[derive(Debug)]
pub struct Authority {
    directory: PathBuf,
    renewal: Renewal,
    certificate: String,
    issuer: Issuer<'static, KeyPair>,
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
pub(super) struct CertificateAndKey {
    pub(super) certificate: String,
    pub(super) key: String,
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
            && verify::is_reusable_ca(&pem, &key, now + LEAF_LIFE)
        {
            let issuer = Issuer::from_ca_cert_pem(&pem, KeyPair::from_pem(&key)?)?;
            return Ok(Authority { directory: directory.to_owned(), renewal, certificate: pem, issuer });
        }

        let key_pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let params = authority_params(name, now);
        let pem = params.self_signed(&key_pair)?.pem();
        let generated = CertificateAndKey { certificate: pem.clone(), key: key_pair.serialize_pem() };
        file::write_pair(&certificate, &key, &generated)?;

        let issuer = Issuer::new(params, key_pair);
        Ok(Authority { directory: directory.to_owned(), renewal, certificate: pem, issuer })
    }

    /// Reads an existing CA, which is to issue certificates into `directory`.
    ///
    /// # Errors
    /// If the files can't be read, or don't belong together; `help` is the hint of the error.
    pub fn load(certificate: &Path, key: &Path, directory: &Path, help: &str) -> Result<Authority, Failure> {
        let read = |path| std::fs::read_to_string(path).map_err(|error| Failure::file(path, &error, help));
        let (pem, key_pem) = (read(certificate)?, read(key)?);
        if !verify::is_ca_with_key(&pem, &key_pem) {
            let problem = format!(
                "{} does not begin with the CA whose key is {}",
                certificate.display(),
                key.display()
            );
            return Err(Failure::with_help(problem, help));
        }

        let issuer = Issuer::from_ca_cert_pem(&pem, KeyPair::from_pem(&key_pem)?)?;
        Ok(Authority {
            directory: directory.to_owned(),
            renewal: Renewal::IfNeeded,
            certificate: pem,
            issuer,
        })
    }

    /// CA certificate in PEM.
    pub fn certificate(&self) -> &str {
        &self.certificate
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
            (Some(pem), Some(key)) => {
                verify::is_reusable_certificate(&pem, &key, spec, &self.certificate, now)
            }
            _ => false,
        };
        if !is_reusable || self.renewal == Renewal::All {
            file::write_pair(&certificate, &key, &self.issue(spec, now)?)?;
        }
        Ok(CertificateFiles { certificate, key })
    }

    fn issue(&self, spec: &CertificateSpec, now: OffsetDateTime) -> Result<CertificateAndKey, Failure> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let params = with_validity(spec.params()?, now, LEAF_LIFE);
        let certificate = params.signed_by(&key, &self.issuer)?.pem();
        Ok(CertificateAndKey { certificate, key: key.serialize_pem() })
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
