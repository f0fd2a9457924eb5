//! Legacy tokens: they are stored in Secrets, and valid until somebody deletes or changes the Secret.
//!
//! Upstream: serviceaccount.legacyValidator

use super::objects::{self, TokenObjects};
use super::{Extra, user};
use crate::authentication::jwt::Claims;
use crate::authentication::{TokenError, TokenUser};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use parking_lot::Mutex;
use pintle_identity::service_account::split_user_name;
use pintle_meta::time::Time;
use pintle_meta::{Object, Value, base64};
use pintle_resources::ObjectInUse;
use pintle_watchcache::Freshness;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::Notify;

/// Issuer of legacy tokens.
pub(super) const ISSUER: &str = "kubernetes/serviceaccount";
/// Label with which the controller manager disables a token that was not used for a long time.
const INVALID_SINCE: &str = "kubernetes.io/legacy-token-invalid-since";
/// Message for a token whose Secret is gone.
const INVALIDATED: &str = "Token has been invalidated";

/// Whether a token has to exist in its Secret.
#[derive(Clone, Copy, Debug)]
pub(super) enum Lookup<'a> {
    Skipped,
    /// For an open watch.
    WithoutUse,
    /// The Secret gets the date of this use.
    Use(&'a LegacyTokenUses),
}

/// Private claims of a legacy token.
#[derive(Clone, Debug, PartialEq, Eq)]
struct LegacyClaims<'a> {
    namespace: &'a str,
    secret: &'a str,
    service_account: &'a str,
    uid: &'a str,
}

/// Service account and Secret of a valid token.
#[derive(Debug)]
struct FoundObjects {
    service_account: Arc<Value>,
    secret: Arc<Value>,
}

/// User of a legacy token whose signature and issuer are valid. `now` is in Unix time.
///
/// # Errors
/// [`TokenError`].
pub(super) async fn authenticate(
    objects: &TokenObjects,
    lookup: Lookup<'_>,
    token: &str,
    registered: &Claims,
    claims: &Value,
    now: i64,
) -> Result<TokenUser, TokenError> {
    let legacy = LegacyClaims::read(&registered.subject, claims)?;
    let user = user(legacy.namespace, legacy.service_account, legacy.uid, &Extra::default());
    let mut authenticated = TokenUser { user: user.into(), ..TokenUser::default() };
    if matches!(lookup, Lookup::Skipped) {
        return Ok(authenticated);
    }

    authenticated.objects = legacy.in_use(objects);
    authenticated.validity.require_object(
        &objects.service_accounts,
        legacy.namespace,
        legacy.service_account,
    );
    authenticated.validity.require_object(&objects.secrets, legacy.namespace, legacy.secret);
    // The watch cache may be behind.
    let found = match legacy.find(objects, token, Freshness::Any).await {
        Ok(found) => found,
        Err(_) => legacy.find(objects, token, Freshness::Latest).await?,
    };

    if let Lookup::Use(uses) = lookup {
        uses.add(&found.secret, now);
    }
    legacy.check_not_disabled(&found.secret)?;
    note_origin(&mut authenticated, &found);
    Ok(authenticated)
}

impl LegacyClaims<'_> {
    fn read<'a>(subject: &str, claims: &'a Value) -> Result<LegacyClaims<'a>, TokenError> {
        let claim = |name: &str| claims.text_at(&[&format!("kubernetes.io/serviceaccount/{name}")]);
        let legacy = LegacyClaims {
            namespace: claim("namespace"),
            secret: claim("secret.name"),
            service_account: claim("service-account.name"),
            uid: claim("service-account.uid"),
        };

        for (name, value) in [
            ("sub", subject),
            ("namespace", legacy.namespace),
            ("secretName", legacy.secret),
            ("serviceAccountName", legacy.service_account),
            ("serviceAccountUID", legacy.uid),
        ] {
            if value.is_empty() {
                return Err(TokenError::Invalid(format!("{name} claim is missing")));
            }
        }

        if split_user_name(subject) != Some((legacy.namespace, legacy.service_account)) {
            return Err(TokenError::Invalid("sub claim is invalid".to_owned()));
        }
        Ok(legacy)
    }

    /// Service account and Secret, as far as the watch cache has them.
    fn in_use(&self, objects: &TokenObjects) -> Vec<ObjectInUse> {
        let account = objects.service_accounts.in_use(self.namespace, self.service_account);
        let secret = objects.secrets.in_use(self.namespace, self.secret);
        account.into_iter().chain(secret).collect()
    }

    async fn find(
        &self,
        objects: &TokenObjects,
        token: &str,
        freshness: Freshness,
    ) -> Result<FoundObjects, TokenError> {
        let secret =
            objects::get(&objects.secrets, self.namespace, self.secret, freshness, INVALIDATED).await?;
        let secret = check_secret(secret, token)?;

        let account = objects.service_account(self.namespace, self.service_account, freshness).await?;
        self.check_service_account(&account)?;

        Ok(FoundObjects { service_account: account, secret })
    }

    fn check_service_account(&self, account: &Value) -> Result<(), TokenError> {
        let LegacyClaims { namespace, service_account: name, uid: claim, .. } = *self;
        if account.deletion_timestamp().is_some() {
            return Err(TokenError::Invalid(format!("ServiceAccount {namespace}/{name} has been deleted")));
        }
        if account.uid() != claim {
            let uid = account.uid();
            return Err(TokenError::Invalid(format!(
                "ServiceAccount UID ({uid}) does not match claim ({claim})"
            )));
        }
        Ok(())
    }

    fn check_not_disabled(&self, secret: &Value) -> Result<(), TokenError> {
        let label = secret.labels().and_then(|labels| labels.get(INVALID_SINCE)).and_then(Value::as_str);
        if label.is_none_or(str::is_empty) {
            return Ok(());
        }

        let LegacyClaims { namespace, secret: name, service_account: account, .. } = *self;
        Err(TokenError::Invalid(format!(
            "the token in secret {namespace}/{name} for service account {namespace}/{account} has been marked \
             invalid. Use tokens from the TokenRequest API or manually created secret-based tokens, or remove the \
             '{INVALID_SINCE}' label from the secret to temporarily allow use of this token"
        )))
    }
}

/// Checks that the Secret has exactly this token. Its deletionTimestamp ends the token at once.
fn check_secret(secret: Option<Arc<Value>>, token: &str) -> Result<Arc<Value>, TokenError> {
    let invalidated = || TokenError::Invalid(INVALIDATED.to_owned());
    let secret = secret.filter(|secret| secret.deletion_timestamp().is_none()).ok_or_else(invalidated)?;

    let stored = base64::decode(secret.text_at(&["data", "token"]).as_bytes()).unwrap_or_default();
    if verify_slices_are_equal(&stored, token.as_bytes()).is_err() {
        return Err(TokenError::Invalid("Token does not match server's copy".to_owned()));
    }
    Ok(secret)
}

/// Notes whether a controller or a user created the Secret.
fn note_origin(authenticated: &mut TokenUser, found: &FoundObjects) {
    let secret = found.secret.name();
    let secrets = found.service_account.items_at(&["secrets"]);
    let is_generated = secrets.iter().any(|reference| reference.text_at(&["name"]) == secret);

    let key = if is_generated { "autogenerated-secret" } else { "manual-secret" };
    authenticated.annotations.push((format!("authentication.k8s.io/legacy-token-{key}"), secret.to_owned()));

    if is_generated {
        authenticated.warnings.push(
            "Use tokens from the TokenRequest API or manually created secret-based tokens instead of \
             auto-generated secret-based tokens."
                .to_owned(),
        );
    }
}

/// Label with the date of the last use.
const LAST_USED: &str = "kubernetes.io/legacy-token-last-used";
/// Maximum number of waiting Secrets. Further ones are labelled after their next use.
const WAITING_MAX: usize = 1000;
const DAY: i64 = 24 * 60 * 60;

/// Queue of the Secrets whose legacy token was used today. A background loop labels them, so that the controller
/// manager can remove tokens that nobody uses.
#[derive(Debug, Default)]
pub struct LegacyTokenUses {
    waiting: Mutex<VecDeque<UsedSecret>>,
    added: Notify,
}

/// Secret whose token was used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsedSecret {
    /// Namespace of the Secret and of its service account.
    pub namespace: String,
    /// Name within the namespace.
    pub name: String,
    /// Tells the Secret from a later one with the same name.
    pub uid: String,
    /// Date of the use.
    date: String,
}

impl LegacyTokenUses {
    /// Adds a Secret if its label does not have the date of `now`, in Unix time.
    ///
    /// Upstream: serviceaccount.legacyValidator.patchSecretWithLastUsedDate
    pub(super) fn add(&self, secret: &Value, now: i64) {
        let today = date(now);
        let tomorrow = date(now + DAY);

        let label = secret.labels().and_then(|labels| labels.get(LAST_USED)).and_then(Value::as_str);
        // Another server may have a clock that is ahead.
        if label.is_some_and(|label| label == today || label == tomorrow) {
            return;
        }

        let used = UsedSecret {
            namespace: secret.namespace().to_owned(),
            name: secret.name().to_owned(),
            uid: secret.uid().to_owned(),
            date: today,
        };

        let mut waiting = self.waiting.lock();
        if waiting.len() < WAITING_MAX && !waiting.contains(&used) {
            waiting.push_back(used);
            self.added.notify_one();
        }
    }

    /// The next Secret to label. Waits for one.
    pub async fn next(&self) -> UsedSecret {
        loop {
            let next = self.waiting.lock().pop_front();
            match next {
                Some(used) => return used,
                None => self.added.notified().await,
            }
        }
    }
}

impl UsedSecret {
    /// The Secret with the label. `None` if it is another object with the same name.
    pub fn labelled(&self, secret: &Value) -> Option<Value> {
        if secret.uid() != self.uid {
            return None;
        }

        let mut secret = secret.clone();
        *secret.entry_at(&["metadata", "labels", LAST_USED])? = self.date.as_str().into();
        secret.entry_at(&["metadata", "labels"])?.as_map_mut()?.sort();
        Some(secret)
    }
}

/// `2006-01-02` of a Unix time.
fn date(time: i64) -> String {
    let timestamp = Time::from_unix(time).to_string();
    timestamp.split('T').next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use serde_json::json;

    fn object(text: &str) -> Arc<Value> {
        Arc::new(parse(text.as_bytes()).unwrap())
    }

    fn claims() -> Arc<Value> {
        object(
            r#"{"kubernetes.io/serviceaccount/namespace":"ns","kubernetes.io/serviceaccount/secret.name":"s",
            "kubernetes.io/serviceaccount/service-account.name":"sa",
            "kubernetes.io/serviceaccount/service-account.uid":"1"}"#,
        )
    }

    #[test]
    fn all_claims_are_required_and_agree() {
        let read = |subject: &str, claims: &Value| {
            LegacyClaims::read(subject, claims).map(drop).map_err(|e| e.to_string())
        };

        let subject = "system:serviceaccount:ns:sa";
        assert_eq!(read(subject, &claims()), Ok(()));
        assert_eq!(read("", &claims()).unwrap_err(), "sub claim is missing");

        for other in ["system:serviceaccount:ns:other", "system:serviceaccount:ns", "ns:sa", "admin"] {
            assert_eq!(read(other, &claims()).unwrap_err(), "sub claim is invalid");
        }

        for (name, text) in [
            ("namespace", "namespace claim is missing"),
            ("secret.name", "secretName claim is missing"),
            ("service-account.name", "serviceAccountName claim is missing"),
            ("service-account.uid", "serviceAccountUID claim is missing"),
        ] {
            let mut claims = claims().as_ref().clone();
            claims.take_at(&[&format!("kubernetes.io/serviceaccount/{name}")]);
            assert_eq!(read(subject, &claims).unwrap_err(), text);
        }
    }

    #[test]
    fn token_must_be_the_one_in_its_secret() {
        let check = |secret: Option<&str>| {
            check_secret(secret.map(object), "abc").map(drop).map_err(|e| e.to_string())
        };
        assert_eq!(check(Some(r#"{"data":{"token":"YWJj"}}"#)), Ok(()));

        let invalidated = Err("Token has been invalidated".to_owned());
        assert_eq!(check(None), invalidated);
        let deleted = r#"{"metadata":{"deletionTimestamp":"2999-01-01T00:00:00Z"},"data":{"token":"YWJj"}}"#;
        assert_eq!(check(Some(deleted)), invalidated);

        for other in [r#"{"data":{"token":"YWJk"}}"#, r#"{"data":{}}"#, r#"{"data":{"token":"!"}}"#] {
            assert_eq!(check(Some(other)), Err("Token does not match server's copy".to_owned()));
        }
    }

    #[test]
    fn deleted_service_account_ends_the_token_at_once() {
        let claims = claims();
        let legacy = LegacyClaims::read("system:serviceaccount:ns:sa", &claims).unwrap();
        let check =
            |account: &str| legacy.check_service_account(&object(account)).map_err(|error| error.to_string());

        assert_eq!(check(r#"{"metadata":{"uid":"1"}}"#), Ok(()));
        let text = "ServiceAccount UID (2) does not match claim (1)";
        assert_eq!(check(r#"{"metadata":{"uid":"2"}}"#), Err(text.to_owned()));

        let deleted = r#"{"metadata":{"uid":"1","deletionTimestamp":"2999-01-01T00:00:00Z"}}"#;
        assert_eq!(check(deleted), Err("ServiceAccount ns/sa has been deleted".to_owned()));

        let label = r#"{"metadata":{"labels":{"kubernetes.io/legacy-token-invalid-since":"2026-01-01"}}}"#;
        let text = legacy.check_not_disabled(&object(label)).unwrap_err().to_string();
        assert!(
            text.starts_with(
                "the token in secret ns/s for service account ns/sa has been marked invalid. Use"
            )
        );
        assert!(text.ends_with("remove the 'kubernetes.io/legacy-token-invalid-since' label from the secret to temporarily allow use of this token"));
        assert_eq!(legacy.check_not_disabled(&object("{}")), Ok(()));
    }

    #[test]
    fn generated_secrets_cause_a_warning() {
        let note = |account: &str| {
            let mut user = TokenUser::default();
            let secret = object(r#"{"metadata":{"name":"s"}}"#);
            note_origin(&mut user, &FoundObjects { service_account: object(account), secret });
            (user.annotations, user.warnings.len())
        };

        let annotation = |key: &str| vec![(format!("authentication.k8s.io/{key}"), "s".to_owned())];
        let generated = annotation("legacy-token-autogenerated-secret");
        assert_eq!(note(r#"{"secrets":[{"name":"a"},{"name":"s"}]}"#), (generated, 1));
        assert_eq!(note("{}"), (annotation("legacy-token-manual-secret"), 0));
    }

    /// Unix time of 2026-01-01T23:00:00Z.
    const NOW: i64 = 1_767_308_400;

    fn secret(labels: serde_json::Value) -> Value {
        let secret = json!({"metadata": {"name": "s", "namespace": "ns", "uid": "1", "labels": labels}});
        parse(secret.to_string().as_bytes()).unwrap()
    }

    #[tokio::test]
    async fn secret_is_labelled_once_a_day() {
        let uses = LegacyTokenUses::default();
        for date in ["2026-01-01", "2026-01-02"] {
            uses.add(&secret(json!({LAST_USED: date})), NOW);
            assert!(uses.waiting.lock().is_empty());
        }

        let old = secret(json!({LAST_USED: "2025-12-31", "z": "1"}));
        uses.add(&old, NOW);
        uses.add(&old, NOW);

        let used = uses.next().await;
        assert!(uses.waiting.lock().is_empty());
        assert_eq!(used.labelled(&old), Some(secret(json!({LAST_USED: "2026-01-01", "z": "1"}))));

        let mut other = secret(json!({}));
        pintle_meta::ObjectMut::set_meta(&mut other, "uid", "2");
        assert_eq!(used.labelled(&other), None);
    }
}
