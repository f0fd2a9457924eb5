//! Calls of the gRPC service `v1.ExternalJWTSigner`, with their messages and metrics, and the validation of what a
//! signer sends.

use super::{SignerError, SignerKeys};
use crate::authentication::jwt::{Json, KeySet, PublicKey, decode};
use metrics::histogram;
use pintle_meta::field::go_quote;
use pintle_retry::Backoff;
use pintle_transport::{GrpcClient, code_name};
use prost::Message;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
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
    refresh_hint_seconds: i64,
}

#[derive(Clone, Message)]
pub(super) struct Key {
    #[prost(string, tag = "1")]
    pub(super) id: String,
    /// SubjectPublicKeyInfo in DER.
    #[prost(bytes = "vec", tag = "2")]
    der: Vec<u8>,
    #[prost(bool, tag = "3")]
    exclude_from_discovery: bool,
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
        pintle_calls::measure(self.0.call::<Q, R>(method, request), |response, duration| {
            let code = code_name(match response {
                Some(Ok(_)) => Code::Ok,
                Some(Err(status)) => status.code(),
                None => Code::Cancelled,
            });
            histogram!("apiserver_externaljwt_request_duration_seconds", "code" => code, "method" => method)
                .record(duration);
        })
        .await
    }
}

fn failed(action: &'static str, status: &Status) -> SignerError {
    SignerError::Call { action, code: code_name(status.code()), message: status.message().to_owned() }
}

/// Maximum length of a key ID, in bytes.
const KEY_ID_MAX: usize = 1024;
/// Algorithms that every verifier of service account tokens knows.
const ALGORITHMS: [&str; 4] = ["RS256", "ES256", "ES384", "ES512"];
const HEADER_FIELDS: [&str; 3] = ["alg", "kid", "typ"];
/// Longest time for which keys are kept, in seconds: a year.
const REFRESH_MAX: u64 = 365 * 24 * 60 * 60;

/// The keys of a response, of which none is used if one is invalid.
///
/// Upstream: plugin.keyCache.getTokenVerificationKeys
pub(super) fn validated_keys(
    response: &KeysResponse,
    max_expiration: i64,
) -> Result<SignerKeys, SignerError> {
    let invalid = SignerError::Keys;
    let hint = response.refresh_hint_seconds;
    if hint <= 0 {
        return Err(invalid(format!("found invalid refresh hint ({hint}s)")));
    }
    if response.keys.is_empty() {
        return Err(invalid("found no keys".to_owned()));
    }
    if response.data_timestamp.is_none() {
        return Err(invalid("found no data timestamp".to_owned()));
    }

    let mut published = Vec::new();
    let mut excluded = Vec::new();
    for key in &response.keys {
        if key.id.is_empty() || key.id.len() > KEY_ID_MAX {
            return Err(invalid(format!("found a public key id of {} bytes", key.id.len())));
        }
        let Some(public) = PublicKey::from_der(&key.der) else {
            return Err(invalid(format!("key {} is no RSA or ECDSA public key", go_quote(&key.id))));
        };

        let keys = if key.exclude_from_discovery { &mut excluded } else { &mut published };
        keys.push(public.with_id(key.id.clone()));
    }

    Ok(SignerKeys {
        all: Arc::new(KeySet::new([published.as_slice(), excluded.as_slice()].concat())),
        published: Arc::new(KeySet::new(published)),
        excluded: KeySet::new(excluded),
        refresh_at: Instant::now() + Duration::from_secs(hint.unsigned_abs().min(REFRESH_MAX)),
        max_expiration,
    })
}

/// The key ID in the header of a new token, which is in base64url.
///
/// Upstream: plugin.Plugin.validateJWTHeader
pub(super) fn validated_key_id(header: &str) -> Result<String, SignerError> {
    let invalid = |why: &str| SignerError::Header(why.to_owned());
    let bytes = decode(header).ok_or_else(|| invalid("while unwrapping header: illegal base64 data"))?;
    let header = Json::parse(&bytes).ok_or_else(|| invalid("while parsing header JSON: invalid JSON"))?;

    for (name, _) in header.members() {
        if !HEADER_FIELDS.iter().any(|known| name.eq_ignore_ascii_case(known)) {
            return Err(invalid(&format!(
                "while parsing header JSON: json: unknown field {}",
                go_quote(name)
            )));
        }
    }

    let [Some(algorithm), Some(id), Some(token_type)] = HEADER_FIELDS.map(|name| header.text_field(name))
    else {
        return Err(invalid("while parsing header JSON: a field is not a string"));
    };

    if token_type != "JWT" {
        return Err(invalid("bad type"));
    }
    if id.is_empty() {
        return Err(invalid("key id missing"));
    }
    if id.len() > KEY_ID_MAX {
        return Err(invalid("key id longer than 1 kb"));
    }
    if !ALGORITHMS.contains(&algorithm) {
        return Err(invalid(&format!("bad signing algorithm {}", go_quote(algorithm))));
    }
    Ok(id.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authentication::jwt::encode;
    use rcgen::{KeyPair, PublicKeyData};

    #[test]
    fn header_has_only_a_type_a_key_id_and_a_known_algorithm() {
        let read =
            |header: &str| validated_key_id(&encode(header.as_bytes())).map_err(|error| error.to_string());
        assert_eq!(read(r#"{"alg":"ES256","kid":"a","typ":"JWT"}"#).unwrap(), "a");

        let long_id = serde_json::json!({"alg": "ES256", "kid": "a".repeat(1025), "typ": "JWT"}).to_string();
        for (header, error) in [
            (r#"{"alg":"ES256","kid":"a"}"#, "bad type"),
            ("[]", "bad type"),
            (r#"{"alg":"ES256","typ":"JWT"}"#, "key id missing"),
            (&long_id, "key id longer than 1 kb"),
            (r#"{"alg":"none","kid":"a","typ":"JWT"}"#, r#"bad signing algorithm "none""#),
            (r#"{"alg":"ES256","kid":"a","typ":"JWT","jku":"b"}"#, r#"json: unknown field "jku""#),
            (r#"{"alg":"ES256","kid":1,"typ":"JWT"}"#, "a field is not a string"),
            ("{", "invalid JSON"),
        ] {
            let found = read(header).unwrap_err();
            assert!(found.starts_with("while validating header: "), "{found}");
            assert!(found.ends_with(error), "{found}");
        }

        assert!(validated_key_id("a.b").is_err());
    }

    #[test]
    fn one_flaw_makes_all_keys_invalid() {
        let der = KeyPair::generate().unwrap().subject_public_key_info();
        let key = |id: &str, exclude_from_discovery| Key {
            id: id.to_owned(),
            der: der.clone(),
            exclude_from_discovery,
        };
        let valid = KeysResponse {
            keys: vec![key("old", true), key("new", false)],
            data_timestamp: Some(Timestamp::default()),
            refresh_hint_seconds: i64::MAX,
        };

        let found = validated_keys(&valid, 600).unwrap();
        assert!(found.all.has("old"));
        assert!(found.all.has("new"));
        assert!(found.published.has("new"));
        assert!(!found.published.has("old"));

        for invalid in [
            KeysResponse { refresh_hint_seconds: 0, ..valid.clone() },
            KeysResponse { data_timestamp: None, ..valid.clone() },
            KeysResponse { keys: Vec::new(), ..valid.clone() },
            KeysResponse { keys: vec![key("a", false), key("", false)], ..valid.clone() },
            KeysResponse { keys: vec![Key { der: vec![0], ..key("a", false) }], ..valid.clone() },
        ] {
            assert!(validated_keys(&invalid, 600).is_err(), "{invalid:?}");
        }
    }
}
