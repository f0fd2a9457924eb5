//! Flags and files of an API server, which are the same for kube-apiserver and `pintle apiserver`.

use std::net::SocketAddr;
use std::path::Path;

/// Credentials in a kubeconfig.
#[derive(Clone, Copy, Debug)]
pub enum User<'a> {
    /// A bearer token.
    Token(&'a str),
    /// A client certificate.
    Certificate {
        /// Its file.
        certificate: &'a Path,
        /// The file of its key.
        key: &'a Path,
    },
}

/// Flags with which a server listens on this address, and advertises it.
pub fn address_flags(address: SocketAddr) -> [String; 4] {
    // A loopback address can't be an endpoint of the Service `kubernetes`.
    let reconciler = if address.ip().is_loopback() { "none" } else { "lease" };
    [
        format!("--bind-address={}", address.ip()),
        format!("--advertise-address={}", address.ip()),
        format!("--secure-port={}", address.port()),
        format!("--endpoint-reconciler-type={reconciler}"),
    ]
}

/// Content of a `--token-auth-file` in which this token belongs to an administrator.
pub fn admin_token_file(token: &str) -> String {
    format!("{token},admin,1,system:masters\n")
}

/// Kubeconfig for the server at this address, whose certificate the file `authority` verifies. Relative paths begin in
/// the directory of the kubeconfig.
pub fn kubeconfig(address: SocketAddr, authority: &Path, user: User<'_>) -> String {
    let quoted_path = |path: &Path| quoted(&path.to_string_lossy());
    let authority = quoted_path(authority);
    let credentials = match user {
        User::Token(token) => format!("token: {}", quoted(token)),
        User::Certificate { certificate, key } => {
            format!("client-certificate: {}, client-key: {}", quoted_path(certificate), quoted_path(key))
        }
    };

    format!(
        "apiVersion: v1\n\
         kind: Config\n\
         current-context: admin\n\
         contexts: [{{name: admin, context: {{cluster: local, user: admin}}}}]\n\
         clusters: [{{name: local, cluster: {{server: 'https://{address}', certificate-authority: {authority}}}}}]\n\
         users: [{{name: admin, user: {{{credentials}}}}}]\n"
    )
}

/// A string in YAML.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
