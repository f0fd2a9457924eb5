//! Certificates for tests.

use pintle_raftstore::peers::PeerTls;
use pintle_raftstore::serve::{AllowedClients, TlsFiles};
use pintle_testkit::pki::{Authority, Subject, replace_file};
use std::path::PathBuf;
use tempfile::TempDir;

/// Subject of a member or a client: `NAME`, for 127.0.0.1 and `NAME.local`.
pub(crate) fn subject(name: &str) -> Subject {
    Subject::hosts(&["127.0.0.1", &format!("{name}.local")]).common_name(name)
}

/// A directory with `ca.crt` and certificates for servers and clients.
pub(crate) struct Pki(TempDir);

impl Pki {
    /// Creates all files for members and clients with one authority.
    pub(crate) fn new(authority: &Authority) -> Pki {
        let pki = Pki(TempDir::new().unwrap());
        pki.trust(&[authority]);
        pki.issue(authority, "member", subject("member"));
        pki.issue(authority, "client", subject("client"));
        pki
    }

    /// Replaces the trusted authorities.
    pub(crate) fn trust(&self, authorities: &[&Authority]) {
        let pem: String = authorities.iter().map(|authority| authority.pem()).collect();
        replace_file(&self.path("ca.crt"), &pem);
    }

    pub(crate) fn issue(&self, authority: &Authority, name: &str, subject: Subject) {
        authority.issue(subject).write(self.0.path(), name);
    }

    /// Returns the files of a server and the clients that it allows.
    pub(crate) fn server(&self, allowed: AllowedClients) -> TlsFiles {
        TlsFiles {
            certificate: self.path("member.crt"),
            key: self.path("member.key"),
            client_ca: Some(self.path("ca.crt")),
            require_client: true,
            allowed,
            ..TlsFiles::default()
        }
    }

    /// Returns the files of a client with the certificate `name`, or without a certificate.
    pub(crate) fn client(&self, name: Option<&str>) -> PeerTls {
        let file = |end: &str| name.map(|name| self.path(&format!("{name}.{end}")).into());
        PeerTls { ca: Some(self.path("ca.crt").into()), certificate: file("crt"), key: file("key") }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }
}
