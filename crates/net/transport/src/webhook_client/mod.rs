//! HTTP client of webhooks: servers that decide about tokens, requests and objects, convert objects, or store audit
//! events. A kubeconfig file or an object of the cluster names the server and the credentials.
//!
//! Upstream: webhook.GenericWebhook

mod call_metrics;
mod response;
mod retry;

pub use retry::WebhookRetry;

use crate::http_client::{FetchOptions, HttpClient, HttpOptions, Redirects, SendError, innermost_error};
use crate::kubeconfig::{Credentials, Kubeconfig, KubeconfigError};
use bytes::Bytes;
use call_metrics::CallMetrics;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{HeaderValue, Method, Request, StatusCode, Uri};
use pintle_meta::Value;
use pintle_meta::value::to_json;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

const JSON: &str = "application/json";
/// Maximum size of a response, in bytes, besides what it repeats of the request.
const RESPONSE_MAX: usize = 3 * 1024 * 1024;
/// Factor by which a request may grow when a response repeats it, with other escapes and with indentation.
const ECHO_GROWTH: usize = 8;
/// Maximum number of times that a call is repeated after `Retry-After`. Upstream: rest.NewRequest
const RETRIES_MAX: usize = 10;
/// Timeout of a connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
const HTTP_OPTIONS: HttpOptions = HttpOptions { large_headers: true, idle_connections_max: None };

/// Client of one webhook.
#[derive(Debug)]
pub struct WebhookClient {
    url: Uri,
    credentials: Credentials,
    user_agent: &'static str,
    /// Whether requests ask for gzip.
    compression: bool,
    redirects: Redirects,
    client: HttpClient,
    metrics: CallMetrics,
}

/// Failed request to a webhook.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum WebhookError {
    /// There was no response.
    #[error("Post \"{url}\": {reason}")]
    Unreachable {
        /// URL of the webhook.
        url: String,
        /// Why.
        reason: SendError,
    },
    /// There was no response in time.
    #[error("Post \"{url}\": context deadline exceeded")]
    TimedOut {
        /// URL of the webhook.
        url: String,
    },
    /// The response has an error code.
    #[error("{reported}")]
    Rejected {
        /// HTTP status code.
        code: StatusCode,
        /// Delay in the `Retry-After` header, with which the server asks for a retry.
        retry_after: Option<Duration>,
        /// What client-go reports for the response.
        reported: String,
    },
    /// The response is too large.
    #[error("the response has more than {limit} bytes")]
    TooLarge {
        /// Maximum size, in bytes.
        limit: usize,
    },
    /// The response is incomplete or no document.
    #[error("{0}")]
    Invalid(String),
}

impl WebhookError {
    /// Whether the same request may succeed later.
    ///
    /// Upstream: webhook.DefaultShouldRetry
    pub fn is_transient(&self) -> bool {
        match self {
            WebhookError::Unreachable { reason, .. } => matches!(reason, SendError::ConnectionLost(_)),
            WebhookError::TimedOut { .. } | WebhookError::TooLarge { .. } | WebhookError::Invalid(_) => false,
            WebhookError::Rejected { code, retry_after, .. } => {
                retry_after.is_some() || matches!(code.as_u16(), 429 | 500 | 504)
            }
        }
    }
}

impl WebhookClient {
    /// Client of the server that `config` names.
    ///
    /// # Errors
    /// [`KubeconfigError`] for invalid certificates or keys.
    pub fn new(config: Kubeconfig) -> Result<WebhookClient, KubeconfigError> {
        let client = HttpClient::new(config.dialer(CONNECT_TIMEOUT)?, HTTP_OPTIONS);
        let Kubeconfig { server, credentials, user_agent, compression, redirects, .. } = config;
        let metrics = CallMetrics::new(&server);
        Ok(WebhookClient { url: server, credentials, user_agent, compression, redirects, client, metrics })
    }

    /// URL of the webhook.
    pub fn url(&self) -> &Uri {
        &self.url
    }

    /// Opens a connection, with its TLS handshake, and closes it again. Of several endpoints, one is enough.
    ///
    /// # Errors
    /// Why there is none within `timeout`.
    pub async fn probe(&self, timeout: Duration) -> Result<(), String> {
        match tokio::time::timeout(timeout, self.client.dialer.probe(&self.url)).await {
            Ok(opened) => opened.map_err(|error| innermost_error(&error)),
            Err(_late) => Err(format!("no connection within {timeout:?}")),
        }
    }

    /// Makes later requests use new connections. Requests in progress continue.
    pub fn close_idle_connections(&self) {
        self.client.close_idle_connections();
    }

    /// Posts a document in JSON, and returns the body of the response. Tells the server the timeout in the
    /// query, in whole seconds, and repeats the request within that time if the server asks for it.
    ///
    /// Upstream: rest.checkWait
    ///
    /// # Errors
    /// [`WebhookError`].
    pub async fn read_response(&self, body: Bytes, timeout: Duration) -> Result<Bytes, WebhookError> {
        let seconds = if timeout.subsec_nanos() > 0 { timeout.as_secs() + 1 } else { timeout.as_secs() };
        let url = format!("{}?timeout={seconds}s", self.url);
        let parsed = url.parse::<Uri>().map_err(|error| WebhookError::Unreachable {
            url,
            reason: SendError::Other(error.to_string()),
        })?;

        let deadline = Instant::now() + timeout;
        let _waiting = pintle_flowcontrol::wait_for_webhook();
        for _ in 0..RETRIES_MAX {
            match self.send(&parsed, body.clone(), deadline).await {
                Err(WebhookError::Rejected { code, retry_after: Some(delay), .. })
                    if code == StatusCode::TOO_MANY_REQUESTS || code.as_u16() >= 500 =>
                {
                    let waited = timeout_at(deadline, sleep(delay)).await;
                    waited.map_err(|_late| WebhookError::TimedOut { url: parsed.to_string() })?;
                }
                result => return result,
            }
        }
        self.send(&parsed, body, deadline).await
    }

    /// Posts a document, and returns that of the response; null for an empty response.
    ///
    /// # Errors
    /// [`WebhookError`]. The caller decides about retries: see [`WebhookRetry`].
    pub async fn post(&self, document: &Value, timeout: Duration) -> Result<Value, WebhookError> {
        self.post_bytes(to_json(document).into(), timeout).await
    }

    /// Like [`post`](Self::post), for a document that is encoded already, as JSON.
    ///
    /// # Errors
    /// [`WebhookError`].
    pub async fn post_bytes(&self, body: Bytes, timeout: Duration) -> Result<Value, WebhookError> {
        response::document(&self.read_response(body, timeout).await?)
    }

    async fn send(&self, url: &Uri, body: Bytes, deadline: Instant) -> Result<Bytes, WebhookError> {
        let exchange = async {
            match timeout_at(deadline, self.exchange(url, body)).await {
                Ok(result) => result,
                Err(_late) => Err(WebhookError::TimedOut { url: url.to_string() }),
            }
        };
        pintle_calls::measure(exchange, |result, duration| self.metrics.record(result, duration)).await
    }

    /// Posts an encoded document to a webhook whose response has no meaning besides its status code.
    ///
    /// # Errors
    /// [`WebhookError`], except `Invalid` and `TooLarge`.
    pub async fn notify(&self, body: Bytes, timeout: Duration) -> Result<(), WebhookError> {
        match self.post_bytes(body, timeout).await {
            Ok(_) | Err(WebhookError::Invalid(_) | WebhookError::TooLarge { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Posts JSON with the credentials, and returns the body of a successful response.
    async fn exchange(&self, url: &Uri, body: Bytes) -> Result<Bytes, WebhookError> {
        let unreachable = |reason| WebhookError::Unreachable { url: url.to_string(), reason };
        let body_max = RESPONSE_MAX + ECHO_GROWTH * body.len();
        let options = FetchOptions { redirects: self.redirects, body_max, compression: self.compression };

        let headers = self.credentials.headers(&self.client.dialer.tls).await;
        let mut headers = headers.map_err(|error| unreachable(SendError::from(error)))?;
        let authorization = headers.get(AUTHORIZATION).cloned();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(JSON));
        headers.insert(ACCEPT, HeaderValue::from_static("application/json, */*"));
        headers.insert(USER_AGENT, HeaderValue::from_static(self.user_agent));

        let mut request = Request::new(body);
        *request.method_mut() = Method::POST;
        *request.uri_mut() = url.clone();
        *request.headers_mut() = headers;
        let (head, body) = self.client.fetch(request, options).await.map_err(unreachable)?.into_parts();

        if head.status == StatusCode::UNAUTHORIZED {
            self.credentials.rejected(authorization.as_ref()).await;
        }
        response::successful(&head, body)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    async fn webhook() -> (TcpListener, WebhookClient) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = format!("http://{}/check", listener.local_addr().unwrap());
        let config = Kubeconfig::for_server(server.parse().unwrap());
        (listener, WebhookClient::new(config).unwrap())
    }

    /// Response of a server that sends `text` and closes the connection.
    async fn post(text: String) -> Result<Value, WebhookError> {
        let (listener, client) = webhook().await;
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = vec![0; 4096];
            let length = stream.read(&mut request).await.unwrap();
            stream.write_all(text.as_bytes()).await.unwrap();
            String::from_utf8_lossy(&request[..length]).into_owned()
        };

        let document = Value::from([("kind", "Question".into())]);
        let (result, request) = tokio::join!(client.post(&document, Duration::from_secs(9)), serve);
        assert!(request.starts_with("POST /check?timeout=9s HTTP/1.1\r\n"), "{request}");
        result
    }

    fn response(code: &str, headers: &str, body: &str) -> String {
        format!("HTTP/1.1 {code}\r\ncontent-length: {}\r\n{headers}\r\n{body}", body.len())
    }

    #[tokio::test]
    async fn responses_are_documents_or_errors() {
        let result = post(response("200 OK", "", r#"{"kind":"Review"}"#)).await;
        assert_eq!(result.unwrap().text_at(&["kind"]), "Review");

        let result = post(response("200 OK", "a: b\r\n c\r\nd : e\r\n", "kind: Review")).await;
        assert_eq!(result.unwrap().text_at(&["kind"]), "Review");

        assert!(matches!(post(response("207 Multi", "", "{}")).await, Err(WebhookError::Rejected { .. })));
        assert_eq!(post(response("200 OK", "", "")).await, Ok(Value::Null));

        let rejected = post(response("403 Forbidden", "", r#"{"message":"no"}"#)).await.unwrap_err();
        assert_eq!(rejected.to_string(), r#"{"message":"no"}"#);
        assert!(!rejected.is_transient());

        assert!(
            post(response("403 Forbidden", "retry-after: 1\r\n", "no")).await.unwrap_err().is_transient()
        );
        assert!(post(response("500 Oh", "", "no")).await.unwrap_err().is_transient());
        assert!(matches!(post(response("200 OK", "", "<html>")).await, Err(WebhookError::Invalid(_))));
    }

    #[tokio::test]
    async fn reset_is_transient_but_an_orderly_close_is_not() {
        for is_reset in [true, false] {
            let (listener, client) = webhook().await;
            let serve = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                // The body ends with the only `}`. A close before that would be a reset, too.
                while stream.read_u8().await.unwrap() != b'}' {}
                if is_reset {
                    stream.set_zero_linger().unwrap();
                }
            };

            let document = Value::map();
            let (result, ()) = tokio::join!(client.post(&document, Duration::from_secs(9)), serve);
            let error = result.unwrap_err();
            assert!(matches!(error, WebhookError::Unreachable { .. }), "{error}");
            assert_eq!(error.is_transient(), is_reset, "{error}");
        }
    }

    /// A webhook may repeat a part of the object there. With the failure policy Ignore, an error would lose
    /// its denial.
    #[tokio::test]
    async fn headers_may_be_large() {
        let header = format!("x-object: {}\r\n", "a".repeat(1 << 20));
        assert_eq!(post(response("200 OK", &header, "{}")).await, Ok(Value::map()));
    }

    #[tokio::test]
    async fn responses_are_bounded() {
        let limit = RESPONSE_MAX + ECHO_GROWTH * r#"{"kind":"Question"}"#.len();
        let large = "x".repeat(limit + 1);
        assert_eq!(post(response("200 OK", "", &large)).await, Err(WebhookError::TooLarge { limit }));
    }
}
