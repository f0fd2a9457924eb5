//! `--service-account-signing-endpoint`: another process signs the tokens of service accounts.

use super::jwt::{self, SigningKey};
use super::user;
use crate::fixtures::SERVICE_ACCOUNTS;
use parking_lot::Mutex;
use pintle_testkit::grpc::{self, Call, Message};
use pintle_tests::{Apiserver, Directory, MEMORY, Reply};
use serde_json::json;
use std::sync::Arc;

const ACCOUNT: &str = "system:serviceaccount:default:a";
/// Longest lifetime that the signer supports.
const MAX_SECONDS: i64 = 7200;
const PERMISSION_DENIED: u16 = 7;

/// State of a stand-in for a signer.
struct Signer {
    /// IDs and keys. The last one signs.
    keys: Vec<(&'static str, SigningKey)>,
    /// IDs of the keys that are not for the discovery documents.
    excluded: Vec<&'static str>,
    is_locked: bool,
}

async fn respond(mut call: Call, signer: Arc<Mutex<Signer>>) {
    let Some(request) = call.receive().await else { return };
    let signer = signer.lock();

    let response = match call.method.as_str() {
        "/v1.ExternalJWTSigner/Metadata" => Message::default().number(1, MAX_SECONDS as u64),
        "/v1.ExternalJWTSigner/FetchKeys" => {
            let mut response = Message::default();
            for (id, key) in &signer.keys {
                let key = Message::default().bytes(1, id).bytes(2, key.public_der());
                response = response.message(1, key.number(3, signer.excluded.contains(id).into()));
            }
            response.message(2, Message::default().number(1, 1000)).number(3, 600)
        }
        "/v1.ExternalJWTSigner/Sign" if signer.is_locked => {
            call.finish(PERMISSION_DENIED, "locked");
            return;
        }
        "/v1.ExternalJWTSigner/Sign" => {
            let (id, key) = signer.keys.last().unwrap();
            let header = jwt::encode(json!({"alg": "ES256", "kid": id, "typ": "JWT"}).to_string().as_bytes());
            let signature = key.signature(&format!("{header}.{}", request.text(1)));
            Message::default().bytes(1, header).bytes(2, signature)
        }
        other => panic!("unknown method {other}"),
    };

    call.send(response);
    call.finish(0, "");
}

async fn request_token(server: &Apiserver) -> Reply {
    let path = "/api/v1/namespaces/default/serviceaccounts/a/token";
    server.post(path, r#"{"spec":{"expirationSeconds":100000}}"#).await
}

/// A new token, which the published keys verify, and the IDs of those keys.
async fn verified_token(server: &Apiserver) -> (String, Vec<String>) {
    let reply = request_token(server).await;
    assert_eq!(reply.status, 201, "{}", reply.text());
    let token = reply.json().text_at(&["status", "token"]).to_owned();

    let published = server.get("/openid/v1/jwks").await;
    let max_age = published.header("cache-control").strip_prefix("public, max-age=").unwrap();
    assert!(max_age.parse::<u32>().unwrap() <= 600, "{max_age}");

    let key_set = published.json();
    let keys = key_set.items_at(&["keys"]);
    let claims = jwt::verified_claims(&token, keys);
    assert_eq!(claims["exp"].as_int().unwrap() - claims["iat"].as_int().unwrap(), MAX_SECONDS);
    (token, keys.iter().map(|key| key.text_at(&["kid"]).to_owned()).collect())
}

async fn error_of_request(server: &Apiserver) -> String {
    let reply = request_token(server).await;
    assert_eq!(reply.status, 500, "{}", reply.text());
    reply.message()
}

#[tokio::test]
async fn tokens_are_signed_and_verified_with_the_keys_of_the_signer() {
    let directory = Directory::new();
    let socket = directory.path().join("signer.sock");
    let endpoint = format!("--service-account-signing-endpoint={}", socket.display());
    let server = Apiserver::start(&[MEMORY, "--service-account-issuer=https://kubernetes.test", &endpoint]);

    // The signer starts later.
    server.until("/livez", 200).await;
    assert_eq!(server.get("/readyz/external-jwt-signer").await.status, 500);
    let keys = vec![("first", SigningKey::generate())];
    let signer = Arc::new(Mutex::new(Signer { keys, excluded: Vec::new(), is_locked: false }));
    let shared = Arc::clone(&signer);
    let _serving = grpc::serve(&socket, move |call| respond(call, Arc::clone(&shared)));
    server.until("/readyz", 200).await;

    server.post(SERVICE_ACCOUNTS, r#"{"metadata":{"name":"a"}}"#).await;
    let (old_token, published) = verified_token(&server).await;
    assert_eq!(published, ["first"]);

    // A new key is fetched long before the keys are due, and the old one still verifies.
    signer.lock().keys.push(("second", SigningKey::generate()));
    signer.lock().excluded.push("first");
    let (new_token, published) = verified_token(&server).await;
    assert_eq!(published, ["second"]);
    assert_eq!(user(&server, &old_token).await, ACCOUNT);
    assert_eq!(user(&server, &new_token).await, ACCOUNT);

    // As if another API server had issued a token with the next key.
    let next = SigningKey::generate();
    let claims = jwt::unverified_claims(&new_token);
    assert_eq!(user(&server, &next.sign(&claims)).await, "");
    let message = jwt::forged(r#"{"alg":"ES256","kid":"third"}"#, &claims, b"");
    let token = format!("{message}{}", next.signature(message.trim_end_matches('.')));
    signer.lock().keys.push(("third", next));
    signer.lock().excluded.push("third");
    assert_eq!(user(&server, &token).await, ACCOUNT);

    let error = error_of_request(&server).await;
    assert!(
        error.ends_with("key used for signing JWT (kid: third) is excluded from OIDC discovery docs"),
        "{error}"
    );

    signer.lock().is_locked = true;
    assert_eq!(
        error_of_request(&server).await,
        "Internal error occurred: failed to generate token: while signing jwt: rpc error: code = PermissionDenied \
         desc = locked"
    );
}
