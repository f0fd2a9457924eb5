//! Kubeconfig files of webhooks and of command-line tools. Errors name fields, never their values, except for
//! names and paths.

mod credentials;
mod endpoint;
mod error;
mod exec;
mod file;
mod merged;
mod oidc;
mod saved_tokens;
mod token_file;

pub(crate) use credentials::Credentials;
pub use endpoint::{ApiEndpoint, EndpointError, EndpointFlags};
pub use merged::KubeconfigChoice;

use crate::Egress;
use crate::http_client::{
    AllowedAddresses, Dialer, Proxies, Proxy, Redirects, Resolver, UserInfo, basic_authorization, clean_path,
    is_local_host,
};
use credentials::{Authorization, bearer};
use error::SettingError;
use file::{Cluster, Context, File, User};
use http::Uri;
use pintle_meta::url::Url;
use pintle_meta::{Map, Value, base64};
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust, Pem, TlsError};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Server of the current context of a kubeconfig file, and how to connect to it.
#[derive(Debug)]
pub struct Kubeconfig {
    /// URL of the server.
    pub(crate) server: Uri,
    pub(crate) credentials: Credentials,
    pub(crate) user_agent: &'static str,
    /// Whether requests ask for gzip.
    pub(crate) compression: bool,
    pub(crate) redirects: Redirects,
    /// Name in the server's certificate, if it is not the host of the URL.
    server_name: Option<String>,
    resolver: Option<Arc<dyn Resolver>>,
    proxies: Arc<Proxies>,
    egress: Egress,
    offers_http2: bool,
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

impl KubeconfigError {
    fn in_file(path: &Path, reason: &SettingError) -> KubeconfigError {
        KubeconfigError::File { path: path.to_owned(), reason: reason.to_string() }
    }
}

impl Kubeconfig {
    /// Reads a kubeconfig file. Relative paths in it are relative to its directory.
    ///
    /// # Errors
    /// [`KubeconfigError`] if the file can't be read, or has no valid current context.
    pub fn read(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
        let directory = path.parent().unwrap_or(Path::new(""));
        let config = File::read_strictly(path).and_then(|file| Kubeconfig::of_file(&file, directory));
        config.map_err(|reason| KubeconfigError::in_file(path, &reason))
    }

    /// Connects to the URL of a `clientConfig` without credentials. The system's certificates verify the server.
    ///
    /// Upstream: webhook.ClientManager.hookClientConfig
    pub fn for_server(server: Uri) -> Kubeconfig {
        Kubeconfig {
            // Elsewhere, HTTP/2 would send all requests to one of the servers behind the name.
            offers_http2: server.host().is_some_and(is_local_host),
            server,
            credentials: Credentials::default(),
            user_agent: "kube-apiserver-admission",
            compression: true,
            redirects: Redirects::All,
            server_name: None,
            resolver: None,
            proxies: Proxies::of_environment(),
            egress: Egress::Direct,
            files: ClientFiles::default(),
            trust: DefaultTrust::SystemRoots,
        }
    }

    /// Connects to a URL of this server's own socket, with a token. No proxy is in between, so the certificate,
    /// which need not be for that address, is not verified.
    ///
    /// Redirects are not followed: a Pod or an extension server behind the URL could choose another request
    /// for the token, or send the review to a server that is not verified either.
    ///
    /// # Errors
    /// If the token is invalid in a header.
    pub fn for_loopback(server: Uri, token: &str) -> Result<Kubeconfig, String> {
        let authorization = bearer(token).map_err(|error| error.to_string())?;

        let mut config = Kubeconfig::for_server(server);
        config.credentials.authorization = Authorization::Fixed(authorization);
        Ok(Kubeconfig {
            redirects: Redirects::None,
            proxies: Arc::default(),
            trust: DefaultTrust::SkipVerify,
            ..config
        })
    }

    /// Connects to the servers that `resolver` chooses.
    #[must_use]
    pub fn with_resolver(self, resolver: Arc<dyn Resolver>) -> Kubeconfig {
        Kubeconfig { resolver: Some(resolver), ..self }
    }

    /// Opens all connections through `egress`.
    #[must_use]
    pub fn with_egress(self, egress: Egress) -> Kubeconfig {
        Kubeconfig { egress, ..self }
    }

    /// Authenticates as the one of `users` that is for this server, if there is one.
    ///
    /// # Errors
    /// If the credentials of the user are invalid.
    pub fn with_user_of(self, users: &KubeconfigUsers) -> Result<Kubeconfig, String> {
        let host = self.server.host().unwrap_or_default();
        let port = self.server.port_u16().unwrap_or(443);
        let Some(user) = users.find(host, port) else { return Ok(self) };

        let mut cluster = Map::new();
        cluster.insert("server", format!("https://{host}:{port}"));
        if let Some(Pem::CaBundle(bundle)) = &self.files.ca {
            cluster.insert("certificate-authority-data", base64::encode(bundle));
        }

        self.with_user(&users.directory, user, cluster.into()).map_err(|error| error.to_string())
    }

    /// `cluster` describes the server to a credential plugin.
    fn with_user(
        mut self,
        directory: &Path,
        user: &User,
        cluster: Value,
    ) -> Result<Kubeconfig, SettingError> {
        // client-go ignores a key without a certificate.
        if user.has_certificate() {
            self.files.certificate = pem(
                directory,
                "client-certificate",
                &user.client_certificate,
                &user.client_certificate_data,
            )?;
            self.files.key = pem(directory, "client-key", &user.client_key, &user.client_key_data)?;
            if self.files.key.is_none() {
                return Err(SettingError::CertificateWithoutKey);
            }
        }
        Ok(Kubeconfig { credentials: Credentials::of(user, directory, cluster)?, ..self })
    }

    /// Verifies the server with these certificates in PEM.
    #[must_use]
    pub fn with_authorities(mut self, pem: Vec<u8>) -> Kubeconfig {
        self.files.ca = Some(Pem::CaBundle(pem));
        self
    }

    /// A file without a current context uses the entries without a name, and a user that is not listed is
    /// anonymous.
    ///
    /// Upstream: clientcmd.DirectClientConfig.ClientConfig
    fn of_file(file: &File, directory: &Path) -> Result<Kubeconfig, SettingError> {
        let context = match file.contexts.get(&file.current_context) {
            Some(context) => context,
            None if file.current_context.is_empty() && file.clusters.contains_key("") => &Context::default(),
            None => return Err(SettingError::NoCurrentContext(file.current_context.clone())),
        };
        let cluster = file
            .clusters
            .get(&context.cluster)
            .ok_or_else(|| SettingError::NoCluster(context.cluster.clone()))?;

        let anonymous = User::default();
        let user = file.users.get(&context.user).unwrap_or(&anonymous);
        if !context.user.is_empty() && !file.users.contains_key(&context.user) {
            tracing::warn!(
                user = context.user,
                "kubeconfig file does not list its user; sending no credentials"
            );
        }

        let ServerUrl { url, user_info } = ServerUrl::parse(&cluster.server)?;
        let config = Kubeconfig::of_cluster(url, cluster, directory)?;
        let described = described(cluster, config.files.ca.as_ref());
        let is_plain = config.server.scheme_str() != Some("https");
        let mut config = config.with_user(directory, user, described)?;
        // As client-go, which sends the credentials of a user only over TLS.
        if is_plain && !matches!(config.credentials.authorization, Authorization::None) {
            tracing::warn!(
                user = context.user,
                "kubeconfig file has an http:// server; sending no credentials"
            );
            config.credentials.authorization = Authorization::None;
        }
        if let Some(UserInfo { name, password }) = user_info {
            config.credentials.authorization = Authorization::Fixed(basic_authorization(&name, &password));
        }
        Ok(config)
    }

    fn of_cluster(url: Uri, cluster: &Cluster, directory: &Path) -> Result<Kubeconfig, SettingError> {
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
            return Err(SettingError::CaAndInsecure);
        }

        let proxies = if cluster.proxy_url.is_empty() {
            Proxies::of_environment()
        } else {
            Arc::new(Proxies::always(Proxy::parse(&cluster.proxy_url)?))
        };
        let server_name =
            if cluster.tls_server_name.is_empty() { None } else { Some(cluster.tls_server_name.clone()) };

        Ok(Kubeconfig {
            user_agent: "kube-apiserver-webhook",
            compression: !cluster.disable_compression,
            server_name,
            proxies,
            offers_http2: true,
            files: ClientFiles { ca, ..ClientFiles::default() },
            trust,
            ..Kubeconfig::for_server(url)
        })
    }

    /// Opens connections to the server, each within `timeout`.
    pub(crate) fn dialer(&self, timeout: Duration) -> Result<Dialer, TlsError> {
        let dialer = Dialer::new(self.tls()?, timeout, AllowedAddresses::Anywhere)
            .with_server_name(self.server_name.clone())
            .with_resolver(self.resolver.clone())
            .with_proxies(Arc::clone(&self.proxies))
            .with_egress(self.egress.clone());
        Ok(if self.offers_http2 { dialer.with_http2() } else { dialer })
    }

    fn tls(&self) -> Result<ClientTls, TlsError> {
        let load = |trust| ClientTls::load(self.files.clone(), trust, "http/1.1");
        let tls = match load(self.trust) {
            // A URL without TLS needs no root certificates, which the system may lack.
            Err(_) if self.server.scheme_str() != Some("https") => load(DefaultTrust::SkipVerify)?,
            loaded => loaded?,
        };

        let has_plugin = matches!(self.credentials.authorization, Authorization::Exec(_));
        Ok(if has_plugin { tls.without_identity() } else { tls })
    }
}

impl KubeconfigUsers {
    /// Reads the users of a kubeconfig file. Relative paths in it are relative to its directory.
    ///
    /// # Errors
    /// [`KubeconfigError`] if the file can't be read or parsed.
    pub fn read(path: &Path) -> Result<KubeconfigUsers, KubeconfigError> {
        let file = File::read_strictly(path).map_err(|reason| KubeconfigError::in_file(path, &reason))?;
        Ok(KubeconfigUsers { file, directory: path.parent().unwrap_or(Path::new("")).to_owned() })
    }

    /// The user named `host:port`, else after a wildcard such as `*.svc:port`; for port 443 also without the port; else
    /// `*`, or that of the current context.
    fn find(&self, host: &str, port: u16) -> Option<&User> {
        let wildcards = host.match_indices('.').map(|(at, _)| format!("*{}", &host[at..]));
        let hosts: Vec<String> = std::iter::once(host.to_owned()).chain(wildcards).collect();

        let mut names: Vec<String> = hosts.iter().map(|host| format!("{host}:{port}")).collect();
        if port == 443 {
            names.extend(hosts);
        }
        names.push("*".to_owned());
        if let Some(current) = self.file.contexts.get(&self.file.current_context) {
            names.push(current.user.clone());
        }

        names.iter().find_map(|name| self.file.users.get(name))
    }
}

/// The `server` of a cluster.
struct ServerUrl {
    /// The URL that is requested.
    url: Uri,
    user_info: Option<UserInfo>,
}

impl ServerUrl {
    /// Errors do not quote `text`, as it may have a password.
    ///
    /// Upstream: rest.DefaultServerURL, rest.NewRESTClient
    fn parse(text: &str) -> Result<ServerUrl, SettingError> {
        let text = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
        let url = Url::parse(&text).map_err(|_| SettingError::ServerUrl)?;
        if !matches!(url.scheme.as_str(), "http" | "https") || url.host.is_empty() {
            return Err(SettingError::ServerScheme);
        }
        if !url.query.is_empty() {
            tracing::warn!(
                host = url.host,
                "server URL in a kubeconfig file has a query; ignoring the query"
            );
        }

        let requested = format!("{}://{}{}", url.scheme, url.host, clean_path(&url.path));
        let requested = requested.parse().map_err(SettingError::ServerUri)?;
        Ok(ServerUrl { url: requested, user_info: url.user.as_deref().map(UserInfo::decode) })
    }
}

/// A cluster as credential plugins get it.
///
/// Upstream: rest.ConfigToExecCluster
fn described(cluster: &Cluster, ca: Option<&Pem>) -> Value {
    // An unreadable file is reported when TLS is set up.
    let ca = ca.and_then(|ca| ca.read().ok()).unwrap_or_default();
    let fields = [
        ("server", Value::from(cluster.server.as_str())),
        ("tls-server-name", cluster.tls_server_name.as_str().into()),
        ("insecure-skip-tls-verify", cluster.insecure_skip_tls_verify.into()),
        ("certificate-authority-data", base64::encode(&ca).into()),
        ("proxy-url", cluster.proxy_url.as_str().into()),
        ("disable-compression", cluster.disable_compression.into()),
    ];

    let mut described = Map::new();
    for (name, value) in fields {
        if !value.is_empty() {
            described.insert(name, value);
        }
    }
    described.insert("config", cluster.exec_config.clone());
    described.into()
}

/// Certificate or key of a file, or of the field with the suffix `-data`, which has precedence.
fn pem(directory: &Path, field: &str, path: &str, data: &str) -> Result<Option<Pem>, SettingError> {
    if !data.is_empty() {
        let field = format!("{field}-data");
        return match base64::decode(data.as_bytes()) {
            Ok(text) => Ok(Some(Pem::text(&field, text))),
            Err(error) => Err(SettingError::NotBase64 { field, reason: error.to_string() }),
        };
    }

    if path.is_empty() { Ok(None) } else { Ok(Some(Pem::File(directory.join(path)))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &[u8]) -> Result<Kubeconfig, String> {
        let config = File::parse(text, &mut Vec::new())
            .and_then(|file| Kubeconfig::of_file(&file, Path::new("/etc/hook")));
        config.map_err(|error| error.to_string())
    }

    fn parse(cluster: &str, user: &str) -> Result<Kubeconfig, String> {
        let text = format!(
            "current-context: c\ncontexts: [{{name: c, context: {{cluster: a, user: u}}}}]\n\
             clusters: [{{name: a, cluster: {{{cluster}}}}}]\nusers: [{{name: u, user: {{{user}}}}}]\n"
        );
        read(text.as_bytes())
    }

    async fn headers(config: &Kubeconfig) -> Result<http::HeaderMap, String> {
        let tls = ClientTls::load(ClientFiles::default(), DefaultTrust::SkipVerify, "http/1.1").unwrap();
        config.credentials.headers(&tls).await.map_err(|error| error.to_string())
    }

    #[test]
    fn context_and_user_may_be_missing() {
        let cluster = "clusters: [{name: a, cluster: {server: b}}]\ncurrent-context: c\n\
                       contexts: [{name: c, context: {cluster: a, user: u}}]\n";
        let unnamed = "clusters: [{cluster: {server: b}}]";
        for text in [cluster, &format!("{cluster}users: [{{name: u}}]"), unnamed] {
            assert_eq!(read(text.as_bytes()).unwrap().server, "http://b/");
        }
        assert_eq!(parse("server: a", "client-key: b").unwrap().files.key, None);
    }

    #[tokio::test]
    async fn server_url_is_cleaned_and_may_have_a_password() {
        let config = parse("server: 'https://u:%70@a//b/./c/?d#e'", "token: t").unwrap();
        assert_eq!(config.server, "https://a/b/c");
        assert_eq!(headers(&config).await.unwrap()["authorization"], "Basic dTpw");
    }

    #[tokio::test]
    async fn token_is_sent_while_the_token_file_is_unreadable() {
        let config = parse("server: 'https://a'", "token: t, tokenFile: missing").unwrap();
        assert_eq!(headers(&config).await.unwrap()["authorization"], "Bearer t");
    }

    #[tokio::test]
    async fn user_may_impersonate() {
        let config =
            parse("server: a", "as: b, as-uid: c, as-groups: [d, e], as-user-extra: {f/g: [h]}").unwrap();
        let headers = headers(&config).await.unwrap();

        let expected = [("user", "b"), ("uid", "c"), ("group", "d"), ("extra-f%2fg", "h")];
        for (name, value) in expected {
            assert_eq!(headers[format!("impersonate-{name}")], value);
        }
        assert_eq!(headers.len(), 5);
    }

    #[test]
    fn incomplete_user_is_an_error() {
        assert!(parse("server: a", "as-groups: [b]").unwrap_err().contains("need `as`"));
        assert!(parse("server: a", "client-certificate: b").unwrap_err().contains("needs client-key"));
    }

    #[tokio::test]
    async fn token_is_not_sent_without_tls() {
        let config = parse("server: 'http://a'", "token: t").unwrap();
        assert!(headers(&config).await.unwrap().is_empty());
    }

    #[tokio::test]
    async fn files_are_relative_to_the_kubeconfig() {
        let config =
            parse("server: 'https://a:1/x', certificate-authority: ca.crt, tls-server-name: b", "token: t");
        let config = config.unwrap();

        assert_eq!((config.server.path(), config.server_name.as_deref()), ("/x", Some("b")));
        assert_eq!(config.files.ca, Some(Pem::File("/etc/hook/ca.crt".into())));
        assert_eq!(headers(&config).await.unwrap()["authorization"], "Bearer t");
        assert!(!format!("{config:?}").contains("Bearer"));

        let config = parse("server: 'https://a'", "username: u, password: p").unwrap();
        assert_eq!(headers(&config).await.unwrap()["authorization"], "Basic dTpw");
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
            "client-certificate: a, client-key-data: s3cret%",
            "client-key-data: czNjcmV0, client-certificate-data: czNjcmV0",
            "client-certificate: '-----BEGIN s3cret', client-key: '-----BEGIN s3cret'",
            "tokenFile: s3cret",
        ];
        let servers = ["'https://u:s3cret/x@a'", "'https://u:s3cret x@a'", "'ftp://a/?t=s3cret'", "[s3cret]"];
        let files = ["s3cret", "s3cret,bob,1", "users: s3cret", "users: [s3cret]", "users: [{user: s3cret}]"];

        let mut configs = Vec::from(users.map(|user| parse("server: 'https://a'", user)));
        configs.extend(servers.map(|server| parse(&format!("server: {server}"), "")));
        configs.extend(files.map(|text| read(text.as_bytes())));

        for config in configs {
            let error = match config {
                Err(error) => error,
                Ok(config) => match config.tls() {
                    Err(error) => error.to_string(),
                    Ok(_) => headers(&config).await.unwrap_err(),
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
            ("server: a, certificate-authority-data: '%'", "", "certificate-authority-data is not base64"),
            ("server: a, proxy-url: b", "", "proxy-url: the scheme must be http, https or socks5"),
            (
                "server: a",
                "username: u, password: 12345",
                "users[0].user.password must be a string; put its value in quotes",
            ),
            ("server: a", "exec: {command: b}", "exec.apiVersion must be"),
            ("server: a", "auth-provider: {name: b}", "auth-provider is not supported"),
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
