//! Tokens of OpenID Connect providers, configured by flags and by an AuthenticationConfiguration.

use super::jwt::{self, SigningKey, forged};
use super::user;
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
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Directory, MEMORY, Protocol, acceptor, issue};
use serde_json::{Value as Json, json};
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// Access token for the endpoint with the groups.
const ACCESS_TOKEN: &str = "an-access-token";

/// Starts a server with the `--oidc-*` flags for a provider, and further ones.
async fn start(provider: &Provider, flags: &[&str]) -> Apiserver {
    let url = format!("--oidc-issuer-url={}", provider.url());
    let ca = format!("--oidc-ca-file={}", provider.ca().display());
    let common = [url.as_str(), &ca, "--oidc-client-id=kubernetes", "--oidc-signing-algs=RS256,ES256"];
    Apiserver::in_memory(&[&common, flags].concat()).await
}

/// Polls until the user of a token is `name`; "" for a rejected token.
async fn until(server: &Apiserver, token: &str, name: &str) {
    eventually!({
        let found = user(server, token).await;
        if found == name { Ok(()) } else { Err(format!("{found:?} is not {name:?}")) }
    })
    .await;
}

#[tokio::test]
async fn invalid_tokens_have_the_same_response() {
    let key = SigningKey::generate();
    let other = SigningKey::generate();
    let provider = Provider::start(Some(&[&key])).await;
    let server = start(&provider, &[]).await;
    until(&server, &provider.token(&key), &format!("{}#me", provider.url())).await;

    let now = jwt::now();
    let valid = provider.claims(&json!({}));
    let with_claims = |claims: Json| provider.token_with(&key, &claims);
    assert_ne!(user(&server, &with_claims(json!({"nbf": now + 30}))).await, "");

    let header = |algorithm: &str| json!({"alg": algorithm, "kid": key.id()}).to_string();
    let mut responses = Vec::new();
    for (what, token) in [
        ("not a token", "nonsense".to_owned()),
        ("expired", with_claims(json!({"exp": now - 10}))),
        ("not valid yet", with_claims(json!({"nbf": now + 120}))),
        ("wrong audience", with_claims(json!({"aud": ["other"]}))),
        ("wrong issuer", with_claims(json!({"iss": "https://127.0.0.1"}))),
        ("wrong type", with_claims(json!({"sub": 7}))),
        ("unknown key", provider.token(&other)),
        ("no signature", forged(&header("none"), &valid, b"")),
        ("wrong type of key", forged(&header("RS256"), &valid, &[1; 256])),
        ("public key as a secret", forged(&header("HS256"), &valid, &[1; 32])),
    ] {
        let bearer = format!("Bearer {token}");
        let mut client = server.connect(Protocol::H1).await;
        let reply = client.get("/api/v1/namespaces", &[("authorization", &bearer)]).await;
        assert_eq!(reply.status, 401, "{what}: {}", reply.text());

        let names: Vec<String> = reply.headers.keys().map(ToString::to_string).collect();
        responses.push((names, reply.text().to_owned()));
        assert!(!server.log().contains(&token) || token == "nonsense", "{what}: the log has the token");
    }

    assert!(responses.iter().all(|response| *response == responses[0]), "{responses:?}");
    server.stop().await;
}

#[tokio::test]
async fn keys_of_a_provider_can_be_replaced() {
    let old = SigningKey::generate();
    let new = SigningKey::generate();
    let provider = Provider::start(Some(&[&old])).await;
    let server = start(&provider, &["--oidc-username-prefix=-"]).await;
    until(&server, &provider.token(&old), "me").await;

    provider.publish(&[&new]);
    assert_eq!(user(&server, &provider.token(&new)).await, "me");
    // Another token than before, which may be cached.
    assert_eq!(user(&server, &provider.token_with(&old, &json!({"jti": "second"}))).await, "");
    server.stop().await;
}

#[tokio::test]
async fn groups_can_be_distributed_claims() {
    let key = SigningKey::generate();
    let provider = Provider::start(Some(&[&key])).await;
    let server = start(&provider, &["--oidc-groups-claim=groups", "--oidc-username-claim=email"]).await;
    let token = |more: Json| provider.token_with(&key, &with(json!({"email": "a@b.example"}), &more));
    until(&server, &token(json!({})), "a@b.example").await;
    assert_eq!(user(&server, &token(json!({"email": "a@b", "email_verified": false}))).await, "");

    // Members of this group can do everything.
    let masters = json!({"groups": ["system:masters"]});
    assert_eq!(user(&server, &token(masters.clone())).await, "system:masters");
    assert_eq!(user(&server, &token(provider.distributed_groups())).await, "");
    provider.publish_groups(provider.token_with(&key, &masters));
    assert_eq!(user(&server, &token(provider.distributed_groups())).await, "system:masters");

    // Groups that somebody else signed.
    provider.publish_groups(provider.token_with(&SigningKey::generate(), &masters));
    let claims = with(provider.distributed_groups(), &json!({"jti": "second"}));
    assert_eq!(user(&server, &token(claims)).await, "");
    server.stop().await;
}

/// Writes an AuthenticationConfiguration with one provider. It replaces the file at once.
fn write(directory: &Directory, provider: &Provider, more: &str) -> PathBuf {
    let ca = std::fs::read_to_string(provider.ca()).unwrap().replace('\n', "\n      ");
    let text = format!(
        "apiVersion: apiserver.config.k8s.io/v1beta1\nkind: AuthenticationConfiguration\n\
         jwt:\n- issuer:\n    url: {}\n    audiences: [other, kubernetes]\n    audienceMatchPolicy: MatchAny\n    \
         certificateAuthority: |\n      {ca}\n  claimMappings:\n    username: {{claim: sub, prefix: 'sso:'}}\n{more}",
        provider.url()
    );
    replace(directory, &text)
}

fn replace(directory: &Directory, text: &str) -> PathBuf {
    let path = directory.path().join("authentication.yaml");
    let new = directory.write("new.yaml", text);
    std::fs::rename(new, &path).unwrap();
    path
}

fn flag(path: &Path) -> String {
    format!("--authentication-config={}", path.display())
}

#[tokio::test]
async fn authentication_configuration_is_reloaded_when_its_issuers_respond() {
    let directory = Directory::new();
    let key = SigningKey::generate();
    let first = Provider::start(Some(&[&key])).await;
    let second = Provider::start(None).await;
    let anonymous = "anonymous: {enabled: true, conditions: [{path: /livez}, {path: /readyz}]}\n";
    let path = write(&directory, &first, anonymous);
    let server = Apiserver::in_memory(&[&flag(&path)]).await;

    until(&server, &first.token(&key), "sso:me").await;
    for (path, status) in [("/livez", 200), ("/version", 401), ("/livez/ping", 401)] {
        assert_eq!(server.connect(Protocol::H1).await.get(path, &[]).await.status, status, "{path}");
    }

    // An invalid file, then one with other conditions, then an issuer that does not respond.
    replace(&directory, "kind: Other");
    server.until_logged("Object 'apiVersion' is missing", 1).await;
    write(&directory, &second, "");
    server.until_logged("anonymous: Forbidden: changed from initial configuration file", 1).await;
    write(&directory, &second, anonymous);
    server.until_logged("OpenID Connect discovery failed", 1).await;
    assert_eq!(user(&server, &first.token_with(&key, &json!({"jti": "second"}))).await, "sso:me");

    second.publish(&[&key]);
    until(&server, &second.token(&key), "sso:me").await;
    assert_eq!(user(&server, &first.token_with(&key, &json!({"jti": "third"}))).await, "");
    server.stop().await;
}

#[tokio::test]
async fn server_exits_on_an_invalid_authentication_configuration() {
    let directory = Directory::new();
    let provider = Provider::start(None).await;
    let expression = "  userValidationRules: [{expression: user.name == 'a'}]\n";

    for (more, flags, error) in [
        (
            expression,
            &[][..],
            "userValidationRules[0].expression: Invalid value: \"user.name == 'a'\": compilation failed: ERROR: <input>:1:5",
        ),
        ("others: []\n", &[], "strict decoding error: unknown field \"others\""),
        ("anonymous: {enabled: true}\n", &["--anonymous-auth=true"], "--anonymous-auth flag cannot be set"),
    ] {
        let flag = flag(&write(&directory, &provider, more));
        let ended = Apiserver::run(&[&[MEMORY, flag.as_str()], flags].concat()).await;
        ended.assert_failure(error);
    }
}

/// OpenID Connect provider of a test, and its tokens.
///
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
