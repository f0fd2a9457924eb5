//! Bound tokens, which TokenRequests create. A token is valid as long as its service account and the object
//! to which it is bound exist.
//!
//! Upstream: serviceaccount.validator

use super::objects::{self, Reference, TokenObjects};
use super::{Extra, user};
use crate::authentication::jwt::{self, Claims, InvalidClaim, TimeError, is_before};
use crate::authentication::{TokenError, TokenUser};
use crate::validity::Validity;
use pintle_meta::time::Time;
use pintle_meta::{Object, Value};
use pintle_resources::{CachedResource, ObjectInUse};
use pintle_watchcache::Freshness;
use std::sync::Arc;
use std::time::Duration;

/// Allowed difference between clocks. An object is accepted for this time after its deletionTimestamp.
///
/// Upstream: jwt.DefaultLeeway
const LEEWAY: Duration = Duration::from_secs(60);
/// Message for a token whose Secret, Pod or Node is gone.
const INVALIDATED: &str = "service account token has been invalidated";

/// Claims of the tokens with which an API server authenticates to a webhook.
const WEBHOOK_CLAIMS: [&str; 2] = ["validatingwebhookconfiguration", "mutatingwebhookconfiguration"];

/// Claims below `kubernetes.io`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct BoundClaims {
    namespace: String,
    service_account: Reference,
    secret: Option<Reference>,
    pod: Option<Reference>,
    node: Option<Reference>,
    /// Whether the token is bound to a webhook configuration.
    is_of_webhook: bool,
    /// Unix time after which the use of the token is noted in the audit event.
    warn_after: Option<i64>,
}

/// Objects that a token names, as far as they exist.
#[derive(Debug, Default)]
struct FoundObjects {
    service_account: Arc<Value>,
    secret: Option<Arc<Value>>,
    pod: Option<Arc<Value>>,
    node: Option<Arc<Value>>,
}

/// User of a bound token whose signature, issuer and audience are valid. `now` is the time since the Unix
/// epoch.
///
/// # Errors
/// [`TokenError`] if the token is not valid now, or one of its objects does not exist any more.
pub(super) async fn authenticate(
    objects: &TokenObjects,
    registered: &Claims,
    claims: &Value,
    now: Duration,
) -> Result<TokenUser, TokenError> {
    let bound = BoundClaims::read(claims).map_err(|invalid| TokenError::Invalid(invalid.to_string()))?;
    check_times(registered, now)?;

    // The watch cache may be behind: it may lack a new object, or have one that was replaced.
    let in_use = bound.in_use(objects);
    let unchanged = bound.while_unchanged(objects);
    if let Ok(found) = bound.find(objects, Freshness::Any).await
        && let Ok(user) = bound.user(registered, &found, now)
    {
        return Ok(TokenUser {
            objects: in_use,
            validity: until_expiry(unchanged, registered, &found),
            ..user
        });
    }

    let found = bound.find(objects, Freshness::Latest).await?;
    let user = bound.user(registered, &found, now)?;
    Ok(TokenUser {
        objects: bound.in_use(objects),
        validity: until_expiry(unchanged, registered, &found),
        ..user
    })
}

/// Ends `validity` [`LEEWAY`] after the expiry of the token, or after the deletionTimestamp of one of its objects.
fn until_expiry(mut validity: Validity, registered: &Claims, found: &FoundObjects) -> Validity {
    let FoundObjects { service_account, secret, pod, node } = found;
    let objects = [service_account].into_iter().chain(secret).chain(pod).chain(node);
    let deleted = objects.filter_map(|object| Time::parse(object.deletion_timestamp()?).ok());

    for end in deleted.map(|time| time.unix()).chain(registered.expires) {
        validity.expire_at(end.saturating_add_unsigned(LEEWAY.as_secs()));
    }
    validity
}

fn check_times(registered: &Claims, now: Duration) -> Result<(), TokenError> {
    registered.check_times(now, LEEWAY).map_err(|error| {
        let text = match error {
            TimeError::Expired => "service account token has expired",
            TimeError::NotValidYet => "service account token is not valid yet",
            TimeError::IssuedInTheFuture => "service account token is issued in the future",
        };
        TokenError::Invalid(text.to_owned())
    })
}

impl BoundClaims {
    fn read(claims: &Value) -> Result<BoundClaims, InvalidClaim> {
        let claims = &claims["kubernetes.io"];
        Ok(BoundClaims {
            namespace: read_text(&claims["namespace"])?,
            service_account: read_reference(&claims["serviceaccount"])?.unwrap_or_default(),
            secret: read_reference(&claims["secret"])?,
            pod: read_reference(&claims["pod"])?,
            node: read_reference(&claims["node"])?,
            is_of_webhook: WEBHOOK_CLAIMS.iter().any(|name| !claims[*name].is_null()),
            warn_after: jwt::time(claims, "warnafter")?,
        })
    }

    async fn find(&self, objects: &TokenObjects, freshness: Freshness) -> Result<FoundObjects, TokenError> {
        let namespace = self.namespace.as_str();
        let account = &self.service_account;
        let get = async |resource, reference: Option<&Reference>| match reference {
            Some(reference) => {
                objects::get(resource, namespace, &reference.name, freshness, INVALIDATED).await
            }
            None => Ok(None),
        };

        Ok(FoundObjects {
            service_account: objects.service_account(namespace, &account.name, freshness).await?,
            secret: get(&objects.secrets, self.secret.as_ref()).await?,
            pod: get(&objects.pods, self.pod.as_ref()).await?,
            node: get(&objects.nodes, self.bound_node()).await?,
        })
    }

    /// Resources and names of the objects that [`find`](Self::find) gets.
    fn named<'a>(&'a self, objects: &'a TokenObjects) -> impl Iterator<Item = (&'a CachedResource, &'a str)> {
        let references = [
            (&objects.service_accounts, Some(&self.service_account)),
            (&objects.secrets, self.secret.as_ref()),
            (&objects.pods, self.pod.as_ref()),
            (&objects.nodes, self.bound_node()),
        ];
        references.into_iter().filter_map(|(resource, reference)| Some((resource, reference?.name.as_str())))
    }

    /// Those objects, as far as the watch cache has them.
    fn in_use(&self, objects: &TokenObjects) -> Vec<ObjectInUse> {
        self.named(objects).filter_map(|(resource, name)| resource.in_use(&self.namespace, name)).collect()
    }

    /// Validity that ends when one of those objects changes.
    fn while_unchanged(&self, objects: &TokenObjects) -> Validity {
        let mut validity = Validity::default();
        for (resource, name) in self.named(objects) {
            validity.require_object(resource, &self.namespace, name);
        }
        validity
    }

    /// Node to which the token is bound. A token of a pod names its node, too, but does not end with it.
    fn bound_node(&self) -> Option<&Reference> {
        if self.pod.is_some() { None } else { self.node.as_ref() }
    }

    /// Upstream: serviceaccount.validator.Validate
    fn user(
        &self,
        registered: &Claims,
        found: &FoundObjects,
        now: Duration,
    ) -> Result<TokenUser, TokenError> {
        let namespace = &self.namespace;
        let account = &self.service_account;
        if found.service_account.uid() != account.uid {
            let uid = found.service_account.uid();
            let claim = &account.uid;
            return Err(TokenError::Invalid(format!(
                "service account UID ({uid}) does not match claim ({claim})"
            )));
        }
        if is_deleted(&found.service_account, now) {
            let name = &account.name;
            return Err(TokenError::Invalid(format!("service account {namespace}/{name} has been deleted")));
        }

        check_reference("secret", self.secret.as_ref(), found.secret.as_deref(), now)?;
        check_reference("pod", self.pod.as_ref(), found.pod.as_deref(), now)?;
        check_reference("node", self.bound_node(), found.node.as_deref(), now)?;
        // Another server with the same key may have issued it, and nothing here checks this binding.
        if self.is_of_webhook {
            let text = "feature gate \"APIServerWebhookAuthenticationToken\" is disabled, but token is \
                        webhook bound";
            return Err(TokenError::Invalid(text.to_owned()));
        }

        let pod = self.pod.as_ref();
        let node = self.node.as_ref();
        let extra = Extra {
            token_id: &registered.id,
            node_name: node.map_or("", |node| &node.name),
            node_uid: node.map_or("", |node| &node.uid),
            pod_name: pod.map_or("", |pod| &pod.name),
            pod_uid: pod.map_or("", |pod| &pod.uid),
        };
        Ok(TokenUser {
            user: user(namespace, &account.name, &account.uid, &extra).into(),
            annotations: self.stale_annotation(&registered.subject, now).into_iter().collect(),
            ..TokenUser::default()
        })
    }

    /// Annotation for a token that its client should have renewed.
    fn stale_annotation(&self, subject: &str, now: Duration) -> Option<(String, String)> {
        let warn_after = self.warn_after?;
        if warn_after == 0 || !is_before(warn_after, now) {
            return None;
        }

        let seconds = i64::try_from(now.as_secs()).unwrap_or(i64::MAX).saturating_sub(warn_after);
        let text = format!("subject: {subject}, seconds after warning threshold: {seconds}");
        Some(("authentication.k8s.io/stale-token".to_owned(), text))
    }
}

fn read_reference(claim: &Value) -> Result<Option<Reference>, InvalidClaim> {
    match claim {
        Value::Null => Ok(None),
        Value::Map(_) => {
            Ok(Some(Reference { name: read_text(&claim["name"])?, uid: read_text(&claim["uid"])? }))
        }
        _ => Err(InvalidClaim("kubernetes.io")),
    }
}

/// As in Go, null is "".
fn read_text(claim: &Value) -> Result<String, InvalidClaim> {
    if claim.is_null() {
        return Ok(String::new());
    }
    claim.as_str().map(str::to_owned).ok_or(InvalidClaim("kubernetes.io"))
}

/// Checks that the object of `reference` still exists, and was not replaced by one with the same name.
fn check_reference(
    kind: &str,
    reference: Option<&Reference>,
    found: Option<&Value>,
    now: Duration,
) -> Result<(), TokenError> {
    let Some(reference) = reference else { return Ok(()) };

    let invalidated = || TokenError::Invalid(INVALIDATED.to_owned());
    let found = found.ok_or_else(invalidated)?;
    if found.uid() != reference.uid {
        let uid = found.uid();
        let claim = &reference.uid;
        return Err(TokenError::Invalid(format!(
            "{kind} UID ({uid}) does not match service account {kind} ref claim ({claim})"
        )));
    }

    if is_deleted(found, now) { Err(invalidated()) } else { Ok(()) }
}

/// Whether the deletionTimestamp of an object is longer ago than [`LEEWAY`].
fn is_deleted(object: &Value, now: Duration) -> bool {
    let Some(deleted) = object.deletion_timestamp() else { return false };

    match Time::parse(deleted) {
        Ok(time) => is_before(time.unix(), now.saturating_sub(LEEWAY)),
        // A time that can't be read must not keep the token valid.
        Err(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use serde_json::json;

    /// Unix time of 2026-01-01T00:00:00Z.
    const NOW: Duration = Duration::from_secs(1_767_225_600);

    fn object(text: &str) -> Arc<Value> {
        Arc::new(parse(text.as_bytes()).unwrap())
    }

    fn user(claims: &str, found: &FoundObjects) -> Result<TokenUser, String> {
        let claims = BoundClaims::read(&object(claims)).unwrap();
        let registered = Claims { id: "t".to_owned(), subject: "s".to_owned(), ..Claims::default() };
        claims.user(&registered, found, NOW).map_err(|error| error.to_string())
    }

    const POD: &str = r#"{"kubernetes.io":{"namespace":"ns","serviceaccount":{"name":"sa","uid":"1"},
        "pod":{"name":"p","uid":"2"},"node":{"name":"n","uid":"3"}}}"#;
    const NODE: &str = r#"{"kubernetes.io":{"namespace":"ns","serviceaccount":{"name":"sa","uid":"1"},
        "node":{"name":"n","uid":"3"}}}"#;
    const SECRET: &str = r#"{"kubernetes.io":{"namespace":"ns","serviceaccount":{"name":"sa","uid":"1"},
        "secret":{"name":"s","uid":"4"}}}"#;

    #[test]
    fn user_has_the_pod_and_its_node() {
        let found = FoundObjects {
            service_account: object(r#"{"metadata":{"uid":"1"}}"#),
            pod: Some(object(r#"{"metadata":{"uid":"2"}}"#)),
            ..FoundObjects::default()
        };

        // The node does not exist, which matters only for tokens that are bound to it alone.
        let user = user(POD, &found).unwrap().user;
        assert_eq!(user.name.as_str(), "system:serviceaccount:ns:sa");
        assert_eq!(user.uid.as_str(), "1");
        assert_eq!(user.groups, ["system:serviceaccounts", "system:serviceaccounts:ns"]);

        let extra = [
            ("credential-id", "JTI=t"),
            ("node-name", "n"),
            ("node-uid", "3"),
            ("pod-name", "p"),
            ("pod-uid", "2"),
        ];
        let extra =
            extra.map(|(key, value)| (format!("authentication.kubernetes.io/{key}"), vec![value.to_owned()]));
        assert_eq!(user.extra, extra);

        assert_eq!(self::user(NODE, &found).unwrap_err(), "service account token has been invalidated",);
    }

    #[test]
    fn token_ends_with_the_objects_that_it_names() {
        let account = || object(r#"{"metadata":{"uid":"1"}}"#);
        let invalidated = "service account token has been invalidated";

        for (claims, kind, uid) in [(POD, "pod", "2"), (NODE, "node", "3"), (SECRET, "secret", "4")] {
            let with = |bound: Option<serde_json::Value>| {
                let bound = bound.map(|metadata| object(&json!({"metadata": metadata}).to_string()));
                let mut found = FoundObjects { service_account: account(), ..FoundObjects::default() };
                match kind {
                    "pod" => found.pod = bound,
                    "node" => found.node = bound,
                    _ => found.secret = bound,
                }
                user(claims, &found).map(drop)
            };
            let metadata = |uid: &str, deleted: &str| Some(json!({"uid": uid, "deletionTimestamp": deleted}));

            assert_eq!(with(Some(json!({"uid": uid}))), Ok(()));
            assert_eq!(with(None), Err(invalidated.to_owned()));
            assert_eq!(with(metadata(uid, "2025-12-31T23:59:00Z")), Ok(()));
            assert_eq!(with(metadata(uid, "2025-12-31T23:58:59Z")), Err(invalidated.to_owned()));

            let text = format!("{kind} UID (9) does not match service account {kind} ref claim ({uid})");
            assert_eq!(with(metadata("9", "2026-01-01T00:00:00Z")), Err(text));
        }
    }

    #[test]
    fn token_ends_with_its_service_account() {
        let with = |account: &str| {
            let found = FoundObjects {
                service_account: object(account),
                secret: Some(object(r#"{"metadata":{"uid":"4"}}"#)),
                ..FoundObjects::default()
            };
            user(SECRET, &found).map(drop)
        };

        let text = "service account UID (7) does not match claim (1)";
        assert_eq!(with(r#"{"metadata":{"uid":"7"}}"#), Err(text.to_owned()));

        let deleted = r#"{"metadata":{"uid":"1","deletionTimestamp":"2025-12-31T00:00:00Z"}}"#;
        assert_eq!(with(deleted), Err("service account ns/sa has been deleted".to_owned()));
    }

    #[test]
    fn token_of_a_webhook_configuration_is_rejected() {
        let service_account = object(r#"{"metadata":{"uid":"1"}}"#);
        let found = FoundObjects { service_account, ..FoundObjects::default() };

        for claim in WEBHOOK_CLAIMS {
            let claims = SECRET.replace("secret", claim);
            assert!(user(&claims, &found).unwrap_err().ends_with("token is webhook bound"), "{claim}");
        }
    }

    #[test]
    fn late_use_of_an_extended_token_is_annotated() {
        let stale = |warn_after| {
            let claims = BoundClaims { warn_after, ..BoundClaims::default() };
            claims.stale_annotation("s", NOW).map(|(_, text)| text)
        };

        let now = i64::try_from(NOW.as_secs()).unwrap();
        assert_eq!(stale(None), None);
        assert_eq!(stale(Some(0)), None);
        assert_eq!(stale(Some(now)), None);

        let text = "subject: s, seconds after warning threshold: 5";
        assert_eq!(stale(Some(now - 5)).as_deref(), Some(text));
    }

    #[test]
    fn claims_with_wrong_types_are_invalid() {
        for claims in [
            r#"{"kubernetes.io":{"namespace":1}}"#,
            r#"{"kubernetes.io":{"pod":"p"}}"#,
            r#"{"kubernetes.io":{"serviceaccount":{"uid":[]}}}"#,
        ] {
            assert!(BoundClaims::read(&object(claims)).is_err(), "{claims}");
        }

        assert_eq!(BoundClaims::read(&object("{}")), Ok(BoundClaims::default()));
    }
}
