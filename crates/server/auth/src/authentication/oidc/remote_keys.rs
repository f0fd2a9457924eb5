//! Keys of an issuer, from its server.

use super::client::{FetchError, ProviderClient};
use crate::authentication::jwt::{Algorithm, Jwt, KeySet};
use crate::validity::Generation;
use parking_lot::Mutex;
use pintle_meta::value::parse;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Interval at which the keys are fetched again, so that a token whose key was revoked becomes invalid.
pub(super) const KEY_REFRESH_INTERVAL: Duration = Duration::from_secs(300);
/// Longest time for which a request waits for that.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(5);
/// Period in which at most [`FETCHES_MAX`] requests are sent because of tokens that no key verifies: anybody
/// can make up such tokens.
const PERIOD: Duration = Duration::from_secs(10);
const FETCHES_MAX: u32 = 10;

/// JSON Web Key Set at a URL. It is fetched again when no known key verifies a token, because the issuer may
/// have new keys.
#[derive(Debug)]
pub(super) struct RemoteKeys {
    client: ProviderClient,
    url: String,
    last: Mutex<LastFetch>,
    /// Advances when the issuer has other keys.
    pub(super) generation: Generation,
    refreshed: Mutex<Instant>,
    /// Locked during a request, so that there is only one.
    requests: tokio::sync::Mutex<Requests>,
}

/// Outcome of the last request.
#[derive(Clone, Debug, Default)]
struct LastFetch {
    /// Keys of the last request that succeeded.
    keys: Arc<KeySet>,
    /// Number of requests so far.
    count: u64,
    failure: Option<KeysError>,
}

/// Requests because of tokens that no key verifies.
#[derive(Debug)]
struct Requests {
    period_start: Instant,
    in_period: u32,
}

/// Keys that can't be fetched, or don't verify a token.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum KeysError {
    #[error("fetching keys oidc: get keys failed: {0}")]
    Fetch(#[from] FetchError),
    #[error("fetching keys oidc: failed to decode keys")]
    Decode,
    #[error("failed to verify id token signature")]
    Signature,
}

impl RemoteKeys {
    pub(super) fn new(client: ProviderClient, url: String) -> RemoteKeys {
        let requests = Requests { period_start: Instant::now(), in_period: 0 };
        RemoteKeys {
            client,
            url,
            last: Mutex::default(),
            generation: Generation::default(),
            refreshed: Mutex::new(Instant::now()),
            requests: tokio::sync::Mutex::new(requests),
        }
    }

    /// Checks that one of the keys signed a token with one of `algorithms`.
    ///
    /// Upstream: oidc.remoteKeySet.verify
    pub(super) async fn verify(&self, jwt: &Jwt<'_>, algorithms: &[Algorithm]) -> Result<(), KeysError> {
        let known = self.last_fetch();
        if known.keys.verify(jwt, algorithms).is_ok() {
            return Ok(());
        }

        self.fetch_after(known.count).await?;
        self.last_fetch().keys.verify(jwt, algorithms).map_err(|_| KeysError::Signature)?;
        Ok(())
    }

    /// Fetches the keys once in each [`KEY_REFRESH_INTERVAL`], for an issuer that has no task for that.
    pub(super) async fn refresh_if_due(&self) {
        {
            let mut refreshed = self.refreshed.lock();
            if refreshed.elapsed() < KEY_REFRESH_INTERVAL {
                return;
            }
            *refreshed = Instant::now();
        }

        let error = match timeout(REFRESH_TIMEOUT, self.fetch()).await {
            Ok(Ok(())) => return,
            Ok(Err(error)) => error.to_string(),
            Err(elapsed) => elapsed.to_string(),
        };
        tracing::warn!(
            url = self.url,
            error,
            "refresh of an issuer's keys failed; keeping the previous ones"
        );
    }

    /// Fetches the keys, unless somebody else did since request number `seen`.
    async fn fetch_after(&self, seen: u64) -> Result<(), KeysError> {
        let mut requests = self.requests.lock().await;

        let last = self.last_fetch();
        let last_outcome = last.failure.map_or(Ok(()), Err);
        if last.count != seen {
            return last_outcome;
        }

        if requests.period_start.elapsed() >= PERIOD {
            *requests = Requests { period_start: Instant::now(), in_period: 0 };
        }
        if requests.in_period >= FETCHES_MAX {
            return last_outcome;
        }

        requests.in_period += 1;
        self.fetch().await
    }

    /// Fetches the keys. After a failure, the old ones stay.
    pub(super) async fn fetch(&self) -> Result<(), KeysError> {
        let fetched = self.request().await;

        let mut last = self.last.lock();
        last.count += 1;
        last.failure = fetched.as_ref().err().cloned();
        let keys = fetched?;
        if *last.keys != keys {
            last.keys = Arc::new(keys);
            self.generation.advance();
        }
        Ok(())
    }

    async fn request(&self) -> Result<KeySet, KeysError> {
        let body = self.client.get(&self.url, None).await?;
        let document = parse(&body).map_err(|_| KeysError::Decode)?;
        KeySet::from_jwks(&document).ok_or(KeysError::Decode)
    }

    /// A copy, so that the lock is not held while a signature is verified.
    fn last_fetch(&self) -> LastFetch {
        self.last.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authentication::jwt::SigningKey;
    use pintle_meta::Value;
    use pintle_meta::value::to_json;
    use pintle_testkit::pki::{Authority, private_key};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::task::JoinSet;

    fn signing_key() -> SigningKey {
        SigningKey::from_pem(private_key().as_bytes()).unwrap()
    }

    /// Keys of a server on the loopback interface.
    struct Remote {
        keys: RemoteKeys,
        requests: Arc<Mutex<usize>>,
        _server: JoinSet<()>,
    }

    /// Starts a server that returns the next of `responses` to each request, and then repeats the last one.
    async fn remote(responses: Vec<String>) -> Remote {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/keys", listener.local_addr().unwrap());

        let requests = Arc::new(Mutex::new(0));
        let mut server = JoinSet::new();
        server.spawn(serve(listener, responses, Arc::clone(&requests)));

        let ca = Authority::generate().pem();
        let client = ProviderClient::new(&ca, Default::default()).unwrap();
        Remote { keys: RemoteKeys::new(client, url), requests, _server: server }
    }

    async fn serve(listener: TcpListener, responses: Vec<String>, requests: Arc<Mutex<usize>>) {
        for index in 0.. {
            let (mut stream, _) = listener.accept().await.unwrap();
            *requests.lock() += 1;
            assert_ne!(stream.read(&mut [0; 4096]).await.unwrap(), 0);

            let body = &responses[index.min(responses.len() - 1)];
            let head =
                format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", body.len());
            stream.write_all(format!("{head}{body}").as_bytes()).await.unwrap();
        }
    }

    fn key_set(key: &SigningKey) -> String {
        let keys = KeySet::new(vec![key.public_key().clone()]);
        String::from_utf8(to_json(&keys.to_jwks())).unwrap()
    }

    async fn verify(keys: &RemoteKeys, key: &SigningKey) -> bool {
        let token = key.sign(&Value::map()).unwrap();
        keys.verify(&Jwt::parse(&token).unwrap(), &Algorithm::ALL).await.is_ok()
    }

    #[tokio::test]
    async fn unknown_key_causes_one_request() {
        let old = signing_key();
        let new = signing_key();
        let responses = vec![key_set(&old), "down".to_owned(), key_set(&new)];
        let Remote { keys, requests, _server } = remote(responses).await;

        let both = tokio::join!(verify(&keys, &old), verify(&keys, &old));
        assert_eq!(both, (true, true));
        assert_eq!(*requests.lock(), 1);

        // The request fails, and the old key stays.
        assert!(!verify(&keys, &new).await);
        assert!(verify(&keys, &old).await);

        // Only the first of these causes a request.
        assert!(verify(&keys, &new).await);
        assert!(verify(&keys, &new).await);
        assert_eq!(*requests.lock(), 3);
        assert!(!verify(&keys, &old).await);
    }

    #[tokio::test]
    async fn revoked_key_is_dropped_when_a_refresh_is_due() {
        let old = signing_key();
        let Remote { keys, _server, .. } = remote(vec![key_set(&old), key_set(&signing_key())]).await;
        assert!(verify(&keys, &old).await);

        keys.refresh_if_due().await;
        assert!(verify(&keys, &old).await);

        tokio::time::pause();
        tokio::time::advance(KEY_REFRESH_INTERVAL).await;
        tokio::time::resume();
        keys.refresh_if_due().await;
        assert!(!verify(&keys, &old).await);
    }

    #[tokio::test]
    async fn requests_are_limited() {
        let known = signing_key();
        let unknown = signing_key();
        let Remote { keys, requests, _server } = remote(vec![key_set(&known)]).await;
        // The period must not end during the test, however slow the machine is.
        keys.requests.lock().await.period_start += Duration::from_secs(3600);

        for _ in 0..2 * FETCHES_MAX {
            assert!(!verify(&keys, &unknown).await);
        }

        assert_eq!(*requests.lock(), FETCHES_MAX as usize);
        assert!(verify(&keys, &known).await);
    }
}
