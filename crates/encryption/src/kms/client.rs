//! gRPC client of a KMS v2 plugin, on a Unix socket.

use super::KmsError;
use super::messages::{
    DecryptRequest, DecryptResponse, DekSource, EncryptRequest, EncryptResponse, StatusRequest,
    StatusResponse,
};
use crate::configuration::KmsSettings;
use crate::measure::KmsMetrics;
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_sources::Sources;
use pintle_transport::GrpcClient;
use prost::Message;
use std::error::Error;
use std::path::Path;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Status};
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
        let begun = Instant::now();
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
        let responded = timeout(self.timeout, attempts).await;

        let Ok(responded) = responded else {
            let message = format!("no response from {} within {:?}{last_failure}", self.socket, self.timeout);
            let error = KmsError::Call { code: Code::DeadlineExceeded, message };
            *self.timed_out.lock() = Some((Instant::now(), error.clone()));
            self.metrics.call(method, Code::DeadlineExceeded, begun.elapsed());
            return Err(error);
        };

        *self.timed_out.lock() = None;
        self.metrics.call(
            method,
            responded.as_ref().map_or_else(Status::code, |_| Code::Ok),
            begun.elapsed(),
        );
        responded
            .map_err(|status| KmsError::Call { code: status.code(), message: status.message().to_owned() })
    }
}
