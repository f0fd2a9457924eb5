//! gRPC client of a KMS v2 plugin, on a Unix socket.
//!
//! It has the protobuf messages of the service `v2.KeyManagementService`, and the stored form of a value. Those with a
//! seed have no `Debug` output. What a plugin returns and what is stored has limits (upstream:
//! kmsv2.ValidateEncryptedObject).

use super::KmsError;
use crate::configuration::KmsSettings;
use crate::measure::KmsMetrics;
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_meta::names::fully_qualified_domain_name;
use pintle_sources::Sources;
use pintle_transport::GrpcClient;
use prost::Message;
use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;
use zeroize::Zeroizing;

/// Interval of attempts to reach a plugin that does not listen, such as one that restarts.
const RECONNECT_INTERVAL: Duration = Duration::from_millis(100);

/// Time after a timeout in which Decrypt fails at once, unless the plugin responds to another call. All
/// resources share one storage watch, which must not wait again for each value. It is longer than the interval
/// of Status calls to a failing plugin.
const SUSPENSION: Duration = Duration::from_secs(15);

/// Most Decrypt calls at a time, for the rate limits of the service behind the plugin.
const DECRYPTS_MAX: usize = 16;

pub(super) struct Client {
    grpc: GrpcClient,
    socket: String,
    timeout: Duration,
    /// The last call, if it timed out: its end and its error.
    timed_out: Mutex<Option<(Instant, KmsError)>>,
    decrypts: Semaphore,
    metrics: KmsMetrics,
}

impl Client {
    /// Connects on demand.
    pub(super) fn new(settings: &KmsSettings, metrics: KmsMetrics) -> Client {
        Client {
            grpc: GrpcClient::new(Path::new(&settings.socket)),
            socket: settings.socket.clone(),
            timeout: settings.timeout,
            timed_out: Mutex::new(None),
            decrypts: Semaphore::new(DECRYPTS_MAX),
            metrics,
        }
    }

    pub(super) async fn status(&self) -> Result<StatusResponse, KmsError> {
        self.call("/v2.KeyManagementService/Status", StatusRequest {}).await
    }

    pub(super) async fn encrypt(&self, seed: Zeroizing<Vec<u8>>) -> Result<EncryptResponse, KmsError> {
        let request = EncryptRequest { plaintext: Bytes::from_owner(seed), uid: Sources.uuid() };
        self.call("/v2.KeyManagementService/Encrypt", request).await
    }

    pub(super) async fn decrypt(&self, source: &DekSource) -> Result<Zeroizing<Vec<u8>>, KmsError> {
        let _permit = self.decrypts.acquire().await.expect("the semaphore is never closed");
        self.check_suspension()?;

        let request = DecryptRequest {
            ciphertext: source.ciphertext.clone(),
            uid: Sources.uuid(),
            key_id: source.key_id.clone(),
            annotations: source.annotations.clone(),
        };
        let response: DecryptResponse = self.call("/v2.KeyManagementService/Decrypt", request).await?;
        Ok(Zeroizing::new(response.plaintext))
    }

    fn check_suspension(&self) -> Result<(), KmsError> {
        match &*self.timed_out.lock() {
            Some((ended, error)) if ended.elapsed() < SUSPENSION => Err(error.clone()),
            _ => Ok(()),
        }
    }

    async fn call<Q, R>(&self, method: &'static str, request: Q) -> Result<R, KmsError>
    where
        Q: Message + Clone + 'static,
        R: Message + Default + 'static,
    {
        let mut last_failure = String::new();
        let attempts = async {
            loop {
                match self.grpc.call::<Q, R>(method, request.clone()).await {
                    // Only errors of the connection have a source. All methods may be repeated.
                    Err(status) if status.source().is_some() => {
                        last_failure = format!(": {}", status.message())
                    }
                    responded => return responded,
                }
                sleep(RECONNECT_INTERVAL).await;
            }
        };
        let responded = pintle_calls::measure(timeout(self.timeout, attempts), |responded, duration| {
            let code = match responded {
                Some(Ok(Ok(_))) => Code::Ok,
                Some(Ok(Err(status))) => status.code(),
                Some(Err(_late)) => Code::DeadlineExceeded,
                None => Code::Cancelled,
            };
            self.metrics.call(method, code, duration);
        })
        .await;

        let Ok(responded) = responded else {
            let message = format!("no response from {} within {:?}{last_failure}", self.socket, self.timeout);
            let error = KmsError::Call { code: Code::DeadlineExceeded, message };
            *self.timed_out.lock() = Some((Instant::now(), error.clone()));
            return Err(error);
        };

        *self.timed_out.lock() = None;
        responded
            .map_err(|status| KmsError::Call { code: status.code(), message: status.message().to_owned() })
    }
}

#[derive(Clone, Message)]
struct StatusRequest {}

#[derive(Message)]
pub(super) struct StatusResponse {
    #[prost(string, tag = "1")]
    pub(super) version: String,
    #[prost(string, tag = "2")]
    pub(super) healthz: String,
    #[prost(string, tag = "3")]
    pub(super) key_id: String,
}

#[derive(Clone, Message)]
#[prost(skip_debug)]
struct EncryptRequest {
    #[prost(bytes = "bytes", tag = "1")]
    plaintext: Bytes,
    #[prost(string, tag = "2")]
    uid: String,
}

#[derive(Message)]
pub(super) struct EncryptResponse {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) ciphertext: Vec<u8>,
    #[prost(string, tag = "2")]
    pub(super) key_id: String,
    #[prost(btree_map = "string, bytes", tag = "3")]
    pub(super) annotations: BTreeMap<String, Vec<u8>>,
}

#[derive(Clone, Message)]
struct DecryptRequest {
    #[prost(bytes = "vec", tag = "1")]
    ciphertext: Vec<u8>,
    #[prost(string, tag = "2")]
    uid: String,
    #[prost(string, tag = "3")]
    key_id: String,
    #[prost(btree_map = "string, bytes", tag = "4")]
    annotations: BTreeMap<String, Vec<u8>>,
}

#[derive(Message)]
#[prost(skip_debug)]
struct DecryptResponse {
    #[prost(bytes = "vec", tag = "1")]
    plaintext: Vec<u8>,
}

/// First field of the stored message `EncryptedObject`. The others are those of [`DekSource`].
#[derive(Message)]
pub(super) struct EncryptedData {
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) data: Bytes,
}

/// A seed or data encryption key (DEK) as the plugin has encrypted it. Many values have the same.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub(super) struct DekSource {
    #[prost(string, tag = "2")]
    pub(super) key_id: String,
    #[prost(bytes = "vec", tag = "3")]
    pub(super) ciphertext: Vec<u8>,
    #[prost(btree_map = "string, bytes", tag = "4")]
    pub(super) annotations: BTreeMap<String, Vec<u8>>,
    /// [`AES_GCM_KEY`] or [`SEED`].
    #[prost(int32, tag = "5")]
    pub(super) source_type: i32,
}

/// The source is the key of AES-GCM. Kubernetes wrote these until 1.28.
const AES_GCM_KEY: i32 = 0;
/// The source is a seed, of which the key of each value is derived.
pub(super) const SEED: i32 = 1;

const KEY_ID_MAX: usize = 1024;
const CIPHERTEXT_MAX: usize = 1024;
/// Bytes of the names and values of all annotations.
const ANNOTATIONS_MAX: usize = 32 * 1024;

pub(super) fn check_key_id(key_id: &str) -> Result<(), KmsError> {
    check_length("keyID", key_id.len(), KEY_ID_MAX)
}

pub(super) fn check_source(source: &DekSource) -> Result<(), KmsError> {
    if ![AES_GCM_KEY, SEED].contains(&source.source_type) {
        return Err(KmsError::Invalid(format!("unknown encryptedDEKSourceType: {}", source.source_type)));
    }
    check_length("encrypted DEK source", source.ciphertext.len(), CIPHERTEXT_MAX)?;
    check_key_id(&source.key_id)?;

    let size: usize = source.annotations.iter().map(|(name, value)| name.len() + value.len()).sum();
    if size > ANNOTATIONS_MAX {
        let text =
            format!("total size of annotations is {size}, which exceeds the max size of {ANNOTATIONS_MAX}");
        return Err(KmsError::Invalid(text));
    }
    let mut errors =
        source.annotations.keys().flat_map(|name| fully_qualified_domain_name("annotations", name));
    match errors.next() {
        Some(error) => Err(KmsError::Invalid(error.to_string())),
        None => Ok(()),
    }
}

fn check_length(what: &str, length: usize, max: usize) -> Result<(), KmsError> {
    if length == 0 {
        return Err(KmsError::Invalid(format!("{what} is empty")));
    }
    if length > max {
        return Err(KmsError::Invalid(format!(
            "{what} is {length} bytes, which exceeds the max size of {max}"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sources_beyond_the_limits_are_rejected() {
        let valid = || DekSource {
            key_id: "k".repeat(1024),
            ciphertext: vec![1; 1024],
            annotations: [("a.example.com".to_owned(), vec![0; 32 * 1024 - 13])].into(),
            source_type: SEED,
        };
        let annotated = |name: &str, size| DekSource {
            annotations: [(name.to_owned(), vec![0; size])].into(),
            ..valid()
        };
        assert!(check_source(&valid()).is_ok());

        for (source, part) in [
            (DekSource { source_type: 2, ..valid() }, "unknown encryptedDEKSourceType: 2"),
            (DekSource { key_id: String::new(), ..valid() }, "keyID is empty"),
            (DekSource { key_id: "k".repeat(1025), ..valid() }, "keyID is 1025 bytes"),
            (DekSource { ciphertext: Vec::new(), ..valid() }, "encrypted DEK source is empty"),
            (DekSource { ciphertext: vec![1; 1025], ..valid() }, "encrypted DEK source is 1025 bytes"),
            (annotated("a.example.com", 32 * 1024 - 12), "total size of annotations is 32769"),
            (annotated("version", 1), r#"annotations: Invalid value: "version""#),
        ] {
            let error = check_source(&source).unwrap_err().to_string();
            assert!(error.contains(part), "{error}");
        }
    }
}
