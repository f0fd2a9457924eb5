//! Client certificates: user and groups are the common name and the organizations of a certificate that
//! `--client-ca-file` verifies.
//!
//! Upstream: x509.Authenticator, x509.CommonNameUserConversion

use super::User;
use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::HEXLOWER;
use parking_lot::Mutex;
use pintle_tls::{CaBundle, Certificate, InvalidCertificate, Purpose, Subject};
use rustls::pki_types::CertificateDer;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// OID of the subject attribute with the user's UID.
const UID_OID: &str = "1.3.6.1.4.1.57683.2";

/// Certificate chain from a client's TLS handshake, which proved that the client has the private key. The
/// chain is verified for each request: it may expire while the connection is open, or its CA may be removed.
#[derive(Debug, Default)]
pub struct ClientCertificate {
    /// Leaf first; empty if the client sent none.
    chain: Vec<Certificate>,
    user: Verification<Option<Arc<User>>>,
    common_name: Verification<String>,
}

/// Cached result of the last verification with one of the CA bundles.
#[derive(Debug)]
struct Verification<T>(Mutex<Option<Verified<T>>>);

#[derive(Debug)]
struct Verified<T> {
    /// CA bundle that was used.
    authorities: Arc<CaBundle>,
    /// Unix time in seconds in which the result is valid. Outside of it, also if the clock was set back, the
    /// chain is verified again.
    valid: Range<u64>,
    outcome: Result<T, InvalidCertificate>,
}

impl ClientCertificate {
    /// Parses a certificate chain.
    ///
    /// # Errors
    /// [`InvalidCertificate`] if a certificate can't be parsed.
    pub fn read(chain: &[CertificateDer<'_>]) -> Result<ClientCertificate, InvalidCertificate> {
        let parse = |der: &CertificateDer<'_>| Certificate::parse(der.clone().into_owned());
        let chain = chain.iter().map(parse).collect::<Result<_, _>>()?;
        Ok(ClientCertificate { chain, ..ClientCertificate::default() })
    }

    /// Seconds until the certificate expires, below 0 if it has; `None` without a certificate. `now` is the
    /// time since the Unix epoch.
    pub fn remaining_lifetime(&self, now: Duration) -> Option<i64> {
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        self.chain.first().map(|leaf| leaf.not_after().saturating_sub(now))
    }

    /// User of the certificate, with the group `system:authenticated`; `None` without a certificate, a CA
    /// bundle, or a common name. `now` is the time since the Unix epoch. `reads_uid` is the state of the feature gate
    /// `AllowParsingUserUIDFromCertAuth`.
    pub fn user(
        &self,
        authorities: Option<&Arc<CaBundle>>,
        now: Duration,
        reads_uid: bool,
    ) -> Result<Option<Arc<User>>, InvalidCertificate> {
        let user = self.user.verify(&self.chain, authorities, now, |leaf| user(leaf, reads_uid))?;
        Ok(user.flatten())
    }

    /// Common name of a certificate that `authorities` verify; `None` without a certificate or a CA bundle.
    pub fn common_name(
        &self,
        authorities: Option<&Arc<CaBundle>>,
        now: Duration,
    ) -> Result<Option<String>, InvalidCertificate> {
        self.common_name.verify(&self.chain, authorities, now, |leaf| Ok(leaf.subject().common_name.clone()))
    }
}

impl<T: Clone> Verification<T> {
    /// Verifies a chain, and returns what `read` finds in its leaf.
    fn verify(
        &self,
        chain: &[Certificate],
        authorities: Option<&Arc<CaBundle>>,
        now: Duration,
        read: impl FnOnce(&Certificate) -> Result<T, InvalidCertificate>,
    ) -> Result<Option<T>, InvalidCertificate> {
        let Some(authorities) = authorities else { return Ok(None) };
        let Some((leaf, intermediates)) = chain.split_first() else { return Ok(None) };

        let mut cached = self.0.lock();
        if let Some(verified) = &*cached
            && Arc::ptr_eq(&verified.authorities, authorities)
            && verified.valid.contains(&now.as_secs())
        {
            return verified.outcome.clone().map(Some);
        }

        let (valid_until, outcome) = match authorities.verify(leaf, intermediates, Purpose::ClientAuth, now) {
            Ok(until) => (until, read(leaf)),
            // A rejected certificate may become valid later.
            Err(error) => (now.as_secs() + 1, Err(error)),
        };

        *cached = Some(Verified {
            authorities: Arc::clone(authorities),
            valid: now.as_secs()..valid_until,
            outcome: outcome.clone(),
        });
        outcome.map(Some)
    }
}

impl<T> Default for Verification<T> {
    fn default() -> Verification<T> {
        Verification(Mutex::new(None))
    }
}

/// User of a verified certificate.
fn user(leaf: &Certificate, reads_uid: bool) -> Result<Option<Arc<User>>, InvalidCertificate> {
    let subject = leaf.subject();
    if subject.common_name.is_empty() {
        return Ok(None);
    }

    let uid = if reads_uid { uid(subject)? } else { String::new() };
    let credential_id = format!("X509SHA256={}", fingerprint(leaf));

    let user = User {
        name: subject.common_name.clone(),
        uid,
        groups: subject.organizations.clone(),
        extra: vec![("authentication.kubernetes.io/credential-id".to_owned(), vec![credential_id])],
        impersonator: None,
    };
    Ok(Some(Arc::new(user.with_authenticated_group())))
}

/// SHA-256 of a certificate, in hexadecimal.
fn fingerprint(certificate: &Certificate) -> String {
    HEXLOWER.encode(digest(&SHA256, certificate.der()).as_ref())
}

/// UID in a subject, or "".
///
/// Upstream: x509.parseUIDFromCert
fn uid(subject: &Subject) -> Result<String, InvalidCertificate> {
    let attributes = subject.attributes.iter().filter(|(oid, _)| oid == UID_OID);
    let uids: Vec<&str> = attributes.map(|(_, value)| value.as_str()).collect();

    let problem = match uids[..] {
        [] => return Ok(String::new()),
        [""] => "UID cannot be an empty string".to_owned(),
        [uid] => return Ok(uid.to_owned()),
        _ => format!("expected 1 UID, but found multiple: [{}]", uids.join(" ")),
    };
    Err(InvalidCertificate::Malformed(problem))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::pki::{Authority, Subject};

    /// 2026-01-01.
    const START: u64 = 1_767_225_600;

    fn authority() -> (Authority, Arc<CaBundle>) {
        let issuer = Authority::generate();
        let certificate = Certificate::parse(issuer.der().into()).unwrap();
        (issuer, Arc::new(CaBundle::new(vec![certificate])))
    }

    #[test]
    fn uid_is_read_only_with_its_gate() {
        let (issuer, authorities) = authority();
        let leaf = issuer.issue(Subject::default().attribute(&[1, 3, 6, 1, 4, 1, 57683, 2], "u"));

        for (is_enabled, uid) in [(true, "u"), (false, "")] {
            let certificate = ClientCertificate::read(&[leaf.der.clone().into()]).unwrap();
            let user = certificate.user(Some(&authorities), Duration::from_secs(START), is_enabled);
            assert_eq!(user.unwrap().unwrap().uid, uid);
        }
    }

    #[test]
    fn certificate_expires_on_open_connection() {
        let (issuer, authorities) = authority();
        let subject = Subject::default().common_name("bob").not_before(2026, 1, 1).not_after(2026, 1, 2);
        let leaf = issuer.issue(subject);
        let certificate = ClientCertificate::read(&[leaf.der.into()]).unwrap();

        let name = |authorities: &Arc<CaBundle>, second: u64| {
            let user = certificate.user(Some(authorities), Duration::from_secs(START + second), true);
            user.map(|user| user.unwrap().name.clone()).map_err(|invalid| invalid.to_string())
        };

        assert_eq!(name(&authorities, 0), Ok("bob".to_owned()));
        assert_eq!(name(&authorities, 86_400), Ok("bob".to_owned()));
        assert!(name(&authorities, 86_401).unwrap_err().contains("certificate has expired"));
        assert_eq!(name(&authorities, 1), Ok("bob".to_owned()));

        // The CA was replaced.
        assert!(name(&self::authority().1, 1).unwrap_err().contains("signed by unknown authority"));
        assert!(matches!(certificate.user(None, Duration::ZERO, true), Ok(None)));
    }
}
