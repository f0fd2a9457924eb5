//! Certificates and keys of a development server.

use super::users::{USERS, User};
use pintle_command::failure::Failure;
use pintle_command::pki::{Authority, CertificateFiles, CertificateSpec, Renewal, key_pair, make_directory};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use time::OffsetDateTime;

/// Common name of the front proxy's client certificate.
pub(super) const FRONT_PROXY: &str = "front-proxy-client";

/// Files of a development server.
#[derive(Debug)]
pub(super) struct Credentials {
    /// CA certificate.
    pub(super) authority: PathBuf,
    /// CA certificate in PEM.
    pub(super) authority_pem: String,
    /// Serving certificate and key.
    pub(super) server: CertificateFiles,
    /// Client certificates and keys of all users.
    pub(super) users: Vec<(User, CertificateFiles)>,
    /// CA certificate of front proxies, which pass on requests of users that they have authenticated. It is separate,
    /// so that no user's certificate is accepted as that of a proxy.
    pub(super) front_proxy_authority: PathBuf,
    /// Client certificate and key of a front proxy. The server shows it to extension API servers.
    pub(super) front_proxy: CertificateFiles,
    /// Token file with the user of the web page.
    pub(super) tokens: PathBuf,
    /// Public and private key of service account tokens.
    pub(super) service_account: (PathBuf, PathBuf),
}

impl Credentials {
    /// Reads the files in `directory`. Missing ones are generated, and certificates renewed.
    ///
    /// # Errors
    /// If the files can't be read or written.
    pub(super) fn load_or_create(
        directory: &Path,
        addresses: Vec<IpAddr>,
        renewal: Renewal,
        now: OffsetDateTime,
    ) -> Result<Credentials, Failure> {
        let authority = Authority::load_or_create(directory, "pintle-dev-ca", renewal, now)?;
        let issue = |user: User| {
            let spec = CertificateSpec::client(user.name, user.group);
            authority.issued(user.file, &spec, now).map(|files| (user, files))
        };
        Ok(Credentials {
            authority: directory.join("ca.crt"),
            authority_pem: authority.certificate().to_owned(),
            server: authority.issued("server", &CertificateSpec::server(addresses), now)?,
            users: USERS.into_iter().map(issue).collect::<Result<_, _>>()?,
            front_proxy_authority: directory.join("front-proxy").join("ca.crt"),
            front_proxy: front_proxy(&directory.join("front-proxy"), renewal, now)?,
            tokens: super::web_page::token_file(directory)?,
            service_account: key_pair(directory, "sa")?,
        })
    }
}

/// Creates the CA of front proxies, and a client certificate for one.
fn front_proxy(directory: &Path, renewal: Renewal, now: OffsetDateTime) -> Result<CertificateFiles, Failure> {
    make_directory(directory, "choose a writable directory with --data-dir")?;
    let authority = Authority::load_or_create(directory, "pintle-dev-front-proxy-ca", renewal, now)?;
    authority.issued("client", &CertificateSpec::client(FRONT_PROXY, None), now)
}
