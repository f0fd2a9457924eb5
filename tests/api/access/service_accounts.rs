//! Tokens of service accounts and bootstrap tokens: requests, validity, revocation and discovery.

use super::jwt::{self, SigningKey};
use crate::fixtures::{PODS, SECRETS, SERVICE_ACCOUNTS, named, plain_pod};
use pintle_meta::value::to_json;
use pintle_meta::{Object, Value, base64};
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Directory, MEMORY, Protocol, Reply, request};
use serde_json::{Value as Json, json};
use std::fmt::Display;
use std::time::Duration;

const ISSUER: &str = "https://kubernetes.test";
const OLD_ISSUER: &str = "https://old.test";
/// Time limit for a revocation: tokens are cached for 10 s.
const REVOCATION_MAX: Duration = Duration::from_secs(30);

/// Server with two issuers, each with its own key.
struct Cluster {
    server: Apiserver,
    key: SigningKey,
    old_key: SigningKey,
    _files: Directory,
}

impl Cluster {
    async fn start() -> Cluster {
        let files = Directory::new();
        let key = |name: &str| {
            let key = SigningKey::generate();
            (files.write(name, &key.pem).display().to_string(), key)
        };
        let (old, old_key) = key("old.key");
        let (new, key) = key("new.key");

        let server = Apiserver::in_memory(&[
            &format!("--service-account-issuer={ISSUER}"),
            &format!("--service-account-issuer={OLD_ISSUER}"),
            &format!("--service-account-key-file={new}"),
            &format!("--service-account-key-file={old}"),
            &format!("--service-account-signing-key-file={new}"),
            "--enable-bootstrap-token-auth=true",
            "--default-service-accounts=true",
            // Logs must not have tokens at any verbosity.
            "--v=10",
        ])
        .await;
        server.until("/api/v1/namespaces/default/serviceaccounts/default", 200).await;
        Cluster { server, key, old_key, _files: files }
    }

    async fn send(&self, method: &str, path: &str, body: &(impl Display + ?Sized)) -> Value {
        let reply = self.server.connect(Protocol::H1).await.send_as_admin(method, path, body).await;
        assert!(reply.status < 300, "{method} {path}: {}", reply.text());
        reply.json()
    }

    /// Response to a TokenRequest for the service account `default/NAME`.
    async fn request_token(&self, name: &str, spec: &Json) -> Reply {
        let path = format!("{SERVICE_ACCOUNTS}/{name}/token");
        self.server.post(&path, json!({"spec": spec}).to_string()).await
    }

    async fn token(&self, name: &str, spec: &Json) -> String {
        let reply = self.request_token(name, spec).await;
        assert_eq!(reply.status, 201, "{}", reply.text());
        reply.json().text_at(&["status", "token"]).to_owned()
    }

    /// Response to a SelfSubjectReview with this token.
    async fn who(&self, token: &str) -> Reply {
        let bearer = format!("Bearer {token}");
        let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
        let path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
        self.server.connect(Protocol::H1).await.send(request("POST", path, &headers, "{}")).await.unwrap()
    }

    async fn name(&self, token: &str) -> Option<String> {
        let reply = self.who(token).await;
        if reply.status == 401 {
            return None;
        }
        assert_eq!(reply.status, 201, "{}", reply.text());
        Some(reply.json().text_at(&["status", "userInfo", "username"]).to_owned())
    }

    async fn until_revoked(&self, token: &str) {
        eventually!(within = REVOCATION_MAX, self.name(token).await.is_none(), "the token is still valid")
            .await;
    }

    /// Claims of a bound token of the service account `default/default`.
    async fn claims(&self, change: impl FnOnce(&mut Value)) -> Value {
        let account = self.send("GET", "/api/v1/namespaces/default/serviceaccounts/default", "").await;
        let reference = Value::from([("name", "default".into()), ("uid", account.uid().into())]);
        let objects = Value::from([("namespace", "default".into()), ("serviceaccount", reference)]);
        let mut claims = Value::from([
            ("iss", ISSUER.into()),
            ("aud", ISSUER.into()),
            ("kubernetes.io", objects),
            ("sub", "system:serviceaccount:default:default".into()),
        ]);
        change(&mut claims);
        claims
    }
}

fn set(key: &'static str, value: impl Into<Value>) -> impl FnOnce(&mut Value) {
    let value = value.into();
    move |claims| *claims.entry_at(&[key]).unwrap() = value
}

#[tokio::test]
async fn issued_tokens_name_their_service_account() {
    let cluster = Cluster::start().await;
    let token = cluster.token("default", &json!({})).await;
    assert_eq!(cluster.name(&token).await.as_deref(), Some("system:serviceaccount:default:default"));

    // Other audiences than the server's: valid elsewhere, not here.
    let vault = cluster.token("default", &json!({"audiences": ["vault"]})).await;
    assert_eq!(cluster.name(&vault).await, None);

    let review = |audiences: &[&str]| json!({"spec": {"token": vault, "audiences": audiences}});
    let reviews = "/apis/authentication.k8s.io/v1/tokenreviews";
    let found = cluster.send("POST", reviews, &review(&["vault", "other"])).await;
    assert_eq!(found.at(&["status", "authenticated"]), Some(&Value::Bool(true)));
    assert_eq!(to_json(found.at(&["status", "audiences"]).unwrap()), br#"["vault"]"#);

    let found = cluster.send("POST", reviews, &review(&[])).await;
    let error = format!(
        r#"[invalid bearer token, token audiences ["vault"] is invalid for the target audiences ["{ISSUER}" "{OLD_ISSUER}"]]"#
    );
    assert_eq!(found.text_at(&["status", "error"]), error);

    let log = cluster.server.log();
    assert!(!log.contains(&token) && !log.contains(token.rsplit('.').next().unwrap()));
    cluster.server.stop().await;
}

/// A comparison of all pairs would exceed the timeout of the request.
#[tokio::test]
async fn review_compares_long_lists_of_audiences() {
    let cluster = Cluster::start().await;
    let list =
        |numbers: std::ops::Range<u32>| -> Json { numbers.map(|number| format!("{number:06}")).collect() };

    let token = cluster.token("default", &json!({"audiences": list(0..80_000)})).await;
    let review = json!({"spec": {"token": token, "audiences": list(79_999..280_000)}});
    let found = cluster.send("POST", "/apis/authentication.k8s.io/v1/tokenreviews", &review).await;
    assert_eq!(to_json(&found["status"]["audiences"]), br#"["079999"]"#);
    cluster.server.stop().await;
}

#[tokio::test]
async fn keys_and_issuers_can_be_rotated_and_nothing_else_is_accepted() {
    let cluster = Cluster::start().await;
    let new = &cluster.key;
    let old = &cluster.old_key;
    let now = jwt::now();
    let name = Some("system:serviceaccount:default:default".to_owned());
    for (token, expected) in [
        (new.sign(&cluster.claims(|_| {}).await), &name),
        (old.sign(&cluster.claims(set("iss", OLD_ISSUER)).await), &name),
        (new.sign(&cluster.claims(set("exp", now - 30)).await), &name),
        (new.sign(&cluster.claims(set("exp", now - 90)).await), &None),
        (new.sign(&cluster.claims(set("nbf", now + 600)).await), &None),
        (new.sign(&cluster.claims(set("iat", now + 600)).await), &None),
        (new.sign(&cluster.claims(set("iss", "https://other.test")).await), &None),
        (new.sign(&cluster.claims(set("aud", "other")).await), &None),
        (new.sign(&cluster.claims(set("kubernetes.io", Value::Null)).await), &None),
    ] {
        assert_eq!(&cluster.name(&token).await, expected, "{:?}", jwt::unverified_claims(&token));
    }

    let stranger = SigningKey::generate().sign(&cluster.claims(|_| {}).await);
    assert_eq!(cluster.name(&stranger).await, None);

    let valid = new.sign(&cluster.claims(|_| {}).await);
    let parts: Vec<&str> = valid.split('.').collect();
    let other_signature = stranger.rsplit('.').next().unwrap();
    let other_claims = claims_of_another_account(&valid);
    for forged in [
        format!("{}.{}.", parts[0], parts[1]),
        // {"alg":"none"}
        format!("eyJhbGciOiJub25lIn0.{}.", parts[1]),
        format!("{}.{}.{other_signature}", parts[0], parts[1]),
        format!("{}.{other_claims}.{}", parts[0], parts[2]),
    ] {
        assert_eq!(cluster.name(&forged).await, None, "{forged}");
    }
    cluster.server.stop().await;
}

/// Payload of a token for another service account.
fn claims_of_another_account(token: &str) -> String {
    let mut claims = jwt::unverified_claims(token);
    set("sub", "system:serviceaccount:kube-system:admin")(&mut claims);
    jwt::encode(&to_json(&claims))
}

#[tokio::test]
async fn tokens_end_with_their_objects() {
    let cluster = Cluster::start().await;
    let pod = r#"{"metadata":{"name":"p"},"spec":{"nodeName":"n1","containers":[{"name":"c","image":"i"}]}}"#;
    let uid = cluster.send("POST", PODS, pod).await.uid().to_owned();
    let reference = json!({"kind": "Pod", "apiVersion": "v1", "name": "p", "uid": uid});
    let bound =
        cluster.token("default", &json!({"expirationSeconds": 3607, "boundObjectRef": reference})).await;
    let claims = jwt::unverified_claims(&bound);
    let time = |name| claims.get(name).and_then(Value::as_int).unwrap();
    assert_eq!(time("exp") - time("iat"), 365 * 24 * 3600);

    let user = cluster.who(&bound).await.json();
    let extra = |key: &str| {
        let key = format!("authentication.kubernetes.io/{key}");
        let value = user.at(&["status", "userInfo", "extra", &key]).and_then(Value::as_list);
        value.and_then(|value| value[0].as_str()).map(str::to_owned)
    };
    assert_eq!((extra("pod-name").as_deref(), extra("pod-uid")), (Some("p"), Some(uid)));
    assert_eq!((extra("node-name").as_deref(), extra("node-uid")), (Some("n1"), None));
    assert_eq!(extra("credential-id"), Some(format!("JTI={}", claims.text_at(&["jti"]))));

    cluster.send("POST", SERVICE_ACCOUNTS, r#"{"metadata":{"name":"web"}}"#).await;
    let web = cluster.token("web", &json!({})).await;
    assert!(cluster.name(&web).await.is_some());

    // The pod and the service account are created again at once, with another UID.
    cluster.send("DELETE", &format!("{PODS}/p?gracePeriodSeconds=0"), "").await;
    cluster.send("POST", PODS, pod).await;
    cluster.send("DELETE", &format!("{SERVICE_ACCOUNTS}/web"), "").await;
    cluster.send("POST", SERVICE_ACCOUNTS, r#"{"metadata":{"name":"web"}}"#).await;
    cluster.until_revoked(&bound).await;
    cluster.until_revoked(&web).await;
    let new = cluster.token("web", &json!({})).await;
    assert!(cluster.name(&new).await.is_some());
    cluster.server.stop().await;
}

#[tokio::test]
async fn invalid_token_requests_are_rejected() {
    let cluster = Cluster::start().await;
    cluster.send("POST", PODS, &plain_pod("p")).await;
    cluster.send("POST", SERVICE_ACCOUNTS, &named("web")).await;

    let bound = |kind: &str, name: &str, uid: &str| {
        let reference = json!({"apiVersion": "v1", "kind": kind, "name": name, "uid": uid});
        json!({"boundObjectRef": reference})
    };
    for (account, spec, status, message) in [
        ("missing", json!({}), 404, "serviceaccounts \"missing\" not found"),
        (
            "default",
            json!({"expirationSeconds": 599}),
            422,
            "may not specify a duration less than 10 minutes",
        ),
        ("default", bound("Pod", "q", ""), 404, "pods \"q\" not found"),
        ("default", bound("Pod", "p", "1"), 409, "the UID in the bound object reference (1) does not match"),
        ("default", bound("Node", "n", ""), 404, "nodes \"n\" not found"),
        (
            "default",
            bound("ConfigMap", "p", ""),
            400,
            "cannot bind token to object of type /v1, Kind=ConfigMap",
        ),
        (
            "web",
            bound("Pod", "p", ""),
            400,
            "cannot bind token for serviceaccount \"web\" to pod running with different serviceaccount name.",
        ),
    ] {
        let reply = cluster.request_token(account, &spec).await;
        assert_eq!(reply.status, status, "{spec}: {}", reply.text());
        let found = reply.message();
        assert!(found.contains(message), "{found}");
    }

    let path = "/api/v1/namespaces/default/serviceaccounts/default/token";
    for (field, value, status) in [("name", "web", 422), ("namespace", "b", 400), ("uid", "1", 409)] {
        let reply =
            cluster.server.post(path, json!({"metadata": {field: value}, "spec": {}}).to_string()).await;
        assert_eq!(reply.status, status, "{field}: {}", reply.text());
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn legacy_token_must_be_in_its_secret() {
    let cluster = Cluster::start().await;
    let account = cluster.send("GET", "/api/v1/namespaces/default/serviceaccounts/default", "").await;
    let create = async |name: &str, labels: Json| {
        let claim = |name: &str| format!("kubernetes.io/serviceaccount/{name}");
        let claims = [
            ("iss".to_owned(), "kubernetes/serviceaccount"),
            (claim("namespace"), "default"),
            (claim("secret.name"), name),
            (claim("service-account.name"), "default"),
            (claim("service-account.uid"), account.uid()),
            ("sub".to_owned(), "system:serviceaccount:default:default"),
        ];
        let claims = claims.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
        let token = cluster.key.sign(&Value::Map(claims));

        let annotations = json!({"kubernetes.io/service-account.name": "default"});
        let secret = json!({
            "metadata": {"name": name, "labels": labels, "annotations": annotations},
            "type": "kubernetes.io/service-account-token", "data": {"token": base64::encode(token.as_bytes())},
        });
        // Without its Secret, a signed token is invalid.
        assert_eq!(cluster.name(&token).await, None);
        cluster.send("POST", SECRETS, &secret).await;
        token
    };

    let disabled =
        create("disabled", json!({"kubernetes.io/legacy-token-invalid-since": "2026-01-01"})).await;
    assert_eq!(cluster.name(&disabled).await, None);
    let token = create("valid", json!({})).await;
    assert_eq!(cluster.name(&token).await.as_deref(), Some("system:serviceaccount:default:default"));

    for name in ["valid", "disabled"] {
        let path = format!("{SECRETS}/{name}");
        let label = ["metadata", "labels", "kubernetes.io/legacy-token-last-used"];
        let has_label = async || !cluster.send("GET", &path, "").await.text_at(&label).is_empty();
        eventually!(has_label().await, "the Secret has no label with the last use").await;
    }

    cluster.send("DELETE", &format!("{SECRETS}/valid"), "").await;
    cluster.until_revoked(&token).await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn issuer_publishes_its_keys() {
    let cluster = Cluster::start().await;
    let configuration = cluster.server.get("/.well-known/openid-configuration").await;
    assert_eq!((configuration.status, configuration.header("content-type")), (200, "application/json"));
    assert_eq!(configuration.header("cache-control"), "public, max-age=3600");
    let document = configuration.json();
    let uri = format!("https://{}/openid/v1/jwks", cluster.server.address());
    assert_eq!((document.text_at(&["issuer"]), document.text_at(&["jwks_uri"])), (ISSUER, uri.as_str()));

    let keys = cluster.server.get("/openid/v1/jwks").await;
    assert_eq!((keys.status, keys.header("content-type")), (200, "application/jwk-set+json"));
    let key_set = keys.json();
    let keys = key_set["keys"].as_list().unwrap();
    assert_eq!(keys.len(), 2);
    assert!(keys.contains(&cluster.key.jwk()) && keys.contains(&cluster.old_key.jwk()), "{keys:?}");
    let claims = jwt::verified_claims(&cluster.token("default", &json!({})).await, keys);
    assert_eq!(claims.text_at(&["sub"]), "system:serviceaccount:default:default");

    for (method, path, status) in [
        ("POST", "/openid/v1/jwks", 405),
        ("GET", "/openid/v1/jwks/", 200),
        ("GET", "/openid/v1/jwks/a", 404),
        ("GET", "/openid/v1", 404),
    ] {
        let reply = cluster.server.connect(Protocol::H1).await.send_as_admin(method, path, "").await;
        assert_eq!(reply.status, status, "{method} {path}: {}", reply.text());
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn bootstrap_token_is_valid_until_its_secret_is_deleted() {
    let cluster = Cluster::start().await;
    let secrets = "/api/v1/namespaces/kube-system/secrets";
    let secret = r#"{"metadata":{"name":"bootstrap-token-abcdef"},"type":"bootstrap.kubernetes.io/token","stringData":{
        "token-id":"abcdef","token-secret":"0123456789abcdef","usage-bootstrap-authentication":"true",
        "auth-extra-groups":"system:bootstrappers:worker"}}"#;
    let token = "abcdef.0123456789abcdef";
    assert_eq!(cluster.name(token).await, None);

    cluster.send("POST", secrets, secret).await;
    eventually!(
        cluster.name(token).await.as_deref() == Some("system:bootstrap:abcdef"),
        "the token is not valid"
    )
    .await;

    let user = cluster.who(token).await.json();
    let groups = user.at(&["status", "userInfo", "groups"]).unwrap();
    let expected = br#"["system:bootstrappers","system:bootstrappers:worker","system:authenticated"]"#;
    assert_eq!(to_json(groups), expected);
    assert_eq!(cluster.name("abcdef.0123456789abcdee").await, None);

    cluster.send("DELETE", &format!("{secrets}/bootstrap-token-abcdef"), "").await;
    cluster.until_revoked(token).await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn server_exits_on_a_key_file_without_keys() {
    let directory = Directory::new();
    let flag = directory.write_flag("--service-account-key-file", "sa.pub", "no key");
    let ended = Apiserver::run(&[MEMORY, &flag]).await;
    ended.assert_failure("does not contain any valid RSA or ECDSA public keys");
}
