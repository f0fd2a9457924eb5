//! The files with which the processes of a cluster authenticate each other and their administrator.

use super::storage::StorageTls;
use crate::apiserver::admin_token_file;
use crate::pki::{Authority, KeyType, Subject};
use std::fs::File;
use std::io::{self, Write};
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// One side of a TLS connection.
#[derive(Clone, Debug)]
pub struct TlsFiles {
    /// The CA that verifies the other side.
    pub authority: PathBuf,
    /// Its own certificate.
    pub certificate: PathBuf,
    /// The key of that certificate.
    pub key: PathBuf,
}

impl TlsFiles {
    /// `ca.crt`, `NAME.crt` and `NAME.key` in a directory.
    pub fn named(name: &str, directory: &Path) -> TlsFiles {
        TlsFiles {
            authority: directory.join("ca.crt"),
            certificate: directory.join(format!("{name}.crt")),
            key: directory.join(format!("{name}.key")),
        }
    }

    /// The flags with these names that set the CA, the certificate and the key.
    pub fn flags(&self, authority: &str, certificate: &str, key: &str) -> [String; 3] {
        [(authority, &self.authority), (certificate, &self.certificate), (key, &self.key)]
            .map(|(flag, path)| format!("--{flag}={}", path.display()))
    }
}

/// Certificates, keys and the token of a cluster.
#[derive(Clone, Debug)]
pub struct Pki {
    /// Those of the members and their clients.
    pub storage: StorageTls,
    /// The certificate of the API servers, and the CA that has signed it.
    pub apiserver: TlsFiles,
    /// Bearer token of a user in the group `system:masters`.
    pub admin_token: String,
    pub(super) token_file: PathBuf,
    /// The keys that verify and sign the tokens of service accounts.
    pub(super) service_account_keys: (PathBuf, PathBuf),
}

impl Pki {
    /// Writes one certificate for all processes into `directory`. It is valid for these addresses, for the user `admin`
    /// in `system:masters`, and for thousands of years, whatever a clock jumps to.
    ///
    /// # Errors
    /// If a file can't be written.
    pub fn create(
        directory: &Path,
        authority: &Authority,
        addresses: &[IpAddr],
        key_type: KeyType,
        admin_token: &str,
    ) -> io::Result<Pki> {
        let hosts: Vec<String> = addresses.iter().map(IpAddr::to_string).collect();
        let hosts: Vec<&str> = hosts.iter().map(String::as_str).collect();
        let credentials =
            authority.issue_with(Subject::hosts(&hosts).user("admin", "system:masters"), key_type);

        let files = TlsFiles::named("tls", directory);
        write(&files.authority, &authority.pem())?;
        write(&files.certificate, &credentials.certificate)?;
        write(&files.key, &credentials.key)?;

        Ok(Pki {
            storage: StorageTls { member: files.clone(), peer: Some(files.clone()), client: files.clone() },
            service_account_keys: (files.key.clone(), files.key.clone()),
            apiserver: files,
            token_file: write_token_file(directory, admin_token)?,
            admin_token: admin_token.to_owned(),
        })
    }

    /// The files that `kubeadm init phase certs all` writes into `directory`, and a token file beside them.
    ///
    /// # Errors
    /// If the token file can't be written.
    pub fn of_kubeadm(directory: &Path, admin_token: &str) -> io::Result<Pki> {
        let etcd = directory.join("etcd");
        let client = TlsFiles {
            authority: etcd.join("ca.crt"),
            ..TlsFiles::named("apiserver-etcd-client", directory)
        };

        Ok(Pki {
            storage: StorageTls {
                member: TlsFiles::named("server", &etcd),
                peer: Some(TlsFiles::named("peer", &etcd)),
                client,
            },
            apiserver: TlsFiles::named("apiserver", directory),
            service_account_keys: (directory.join("sa.pub"), directory.join("sa.key")),
            token_file: write_token_file(directory, admin_token)?,
            admin_token: admin_token.to_owned(),
        })
    }
}

fn write_token_file(directory: &Path, token: &str) -> io::Result<PathBuf> {
    let path = directory.join("tokens.csv");
    write(&path, &admin_token_file(token))?;
    Ok(path)
}

/// Writes a file that only its owner can read.
fn write(path: &Path, text: &str) -> io::Result<()> {
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())
}
