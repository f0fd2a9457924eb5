//! OpenID Connect provider of a test, and its tokens.

use super::jwt::{self, SigningKey};
use crate::fixtures::{json_text, to_meta, with};
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use pintle_meta::Value;
use pintle_tests::{Directory, acceptor, issue};
use serde_json::{Value as Json, json};
use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// Access token for the endpoint with the groups.
const ACCESS_TOKEN: &str = "an-access-token";

/// HTTPS server with a discovery document (`/.well-known/openid-configuration`), keys (`/keys`), and groups
/// that are not in its tokens (`/groups`). Stops on drop.
pub(crate) struct Provider {
    url: String,
    directory: Directory,
    state: Arc<Mutex<State>>,
    _work: JoinSet<()>,
}

struct State {
    url: String,
    /// Without keys, the provider is down.
    keys: Option<Value>,
    /// Token with the groups.
    groups: String,
}

impl Provider {
    /// Starts a provider on a free port, which publishes `keys` or is down.
    pub(crate) async fn start(keys: Option<&[&SigningKey]>) -> Provider {
        let directory = Directory::new();
        issue(directory.path(), &["server"]);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());

        let state = State { url: url.clone(), keys: keys.map(key_set), groups: String::new() };
        let state = Arc::new(Mutex::new(state));
        let mut work = JoinSet::new();
        work.spawn(accept(listener, acceptor(directory.path(), "server"), Arc::clone(&state)));
        Provider { url, directory, state, _work: work }
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// CA that signed the certificate of the server.
    pub(crate) fn ca(&self) -> PathBuf {
        self.directory.path().join("ca.crt")
    }

    /// Replaces the published keys.
    pub(crate) fn publish(&self, keys: &[&SigningKey]) {
        self.state.lock().keys = Some(key_set(keys));
    }

    /// Replaces the token with the groups.
    pub(crate) fn publish_groups(&self, token: String) {
        self.state.lock().groups = token;
    }

    /// Claims of a valid token for the audience `kubernetes`, with `more` members, which win.
    pub(crate) fn claims(&self, more: &Json) -> Value {
        let claims = json!({"iss": self.url, "aud": "kubernetes", "exp": jwt::now() + 3600, "sub": "me"});
        to_meta(&with(claims, more))
    }

    /// Valid token.
    pub(crate) fn token(&self, key: &SigningKey) -> String {
        self.token_with(key, &json!({}))
    }

    /// Token with `more` claims.
    pub(crate) fn token_with(&self, key: &SigningKey, more: &Json) -> String {
        key.sign(&self.claims(more))
    }

    /// Claims that refer to the endpoint with the groups.
    pub(crate) fn distributed_groups(&self) -> Json {
        let endpoint = json!({"endpoint": format!("{}/groups", self.url), "access_token": ACCESS_TOKEN});
        json!({"_claim_names": {"groups": "a"}, "_claim_sources": {"a": endpoint}})
    }
}

impl State {
    fn response(&self, request: &Request<Incoming>) -> (u16, String) {
        let Some(keys) = &self.keys else { return (503, "down".to_owned()) };
        let access = request.headers().get("authorization").map(|value| value.to_str().unwrap());
        match request.uri().path() {
            "/.well-known/openid-configuration" => {
                (200, json!({"issuer": self.url, "jwks_uri": format!("{}/keys", self.url)}).to_string())
            }
            "/keys" => (200, json_text(keys)),
            "/groups" if access == Some(&format!("Bearer {ACCESS_TOKEN}")) => (200, self.groups.clone()),
            _ => (404, String::new()),
        }
    }
}

async fn accept(listener: TcpListener, tls: TlsAcceptor, state: Arc<Mutex<State>>) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        connections.spawn(serve(stream, tls.clone(), Arc::clone(&state)));
        while connections.try_join_next().is_some() {}
    }
}

async fn serve(stream: TcpStream, tls: TlsAcceptor, state: Arc<Mutex<State>>) {
    let Ok(stream) = tls.accept(stream).await else { return };
    let service = service_fn(move |request| {
        let (status, body) = state.lock().response(&request);
        let response = Response::builder().status(status).header("content-type", "application/json");
        std::future::ready(Ok::<_, Infallible>(response.body(Full::new(Bytes::from(body))).unwrap()))
    });
    // The client may close the connection at any time.
    let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
}

fn key_set(keys: &[&SigningKey]) -> Value {
    Value::from([("keys", Value::List(keys.iter().map(|key| key.jwk()).collect()))])
}
