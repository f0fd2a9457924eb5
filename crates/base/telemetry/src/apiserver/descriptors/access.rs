//! Metrics of authentication, authorization, audit and the signing of tokens.

use super::MetricType::{Counter, CounterFromStart, Gauge, Histogram};
use super::Stability::{Alpha, Beta};
use super::{Descriptor, new, ours};

const MATCH_CONDITION_SECONDS: &[f64] = &[0.001, 0.005, 0.01, 0.025, 0.1, 0.2, 0.25];
/// Powers of two from a millisecond.
const ACCESS_SECONDS: &[f64] = &[
    0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.512, 1.024, 2.048, 4.096, 8.192, 16.384,
];
const SIGNER_SECONDS: &[f64] =
    &[0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0];
/// Half an hour to a year.
const CERTIFICATE_SECONDS: &[f64] = &[
    0.0,
    1800.0,
    3600.0,
    7200.0,
    21_600.0,
    43_200.0,
    86_400.0,
    172_800.0,
    345_600.0,
    604_800.0,
    2_592_000.0,
    7_776_000.0,
    15_552_000.0,
    31_104_000.0,
];

pub(super) const DESCRIPTORS: &[Descriptor] = &[
    new("apiserver_audit_error_total", Counter, Alpha, "Audit events that a backend did not store.")
        .with_labels(&["plugin"]),
    new("apiserver_audit_event_total", CounterFromStart, Alpha, "Audit events."),
    new("apiserver_audit_level_total", Counter, Alpha, "Requests by their audit level.")
        .with_labels(&["level"]),
    new(
        "apiserver_audit_requests_rejected_total",
        CounterFromStart,
        Alpha,
        "Requests that were rejected because their audit event could not be stored.",
    ),
    new(
        "apiserver_authentication_config_controller_automatic_reload_last_timestamp_seconds",
        Gauge,
        Beta,
        "Time of the last reload of the authentication configuration, by status.",
    )
    .with_labels(&["apiserver_id_hash", "status"]),
    new(
        "apiserver_authentication_config_controller_automatic_reloads_total",
        Counter,
        Beta,
        "Reloads of the authentication configuration, by status.",
    )
    .with_labels(&["apiserver_id_hash", "status"]),
    new(
        "apiserver_authorization_config_controller_automatic_reload_last_timestamp_seconds",
        Gauge,
        Beta,
        "Time of the last reload of the authorization configuration, by status.",
    )
    .with_labels(&["apiserver_id_hash", "status"]),
    new(
        "apiserver_authorization_config_controller_automatic_reloads_total",
        Counter,
        Beta,
        "Reloads of the authorization configuration, by status.",
    )
    .with_labels(&["apiserver_id_hash", "status"]),
    new(
        "apiserver_authorization_decisions_total",
        Counter,
        Alpha,
        "Actions that an authorizer has allowed or denied.",
    )
    .with_labels(&["decision", "name", "type"]),
    new(
        "apiserver_authorization_match_condition_evaluation_errors_total",
        Counter,
        Alpha,
        "Requests for which a match condition of an authorization webhook failed.",
    )
    .with_labels(&["name", "type"]),
    new(
        "apiserver_authorization_match_condition_evaluation_seconds",
        Histogram(MATCH_CONDITION_SECONDS),
        Alpha,
        "Duration of the match conditions of an authorization webhook for one request.",
    )
    .with_labels(&["name", "type"]),
    new(
        "apiserver_authorization_match_condition_exclusions_total",
        Counter,
        Alpha,
        "Requests that an authorization webhook did not get because of its match conditions.",
    )
    .with_labels(&["name", "type"]),
    new(
        "apiserver_client_certificate_expiration_seconds",
        Histogram(CERTIFICATE_SECONDS),
        Alpha,
        "Remaining lifetime of the client certificate of a request.",
    ),
    new(
        "apiserver_externaljwt_fetch_keys_data_timestamp",
        Gauge,
        Alpha,
        "Unix time at which the external signer has read the keys that it sent last.",
    ),
    new(
        "apiserver_externaljwt_fetch_keys_request_total",
        Counter,
        Alpha,
        "Attempts to fetch the keys of the external signer.",
    )
    .with_labels(&["code"]),
    new(
        "apiserver_externaljwt_fetch_keys_success_timestamp",
        Gauge,
        Alpha,
        "Unix time at which the external signer last sent valid keys.",
    ),
    new(
        "apiserver_externaljwt_request_duration_seconds",
        Histogram(SIGNER_SECONDS),
        Alpha,
        "Duration of calls to the external signer.",
    )
    .with_labels(&["code", "method"]),
    new(
        "apiserver_externaljwt_sign_request_total",
        Counter,
        Alpha,
        "Attempts to sign a token with the external signer.",
    )
    .with_labels(&["code"]),
    new("authenticated_user_requests", Counter, Alpha, "Authenticated requests, by kind of user name.")
        .with_labels(&["username"]),
    new("authentication_attempts", Counter, Alpha, "Authenticated requests, by result.")
        .with_labels(&["result"]),
    new(
        "authentication_duration_seconds",
        Histogram(ACCESS_SECONDS),
        Alpha,
        "Duration of authentication, by result.",
    )
    .with_labels(&["result"]),
    new("authorization_attempts_total", Counter, Alpha, "Authorized requests, by result.")
        .with_labels(&["result"]),
    new(
        "authorization_duration_seconds",
        Histogram(ACCESS_SECONDS),
        Alpha,
        "Duration of authorization, by result.",
    )
    .with_labels(&["result"]),
    ours(
        "pintle_watch_access_checks_total",
        Counter,
        "Checks of the credential or the right of an open watch, by result: allowed, denied or error.",
    )
    .with_labels(&["result"]),
    ours(
        "pintle_watch_access_ended_total",
        Counter,
        "Watches that were ended because they had lost their access, by reason: credential, impersonation or \
         authorization.",
    )
    .with_labels(&["reason"]),
];
