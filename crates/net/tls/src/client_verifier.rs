//! Verification of client certificates by a server.

use crate::certificate::{Certificate, Purpose};
use crate::handshake::{PeerRules, verify_signature};
use crate::names;
use crate::verify::CaBundle;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use std::sync::Arc;
use std::time::Duration;

/// When client certificates are verified.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClientAuth {
    /// During the handshake. With `client_ca` every client must have a certificate, as in etcd.
    /// It may have the flaws that are accepted in files.
    #[default]
    Handshake,
    /// With each request, by [`ServerTls::authorities`](crate::ServerTls::authorities), as in kube-apiserver. The
    /// handshake only verifies that the client has the private key of its certificate.
    Request,
}

/// CA bundles that verify client certificates.
#[derive(Clone, Debug, Default)]
pub(crate) struct Authorities {
    pub(crate) clients: Option<Arc<CaBundle>>,
    pub(crate) proxies: Option<Arc<CaBundle>>,
}

impl Authorities {
    /// Whether no file was loaded again since `other`.
    pub(crate) fn are_same(&self, other: &Authorities) -> bool {
        let is_same = |first: &Option<Arc<CaBundle>>, other: &Option<Arc<CaBundle>>| {
            first.as_ref().map(Arc::as_ptr) == other.as_ref().map(Arc::as_ptr)
        };
        is_same(&self.clients, &other.clients) && is_same(&self.proxies, &other.proxies)
    }

    /// Whether a client with this chain is revoked.
    pub(crate) fn is_revoked(&self, chain: &[Certificate]) -> bool {
        let Some((leaf, intermediates)) = chain.split_first() else { return false };
        self.clients.iter().chain(&self.proxies).any(|bundle| bundle.is_revoked(leaf, intermediates))
    }

    /// Subjects of all CAs, each once.
    pub(crate) fn subjects(&self) -> Vec<DistinguishedName> {
        let mut subjects: Vec<DistinguishedName> = Vec::new();
        for subject in self.clients.iter().chain(&self.proxies).flat_map(|bundle| bundle.subjects()) {
            if !subjects.iter().any(|known| known.as_ref() == subject.as_ref()) {
                subjects.push(subject);
            }
        }
        subjects
    }
}

/// Verifier of client certificates in the handshake.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    /// Subjects of the CAs, which clients get to choose a certificate.
    pub(crate) subjects: Vec<DistinguishedName>,
    pub(crate) authorities: Arc<CaBundle>,
    pub(crate) allowed: AllowedClients,
    pub(crate) client_auth: ClientAuth,
    pub(crate) schemes: Vec<SignatureScheme>,
}

impl ClientVerifier {
    fn rules(&self) -> PeerRules {
        match self.client_auth {
            ClientAuth::Handshake => PeerRules::Tolerant,
            ClientAuth::Request => PeerRules::Go,
        }
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.client_auth == ClientAuth::Handshake
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.subjects
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if self.client_auth == ClientAuth::Request {
            return Ok(ClientCertVerified::assertion());
        }

        let certificate = self.rules().parse(certificate)?;
        let intermediates = self.rules().parse_all(intermediates)?;
        let now = Duration::from_secs(now.as_secs());
        self.authorities.verify(&certificate, &intermediates, Purpose::ClientAuth, now)?;

        if !self.allowed.allows(&certificate) {
            return Err(CertificateError::ApplicationVerificationFailure.into());
        }
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_signature(&self.rules().parse(certificate)?, signed, false, message)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_signature(&self.rules().parse(certificate)?, signed, true, message)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes.clone()
    }
}

/// Client certificates to accept, of those that the CA bundle verifies. They are restricted by name, like with etcd's
/// `--peer-cert-allowed-cn` and `--*-cert-allowed-hostname`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum AllowedClients {
    /// All certificates.
    #[default]
    Any,
    /// Certificates with one of these common names.
    CommonNames(Vec<String>),
    /// Certificates that are valid for one of these host names or IP addresses.
    Hosts(Vec<String>),
    /// Certificates with any host name or IP address, as those of servers have.
    AnyHost,
}

impl AllowedClients {
    pub(crate) fn allows(&self, certificate: &Certificate) -> bool {
        match self {
            AllowedClients::Any => true,
            AllowedClients::CommonNames(names) => names.contains(&certificate.subject().common_name),
            AllowedClients::Hosts(hosts) => {
                let names = certificate.parsed.extensions.names.as_ref();
                hosts.iter().any(|host| names::verify_hostname(names, "", host).is_ok())
            }
            AllowedClients::AnyHost => {
                let names = certificate.parsed.extensions.names.as_ref();
                names.is_some_and(|names| !names.dns.is_empty() || !names.addresses.is_empty())
            }
        }
    }
}
