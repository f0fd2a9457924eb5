//! Bootstrap tokens, with which new nodes request their certificates: `ID.SECRET`, stored in the Secret
//! `kube-system/bootstrap-token-ID`.
//!
//! Upstream: bootstrap.TokenAuthenticator

use super::{TokenAuthenticator, TokenError, TokenUser};
use crate::validity::Validity;
use aws_lc_rs::constant_time::verify_slices_are_equal;
use futures_util::future::BoxFuture;
use pintle_identity::User;
use pintle_meta::time::Time;
use pintle_meta::{Object, Value, base64};
use pintle_resources::CachedResource;
use pintle_sources::Sources;
use pintle_watchcache::{Freshness, WatchCache};
use std::collections::BTreeSet;

const NAMESPACE: &str = "kube-system";
const SECRET_TYPE: &str = "bootstrap.kubernetes.io/token";
const ID_LENGTH: usize = 6;
const SECRET_LENGTH: usize = 16;
/// Group of all users of bootstrap tokens, and prefix of their further groups.
const GROUP: &str = "system:bootstrappers";
/// Maximum length of the part of a group name after the prefix.
const GROUP_MAX: usize = 256;

/// Accepts the tokens in Secrets of the type `bootstrap.kubernetes.io/token`.
#[derive(Debug)]
pub struct BootstrapTokens {
    secrets: CachedResource,
    sources: Sources,
}

/// Why a Secret does not make a token valid. Logged, never sent to the client.
#[derive(Debug, thiserror::Error)]
enum InvalidToken {
    #[error("the Secret is being deleted")]
    Deleted,
    #[error("the Secret has another type")]
    Type,
    #[error("the Secret has another value for token-secret")]
    Secret,
    #[error("the Secret has another value for token-id")]
    Id,
    #[error("the expiration is not UTF-8")]
    ExpirationEncoding,
    #[error("the token has expired, or its expiration is invalid")]
    Expired,
    #[error("the Secret does not have usage-bootstrap-authentication=true")]
    Usage,
    #[error("a group is not UTF-8")]
    GroupEncoding,
    #[error("auth-extra-groups has an invalid group")]
    GroupName,
}

impl BootstrapTokens {
    /// Accepts the tokens in the Secrets of `cache`.
    pub fn new(cache: &WatchCache) -> BootstrapTokens {
        BootstrapTokens { secrets: CachedResource::new(cache, "", "secrets"), sources: Sources }
    }

    async fn find(&self, token: &str) -> Result<Option<TokenUser>, TokenError> {
        let Some((id, secret)) = parse(token) else { return Ok(None) };
        let name = format!("bootstrap-token-{id}");
        let in_use = self.secrets.in_use(NAMESPACE, &name);
        let mut validity = Validity::default();
        validity.require_object(&self.secrets, NAMESPACE, &name);

        // The token is not signed. So only the watch cache is read, which costs nothing if anybody sends
        // invented ones.
        let found = self.secrets.get(NAMESPACE, &name, Freshness::Any).await;
        let Some(found) = found.map_err(|status| TokenError::failed(status.message))? else {
            return Ok(None);
        };
        if let Ok(Some(expires)) = expiration(&found) {
            validity.expire_at(expires);
        }

        match user(&found, id, secret, self.sources.unix_seconds()) {
            Ok(user) => Ok(Some(TokenUser {
                user: user.into(),
                objects: in_use.into_iter().collect(),
                validity,
                ..TokenUser::default()
            })),
            Err(reason) => {
                tracing::debug!(secret = name, reason = reason.to_string(), "bootstrap token rejected");
                Ok(None)
            }
        }
    }
}

impl TokenAuthenticator for BootstrapTokens {
    fn name(&self) -> &'static str {
        "bootstrap token"
    }

    fn authenticate<'a>(
        &'a self,
        token: &'a str,
        _: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        Box::pin(self.find(token))
    }
}

/// ID and secret of a token.
fn parse(token: &str) -> Option<(&str, &str)> {
    let (id, secret) = token.split_once('.')?;

    let is_valid = |text: &str, length| text.len() == length && text.bytes().all(is_lower_alphanumeric);
    if is_valid(id, ID_LENGTH) && is_valid(secret, SECRET_LENGTH) { Some((id, secret)) } else { None }
}

/// User of the token that the Secret `stored` contains, or why it is not valid at `now`, in Unix time.
fn user(stored: &Value, id: &str, secret: &str, now: i64) -> Result<User, InvalidToken> {
    if stored.deletion_timestamp().is_some() {
        return Err(InvalidToken::Deleted);
    }
    if stored.text_at(&["type"]) != SECRET_TYPE {
        return Err(InvalidToken::Type);
    }

    let data = |key| data_of(stored, key);
    if verify_slices_are_equal(&data("token-secret"), secret.as_bytes()).is_err() {
        return Err(InvalidToken::Secret);
    }
    if data("token-id") != id.as_bytes() {
        return Err(InvalidToken::Id);
    }

    if expiration(stored)?.is_some_and(|expires| expires <= now) {
        return Err(InvalidToken::Expired);
    }
    if data("usage-bootstrap-authentication") != b"true" {
        return Err(InvalidToken::Usage);
    }

    let extra_groups =
        String::from_utf8(data("auth-extra-groups")).map_err(|_| InvalidToken::GroupEncoding)?;
    let groups = groups_of(&extra_groups).ok_or(InvalidToken::GroupName)?;
    Ok(User { name: format!("system:bootstrap:{id}"), groups, ..User::default() })
}

fn data_of(stored: &Value, key: &str) -> Vec<u8> {
    base64::decode(stored.text_at(&["data", key]).as_bytes()).unwrap_or_default()
}

/// Unix time at which the token in the Secret `stored` ends; `None` for never.
fn expiration(stored: &Value) -> Result<Option<i64>, InvalidToken> {
    let text =
        String::from_utf8(data_of(stored, "expiration")).map_err(|_| InvalidToken::ExpirationEncoding)?;
    if text.is_empty() {
        return Ok(None);
    }
    Time::parse(&text).map(|time| Some(time.unix())).map_err(|_| InvalidToken::Expired)
}

/// Sorted groups of a user with these comma-separated extra groups. `None` if one has an invalid name.
fn groups_of(extra: &str) -> Option<Vec<String>> {
    if extra.is_empty() {
        return Some(vec![GROUP.to_owned()]);
    }

    let mut groups = BTreeSet::from([GROUP.to_owned()]);
    for group in extra.split(',') {
        if !is_valid_group(group) {
            return None;
        }
        groups.insert(group.to_owned());
    }
    Some(groups.into_iter().collect())
}

fn is_valid_group(group: &str) -> bool {
    let Some(name) = group.strip_prefix(GROUP).and_then(|rest| rest.strip_prefix(':')) else { return false };

    name.len() <= GROUP_MAX
        && name.bytes().next_back().is_some_and(is_lower_alphanumeric)
        && name.bytes().all(|byte| is_lower_alphanumeric(byte) || matches!(byte, b':' | b'-'))
}

fn is_lower_alphanumeric(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Unix time of 2026-01-01T00:00:00Z.
    const NOW: i64 = 1_767_225_600;
    const SECRET: &str = "0123456789abcdef";

    fn stored(change: impl FnOnce(&mut Value)) -> Value {
        let data = [
            ("token-id", "abcdef"),
            ("token-secret", SECRET),
            ("expiration", "2026-01-01T01:00:01+01:00"),
            ("usage-bootstrap-authentication", "true"),
            ("auth-extra-groups", "system:bootstrappers:worker,system:bootstrappers:a:b"),
        ];
        let data = data.map(|(key, value)| (key, base64::encode(value.as_bytes()).into()));

        let mut secret = Value::from([("data", Value::from(data)), ("type", SECRET_TYPE.into())]);
        change(&mut secret);
        secret
    }

    fn set(key: &'static str, value: &'static str) -> impl FnOnce(&mut Value) {
        move |secret| *secret.entry_at(&["data", key]).unwrap() = base64::encode(value.as_bytes()).into()
    }

    #[test]
    fn token_has_an_id_and_a_secret() {
        assert_eq!(parse("abcdef.0123456789abcdef"), Some(("abcdef", SECRET)));

        for token in
            ["", "abcdef", "abcde.0123456789abcdef", "Abcdef.0123456789abcdef", "abcdef.0123456789abcdef\n"]
        {
            assert_eq!(parse(token), None, "{token:?}");
        }
    }

    #[test]
    fn user_is_named_by_the_id_and_has_sorted_groups() {
        let user = user(&stored(|_| {}), "abcdef", SECRET, NOW).unwrap();

        assert_eq!(user.name, "system:bootstrap:abcdef");
        let groups = ["system:bootstrappers", "system:bootstrappers:a:b", "system:bootstrappers:worker"];
        assert_eq!(user.groups, groups);
    }

    #[test]
    fn every_condition_is_necessary() {
        let is_valid = |secret: Value| user(&secret, "abcdef", SECRET, NOW).is_ok();
        assert!(is_valid(stored(set("expiration", ""))));
        assert!(is_valid(stored(set("auth-extra-groups", ""))));

        assert!(!is_valid(stored(|secret| *secret.entry_at(&["type"]).unwrap() = "Opaque".into())));
        let deleted = |secret: &mut Value| {
            *secret.entry_at(&["metadata", "deletionTimestamp"]).unwrap() = "2999-01-01T00:00:00Z".into();
        };
        assert!(!is_valid(stored(deleted)));

        for (key, value) in [
            ("token-id", "abcdeg"),
            ("token-secret", "0123456789abcdee"),
            ("token-secret", ""),
            ("expiration", "2026-01-01T00:00:00Z"),
            ("expiration", "tomorrow"),
            ("usage-bootstrap-authentication", "True"),
            ("usage-bootstrap-authentication", ""),
            ("auth-extra-groups", "system:masters"),
            ("auth-extra-groups", "system:bootstrappers:a,"),
            ("auth-extra-groups", "system:bootstrappers:a-"),
            ("auth-extra-groups", "system:bootstrappers:"),
        ] {
            assert!(!is_valid(stored(set(key, value))), "{key}={value}");
        }
    }
}
