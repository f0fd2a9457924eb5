//! Metrics of authentication and authorization, recorded for each request.
//!
//! Upstream: filters.recordAuthenticationMetrics, filters.recordAuthorizationMetrics

use metrics::{Counter, Histogram, counter, histogram};
use std::sync::LazyLock;
use std::time::Duration;

/// Result of authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AuthenticationResult<'a> {
    /// The user has this name.
    Success(&'a str),
    /// The request has no credential, and must have one.
    Failure,
    /// A credential is invalid, or the request was given up while it was checked.
    Error,
}

/// Result of authorization.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AuthorizationResult {
    /// An authorizer allowed the request.
    Allowed,
    /// An authorizer denied the request.
    Denied,
    /// No authorizer allowed or denied the request, so it is rejected.
    NoOpinion,
    /// An authorizer failed and none allows the request, or the request was given up meanwhile.
    Error,
}

/// Attempts and durations with one result.
struct Attempts {
    total: Counter,
    duration: Histogram,
}

impl Attempts {
    fn record(&self, duration: Duration) {
        self.total.increment(1);
        self.duration.record(duration);
    }
}

struct AuthenticationAttempts {
    success: Attempts,
    failure: Attempts,
    error: Attempts,
}

struct AuthorizationAttempts {
    allowed: Attempts,
    denied: Attempts,
    no_opinion: Attempts,
    error: Attempts,
}

static AUTHENTICATION: LazyLock<AuthenticationAttempts> = LazyLock::new(|| {
    let attempts = |result: &'static str| Attempts {
        total: counter!("authentication_attempts", "result" => result),
        duration: histogram!("authentication_duration_seconds", "result" => result),
    };
    AuthenticationAttempts {
        success: attempts("success"),
        failure: attempts("failure"),
        error: attempts("error"),
    }
});

static AUTHORIZATION: LazyLock<AuthorizationAttempts> = LazyLock::new(|| {
    let attempts = |result: &'static str| Attempts {
        total: counter!("authorization_attempts_total", "result" => result),
        duration: histogram!("authorization_duration_seconds", "result" => result),
    };
    AuthorizationAttempts {
        allowed: attempts("allowed"),
        denied: attempts("denied"),
        no_opinion: attempts("no-opinion"),
        error: attempts("error"),
    }
});

/// User names that kube-apiserver exports. All others are `email_id` or `other`.
const USER_NAMES: [&str; 7] = [
    "admin",
    "client",
    "kube_proxy",
    "kubelet",
    "system:serviceaccount:kube-system:default",
    "email_id",
    "other",
];
/// Indexes of the last two labels, which stand for many users.
const EMAIL_USERS: usize = 5;
const OTHER_USERS: usize = 6;

static USERS: LazyLock<[Counter; 7]> =
    LazyLock::new(|| USER_NAMES.map(|name| counter!("authenticated_user_requests", "username" => name)));

/// Counts an attempt by its result. `duration` is the time since the request arrived.
pub(crate) fn record_authentication(result: AuthenticationResult<'_>, duration: Duration) {
    match result {
        AuthenticationResult::Success(name) => {
            USERS[user_index(name)].increment(1);
            AUTHENTICATION.success.record(duration);
        }
        AuthenticationResult::Failure => AUTHENTICATION.failure.record(duration),
        AuthenticationResult::Error => AUTHENTICATION.error.record(duration),
    }
}

/// Counts an attempt by its result. `duration` is the time that all authorizers took.
pub(crate) fn record_authorization(result: AuthorizationResult, duration: Duration) {
    let attempts = match result {
        AuthorizationResult::Allowed => &AUTHORIZATION.allowed,
        AuthorizationResult::Denied => &AUTHORIZATION.denied,
        AuthorizationResult::NoOpinion => &AUTHORIZATION.no_opinion,
        AuthorizationResult::Error => &AUTHORIZATION.error,
    };
    attempts.record(duration);
}

static CERTIFICATES: LazyLock<Histogram> =
    LazyLock::new(|| histogram!("apiserver_client_certificate_expiration_seconds"));

/// Records in how many seconds the client certificate of a request expires.
#[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
pub(crate) fn client_certificate_expires(seconds: i64) {
    CERTIFICATES.record(seconds as f64);
}

/// Index of a user's label in [`USER_NAMES`].
///
/// Upstream: filters.compressUsername
fn user_index(name: &str) -> usize {
    match USER_NAMES[..EMAIL_USERS].iter().position(|known| *known == name) {
        Some(index) => index,
        None if name.contains('@') => EMAIL_USERS,
        None => OTHER_USERS,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_names_are_not_exported() {
        for (name, wanted) in [
            ("admin", "admin"),
            ("kubelet", "kubelet"),
            ("bob@example.com", "email_id"),
            ("email_id", "other"),
            ("system:node:a", "other"),
        ] {
            assert_eq!(USER_NAMES[user_index(name)], wanted, "{name}");
        }
    }
}
