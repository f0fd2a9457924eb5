//! Authentication: finds the [`User`] of a request for all later stages. Runs before any expensive work.
//!
//! Authenticators run in the order of kube-apiserver: front proxy, client certificate, bearer token, token in
//! a WebSocket subprotocol. The first one that finds a user wins, even if an earlier one rejected its
//! credential. If none finds a user, the response is 401 if any credential was rejected; a request without
//! credentials is anonymous.

mod anonymous;
mod bearer;
mod bootstrap_tokens;
mod configuration;
mod credential;
mod front_proxy;
pub(crate) mod jwt;
mod oidc;
mod rejection;
pub(crate) mod service_account;
mod token;
mod token_file;
mod token_review;
mod token_webhook;
pub(crate) mod trace;

pub use anonymous::Anonymous;
pub use bearer::TOKEN_PROTOCOL;
pub use bootstrap_tokens::BootstrapTokens;
pub use configuration::{AuthenticationConfigError, AuthenticationFile, AuthenticationFileError, JwtIssuer};
pub(crate) use credential::{Credential, CredentialKey, CredentialState};
pub use front_proxy::FrontProxy;
pub use oidc::{IssuerError, JwtAuthenticators};
pub use token::{AudienceAgnostic, TokenAuthenticator, TokenError, TokenUser, Tokens};
pub use token_file::{TokenFile, TokenFileError};
pub use token_review::review_token;
pub use token_webhook::TokenWebhook;

use crate::metrics::{AuthenticationResult, client_certificate_expires, record_authentication};
use crate::watches::Grant;
use credential::{AcceptedCertificate, Holder};
use pintle_config::{FeatureGates, Gate};
use pintle_context::{Received, Warnings};
use pintle_identity::User;
use pintle_meta::Status;
use pintle_tls::ServerTls;
use service_account::{IssuerDiscovery, LegacyTokenUses, TokenIssuer};
use std::sync::Arc;

/// Accepted credentials.
#[derive(Debug, Default)]
pub struct Authentication {
    /// Has the CA bundles of `--client-ca-file` and `--requestheader-client-ca-file`. Without them, client
    /// certificates and the headers of the front proxy are ignored.
    pub tls: Option<ServerTls>,
    /// Headers in which an authenticating proxy names the user.
    pub front_proxy: FrontProxy,
    /// Authenticators for tokens in the `Authorization` header or in a WebSocket subprotocol.
    pub tokens: Tokens,
    /// Whether requests without credentials are accepted.
    pub anonymous: Anonymous,
    /// Issuer of service account tokens. `None` without a signing key or an external signer.
    pub token_issuer: Option<TokenIssuer>,
    /// Documents with which others verify service account tokens.
    pub issuer_discovery: Option<IssuerDiscovery>,
    /// Secrets whose legacy token was used.
    pub legacy_token_uses: Arc<LegacyTokenUses>,
}

/// User whose credential is valid. Only [`authenticate`] creates it.
#[derive(Debug)]
pub struct Identified {
    user: Arc<User>,
    watch: Option<Box<Grant>>,
}

impl Identified {
    /// Only a watch keeps its credential.
    fn new(
        received: &Received,
        user: Arc<User>,
        credential: impl FnOnce() -> Option<Credential>,
    ) -> Identified {
        let is_watch = received.info.is_resource && received.info.verb == "watch";
        let watch = is_watch.then(|| Box::new(Grant::new(Arc::clone(&user), credential())));
        Identified { user, watch }
    }

    /// The user, with the group `system:authenticated` unless it is anonymous.
    pub fn user(&self) -> &User {
        &self.user
    }

    /// Joins the user with the request that had the credential.
    pub fn with_request(self, received: Box<Received>) -> Authenticated {
        Authenticated { received, user: self.user, watch: self.watch, _proof: () }
    }
}

/// Request with its user. Only [`Identified`] creates it.
#[derive(Debug)]
pub struct Authenticated {
    /// Head of the request; its body is not read yet.
    pub received: Box<Received>,
    /// User who sent the request.
    pub user: Arc<User>,
    /// `None` unless the request is a watch.
    pub(crate) watch: Option<Box<Grant>>,
    _proof: (),
}

/// Request that fails before its user is known.
#[derive(Debug)]
pub struct Unauthenticated {
    /// Head of the request, for its audit event and metrics.
    pub received: Box<Received>,
    /// Response to the client.
    pub status: Status,
}

/// Rejected credential. Logged, never sent to the client.
#[derive(Debug, thiserror::Error)]
enum Rejected {
    #[error("verifying the client certificate failed: {0}")]
    Certificate(pintle_tls::InvalidCertificate),
    #[error("verifying the client certificate of the front proxy failed: {0}")]
    FrontProxy(#[from] front_proxy::UntrustedProxy),
    #[error(transparent)]
    Token(#[from] TokenError),
    #[error("invalid subprotocol with a bearer token: {0}")]
    Subprotocol(&'static str),
}

/// Finds the user of a request, and records the attempt in the metrics.
///
/// # Errors
/// 401 if a credential is invalid and none is valid, or if there is none and anonymous requests are not
/// accepted.
pub async fn authenticate(
    authentication: &Authentication,
    gates: FeatureGates,
    received: &Received,
    warnings: &Warnings,
) -> Result<Identified, Status> {
    let identified =
        pintle_calls::measure(identify(authentication, gates, received, warnings), |outcome, _| {
            let result = match outcome {
                Some(Ok(identified)) => AuthenticationResult::Success(&identified.user.name),
                Some(Err(failed)) => *failed,
                None => AuthenticationResult::Error,
            };
            record_authentication(result, received.measured.arrived.elapsed());
        });
    identified.await.map_err(|_| Status::unauthorized())
}

/// Upstream: authenticator.Config.New, union.AuthenticateRequest
async fn identify(
    authentication: &Authentication,
    gates: FeatureGates,
    received: &Received,
    warnings: &Warnings,
) -> Result<Identified, AuthenticationResult<'static>> {
    let mut rejected = Vec::new();

    let has_user_header = authentication.front_proxy.has_user_header(&received.head.headers);
    if has_user_header {
        match user_of_proxy(authentication, received) {
            Ok(Some(identified)) => return Ok(identified),
            Ok(None) => {}
            Err(reason) => rejected.push(reason),
        }
    }

    match user_of_certificate(authentication, gates, received) {
        Ok(Some(identified)) => return Ok(identified),
        Ok(None) => {}
        Err(reason) => rejected.push(reason),
    }

    match user_of_bearer_token(authentication, received, warnings).await {
        Ok(Some(identified)) => return Ok(identified),
        Ok(None) => {}
        Err(reason) => rejected.push(reason),
    }

    match user_of_subprotocol(authentication, received, warnings).await {
        Ok(Some(identified)) => return Ok(identified),
        Ok(None) => {}
        Err(reason) => rejected.push(reason),
    }

    // Most clients have a certificate that the front proxy's CA did not sign. This matters only now, when no
    // credential is valid.
    if !has_user_header && let Err(reason) = user_of_proxy(authentication, received) {
        rejected.insert(0, reason);
    }

    if rejected.is_empty() {
        let Some(user) = authentication.anonymous.user(&received.info.path) else {
            trace::failed(received, &[]);
            return Err(AuthenticationResult::Failure);
        };
        return Ok(Identified::new(received, trace::accepted(received, "anonymous", Arc::new(user)), || {
            None
        }));
    }

    trace::failed(received, &rejected);
    for reason in rejected {
        reason.log(received);
    }
    Err(AuthenticationResult::Error)
}

/// User that a front proxy names.
fn user_of_proxy(
    authentication: &Authentication,
    received: &Received,
) -> Result<Option<Identified>, Rejected> {
    let certificate = &received.client.certificate;
    let authorities = authentication.tls.as_ref().and_then(ServerTls::proxy_authorities);
    let headers = &received.head.headers;

    let named =
        authentication.front_proxy.user(certificate, authorities.as_ref(), received.arrived, headers)?;
    let Some(user) = named else { return Ok(None) };

    let user = Arc::new(user.with_authenticated_group());
    let user = trace::accepted(received, "front proxy", user);
    Ok(Some(accept_certificate(authentication, received, user, Holder::FrontProxy)))
}

/// User of the client certificate.
fn user_of_certificate(
    authentication: &Authentication,
    gates: FeatureGates,
    received: &Received,
) -> Result<Option<Identified>, Rejected> {
    let certificate = &received.client.certificate;
    let Some(lifetime) = certificate.remaining_lifetime(received.arrived) else { return Ok(None) };
    client_certificate_expires(lifetime);

    let authorities = authentication.tls.as_ref().and_then(ServerTls::authorities);
    let reads_uid = gates.is_enabled(Gate::AllowParsingUserUIDFromCertAuth);
    let user =
        certificate.user(authorities.as_ref(), received.arrived, reads_uid).map_err(Rejected::Certificate)?;
    let Some(user) = user else { return Ok(None) };

    let user = trace::accepted(received, "client certificate", user);
    Ok(Some(accept_certificate(authentication, received, user, Holder::User { reads_uid })))
}

/// `user` is known by the certificate of the connection.
fn accept_certificate(
    authentication: &Authentication,
    received: &Received,
    user: Arc<User>,
    holder: Holder,
) -> Identified {
    Identified::new(received, user, || {
        let tls = authentication.tls.clone().expect("its CA bundle has verified the certificate");
        let certificate = Arc::clone(&received.client.certificate);
        Some(Credential::Certificate(AcceptedCertificate { certificate, tls, holder }))
    })
}

/// User of the token in the `Authorization` header.
async fn user_of_bearer_token(
    authentication: &Authentication,
    received: &Received,
    warnings: &Warnings,
) -> Result<Option<Identified>, Rejected> {
    let Some(token) = bearer::token(&received.head.headers, warnings) else { return Ok(None) };
    let found = authentication.tokens.authenticate_header(&token, received).await?;
    Ok(Some(accept_token(&authentication.tokens, &token, &found, received, warnings)))
}

/// User of the token in a WebSocket subprotocol.
async fn user_of_subprotocol(
    authentication: &Authentication,
    received: &Received,
    warnings: &Warnings,
) -> Result<Option<Identified>, Rejected> {
    let Some(token) = bearer::websocket_token(&received.head.headers)? else { return Ok(None) };
    let found = authentication.tokens.authenticate(&token).await?;
    Ok(Some(accept_token(&authentication.tokens, &token, &found, received, warnings)))
}

/// Adds the audit annotations and warnings of a valid token to its request. Returns its user.
fn accept_token(
    tokens: &Tokens,
    token: &str,
    found: &Arc<TokenUser>,
    received: &Received,
    warnings: &Warnings,
) -> Identified {
    for (key, value) in &found.annotations {
        received.annotations.add(key, || value.as_str());
    }
    for text in &found.warnings {
        warnings.add(text.as_str());
    }

    let user = trace::accepted(received, found.authenticator, Arc::clone(&found.user));
    Identified::new(received, user, || Some(Credential::Token(tokens.keep(token, found))))
}
