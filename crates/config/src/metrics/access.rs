//! Metrics of authentication and authorization, recorded for each request.
//!
//! Upstream: filters.recordAuthenticationMetrics, filters.recordAuthorizationMetrics

use metrics::{Counter, Histogram, counter, histogram};
use std::sync::LazyLock;
use std::time::Duration;

/// Result of authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthenticationResult<'a> {
    /// The user has this name.
    Success(&'a str),
    /// The request has no credential, and must have one.
    Failure,
    /// A credential is invalid.
    Error,
}

/// Result of authorization.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthorizationResult {
    /// An authorizer allowed the request.
    Allowed,
    /// An authorizer denied the request, or none allowed it.
    Denied,
    /// No authorizer allows the request.
    NoOpinion,
    /// An authorizer failed, and none allows the request.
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

static AUTHENTICATION: LazyLock<[Attempts; 3]> = LazyLock::new(|| {
    ["success", "failure", "error"].map(|result| Attempts {
        total: counter!("authentication_attempts", "result" => result),
        duration: histogram!("authentication_duration_seconds", "result" => result),
    })
});

static AUTHORIZATION: LazyLock<[Attempts; 4]> = LazyLock::new(|| {
    ["allowed", "denied", "no-opinion", "error"].map(|result| Attempts {
        total: counter!("authorization_attempts_total", "result" => result),
        duration: histogram!("authorization_duration_seconds", "result" => result),
    })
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

static USERS: LazyLock<[Counter; 7]> =
    LazyLock::new(|| USER_NAMES.map(|name| counter!("authenticated_user_requests", "username" => name)));

/// Records the authentication of a request.
pub fn record_authentication(result: AuthenticationResult<'_>, duration: Duration) {
    let at = match result {
        AuthenticationResult::Success(name) => {
            USERS[user(name)].increment(1);
            0
        }
        AuthenticationResult::Failure => 1,
        AuthenticationResult::Error => 2,
    };
    AUTHENTICATION[at].record(duration);
}

/// Records the authorization of a request.
pub fn record_authorization(result: AuthorizationResult, duration: Duration) {
    AUTHORIZATION[result as usize].record(duration);
}

static CERTIFICATES: LazyLock<Histogram> =
    LazyLock::new(|| histogram!("apiserver_client_certificate_expiration_seconds"));

/// Records in how many seconds the client certificate of a request expires.
#[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
pub fn client_certificate_expires(seconds: i64) {
    CERTIFICATES.record(seconds as f64);
}

/// Position in [`USER_NAMES`].
///
/// Upstream: filters.compressUsername
fn user(name: &str) -> usize {
    let known = USER_NAMES[..5].iter().position(|known| *known == name);
    known.unwrap_or(if name.contains('@') { 5 } else { 6 })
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
            assert_eq!(USER_NAMES[user(name)], wanted, "{name}");
        }
    }
}
