//! Verification of certificate chains, by the rules of Go's `x509.Certificate.Verify`, for which existing clusters were
//! set up. Chains that need rare features are rejected: certificate policies, and name constraints for URIs and e-mail
//! addresses.

use crate::certificate::{Certificate, Purpose};
use crate::invalid_certificate::InvalidCertificate;
use crate::names;
use crate::revoked::Revoked;
use pintle_x509::{PublicKey, SignatureError};
use rustls::DistinguishedName;
use std::sync::Arc;
use std::time::Duration;

/// Most signatures to verify per chain, as clients choose which certificates they send.
const SIGNATURES_MAX: usize = 100;

/// Certificates of trusted CAs.
#[derive(Clone, Debug, Default)]
pub struct CaBundle {
    certificates: Vec<Certificate>,
    revoked: Option<Arc<Revoked>>,
}

impl CaBundle {
    /// Trusts these certificates.
    pub fn new(certificates: Vec<Certificate>) -> CaBundle {
        CaBundle { certificates, revoked: None }
    }

    /// The same CAs, but these certificates are rejected.
    pub(crate) fn without(&self, revoked: Option<Arc<Revoked>>) -> CaBundle {
        CaBundle { certificates: self.certificates.clone(), revoked }
    }

    /// Whether a certificate is revoked, one that was sent with it, or a CA of the bundle that has signed one of them.
    /// This holds for an expired certificate too, whose watches may still be open.
    pub(crate) fn is_revoked(&self, leaf: &Certificate, intermediates: &[Certificate]) -> bool {
        let Some(revoked) = &self.revoked else { return false };
        // Nobody can revoke a root, and it may have the serial number of a certificate that it has signed.
        let is_revoked_ca = |ca: &Certificate| revoked.contains(&ca.parsed) && !is_root(ca);
        let has_signed = |ca: &Certificate| {
            [leaf].into_iter().chain(intermediates).any(|child| child.parsed.is_issued_by(&ca.parsed))
        };

        revoked.contains(&leaf.parsed)
            || intermediates.iter().any(is_revoked_ca)
            || self.certificates.iter().any(|ca| is_revoked_ca(ca) && has_signed(ca))
    }

    /// Whether the bundle has no certificates.
    pub fn is_empty(&self) -> bool {
        self.certificates.is_empty()
    }

    /// Whether both bundles have a certificate in common.
    pub fn overlaps(&self, other: &CaBundle) -> bool {
        self.certificates.iter().any(|first| other.certificates.iter().any(|other| first.der == other.der))
    }

    /// Whether a certificate that one of these CAs issues can be valid for `other`, as far as both bundles show.
    pub fn leads_to(&self, other: &CaBundle) -> bool {
        let leads_to = |ca: &Certificate, trusted: &Certificate| {
            ca.der == trusted.der || ca.parsed.is_issued_by(&trusted.parsed)
        };
        self.certificates.iter().any(|ca| other.certificates.iter().any(|trusted| leads_to(ca, trusted)))
    }

    /// Subjects of the CAs, for the certificate request in a handshake.
    pub fn subjects(&self) -> Vec<DistinguishedName> {
        self.certificates
            .iter()
            .map(|authority| DistinguishedName::from(authority.parsed.subject_der.clone()))
            .collect()
    }

    /// Verifies a certificate at `now`, a Unix time. Returns the Unix time in seconds until which the chain is valid.
    ///
    /// # Errors
    /// The first reason to reject the certificate.
    pub fn verify(
        &self,
        leaf: &Certificate,
        intermediates: &[Certificate],
        purpose: Purpose,
        now: Duration,
    ) -> Result<u64, InvalidCertificate> {
        check_certificate(leaf, now)?;
        if self.is_revoked(leaf, intermediates) {
            return Err(InvalidCertificate::Revoked);
        }

        let mut search = Search {
            roots: &self.certificates,
            intermediates,
            purpose,
            now,
            signatures: 0,
            root_error: None,
        };
        if self.certificates.iter().any(|root| root.der == leaf.der) {
            return search.accept(&[leaf]);
        }
        search.build_chains(&[leaf])
    }

    /// Verifies a server certificate, which must be valid for this name or IP address.
    ///
    /// # Errors
    /// The first reason to reject the certificate.
    pub fn verify_server(
        &self,
        leaf: &Certificate,
        intermediates: &[Certificate],
        name: &str,
        now: Duration,
    ) -> Result<(), InvalidCertificate> {
        check_certificate(leaf, now)?;
        names::verify_hostname(leaf.parsed.extensions.names.as_ref(), &leaf.subject().common_name, name)?;
        self.verify(leaf, intermediates, Purpose::ServerAuth, now).map(|_until| ())
    }
}

/// Whether a CA has signed itself. An intermediate CA may have the name of its issuer, too.
fn is_root(ca: &Certificate) -> bool {
    // Old roots have signatures that can't be verified. No chain has such an intermediate.
    ca.parsed.issuer_der == ca.parsed.subject_der
        && matches!(ca.parsed.check_signature(&ca.parsed.key), Ok(()) | Err(SignatureError::Insecure(_)))
}

/// Checks that apply to every certificate in a chain.
fn check_certificate(certificate: &Certificate, now: Duration) -> Result<(), InvalidCertificate> {
    if certificate.parsed.extensions.has_unhandled_critical {
        return Err(InvalidCertificate::UnhandledCriticalExtension);
    }
    certificate.check_time(now)
}

struct Search<'a> {
    roots: &'a [Certificate],
    intermediates: &'a [Certificate],
    purpose: Purpose,
    now: Duration,
    /// Number of verified signatures.
    signatures: usize,
    /// Why a complete chain was rejected.
    root_error: Option<InvalidCertificate>,
}

impl<'a> Search<'a> {
    /// Extends `chain` until it ends with a trusted CA.
    ///
    /// Upstream: x509.Certificate.buildChains
    fn build_chains(&mut self, chain: &[&'a Certificate]) -> Result<u64, InvalidCertificate> {
        let child = chain[chain.len() - 1];
        let mut hint = None;
        let mut last_error = None;

        let roots = self.roots.iter().map(|root| (true, root));
        for (is_root, parent) in roots.chain(self.intermediates.iter().map(|parent| (false, parent))) {
            if parent.parsed.subject_der != child.parsed.issuer_der {
                continue;
            }

            self.signatures += 1;
            if self.signatures > SIGNATURES_MAX {
                return Err(InvalidCertificate::SignatureLimit);
            }

            if parent.parsed.key == PublicKey::Unsupported
                || chain.iter().any(|certificate| is_same_holder(certificate, parent))
            {
                continue;
            }
            if let Err(reason) = check_signature_from(child, parent) {
                hint.get_or_insert_with(|| (Box::new(reason), parent.subject().common_name.clone()));
                continue;
            }
            if let Err(reason) = self.check_parent(parent, is_root, chain) {
                last_error = Some(reason);
                continue;
            }

            let longer = [chain, &[parent]].concat();
            let found = if is_root { self.accept(&longer) } else { self.build_chains(&longer) };
            match found {
                Ok(until) => return Ok(until),
                Err(InvalidCertificate::SignatureLimit) => return Err(InvalidCertificate::SignatureLimit),
                Err(reason) if is_root => self.root_error = self.root_error.take().or(Some(reason)),
                Err(reason) => last_error = Some(reason),
            }
        }

        Err(self.root_error.clone().or(last_error).unwrap_or(InvalidCertificate::UnknownAuthority { hint }))
    }

    /// Upstream: x509.Certificate.isValid
    fn check_parent(
        &self,
        parent: &Certificate,
        is_root: bool,
        chain: &[&Certificate],
    ) -> Result<(), InvalidCertificate> {
        check_certificate(parent, self.now)?;

        let constraints = parent.parsed.extensions.basic_constraints.as_ref();
        if !is_root && !constraints.is_some_and(|constraints| constraints.is_ca) {
            return Err(InvalidCertificate::NotAuthorizedToSign);
        }

        let max_path_length = constraints.and_then(|constraints| constraints.max_path_length);
        // The leaf is not an intermediate.
        if max_path_length.is_some_and(|max_path_length| chain.len() as u64 - 1 > max_path_length) {
            return Err(InvalidCertificate::TooManyIntermediates);
        }
        Ok(())
    }

    /// Verifies a complete chain. Returns the time until which it is valid.
    fn accept(&self, chain: &[&Certificate]) -> Result<u64, InvalidCertificate> {
        if chain[..chain.len() - 1].iter().any(|certificate| certificate.parsed.extensions.requires_policies)
        {
            return Err(InvalidCertificate::Policies);
        }
        if !chain.iter().all(|certificate| certificate.allows(self.purpose)) {
            return Err(InvalidCertificate::IncompatibleUsage);
        }

        for (at, certificate) in chain.iter().enumerate() {
            let Some(names) = &certificate.parsed.extensions.names else { continue };
            let mut above =
                chain[at + 1..].iter().filter_map(|parent| parent.parsed.extensions.constraints.as_ref());
            above.try_for_each(|constraints| names::check_constraints(constraints, names))?;
        }

        let until = chain.iter().map(|certificate| certificate.not_after()).min().unwrap_or_default();
        Ok(until.try_into().unwrap_or_default())
    }
}

/// Whether two certificates have the same subject, key and names, so that a chain needs only one of them.
fn is_same_holder(first: &Certificate, other: &Certificate) -> bool {
    first.parsed.subject_der == other.parsed.subject_der
        && first.parsed.key == other.parsed.key
        && first.parsed.extensions.names == other.parsed.extensions.names
}

/// Upstream: x509.Certificate.CheckSignatureFrom
fn check_signature_from(child: &Certificate, parent: &Certificate) -> Result<(), InvalidCertificate> {
    let is_authority = match &parent.parsed.extensions.basic_constraints {
        Some(constraints) => constraints.is_ca,
        // Before version 3 there was no extension for it.
        None => parent.parsed.version < 3,
    };
    if !is_authority || parent.parsed.extensions.forbids_signing_certificates {
        return Err(InvalidCertificate::NotAnAuthority);
    }
    Ok(child.parsed.check_signature(&parent.parsed.key)?)
}
