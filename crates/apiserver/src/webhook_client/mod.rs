//! HTTP client of webhooks: servers that decide about tokens, requests and objects, convert objects, or store audit
//! events. A kubeconfig file or an object of the cluster names the server and the credentials.
//!
//! Upstream: webhook.GenericWebhook

mod backoff;
mod kubeconfig;

pub use backoff::Backoff;
pub use kubeconfig::{Kubeconfig, KubeconfigError, KubeconfigUsers};

use crate::transport::{Dialer, innermost_error};
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER, USER_AGENT};
use http::{HeaderValue, Method, Request, StatusCode, Uri};
use http_body_util::{BodyExt, Collected, Full, Limited};
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use kubeconfig::Credentials;
use metrics::{counter, histogram};
use parking_lot::RwLock;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Status, Value};
use std::time::Duration;
use tokio::time::Instant;

const JSON: &str = "application/json";
/// Maximum size of a response, in bytes.
const RESPONSE_MAX: usize = 3 * 1024 * 1024;
/// Timeout of a connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum time that an idle connection stays in the pool.
const IDLE_MAX: Duration = Duration::from_secs(90);
/// Maximum length of a server's text in an error, in characters.
const TEXT_MAX: usize = 1024;

/// Client of one webhook.
#[derive(Debug)]
pub struct WebhookClient {
    url: Uri,
    credentials: Credentials,
    dialer: Dialer,
    client: RwLock<Client<Dialer, Full<Bytes>>>,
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
        reason: String,
    },
    /// There was no response in time.
    #[error("Post \"{url}\": context deadline exceeded")]
    TimedOut {
        /// URL of the webhook.
        url: String,
    },
    /// The response has an error code.
    #[error("the server responded with the status code {code}: {text}")]
    Rejected {
        /// HTTP status code.
        code: StatusCode,
        /// Message of the response.
        text: String,
        /// Whether the server asks for a retry, with a `Retry-After` header.
        asks_for_retry: bool,
        /// What client-go reports for the response.
        reported: String,
    },
    /// The response is too large or not JSON.
    #[error("invalid response: {0}")]
    Invalid(String),
}

impl WebhookError {
    /// Whether the same request may succeed later.
    ///
    /// Upstream: webhook.DefaultShouldRetry
    pub fn is_transient(&self) -> bool {
        match self {
            WebhookError::Unreachable { reason, .. } => reason.to_lowercase().contains("connection reset"),
            WebhookError::TimedOut { .. } | WebhookError::Invalid(_) => false,
            WebhookError::Rejected { code, asks_for_retry, .. } => {
                *asks_for_retry || matches!(code.as_u16(), 429 | 500 | 504)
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
        let dialer = config.dialer(CONNECT_TIMEOUT)?;
        let client = RwLock::new(connection_pool(dialer.clone()));
        Ok(WebhookClient { url: config.server, credentials: config.credentials, dialer, client })
    }

    /// URL of the webhook.
    pub fn url(&self) -> &Uri {
        &self.url
    }

    /// Opens a connection, with its TLS handshake, and closes it again.
    ///
    /// # Errors
    /// Why there is none within `timeout`.
    pub async fn test_connection(&self, timeout: Duration) -> Result<(), String> {
        match tokio::time::timeout(timeout, self.dialer.clone().dial(self.url.clone())).await {
            Ok(opened) => opened.map(drop).map_err(|error| innermost_error(&error)),
            Err(_late) => Err(format!("no connection within {timeout:?}")),
        }
    }

    /// Makes later requests use new connections. Requests in progress continue.
    pub fn close_idle_connections(&self) {
        *self.client.write() = connection_pool(self.dialer.clone());
    }

    /// Like [`read_response`](Self::read_response), and tells the server the timeout in the query, in whole seconds.
    ///
    /// # Errors
    /// [`WebhookError`].
    pub async fn call(&self, body: Bytes, timeout: Duration) -> Result<Bytes, WebhookError> {
        let seconds = timeout.as_secs() + u64::from(timeout.subsec_nanos() > 0);
        let url = format!("{}?timeout={seconds}s", self.url);
        let parsed =
            url.parse().map_err(|error| WebhookError::Unreachable { url, reason: format!("{error}") })?;
        self.send(&parsed, body, timeout).await
    }

    /// Posts a document, and returns that of the response; null for an empty response.
    ///
    /// # Errors
    /// [`WebhookError`]. The caller decides about retries: see [`Backoff`].
    pub async fn post(&self, document: &Value, timeout: Duration) -> Result<Value, WebhookError> {
        self.post_bytes(to_json(document).into(), timeout).await
    }

    /// Like [`post`](Self::post), for a document that is encoded already, as JSON.
    ///
    /// # Errors
    /// [`WebhookError`].
    pub async fn post_bytes(&self, body: Bytes, timeout: Duration) -> Result<Value, WebhookError> {
        let response = self.read_response(body, timeout).await?;
        if response.iter().all(u8::is_ascii_whitespace) {
            return Ok(Value::Null);
        }
        parse(&response).map_err(|error| WebhookError::Invalid(error.to_string()))
    }

    /// Like [`post_bytes`](Self::post_bytes), for a caller that parses the response.
    ///
    /// # Errors
    /// [`WebhookError`].
    pub async fn read_response(&self, body: Bytes, timeout: Duration) -> Result<Bytes, WebhookError> {
        self.send(&self.url, body, timeout).await
    }

    /// Sends any request to a path of the same server, and returns the document of the response.
    ///
    /// # Errors
    /// [`WebhookError`].
    pub async fn request(
        &self,
        method: Method,
        path: &str,
        (content_type, body): (&'static str, Bytes),
        timeout: Duration,
    ) -> Result<Value, WebhookError> {
        let url = format!(
            "{}://{}{path}",
            self.url.scheme_str().unwrap_or("https"),
            self.url.authority().map_or("", |host| host.as_str())
        );
        let parsed = url
            .parse()
            .map_err(|error| WebhookError::Unreachable { url: url.clone(), reason: format!("{error}") })?;
        let response =
            tokio::time::timeout(timeout, self.exchange(method, &parsed, content_type, body)).await;
        parse(&response.map_err(|_late| WebhookError::TimedOut { url })??)
            .map_err(|error| WebhookError::Invalid(error.to_string()))
    }

    async fn send(&self, url: &Uri, body: Bytes, timeout: Duration) -> Result<Bytes, WebhookError> {
        let begun = Instant::now();
        let answer = match tokio::time::timeout(timeout, self.exchange(Method::POST, url, JSON, body)).await {
            Ok(answer) => answer,
            Err(_late) => Err(WebhookError::TimedOut { url: url.to_string() }),
        };
        self.record(&answer, begun.elapsed());
        answer
    }

    /// Posts an encoded document to a webhook whose response has no meaning besides its status code.
    ///
    /// # Errors
    /// [`WebhookError`], except `Invalid`.
    pub async fn notify(&self, body: Bytes, timeout: Duration) -> Result<(), WebhookError> {
        match self.post_bytes(body, timeout).await {
            Ok(_) | Err(WebhookError::Invalid(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Upstream: rest.Request.request, which records all requests of a client
    fn record(&self, answer: &Result<Bytes, WebhookError>, duration: Duration) {
        let host = self.url.authority().map(ToString::to_string).unwrap_or_default();
        let code = match answer {
            Ok(_) | Err(WebhookError::Invalid(_)) => "200".to_owned(),
            Err(WebhookError::Rejected { code, .. }) => code.as_str().to_owned(),
            Err(WebhookError::Unreachable { .. } | WebhookError::TimedOut { .. }) => "<error>".to_owned(),
        };
        counter!("rest_client_requests_total", "code" => code, "method" => "POST", "host" => host.clone())
            .increment(1);
        histogram!("rest_client_request_duration_seconds", "verb" => "POST", "host" => host).record(duration);
    }

    async fn exchange(
        &self,
        method: Method,
        url: &Uri,
        content_type: &'static str,
        body: Bytes,
    ) -> Result<Bytes, WebhookError> {
        let unreachable = |reason| WebhookError::Unreachable { url: url.to_string(), reason };
        let mut request = Request::new(Full::new(body));
        *request.method_mut() = method;
        *request.uri_mut() = url.clone();
        request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static(JSON));
        request.headers_mut().insert(USER_AGENT, HeaderValue::from_static("kube-apiserver-webhook"));
        if let Some(value) = self.credentials.header().await.map_err(unreachable)? {
            request.headers_mut().insert(AUTHORIZATION, value);
        }
        let response = self.client.read().request(request);
        let response = response.await.map_err(|error| unreachable(innermost_error(&error)))?;
        let (head, body) = response.into_parts();
        let body = Limited::new(body, RESPONSE_MAX).collect().await.map(Collected::to_bytes);
        if !head.status.is_success() {
            let asks_for_retry = head.headers.contains_key(RETRY_AFTER);
            let body = body.unwrap_or_default();
            let (text, reported) = (text_of(&body), reported(&head, &body));
            return Err(WebhookError::Rejected { code: head.status, text, asks_for_retry, reported });
        }
        body.map_err(|error| WebhookError::Invalid(innermost_error(&*error)))
    }
}

fn connection_pool(dialer: Dialer) -> Client<Dialer, Full<Bytes>> {
    Client::builder(TokioExecutor::new())
        .pool_idle_timeout(IDLE_MAX)
        .pool_timer(TokioTimer::new())
        .build(dialer)
}

/// Upstream: rest.Request.newUnstructuredResponseError, rest.Result.Error
fn reported(head: &http::response::Parts, body: &[u8]) -> String {
    let is_failure =
        |status: &Value| status.text_at(&["kind"]) == "Status" && status.text_at(&["status"]) == "Failure";
    if parse(body).is_ok_and(|status| is_failure(&status)) {
        return text_of(body);
    }
    let is_text = head.headers.get(CONTENT_TYPE).is_none_or(|ty| ty.as_bytes().starts_with(b"text/"));
    let text: String = String::from_utf8_lossy(body).trim().chars().take(TEXT_MAX).collect();
    Status::of_response(head.status.as_u16(), if is_text { &text } else { "unknown" }).message
}

/// Message of a Status, or the beginning of another text.
fn text_of(body: &[u8]) -> String {
    let message = parse(body).ok().map(|status| status.text_at(&["message"]).to_owned());
    let text = message.filter(|text| !text.is_empty());
    let text = text.unwrap_or_else(|| String::from_utf8_lossy(body).trim().to_owned());
    text.chars().take(TEXT_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    /// Response of a server that sends `answer` and closes the connection.
    async fn post(answer: String) -> Result<Value, WebhookError> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = format!("http://{}/check", listener.local_addr().unwrap());
        let config = Kubeconfig::for_server(server.parse().unwrap());
        let client = WebhookClient::new(config).unwrap();
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = vec![0; 4096];
            let length = stream.read(&mut request).await.unwrap();
            stream.write_all(answer.as_bytes()).await.unwrap();
            String::from_utf8_lossy(&request[..length]).into_owned()
        };
        let document = Value::from([("kind", "Question".into())]);
        let (answer, request) = tokio::join!(client.post(&document, Duration::from_secs(9)), serve);
        assert!(request.starts_with("POST /check HTTP/1.1\r\n"), "{request}");
        answer
    }

    fn response(code: &str, headers: &str, body: &str) -> String {
        format!("HTTP/1.1 {code}\r\ncontent-length: {}\r\n{headers}\r\n{body}", body.len())
    }

    #[tokio::test]
    async fn responses_are_documents_or_errors() {
        let answer = post(response("200 OK", "", r#"{"kind":"Answer"}"#)).await;
        assert_eq!(answer.unwrap().text_at(&["kind"]), "Answer");
        assert_eq!(post(response("200 OK", "", "")).await, Ok(Value::Null));
        let rejected = post(response("403 Forbidden", "", r#"{"message":"no"}"#)).await.unwrap_err();
        assert_eq!(rejected.to_string(), "the server responded with the status code 403 Forbidden: no");
        assert!(!rejected.is_transient());
        assert!(
            post(response("403 Forbidden", "retry-after: 1\r\n", "no")).await.unwrap_err().is_transient()
        );
        assert!(post(response("500 Oh", "", "no")).await.unwrap_err().is_transient());
        assert!(matches!(post(response("200 OK", "", "<html>")).await, Err(WebhookError::Invalid(_))));
    }

    #[tokio::test]
    async fn responses_are_bounded() {
        let large = "x".repeat(RESPONSE_MAX + 1);
        assert!(matches!(post(response("200 OK", "", &large)).await, Err(WebhookError::Invalid(_))));
    }
}
