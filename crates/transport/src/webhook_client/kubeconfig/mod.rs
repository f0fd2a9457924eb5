//! Kubeconfig files of webhooks. Errors name fields, never their values, except for names and paths.

mod file;

use crate::server::{AllowedAddresses, Dialer, Resolver};
use file::{File, User};
use http::uri::PathAndQuery;
use http::{HeaderValue, Uri};
use pintle_meta::base64;
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust, Pem, TlsError};
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Server of the current context of a kubeconfig file, and how to connect to it.
#[derive(Debug)]
pub struct Kubeconfig {
    /// URL of the server.
    pub(super) server: Uri,
    /// Name in the server's certificate, if it is not the host of the URL.
    server_name: Option<String>,
    resolver: Option<Arc<dyn Resolver>>,
    pub(super) credentials: Credentials,
    files: ClientFiles,
    trust: DefaultTrust,
}

/// Users of a kubeconfig file, whose names say for which servers their credentials are.
///
/// Upstream: webhook.defaultAuthenticationInfoResolver
#[derive(Debug, Default)]
pub struct KubeconfigUsers {
    file: File,
    directory: PathBuf,
}

/// Value of the `Authorization` header.
pub(super) enum Credentials {
    None,
    /// Value that does not change.
    Fixed(HeaderValue),
    /// File with a bearer token, which is read for each request, because it may be replaced.
    TokenFile(PathBuf),
}

/// Invalid kubeconfig file.
#[derive(Debug, thiserror::Error)]
pub enum KubeconfigError {
    /// The file cannot be used.
    #[error("kubeconfig file {path}: {reason}", path = path.display())]
    File {
        /// Path of the file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// Its certificates or keys cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

impl Kubeconfig {
    /// Reads a kubeconfig file. Relative paths in it are relative to its directory.
    ///
    /// # Errors
    /// [`KubeconfigError`] if the file can't be read, or has no valid current context.
    pub fn read(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
        let directory = path.parent().unwrap_or(Path::new(""));
        File::read(path)
            .and_then(|file| Kubeconfig::of_file(&file, directory))
            .map_err(|reason| KubeconfigError::File { path: path.to_owned(), reason })
    }

    /// Connects to this URL without credentials. The system's certificates verify the server.
    pub fn for_server(server: Uri) -> Kubeconfig {
        Kubeconfig {
            server,
            server_name: None,
            resolver: None,
            credentials: Credentials::None,
            files: ClientFiles::default(),
            trust: DefaultTrust::SystemRoots,
        }
    }

    /// Connects to the servers that `resolver` chooses.
    #[must_use]
    pub fn with_resolver(self, resolver: Arc<dyn Resolver>) -> Kubeconfig {
        Kubeconfig { resolver: Some(resolver), ..self }
    }

    /// Authenticates as the one of `users` that is for this server, if there is one.
    ///
    /// # Errors
    /// If the credentials of the user are invalid.
    pub fn with_user_of(self, users: &KubeconfigUsers) -> Result<Kubeconfig, String> {
        let (host, port) = (self.server.host().unwrap_or_default(), self.server.port_u16().unwrap_or(443));
        match users.find(host, port) {
            Some(user) => self.with_user(&users.directory, user),
            None => Ok(self),
        }
    }

    fn with_user(mut self, directory: &Path, user: &User) -> Result<Kubeconfig, String> {
        self.files.certificate =
            pem(directory, "client-certificate", &user.client_certificate, &user.client_certificate_data)?;
        self.files.key = pem(directory, "client-key", &user.client_key, &user.client_key_data)?;
        Ok(Kubeconfig { credentials: credentials(directory, user)?, ..self })
    }

    /// Verifies the server with these certificates in PEM.
    #[must_use]
    pub fn with_authorities(mut self, pem: Vec<u8>) -> Kubeconfig {
        self.files.ca = Some(Pem::CaBundle(pem));
        self
    }

    /// The same server with this path.
    #[must_use]
    pub fn with_path(mut self, path: &'static str) -> Kubeconfig {
        let mut parts = self.server.into_parts();
        parts.path_and_query = Some(PathAndQuery::from_static(path));
        self.server = Uri::from_parts(parts).expect("a server URL has a scheme and a host");
        self
    }

    fn of_file(file: &File, directory: &Path) -> Result<Kubeconfig, String> {
        let missing = |what: &str, name: &str| format!("{what} {name:?} does not exist");
        let context = file.contexts.get(&file.current_context);
        let context = context.ok_or_else(|| missing("the current context", &file.current_context))?;
        let cluster =
            file.clusters.get(&context.cluster).ok_or_else(|| missing("the cluster", &context.cluster))?;
        let user = match file.users.get(&context.user) {
            Some(user) => user,
            None if context.user.is_empty() => &User::default(),
            None => return Err(missing("the user", &context.user)),
        };

        let trust = if cluster.insecure_skip_tls_verify {
            DefaultTrust::SkipVerify
        } else {
            DefaultTrust::SystemRoots
        };
        let ca = pem(
            directory,
            "certificate-authority",
            &cluster.certificate_authority,
            &cluster.certificate_authority_data,
        )?;
        if ca.is_some() && cluster.insecure_skip_tls_verify {
            return Err(
                "a cluster can't have both a certificate-authority and insecure-skip-tls-verify".to_owned()
            );
        }
        if !cluster.proxy_url.is_empty() {
            return Err("proxy-url is not supported for webhooks".to_owned());
        }
        let config = Kubeconfig {
            server_name: Some(cluster.tls_server_name.clone()).filter(|name| !name.is_empty()),
            files: ClientFiles { ca, ..ClientFiles::default() },
            trust,
            ..Kubeconfig::for_server(server(&cluster.server)?)
        };
        config.with_user(directory, user)
    }

    /// Opens connections to the server, each within `timeout`.
    pub(super) fn dialer(&self, timeout: Duration) -> Result<Dialer, TlsError> {
        let dialer = Dialer::new(self.tls()?, timeout, AllowedAddresses::Anywhere);
        Ok(dialer.with_server_name(self.server_name.clone()).with_resolver(self.resolver.clone()))
    }

    fn tls(&self) -> Result<ClientTls, TlsError> {
        let is_https = self.server.scheme_str() == Some("https");
        // A URL without TLS needs no certificates, which the system may lack.
        let trust = if is_https { self.trust } else { DefaultTrust::SkipVerify };
        ClientTls::load(self.files.clone(), trust, "http/1.1")
    }
}

impl KubeconfigUsers {
    /// Reads the users of a kubeconfig file. Relative paths in it are relative to its directory.
    ///
    /// # Errors
    /// [`KubeconfigError`] if the file can't be read or parsed.
    pub fn read(path: &Path) -> Result<KubeconfigUsers, KubeconfigError> {
        let file =
            File::read(path).map_err(|reason| KubeconfigError::File { path: path.to_owned(), reason })?;
        Ok(KubeconfigUsers { file, directory: path.parent().unwrap_or(Path::new("")).to_owned() })
    }

    /// The user named `host:port`, else after a wildcard such as `*.svc:port`; for port 443 also without the port; else
    /// `*`, or that of the current context.
    fn find(&self, host: &str, port: u16) -> Option<&User> {
        let wildcards = host.match_indices('.').map(|(at, _)| format!("*{}", &host[at..]));
        let hosts: Vec<String> = std::iter::once(host.to_owned()).chain(wildcards).collect();
        let with_port = hosts.iter().map(|host| format!("{host}:{port}"));
        let without_port = hosts.iter().filter(|_| port == 443).cloned();
        let current = self.file.contexts.get(&self.file.current_context).map(|context| context.user.clone());
        let mut names = with_port.chain(without_port).chain(["*".to_owned()]).chain(current);
        names.find_map(|name| self.file.users.get(&name))
    }
}

/// Parses the URL of a server. Errors do not quote it, as it may have a password.
fn server(url: &str) -> Result<Uri, String> {
    let url = if url.contains("://") { url.to_owned() } else { format!("http://{url}") };
    let parsed: Uri = url.parse().map_err(|error| format!("the server URL is invalid: {error}"))?;
    let authority = parsed.authority().map_or("", |authority| authority.as_str());
    let host = parsed.host().unwrap_or_default();

    // Errors of requests contain the URL. A password with a slash looks like a port and a path.
    let has_invalid_port = parsed.port().is_none() && authority.len() > host.len();
    if authority.contains('@') || (has_invalid_port && url.contains('@')) {
        return Err(
            "the server URL must not contain credentials; set username and password of the user".to_owned()
        );
    }
    if !matches!(parsed.scheme_str(), Some("http" | "https")) || host.is_empty() {
        return Err("the server URL must be an http or https URL".to_owned());
    }
    Ok(parsed)
}

/// Certificate or key of a file, or of the field with the suffix `-data`, which has precedence.
fn pem(directory: &Path, field: &str, path: &str, data: &str) -> Result<Option<Pem>, String> {
    if !data.is_empty() {
        let text = base64::decode(data.as_bytes())
            .map_err(|error| format!("{field}-data is not base64: {error}"))?;
        return Ok(Some(Pem::text(&format!("{field}-data"), text)));
    }
    Ok((!path.is_empty()).then(|| Pem::File(directory.join(path))))
}

fn credentials(directory: &Path, user: &User) -> Result<Credentials, String> {
    if user.has_plugin {
        return Err(
            "exec and auth-provider are not supported for webhooks; use a client certificate or a token"
                .to_owned(),
        );
    }
    let fixed = |text: String| {
        let mut value =
            HeaderValue::try_from(text).map_err(|_| "the credentials contain control characters")?;
        value.set_sensitive(true);
        Ok(Credentials::Fixed(value))
    };
    if !user.token_file.is_empty() {
        Ok(Credentials::TokenFile(directory.join(&user.token_file)))
    } else if !user.token.is_empty() {
        fixed(format!("Bearer {}", user.token))
    } else if !user.username.is_empty() {
        fixed(format!("Basic {}", base64::encode(format!("{}:{}", user.username, user.password).as_bytes())))
    } else {
        Ok(Credentials::None)
    }
}

impl Credentials {
    /// Value of the header.
    ///
    /// # Errors
    /// If the token file can't be read.
    pub(super) async fn header(&self) -> Result<Option<HeaderValue>, String> {
        match self {
            Credentials::None => Ok(None),
            Credentials::Fixed(value) => Ok(Some(value.clone())),
            Credentials::TokenFile(path) => {
                // Clients see this error, and the path may be a token in the wrong field.
                let invalid = |reason: String| format!("tokenFile of the kubeconfig: {reason}");
                let token =
                    tokio::fs::read_to_string(path).await.map_err(|error| invalid(error.to_string()))?;
                let value = HeaderValue::try_from(format!("Bearer {}", token.trim()));
                let mut value = value.map_err(|_| invalid("not a token".to_owned()))?;
                value.set_sensitive(true);
                Ok(Some(value))
            }
        }
    }
}

/// Prints no secrets.
impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Credentials::None => "None",
            Credentials::Fixed(_) => "Fixed",
            Credentials::TokenFile(_) => "TokenFile",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &[u8]) -> Result<Kubeconfig, String> {
        Kubeconfig::of_file(&File::parse(text, &mut Vec::new())?, Path::new("/etc/hook"))
    }

    fn parse(cluster: &str, user: &str) -> Result<Kubeconfig, String> {
        let text = format!(
            "current-context: c\ncontexts: [{{name: c, context: {{cluster: a, user: u}}}}]\n\
             clusters: [{{name: a, cluster: {{{cluster}}}}}]\nusers: [{{name: u, user: {{{user}}}}}]\n"
        );
        read(text.as_bytes())
    }

    #[tokio::test]
    async fn files_are_relative_to_the_kubeconfig() {
        let config =
            parse("server: 'https://a:1/x', certificate-authority: ca.crt, tls-server-name: b", "token: t");
        let config = config.unwrap();
        assert_eq!((config.server.path(), config.server_name.as_deref()), ("/x", Some("b")));
        assert_eq!(config.files.ca, Some(Pem::File("/etc/hook/ca.crt".into())));
        assert_eq!(config.credentials.header().await.unwrap().unwrap(), "Bearer t");
        assert!(!format!("{config:?}").contains("Bearer"));
        assert_eq!(config.with_path("/api").server, "https://a:1/api");
        let config = parse("server: a", "username: u, password: p").unwrap();
        assert_eq!(config.credentials.header().await.unwrap().unwrap(), "Basic dTpw");
    }

    #[tokio::test]
    async fn errors_show_no_secrets() {
        let users = [
            "password: *s3cret",
            "password: !!int s3cret",
            "password: &s3cret [*s3cret]",
            "token: {{s3cret}}",
            "token: [s3cret]",
            "token: {~: s3cret}",
            "token: \"s3cret\\n\"",
            "client-key-data: s3cret%",
            "client-key-data: czNjcmV0, client-certificate-data: czNjcmV0",
            "client-certificate: '-----BEGIN s3cret', client-key: '-----BEGIN s3cret'",
            "tokenFile: s3cret",
        ];
        let servers = ["'https://u:s3cret/x@a'", "'https://u:s3cret x@a'", "'ftp://a/?t=s3cret'", "[s3cret]"];
        let files = ["s3cret", "s3cret,bob,1", "users: s3cret", "users: [s3cret]", "users: [{user: s3cret}]"];

        let mut configs = Vec::from(users.map(|user| parse("server: a", user)));
        configs.extend(servers.map(|server| parse(&format!("server: {server}"), "")));
        configs.extend(files.map(|text| read(text.as_bytes())));
        for config in configs {
            let error = match config {
                Err(error) => error,
                Ok(config) => match config.tls() {
                    Err(error) => error.to_string(),
                    Ok(_) => config.credentials.header().await.unwrap_err(),
                },
            };
            assert!(!error.contains("s3cret") && !error.contains("czNjcmV0"), "{error}");
        }
    }

    #[test]
    fn data_may_have_line_breaks() {
        let config = parse("server: a, certificate-authority-data: \"YW\\nJj\\n\"", "").unwrap();
        assert_eq!(config.files.ca, Some(Pem::text("certificate-authority-data", b"abc".to_vec())));
    }

    #[test]
    fn invalid_files_are_errors() {
        for (cluster, user, error) in [
            ("server: 'ftp://a'", "", "must be an http or https URL"),
            ("server: 'https://u:p@a/b'", "", "the server URL must not contain credentials"),
            ("server: a, certificate-authority-data: '%'", "", "certificate-authority-data is not base64"),
            ("server: a, proxy-url: b", "", "proxy-url is not supported"),
            (
                "server: a",
                "username: u, password: 12345",
                "users[0].user.password must be a string; put its value in quotes",
            ),
            ("server: a", "exec: {command: b}", "exec and auth-provider are not supported"),
            ("server: a, certificate-authority: b, insecure-skip-tls-verify: true", "", "can't have both"),
        ] {
            let found = parse(cluster, user).unwrap_err();
            assert!(found.contains(error), "{found}");
        }
        let found = read(b"current-context: x").unwrap_err();
        assert_eq!(found, "the current context \"x\" does not exist");
        let context = b"current-context: c\ncontexts: [{name: c, context: {cluster: a}}]";
        assert_eq!(read(context).unwrap_err(), "the cluster \"a\" does not exist");
    }
}
