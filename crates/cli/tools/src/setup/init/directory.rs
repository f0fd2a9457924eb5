//! The operator's directory as it will be: its CAs, and the certificates that they sign. It changes nothing.

use super::subjects;
use crate::setup::changes::{Changes, Readers, read};
use crate::setup::layout::{Pair, TOKEN_KEY, TOKEN_PUBLIC_KEY, USERS};
use pintle_command::access_settings::digest;
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::{
    CertificateAndKey, CertificateSpec, Renewal, Signer, certificates, is_signed_by, new_key, public_key,
};
use pintle_meta::time::Time;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use time::{Duration, OffsetDateTime};

pub(super) const RESTORE: &str =
    "put it back from your copy of the directory; a new one would not fit the cluster";

/// What a missing key means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::setup) enum Age {
    /// The key is generated.
    New,
    /// The key is lost.
    InUse,
}

/// How certificates are issued.
#[derive(Clone, Copy, Debug)]
pub(in crate::setup) struct Issuing {
    pub(in crate::setup) now: OffsetDateTime,
    pub(in crate::setup) validity_seconds: u32,
    pub(in crate::setup) renewal: Renewal,
}

pub(in crate::setup) struct Directory {
    path: PathBuf,
    age: Age,
    issuing: Issuing,
    pub(in crate::setup) changes: Changes,
    /// The texts that the files will have, by their names.
    pub(in crate::setup) files: BTreeMap<String, String>,
    signers: BTreeMap<Pair, Signer>,
    /// Unix time at which the first certificate or CA expires.
    pub(super) first_expiry: i64,
}

impl Directory {
    /// Reads the CAs and the key for tokens.
    pub(in crate::setup) fn open(path: &Path, age: Age, issuing: Issuing) -> Result<Directory, Failure> {
        let mut directory = Directory {
            path: path.to_owned(),
            age,
            issuing,
            changes: Changes::default(),
            files: BTreeMap::new(),
            signers: BTreeMap::new(),
            first_expiry: i64::MAX,
        };
        for (pair, name) in subjects::AUTHORITIES {
            directory.add_authority(pair, name)?;
        }

        let key = directory.permanent(TOKEN_KEY, Readers::Owner, new_key)?;
        let public = public_key(&key).ok_or_else(|| directory.unusable(TOKEN_KEY, "is no private key"))?;
        directory.permanent(TOKEN_PUBLIC_KEY, Readers::Everybody, || Ok(public))?;
        Ok(directory)
    }

    pub(super) fn renew_all(&mut self) {
        self.issuing.renewal = Renewal::All;
    }

    pub(in crate::setup) fn path(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    pub(super) fn unusable(&self, name: &str, problem: &str) -> Failure {
        let help = if self.age == Age::InUse { RESTORE } else { "correct it, or name an empty --directory" };
        Failure::with_help(format!("{} {problem}", self.path(name).display()), help)
    }

    /// The text of a file that only a new directory may lack.
    pub(super) fn permanent(
        &mut self,
        name: &str,
        readers: Readers,
        generate: impl FnOnce() -> Result<String, Failure>,
    ) -> Result<String, Failure> {
        self.generated_once(name, self.age, readers, generate)
    }

    /// The same for a file with an age of its own.
    pub(super) fn generated_once(
        &mut self,
        name: &str,
        age: Age,
        readers: Readers,
        generate: impl FnOnce() -> Result<String, Failure>,
    ) -> Result<String, Failure> {
        let text = match read(&self.path(name))? {
            Some(text) if text.trim().is_empty() => return Err(self.unusable(name, "is empty")),
            Some(text) => text,
            None if age == Age::InUse => return Err(self.unusable(name, "is missing")),
            None => self.changes.create(self.path(name), &generate()?, readers)?,
        };
        self.files.insert(name.to_owned(), text.clone());
        Ok(text)
    }

    pub(super) fn set(&mut self, name: &str, text: String, readers: Readers) -> Result<(), Failure> {
        self.changes.set(self.path(name), &text, readers)?;
        self.files.insert(name.to_owned(), text);
        Ok(())
    }

    fn add_authority(&mut self, pair: Pair, name: &str) -> Result<(), Failure> {
        let Issuing { now, validity_seconds, .. } = self.issuing;
        let key = self.permanent(&pair.key(), Readers::Owner, new_key)?;
        let certificate = self.permanent(&pair.certificate(), Readers::Everybody, || {
            Signer::new_certificate(&key, name, now)
        })?;

        // This file goes to all machines.
        if certificate.contains("PRIVATE KEY") {
            return Err(self.unusable(&pair.certificate(), "must not contain a private key"));
        }
        let mismatch = || {
            self.unusable(
                &pair.certificate(),
                &format!("does not begin with a CA whose key is {}", pair.key()),
            )
        };
        let signer = Signer::parse(&certificate, &key).ok_or_else(mismatch)?;
        self.signers.insert(pair, signer);

        let expiry = self
            .note_expiry(&certificate)
            .map_err(|error| failed(format!("{}: {error}", self.path(&pair.certificate()).display())))?;
        if expiry < now.unix_timestamp() + i64::from(validity_seconds) {
            self.changes.warnings.push(format!(
                "the CA {} is valid only until {}; docs/operations/certificates.md says how to extend it",
                self.path(&pair.certificate()).display(),
                Time::from_unix(expiry)
            ));
        }
        Ok(())
    }

    /// Keeps a certificate current in the directory itself.
    pub(super) fn add_certificate(&mut self, pair: Pair, spec: &CertificateSpec) -> Result<(), Failure> {
        let existing = self.read_pair(pair)?;
        let is_foreign = certificates(existing.certificate.as_bytes()).is_ok()
            && !is_signed_by(&existing.certificate, &self.files[&pair.issuer().certificate()]);

        if is_foreign {
            let path = self.path(&pair.certificate());
            self.changes.warnings.push(format!(
                "{} is of another CA, and is not renewed unless you delete it",
                path.display()
            ));
            self.files.extend([(pair.certificate(), existing.certificate), (pair.key(), existing.key)]);
            return Ok(());
        }

        let current = self.renewed(pair.issuer(), spec, Some(existing))?;
        self.set(&pair.key(), current.key, Readers::Owner)?;
        self.set(&pair.certificate(), current.certificate, Readers::Everybody)
    }

    /// Keeps a certificate, so that `--revoke` finds it by the name of its user.
    pub(in crate::setup) fn record(&mut self, user: &str, certificate: &str) -> Result<(), Failure> {
        let path = self.path(&format!("{USERS}/{user}/{}.crt", digest(&[certificate])));
        self.changes.set(path, certificate, Readers::Everybody)
    }

    /// What is on the disk now. A missing file counts as empty.
    pub(super) fn read_pair(&self, pair: Pair) -> Result<CertificateAndKey, Failure> {
        Ok(CertificateAndKey {
            certificate: read(&self.path(&pair.certificate()))?.unwrap_or_default(),
            key: read(&self.path(&pair.key()))?.unwrap_or_default(),
        })
    }

    /// The existing certificate, or a new one if that is due.
    pub(in crate::setup) fn renewed(
        &mut self,
        issuer: Pair,
        spec: &CertificateSpec,
        existing: Option<CertificateAndKey>,
    ) -> Result<CertificateAndKey, Failure> {
        let Issuing { now, validity_seconds, renewal } = self.issuing;
        let signer = &self.signers[&issuer];
        let current = match existing {
            Some(existing)
                if renewal == Renewal::IfNeeded
                    && signer.can_reuse(&existing.certificate, &existing.key, spec, now) =>
            {
                existing
            }
            _ => signer.issue(spec, now, Duration::seconds(validity_seconds.into()))?,
        };
        self.note_expiry(&current.certificate)?;
        Ok(current)
    }

    fn note_expiry(&mut self, certificate: &str) -> Result<i64, Failure> {
        let expiry = certificates(certificate.as_bytes()).map_err(failed)?[0].not_after;
        self.first_expiry = self.first_expiry.min(expiry);
        Ok(expiry)
    }
}
