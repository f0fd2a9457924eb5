//! An API server as a command-line tool reaches it. The tool has its own HTTP client, because it measures or
//! records each attempt; this module gives it connections and credentials.

use super::credentials::{Authorization, Credentials};
use super::error::SettingError;
use super::file::{Cluster, User};
use super::merged::{KubeconfigChoice, Located};
use super::oidc::OidcProvider;
use super::{Kubeconfig, ServerUrl, described};
use crate::http_client::{Dialer, UserInfo, basic_authorization};
use http::header::AUTHORIZATION;
use http::{HeaderMap, Request, Uri};
use parking_lot::Mutex;
use pintle_meta::base64;
use pintle_tls::TlsError;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Time after which a token file is read again.
const TOKEN_FILE_INTERVAL: Duration = Duration::from_secs(1);

/// URL of an API server, with the credentials for it. Clones share the credentials.
#[derive(Clone, Debug)]
pub struct ApiEndpoint {
    /// Without a slash at the end.
    url: Arc<str>,
    context: Option<Arc<str>>,
    namespace: Option<Arc<str>>,
    siblings: Arc<[String]>,
    dialer: Dialer,
    has_proxy_url: bool,
    insecure_skip_tls_verify: bool,
    credentials: Arc<Credentials>,
    of_token_file: Arc<Mutex<Option<CachedHeaders>>>,
}

/// Latest headers from a token file.
#[derive(Debug)]
struct CachedHeaders {
    headers: HeaderMap,
    read_at: Instant,
}

/// Server and credentials without a kubeconfig.
#[derive(Clone, Debug, Default)]
pub struct EndpointFlags {
    /// URL of the server.
    pub server: String,
    /// CA bundle that verifies the server.
    pub ca_file: Option<PathBuf>,
    /// Whether any certificate of the server is accepted.
    pub insecure_skip_tls_verify: bool,
    /// Client certificate.
    pub client_certificate: Option<PathBuf>,
    /// Private key of the client certificate.
    pub client_key: Option<PathBuf>,
    /// File with a bearer token, which is read once.
    pub token_file: Option<PathBuf>,
}

/// Reason why a tool can't send requests. It contains no secret.
#[derive(Debug, thiserror::Error)]
pub enum EndpointError {
    /// No kubeconfig file exists.
    #[error("no kubeconfig found\nhelp: set --kubeconfig or $KUBECONFIG, or create ~/.kube/config")]
    NoKubeconfig,
    /// No context is chosen.
    #[error("the kubeconfig has no current-context\nhelp: set --context")]
    NoContext,
    /// An entry is missing.
    #[error("the kubeconfig has no {kind} {name:?}\nhelp: `kubectl config get-contexts` lists its contexts")]
    NoEntry {
        /// `context`, `cluster` or `user`.
        kind: &'static str,
        /// Its name.
        name: String,
    },
    /// A file, a flag or a credential can't be used.
    #[error("{0}")]
    Invalid(String),
    /// A certificate or key can't be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

impl EndpointError {
    /// Names the file, unless the settings are flags.
    pub(super) fn in_file(path: &Path, reason: SettingError) -> EndpointError {
        if path.as_os_str().is_empty() {
            return EndpointError::Invalid(reason.to_string());
        }
        EndpointError::Invalid(format!("kubeconfig file {}: {reason}", path.display()))
    }
}

impl ApiEndpoint {
    /// The server of a context. Each connection to it must be open within `connect_timeout`.
    ///
    /// # Errors
    /// If there is no such context, or it is invalid.
    pub fn load(choice: &KubeconfigChoice, connect_timeout: Duration) -> Result<ApiEndpoint, EndpointError> {
        let selection = choice.select()?;
        let endpoint = ApiEndpoint::new(selection.cluster, selection.user, connect_timeout)?;

        let namespace = if selection.namespace.is_empty() { None } else { Some(selection.namespace.into()) };
        let siblings = selection.siblings.into();
        Ok(ApiEndpoint { context: Some(selection.context.into()), namespace, siblings, ..endpoint })
    }

    /// Like [`load`](Self::load), from flags.
    ///
    /// # Errors
    /// If the URL or a file is invalid.
    pub fn of_flags(flags: &EndpointFlags, connect_timeout: Duration) -> Result<ApiEndpoint, EndpointError> {
        let text = |path: &Option<PathBuf>| path.clone().unwrap_or_default().to_string_lossy().into_owned();
        let cluster = Cluster {
            server: flags.server.clone(),
            certificate_authority: text(&flags.ca_file),
            insecure_skip_tls_verify: flags.insecure_skip_tls_verify,
            ..Cluster::default()
        };

        let mut user = User {
            client_certificate: text(&flags.client_certificate),
            client_key: text(&flags.client_key),
            ..User::default()
        };
        if let Some(path) = &flags.token_file {
            // The path is not shown, as it may be the token itself.
            let token = pintle_input::file::read(path);
            let token = token.map_err(|error| EndpointError::Invalid(format!("--token-file: {error}")))?;
            user.token = token.trim().to_owned();
        }

        let cluster = Located { entry: cluster, path: PathBuf::new() };
        ApiEndpoint::new(cluster, Located { entry: user, path: PathBuf::new() }, connect_timeout)
    }

    fn new(
        mut cluster: Located<Cluster>,
        mut user: Located<User>,
        connect_timeout: Duration,
    ) -> Result<ApiEndpoint, EndpointError> {
        read_pipes(&mut cluster, &mut user)?;

        // The first random number costs a tenth of a second of CPU time or more. On a busy machine, a server
        // would give up a TLS handshake that includes it.
        let seeded = aws_lc_rs::rand::fill(&mut [0; 1]);
        seeded.map_err(|_| EndpointError::Invalid("the system gives no random numbers".to_owned()))?;

        let invalid = |reason| EndpointError::in_file(&cluster.path, reason);
        let ServerUrl { url, user_info } = ServerUrl::parse(&cluster.entry.server).map_err(invalid)?;
        let config = Kubeconfig::of_cluster(url, &cluster.entry, cluster.directory()).map_err(invalid)?;

        let user_path = user.path.clone();
        let config = with_user(config, &cluster.entry, user);
        let mut config = config.map_err(|reason| EndpointError::in_file(&user_path, reason))?;
        if let Some(UserInfo { name, password }) = user_info
            && matches!(config.credentials.authorization, Authorization::None)
        {
            config.credentials.authorization = Authorization::Fixed(basic_authorization(&name, &password));
        }

        Ok(ApiEndpoint {
            url: without_last_slash(&config.server),
            context: None,
            namespace: None,
            siblings: Arc::default(),
            dialer: config.dialer(connect_timeout)?,
            has_proxy_url: !cluster.entry.proxy_url.is_empty(),
            insecure_skip_tls_verify: cluster.entry.insecure_skip_tls_verify,
            credentials: Arc::new(config.credentials),
            of_token_file: Arc::default(),
        })
    }

    /// Another server of the same cluster.
    ///
    /// # Errors
    /// If the URL is invalid.
    pub fn with_server(&self, url: &str) -> Result<ApiEndpoint, EndpointError> {
        let parsed = ServerUrl::parse(url).map_err(|error| EndpointError::Invalid(error.to_string()))?;
        if parsed.user_info.is_some() || !url.contains("://") {
            return Err(EndpointError::Invalid("the server URL must be like https://HOST:PORT".to_owned()));
        }
        Ok(ApiEndpoint { url: without_last_slash(&parsed.url), ..self.clone() })
    }

    /// URLs of the other contexts of the kubeconfig that have the same user and the same CA. They are probably servers of the
    /// same cluster, which the caller must check.
    pub fn siblings(&self) -> &[String] {
        &self.siblings
    }

    /// URL of the server, without a password.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Whether connections use TLS, and verify the certificate of the server.
    pub fn verifies_server(&self) -> bool {
        self.url.starts_with("https:") && !self.insecure_skip_tls_verify
    }

    /// Name of the context, if there is a kubeconfig.
    pub fn context(&self) -> Option<&str> {
        self.context.as_deref()
    }

    /// Namespace of the context, if it has one.
    pub fn namespace(&self) -> Option<&str> {
        self.namespace.as_deref()
    }

    /// Opens connections, with the client certificate of the latest [`credentials`](Self::credentials).
    pub fn dialer(&self) -> Dialer {
        self.dialer.clone()
    }

    /// Like [`dialer`](Self::dialer), for measurements: it offers only HTTP/2, and no variable of the
    /// environment changes that or adds a proxy.
    pub fn http2_dialer(&self) -> Dialer {
        let mut dialer = self.dialer();
        dialer.tls = dialer.tls.with_protocols(&["h2"]);

        if self.has_proxy_url { dialer } else { dialer.with_proxies(Arc::default()) }
    }

    /// Number that grows when the client certificate changes. Connections from before have the old one.
    pub async fn tls_generation(&self) -> u64 {
        self.dialer.tls.generation().await
    }

    /// Headers that authenticate the next request. Renews expired credentials.
    ///
    /// # Errors
    /// If a token file, a plugin or an identity provider gives none.
    pub async fn credentials(&self) -> Result<HeaderMap, EndpointError> {
        if let Some(cached) = &*self.of_token_file.lock()
            && cached.read_at.elapsed() < TOKEN_FILE_INTERVAL
        {
            return Ok(cached.headers.clone());
        }

        let headers = self.credentials.headers(&self.dialer.tls).await;
        let headers = headers.map_err(|error| EndpointError::Invalid(error.to_string()))?;

        if matches!(self.credentials.authorization, Authorization::TokenFile(_)) {
            *self.of_token_file.lock() =
                Some(CachedHeaders { headers: headers.clone(), read_at: Instant::now() });
        }
        Ok(headers)
    }

    /// Takes note that the server has responded with 401 to these credentials, so that they are renewed.
    pub async fn rejected(&self, credentials: &HeaderMap) {
        *self.of_token_file.lock() = None;
        self.credentials.rejected(credentials.get(AUTHORIZATION)).await;
    }

    /// Adds the server's URL and the credentials to a request that has only a path and a query.
    ///
    /// # Errors
    /// If the URL becomes too long.
    pub fn prepare<B>(&self, request: &mut Request<B>, credentials: &HeaderMap) -> Result<(), EndpointError> {
        let url = Uri::try_from(format!("{}{}", self.url, request.uri()));
        *request.uri_mut() = url.map_err(|error| EndpointError::Invalid(error.to_string()))?;

        // As in client-go, no secret is sent without TLS, and a request's own impersonation has precedence.
        let has_tls = self.url.starts_with("https:");
        let impersonates = request.headers().contains_key("impersonate-user");
        for (name, value) in credentials {
            let is_sent = if name == AUTHORIZATION { has_tls } else { !impersonates };
            if is_sent {
                request.headers_mut().append(name, value.clone());
            }
        }
        Ok(())
    }
}

/// Moves the content of pipes, as of `<(command)`, into the entries. Regular files are read again and again.
fn read_pipes(cluster: &mut Located<Cluster>, user: &mut Located<User>) -> Result<(), EndpointError> {
    let of_cluster = cluster.directory().to_owned();
    let of_user = user.directory().to_owned();
    let Cluster { certificate_authority, certificate_authority_data, .. } = &mut cluster.entry;
    let User { client_certificate, client_certificate_data, client_key, client_key_data, .. } =
        &mut user.entry;

    for (directory, name, data) in [
        (&of_cluster, certificate_authority, certificate_authority_data),
        (&of_user, client_certificate, client_certificate_data),
        (&of_user, client_key, client_key_data),
    ] {
        let path = directory.join(name.as_str());
        let is_pipe = path.metadata().is_ok_and(|file| !file.is_file() && !file.is_dir());
        if is_pipe && data.is_empty() {
            let invalid = |reason: String| EndpointError::Invalid(format!("{}: {reason}", path.display()));
            let content =
                pintle_input::file::read_text_or_bytes(&path).map_err(|error| invalid(error.to_string()))?;
            if content.is_empty() {
                return Err(invalid("the file is empty".to_owned()));
            }
            *data = base64::encode(&content);
        }
    }
    Ok(())
}

/// Adds the credentials of a user, also those that only a tool supports: a terminal, and an `auth-provider`.
fn with_user(
    config: Kubeconfig,
    cluster: &Cluster,
    mut user: Located<User>,
) -> Result<Kubeconfig, SettingError> {
    let User { token, token_file, username, .. } = &user.entry;
    let overrides_plugin =
        user.entry.has_certificate() || [token, token_file, username].iter().any(|text| !text.is_empty());
    if !overrides_plugin && let Some(exec) = &mut user.entry.exec {
        exec.is_interactive = exec.interactive_mode != "Never" && std::io::stdin().is_terminal();
        if exec.interactive_mode == "Always" && !exec.is_interactive {
            return Err(SettingError::ExecNeedsTerminal);
        }
    }
    let provider = user.entry.auth_provider.take();

    let cluster = described(cluster, config.files.ca.as_ref());
    let mut config = config.with_user(user.directory(), &user.entry, cluster)?;

    let has_header = !matches!(config.credentials.authorization, Authorization::None);
    match provider {
        Some(provider) if !has_header && provider.text_at(&["name"]) == "oidc" => {
            let provider = OidcProvider::new(&provider["config"], &user.path, &user.entry.name)?;
            config.credentials.authorization = Authorization::Oidc(Box::new(provider));
        }
        Some(_) if !has_header && !user.entry.has_certificate() => {
            return Err(SettingError::UnknownAuthProvider);
        }
        _ => {}
    }
    Ok(config)
}

fn without_last_slash(url: &Uri) -> Arc<str> {
    url.to_string().trim_end_matches('/').into()
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn prepared(server: &str, request: http::request::Builder) -> Request<()> {
        let cluster =
            Cluster { server: server.to_owned(), insecure_skip_tls_verify: true, ..Cluster::default() };
        let user = User {
            token: "t".to_owned(),
            as_user: "bob".to_owned(),
            as_groups: vec!["a".to_owned(), "b".to_owned()],
            ..User::default()
        };
        let cluster = Located { entry: cluster, path: PathBuf::new() };
        let user = Located { entry: user, path: PathBuf::new() };
        let endpoint = ApiEndpoint::new(cluster, user, Duration::MAX).unwrap();

        let mut request = request.uri("/api?limit=1").body(()).unwrap();
        endpoint.prepare(&mut request, &endpoint.credentials().await.unwrap()).unwrap();
        request
    }

    #[tokio::test]
    async fn request_gets_the_prefix_and_the_credentials() {
        let request = prepared("https://[::1]:6443/clusters/a/", Request::builder()).await;

        assert_eq!(request.uri(), "https://[::1]:6443/clusters/a/api?limit=1");
        assert_eq!(request.headers()[AUTHORIZATION], "Bearer t");
        assert_eq!(request.headers().get_all("impersonate-group").iter().count(), 2);
    }

    #[tokio::test]
    async fn token_is_not_sent_without_tls() {
        let request = prepared("http://a", Request::builder()).await;

        assert!(!request.headers().contains_key(AUTHORIZATION));
    }

    #[tokio::test]
    async fn impersonation_of_a_request_replaces_that_of_the_kubeconfig() {
        let request = prepared("https://a", Request::builder().header("impersonate-user", "eve")).await;

        assert_eq!(request.headers()["impersonate-user"], "eve");
        assert_eq!(request.headers().len(), 2);
    }
}
