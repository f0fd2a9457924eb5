//! What can be wrong in a kubeconfig file. The errors name fields and entries, and never quote a value that may be a
//! secret.

use super::exec::{V1, V1BETA1};
use crate::http_client::ProxyUrlError;
use http::header::{InvalidHeaderName, MaxSizeReached};
use http::uri::InvalidUri;

/// Why a kubeconfig file, or the flags that stand for one, can't be used. The caller adds the path of the file.
#[derive(Debug, thiserror::Error)]
pub(super) enum SettingError {
    #[error(transparent)]
    Unreadable(#[from] std::io::Error),
    /// The error of the parser, without the content that it quotes.
    #[error("{0}")]
    Yaml(String),
    #[error("the file must be a YAML or JSON object")]
    FileNotAnObject,
    #[error("correct or remove the parts that would have no effect: {}", .0.join("; "))]
    NoEffect(Vec<String>),

    // Fields of a wrong type, by their paths.
    #[error("{0} must be an object")]
    NotAnObject(String),
    #[error("{0} must be a string; put its value in quotes")]
    NotAString(String),
    #[error("{0} must be true or false")]
    NotABool(String),
    #[error("{0} must be a list")]
    NotAList(String),
    #[error("the items of {0} must be strings; put them in quotes")]
    NotStrings(String),
    #[error("{field} is not base64: {reason}")]
    NotBase64 { field: String, reason: String },

    // The context and its cluster.
    #[error("the current context {0:?} does not exist")]
    NoCurrentContext(String),
    #[error("the cluster {0:?} does not exist")]
    NoCluster(String),
    #[error("the server URL is invalid")]
    ServerUrl,
    #[error("the server URL is invalid: {0}")]
    ServerUri(InvalidUri),
    #[error("the server URL must be an http or https URL")]
    ServerScheme,
    #[error("a cluster can't have both a certificate-authority and insecure-skip-tls-verify")]
    CaAndInsecure,
    #[error("proxy-url: {0}")]
    ProxyUrl(#[from] ProxyUrlError),

    // The user.
    #[error(transparent)]
    ControlCharacters(#[from] ControlCharacters),
    #[error("client-certificate needs client-key or client-key-data")]
    CertificateWithoutKey,
    #[error("as-uid, as-groups and as-user-extra need `as`")]
    ImpersonationWithoutUser,
    #[error("as-user-extra: {0}")]
    ExtraKey(InvalidHeaderName),
    #[error("impersonation: {0}")]
    TooManyImpersonationHeaders(MaxSizeReached),
    #[error("auth-provider is not supported; use exec, a client certificate or a token")]
    AuthProviderInServer,
    #[error("the only supported auth-provider is oidc, as in kubectl; use exec")]
    UnknownAuthProvider,
    #[error("auth-provider oidc needs {0}")]
    OidcWithout(&'static str),
    #[error("exec.command is missing")]
    ExecWithoutCommand,
    #[error("exec.apiVersion must be {V1} or {V1BETA1}")]
    ExecApiVersion,
    #[error("an item of exec.env has no name")]
    ExecEnvWithoutName,
    #[error("exec.interactiveMode must be Never or IfAvailable")]
    ExecInteractiveMode,
    #[error("exec.interactiveMode is Always, but standard input is no terminal")]
    ExecNeedsTerminal,
}

/// A token or a name can't be the value of a header.
#[derive(Debug, thiserror::Error)]
#[error("the credentials contain control characters")]
pub(crate) struct ControlCharacters;
