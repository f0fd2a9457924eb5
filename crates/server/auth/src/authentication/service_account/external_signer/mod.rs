//! `--service-account-signing-endpoint`: another process signs the tokens, so that this one never has the
//! private key. It also tells which public keys verify them (KEP-740).
//!
//! Upstream: externaljwt/plugin

mod client;
mod refresh;

use super::token_issuer::EXPIRATION_MIN;
use crate::authentication::jwt::{KeySet, encode};
use client::SignerClient;
use metrics::counter;
use pintle_meta::Value;
use pintle_meta::value::to_json;
use refresh::{Refresh, WAITING_MAX};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Process that signs tokens.
#[derive(Debug)]
pub struct ExternalSigner {
    client: SignerClient,
    /// `None` until the signer has responded.
    keys: watch::Receiver<Option<Arc<SignerKeys>>>,
    fetch_requests: mpsc::Sender<oneshot::Sender<()>>,
    /// Fetches the keys. Ends with this value.
    _refresh: JoinSet<()>,
}

/// What a signer has sent last.
#[derive(Debug)]
pub(super) struct SignerKeys {
    /// Keys that verify tokens.
    pub(super) all: Arc<KeySet>,
    /// Those in the discovery documents.
    pub(super) published: Arc<KeySet>,
    /// The others, which only verify older tokens.
    excluded: KeySet,
    pub(super) refresh_at: Instant,
    /// Longest lifetime of a token, in seconds.
    pub(super) max_expiration: i64,
}

/// Failure of a signer.
#[derive(Debug, thiserror::Error)]
pub enum SignerError {
    /// It has returned an error, or can't be reached.
    #[error("while {action}: rpc error: code = {code} desc = {message}")]
    Call {
        /// Purpose of the call.
        action: &'static str,
        /// Name of the gRPC code.
        code: String,
        /// Text of the error.
        message: String,
    },
    /// It has not responded.
    #[error("the external signer did not respond in time")]
    TimedOut,
    /// It has never sent valid keys.
    #[error("the external signer has not sent its keys yet")]
    NotReady,
    /// Its tokens would be shorter than any that can be requested.
    #[error(
        "max token life supported by external-jwt-signer ({0}s) is less than acceptable (min {EXPIRATION_MIN}s)"
    )]
    ShortLifetime(i64),
    /// Its keys are invalid.
    #[error("while fetching token verification keys: {0}")]
    Keys(String),
    /// The header of its token is invalid.
    #[error("while validating header: {0}")]
    Header(String),
    /// Its token has no signature.
    #[error("empty signature returned")]
    NoSignature,
}

impl ExternalSigner {
    /// Starts to fetch the keys of the signer at `socket`, which may start later. `max_expiration` is the
    /// configured limit of the lifetime of tokens.
    pub fn start(socket: &Path, max_expiration: Option<Duration>) -> ExternalSigner {
        let client = SignerClient::new(socket);
        let (sender, keys) = watch::channel(None);
        let (fetch_requests, requests) = mpsc::channel(WAITING_MAX);

        let refresh =
            Refresh { client: client.clone(), keys: sender, requests, configured_expiration: max_expiration };
        let mut task = JoinSet::new();
        task.spawn(refresh.run());
        ExternalSigner { client, keys, fetch_requests, _refresh: task }
    }

    /// Fetches the keys of the signer at `socket` once.
    ///
    /// # Errors
    /// Whatever would keep a server with this signer from becoming ready.
    pub async fn probe(socket: &Path) -> Result<(), SignerError> {
        let (keys, _) = watch::channel(None);
        let (_, requests) = mpsc::channel(1);
        let refresh =
            Refresh { client: SignerClient::new(socket), keys, requests, configured_expiration: None };
        refresh.fetch_in_time().await.map(drop)
    }

    /// Whether it has sent its keys. No token is issued or accepted before.
    pub fn is_ready(&self) -> bool {
        self.keys.borrow().is_some()
    }

    pub(super) fn keys(&self) -> Option<Arc<SignerKeys>> {
        self.keys.borrow().clone()
    }

    /// The keys, which are fetched again if none has this ID. "" stands for any.
    ///
    /// Upstream: plugin.keyCache.GetPublicKeys
    pub(super) async fn keys_with(&self, id: &str) -> Option<Arc<SignerKeys>> {
        if let Some(keys) = self.keys()
            && (id.is_empty() || keys.all.has(id))
        {
            return Some(keys);
        }

        let (request, fetched) = oneshot::channel();
        let is_requested = self.fetch_requests.send(request).await.is_ok();
        if is_requested {
            let _dropped_after_the_fetch = fetched.await;
        }
        self.keys()
    }

    /// Token with these claims.
    ///
    /// Upstream: plugin.Plugin.GenerateToken
    pub(super) async fn sign(&self, claims: &Value) -> Result<String, SignerError> {
        let payload = encode(&to_json(claims));
        let token = self.assemble(&payload).await;

        counter!("apiserver_externaljwt_sign_request_total", "code" => code_label(&token)).increment(1);
        token
    }

    async fn assemble(&self, claims: &str) -> Result<String, SignerError> {
        let signed = self.client.sign(claims).await?;

        // Others could not verify such a token.
        let id = client::validated_key_id(&signed.header)?;
        let keys = self.keys_with(&id).await;
        if keys.is_some_and(|keys| keys.excluded.has(&id)) {
            let why = format!("key used for signing JWT (kid: {id}) is excluded from OIDC discovery docs");
            return Err(SignerError::Header(why));
        }

        if signed.signature.is_empty() {
            return Err(SignerError::NoSignature);
        }
        Ok(format!("{}.{claims}.{}", signed.header, signed.signature))
    }
}

/// Label `code` of the counters.
fn code_label<T>(outcome: &Result<T, SignerError>) -> String {
    match outcome {
        Ok(_) => "OK".to_owned(),
        Err(SignerError::Call { code, .. }) => code.clone(),
        Err(SignerError::TimedOut) => "DeadlineExceeded".to_owned(),
        Err(_) => "unknown-non-grpc".to_owned(),
    }
}
