//! New tokens, as TokenRequests ask for them.
//!
//! Upstream: storage.TokenREST

use super::external_signer::{ExternalSigner, SignerError};
use super::keys::Signer;
use super::legacy;
use pintle_config::ServiceAccountConfig;
use pintle_identity::service_account::user_name;
use pintle_meta::{FieldError, Map, Object, Value};

/// Shortest lifetime that can be requested, in seconds.
pub(super) const EXPIRATION_MIN: i64 = 10 * 60;
/// Longest lifetime that can be requested, in seconds.
const EXPIRATION_MAX: i64 = 1 << 32;
/// Lifetime that admission requests for the tokens of pods, in seconds. It marks tokens whose clients may not
/// read renewed ones.
///
/// Upstream: serviceaccount.WarnOnlyBoundTokenExpirationSeconds
const POD_EXPIRATION: i64 = 60 * 60 + 7;
/// Lifetime that such tokens get, in seconds.
///
/// Upstream: serviceaccount.ExpirationExtensionSeconds
const EXTENDED_EXPIRATION: i64 = 365 * 24 * 60 * 60;

/// Issuer of tokens.
#[derive(Debug)]
pub struct TokenIssuer {
    signer: Signer,
    /// `iss` of the tokens.
    issuer: String,
    /// Audiences of this API server, which tokens have by default.
    audiences: Vec<String>,
    extend_expiration: bool,
    /// In seconds.
    max_expiration: Option<i64>,
}

/// Why there is no token.
#[derive(Debug, thiserror::Error)]
pub enum SignError {
    /// The private key is unusable.
    #[error("the key can't sign")]
    Key,
    /// An external signer only signs tokens that expire.
    #[error("legacy tokens need --service-account-signing-key-file")]
    Legacy,
    /// The external signer has failed.
    #[error(transparent)]
    External(#[from] SignerError),
}

/// Object to which a token is bound besides its service account.
#[derive(Clone, Copy, Debug, Default)]
pub enum BoundObject<'a> {
    /// The token ends only with its service account.
    #[default]
    None,
    /// A pod. The token also names its node, if the pod has one.
    Pod {
        /// The token ends with it.
        pod: &'a Value,
        /// Its node, or only the name of one that does not exist.
        node: Option<&'a Value>,
    },
    /// The token ends with this Secret.
    Secret(&'a Value),
    /// The token ends with this node.
    Node(&'a Value),
}

/// Lifetime of a token in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lifetime {
    /// Lifetime that the response names.
    pub reported: i64,
    /// Lifetime of the token.
    pub actual: i64,
    /// Time after which the use of the token is noted in the audit event.
    pub warn_after: Option<i64>,
}

/// Values of a new token.
#[derive(Clone, Copy, Debug)]
pub struct NewToken<'a> {
    /// Subject of the token.
    pub service_account: &'a Value,
    /// Object with which the token ends.
    pub bound_to: BoundObject<'a>,
    /// `aud`, which is left out if there are none.
    pub audiences: &'a [String],
    /// Result of [`TokenIssuer::lifetime`].
    pub lifetime: Lifetime,
    /// `jti`, by which audit events identify the token.
    pub id: &'a str,
    /// Current Unix time in seconds.
    pub now: i64,
}

/// Whether a TokenRequest asks for a token that is bound to a webhook configuration.
///
/// Upstream: validation.isWebhookRef
pub fn is_webhook_token_request(request: &Value) -> bool {
    let reference = &request["spec"]["boundObjectRef"];
    let kind = reference.text_at(&["kind"]);
    matches!(kind, "ValidatingWebhookConfiguration" | "MutatingWebhookConfiguration")
        && reference.text_at(&["apiVersion"]) == "admissionregistration.k8s.io/v1"
}

/// Errors of a TokenRequest. The attestations for a webhook configuration are not checked, because no such token
/// is issued.
///
/// Upstream: validation.ValidateTokenRequest
pub fn validate_token_request(request: &Value) -> Vec<FieldError> {
    let attestations = &request["spec"]["attestations"];
    if attestations.as_map().is_some_and(|map| !map.is_empty()) && !is_webhook_token_request(request) {
        let why = "attestations may only be specified with a webhook bound object reference";
        return vec![FieldError::invalid("spec.attestations", attestations, why)];
    }

    let seconds = request.at(&["spec", "expirationSeconds"]).and_then(Value::as_int).unwrap_or_default();
    let why = match seconds {
        ..EXPIRATION_MIN => "may not specify a duration less than 10 minutes",
        EXPIRATION_MIN..=EXPIRATION_MAX => return Vec::new(),
        _ => "may not specify a duration larger than 2^32 seconds",
    };

    vec![FieldError::invalid("spec.expirationSeconds", &Value::Int(seconds), why)]
}

impl TokenIssuer {
    /// Issues tokens for the first issuer of `config`, signed by `signer`.
    pub fn new(signer: Signer, config: &ServiceAccountConfig, audiences: &[String]) -> TokenIssuer {
        TokenIssuer {
            signer,
            issuer: config.issuers.first().cloned().unwrap_or_default(),
            audiences: audiences.to_vec(),
            extend_expiration: config.extend_expiration,
            max_expiration: config.max_expiration.map(|max| i64::try_from(max.as_secs()).unwrap_or(i64::MAX)),
        }
    }

    /// Audiences of a token whose request names none.
    pub fn audiences(&self) -> &[String] {
        &self.audiences
    }

    /// The process that signs the tokens, if it is another one.
    pub fn external_signer(&self) -> Option<&ExternalSigner> {
        match &self.signer {
            Signer::Key(_) => None,
            Signer::External(signer) => Some(signer),
        }
    }

    /// Lifetime of a token for which `requested` seconds were requested.
    ///
    /// # Errors
    /// If the limit of the external signer is not known yet.
    pub fn lifetime(
        &self,
        requested: i64,
        audiences: &[String],
        bound_to: &BoundObject<'_>,
    ) -> Result<Lifetime, SignError> {
        let supported = match self.external_signer() {
            Some(signer) => signer.keys().ok_or(SignerError::NotReady)?.max_expiration,
            None => i64::MAX,
        };
        let reported = requested.min(supported).min(self.max_expiration.unwrap_or(i64::MAX));

        let is_for_server = audiences.iter().all(|audience| self.audiences.contains(audience));
        let is_for_pod = matches!(bound_to, BoundObject::Pod { .. });
        if self.extend_expiration && is_for_pod && reported == POD_EXPIRATION && is_for_server {
            Ok(Lifetime { reported, actual: EXTENDED_EXPIRATION.min(supported), warn_after: Some(reported) })
        } else {
            Ok(Lifetime { reported, actual: reported, warn_after: None })
        }
    }

    /// Signs a new token.
    ///
    /// # Errors
    /// [`SignError`].
    pub async fn sign(&self, token: &NewToken<'_>) -> Result<String, SignError> {
        let claims = self.claims(token);
        match &self.signer {
            Signer::Key(key) => key.sign(&claims).map_err(|_| SignError::Key),
            Signer::External(signer) => Ok(signer.sign(&claims).await?),
        }
    }

    /// Signs a legacy token, which is valid as long as `secret` has it.
    ///
    /// Upstream: serviceaccount.LegacyClaims
    ///
    /// # Errors
    /// [`SignError`].
    pub fn sign_legacy(&self, account: &Value, secret: &Value) -> Result<String, SignError> {
        let Signer::Key(key) = &self.signer else { return Err(SignError::Legacy) };

        let claims = Value::from([
            ("iss", legacy::ISSUER.into()),
            ("kubernetes.io/serviceaccount/namespace", account.namespace().into()),
            ("kubernetes.io/serviceaccount/secret.name", secret.name().into()),
            ("kubernetes.io/serviceaccount/service-account.name", account.name().into()),
            ("kubernetes.io/serviceaccount/service-account.uid", account.uid().into()),
            ("sub", user_name(account.namespace(), account.name()).into()),
        ]);

        key.sign(&claims).map_err(|_| SignError::Key)
    }

    /// Claims in the order of kube-apiserver, which sorts them.
    ///
    /// Upstream: serviceaccount.Claims
    fn claims(&self, token: &NewToken<'_>) -> Value {
        let account = token.service_account;

        let mut claims = Map::new();
        if !token.audiences.is_empty() {
            let audiences = token.audiences.iter().map(|audience| Value::from(audience.as_str()));
            claims.insert("aud", audiences.collect::<Value>());
        }
        claims.insert("exp", token.now + token.lifetime.actual);
        claims.insert("iat", token.now);
        claims.insert("iss", self.issuer.as_str());
        claims.insert("jti", token.id);
        claims.insert("kubernetes.io", bound_claims(token));
        claims.insert("nbf", token.now);
        claims.insert("sub", user_name(account.namespace(), account.name()));
        Value::Map(claims)
    }
}

/// Claims below `kubernetes.io`, sorted by name.
fn bound_claims(token: &NewToken<'_>) -> Value {
    let mut claims = Map::new();
    claims.insert("namespace", token.service_account.namespace());

    match token.bound_to {
        BoundObject::None => {}
        BoundObject::Pod { pod, node } => {
            if let Some(node) = node {
                claims.insert("node", reference(node));
            }
            claims.insert("pod", reference(pod));
        }
        BoundObject::Secret(secret) => {
            claims.insert("secret", reference(secret));
        }
        BoundObject::Node(node) => {
            claims.insert("node", reference(node));
        }
    }

    claims.insert("serviceaccount", reference(token.service_account));
    if let Some(seconds) = token.lifetime.warn_after {
        claims.insert("warnafter", token.now + seconds);
    }
    Value::Map(claims)
}

fn reference(object: &Value) -> Map {
    let mut reference = Map::new();
    reference.insert("name", object.name());
    if !object.uid().is_empty() {
        reference.insert("uid", object.uid());
    }
    reference
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authentication::jwt::SigningKey;
    use pintle_meta::value::{parse, to_json};
    use pintle_testkit::pki::private_key;
    use std::time::Duration;

    fn issuer(change: impl FnOnce(&mut ServiceAccountConfig)) -> TokenIssuer {
        let key = private_key();
        let mut config = ServiceAccountConfig {
            issuers: vec!["i".to_owned()],
            extend_expiration: true,
            ..Default::default()
        };
        change(&mut config);

        let key = SigningKey::from_pem(key.as_bytes()).unwrap();
        TokenIssuer::new(Signer::Key(Box::new(key)), &config, &["api".to_owned()])
    }

    #[test]
    fn only_pods_with_the_marked_lifetime_get_a_year() {
        let pod = Value::map();
        let issuer = issuer(|_| {});
        let pod = BoundObject::Pod { pod: &pod, node: None };
        let lifetime = |seconds, audience: &str, bound_to: &BoundObject<'_>| {
            issuer.lifetime(seconds, &[audience.to_owned()], bound_to).unwrap()
        };

        let year = Lifetime { reported: 3607, actual: 31_536_000, warn_after: Some(3607) };
        let plain = |seconds| Lifetime { reported: seconds, actual: seconds, warn_after: None };
        assert_eq!(lifetime(3607, "api", &pod), year);
        assert_eq!(lifetime(3600, "api", &pod), plain(3600));
        assert_eq!(lifetime(3607, "vault", &pod), plain(3607));
        assert_eq!(lifetime(3607, "api", &BoundObject::None), plain(3607));

        let exact = self::issuer(|config| config.extend_expiration = false);
        assert_eq!(exact.lifetime(3607, &["api".to_owned()], &pod).unwrap(), plain(3607));
    }

    #[test]
    fn lifetime_is_limited() {
        let issuer = issuer(|config| config.max_expiration = Some(Duration::from_secs(7200)));
        let lifetime = |seconds| issuer.lifetime(seconds, &[], &BoundObject::None).unwrap().actual;

        assert_eq!(lifetime(600), 600);
        assert_eq!(lifetime(7200), 7200);
        assert_eq!(lifetime(7201), 7200);
    }

    #[test]
    fn invalid_lifetimes_are_rejected() {
        let errors = |seconds: i64| {
            let spec = Value::from([("expirationSeconds", seconds.into())]);
            let errors = validate_token_request(&Value::from([("spec", spec)]));
            errors.first().map(ToString::to_string)
        };

        assert_eq!(errors(600), None);
        assert_eq!(errors(1 << 32), None);

        let text =
            "spec.expirationSeconds: Invalid value: 599: may not specify a duration less than 10 minutes";
        assert_eq!(errors(599).as_deref(), Some(text));
        assert!(
            errors((1 << 32) + 1).unwrap().ends_with("may not specify a duration larger than 2^32 seconds")
        );
    }

    #[test]
    fn claims_name_the_objects() {
        let object = |name: &str, uid: &str| {
            let object = serde_json::json!({"metadata": {"name": name, "namespace": "ns", "uid": uid}});
            parse(object.to_string().as_bytes()).unwrap()
        };
        let account = object("sa", "1");
        let pod = object("p", "2");
        let node = object("n", "");

        let token = NewToken {
            service_account: &account,
            bound_to: BoundObject::Pod { pod: &pod, node: Some(&node) },
            audiences: &["a".to_owned()],
            lifetime: Lifetime { reported: 10, actual: 20, warn_after: Some(10) },
            id: "x",
            now: 1000,
        };

        let issuer = issuer(|_| {});
        let claims = String::from_utf8(to_json(&issuer.claims(&token))).unwrap();
        let want = r#"{"aud":["a"],"exp":1020,"iat":1000,"iss":"i","jti":"x","kubernetes.io":{"namespace":"ns",
            "node":{"name":"n"},"pod":{"name":"p","uid":"2"},"serviceaccount":{"name":"sa","uid":"1"},
            "warnafter":1010},"nbf":1000,"sub":"system:serviceaccount:ns:sa"}"#;
        assert_eq!(claims, want.replace(char::is_whitespace, ""));

        for (bound_to, kind) in [(BoundObject::Secret(&pod), "secret"), (BoundObject::Node(&pod), "node")] {
            let claims = issuer.claims(&NewToken { bound_to, ..token });
            assert_eq!(claims.text_at(&["kubernetes.io", kind, "uid"]), "2");
        }
    }
}
