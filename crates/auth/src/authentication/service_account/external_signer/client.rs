//! Calls of the gRPC service `v1.ExternalJWTSigner`, with their messages and metrics.

use super::SignerError;
use metrics::histogram;
use pintle_retry::Backoff;
use pintle_transport::{GrpcClient, code_name};
use prost::Message;
use std::error::Error;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

const SIGN: &str = "/v1.ExternalJWTSigner/Sign";
const FETCH_KEYS: &str = "/v1.ExternalJWTSigner/FetchKeys";
const METADATA: &str = "/v1.ExternalJWTSigner/Metadata";
/// Time in which a signer that restarts fails no TokenRequest.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const RECONNECT_BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));

/// Client of one signer.
#[derive(Clone, Debug)]
pub(super) struct SignerClient(GrpcClient);

#[derive(Clone, Message)]
struct SignRequest {
    /// Second part of the token.
    #[prost(string, tag = "1")]
    claims: String,
}

/// First and third part of a token.
#[derive(Clone, Message)]
pub(super) struct SignResponse {
    #[prost(string, tag = "1")]
    pub(super) header: String,
    #[prost(string, tag = "2")]
    pub(super) signature: String,
}

#[derive(Clone, Message)]
pub(super) struct KeysResponse {
    #[prost(message, repeated, tag = "1")]
    pub(super) keys: Vec<Key>,
    /// When the signer has read the keys from their source.
    #[prost(message, optional, tag = "2")]
    pub(super) data_timestamp: Option<Timestamp>,
    #[prost(int64, tag = "3")]
    pub(super) refresh_hint_seconds: i64,
}

#[derive(Clone, Message)]
pub(super) struct Key {
    #[prost(string, tag = "1")]
    pub(super) id: String,
    /// SubjectPublicKeyInfo in DER.
    #[prost(bytes = "vec", tag = "2")]
    pub(super) der: Vec<u8>,
    #[prost(bool, tag = "3")]
    pub(super) exclude_from_discovery: bool,
}

#[derive(Clone, Copy, Message)]
pub(super) struct Timestamp {
    #[prost(int64, tag = "1")]
    pub(super) seconds: i64,
    #[prost(int32, tag = "2")]
    pub(super) nanos: i32,
}

#[derive(Clone, Copy, Message)]
struct MetadataResponse {
    #[prost(int64, tag = "1")]
    max_token_expiration_seconds: i64,
}

impl SignerClient {
    pub(super) fn new(socket: &Path) -> SignerClient {
        SignerClient(GrpcClient::new(socket))
    }

    /// Signs claims in base64url. Waits for a signer whose socket is closed.
    pub(super) async fn sign(&self, claims: &str) -> Result<SignResponse, SignerError> {
        let deadline = Instant::now() + RECONNECT_TIMEOUT;
        let mut backoff = RECONNECT_BACKOFF;

        loop {
            match self.call(SIGN, SignRequest { claims: claims.to_owned() }).await {
                // A status from the signer has no source.
                Err(status) if status.source().is_some() && Instant::now() < deadline => {
                    sleep(backoff.next_delay()).await;
                }
                response => return response.map_err(|status| failed("signing jwt", &status)),
            }
        }
    }

    pub(super) async fn keys(&self) -> Result<KeysResponse, SignerError> {
        self.call(FETCH_KEYS, ()).await.map_err(|status| failed("fetching token verification keys", &status))
    }

    /// Longest lifetime of a token, in seconds.
    pub(super) async fn max_expiration(&self) -> Result<i64, SignerError> {
        let metadata: MetadataResponse =
            self.call(METADATA, ()).await.map_err(|status| failed("fetching metadata", &status))?;
        Ok(metadata.max_token_expiration_seconds)
    }

    async fn call<Q, R>(&self, method: &'static str, request: Q) -> Result<R, Status>
    where
        Q: Message + 'static,
        R: Message + Default + 'static,
    {
        let started = Instant::now();
        let response = self.0.call(method, request).await;

        let code = match &response {
            Ok(_) => code_name(Code::Ok),
            Err(status) => code_name(status.code()),
        };
        histogram!("apiserver_externaljwt_request_duration_seconds", "code" => code, "method" => method)
            .record(started.elapsed());
        response
    }
}

fn failed(action: &'static str, status: &Status) -> SignerError {
    SignerError::Call { action, code: code_name(status.code()), message: status.message().to_owned() }
}
