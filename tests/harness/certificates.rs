//! Issues certificates for members and clients, and serves TLS with them.

use crate::member::ctl;
use crate::program::ProgramOutput;
use pintle_launcher::pki::{Authority, Credentials, Subject};
use std::path::Path;
use std::sync::Arc;
use tokio_rustls::TlsAcceptor;

/// Writes a new CA certificate (`ca.crt`) and, signed by it, a certificate with its key for each of these
/// hosts.
pub fn issue(directory: &Path, hosts: &[&str]) {
    let authority = authority(directory);
    for host in hosts {
        let subject = Subject::hosts(&["127.0.0.1", &format!("{host}.local")]);
        authority.issue(subject).write(directory, host);
    }
}

/// Like [`issue`], for the Service with this name in the namespace `default`.
pub(crate) fn issue_for_service(directory: &Path, name: &str) {
    let host = format!("{name}.default.svc");
    authority(directory).issue(Subject::hosts(&[host.as_str()])).write(directory, name);
}

/// Server side of TLS, with the certificate that [`issue`] has written for this host.
pub fn acceptor(directory: &Path, host: &str) -> TlsAcceptor {
    let certificate = directory.join(format!("{host}.crt"));
    let credentials = Credentials::read(&certificate, &certificate.with_extension("key")).unwrap();
    TlsAcceptor::from(Arc::new(credentials.server_config().unwrap()))
}

/// Writes a new CA certificate (`ca.crt`) and, signed by it, client certificates with their keys: file name,
/// user and group.
pub fn issue_clients(directory: &Path, clients: &[(&str, &str, &str)]) {
    let authority = authority(directory);
    for (name, user, group) in clients {
        authority.issue(Subject::default().user(user, group)).write(directory, name);
    }
}

/// Runs `pintle ctl revoke` on `crl.pem` of a directory, which it creates if it is missing. `issuer` and `names` are
/// certificates in that directory, without `.crt`.
pub async fn revoke(directory: &Path, issuer: &str, names: &[&str]) -> ProgramOutput {
    let directory = directory.display();
    let crl = format!("--crl={directory}/crl.pem");
    let issuer = format!("--issuer={directory}/{issuer}.crt");
    let files: Vec<String> = names.iter().map(|name| format!("{directory}/{name}.crt")).collect();

    let mut words = vec!["revoke", "--create", crl.as_str(), issuer.as_str()];
    words.extend(files.iter().map(String::as_str));
    ctl(&words).await
}

fn authority(directory: &Path) -> Authority {
    let authority = Authority::generate();
    std::fs::write(directory.join("ca.crt"), authority.pem()).unwrap();
    std::fs::write(directory.join("ca.key"), authority.key()).unwrap();
    authority
}
