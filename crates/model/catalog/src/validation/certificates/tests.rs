//! Tests of the validation of certificate signing requests.

use super::pkcs10;
use crate::validation::testing::{check_create, check_update};
use pintle_meta::base64;
use pintle_testkit::{json_text, quoted};

const KIND: &str = "certificates.k8s.io/v1/CertificateSigningRequest";

const ED25519: &str = "\
-----BEGIN CERTIFICATE REQUEST-----
MIGLMD8CAQAwDDEKMAgGA1UEAwwBYTAqMAUGAytlcAMhAAdiSz8eyMxSQ9mD8Aby
3x7XxkNNexIjzo5J3i+MAppBoAAwBQYDK2VwA0EAA4O+uMkwp3S93PZYKjIzHPyD
wB1mKgK+Ci2YDiSpepJ4mZEZfM8MBWaUsjYr42nSUOcf2xHoQwY193DR7PhgDQ==
-----END CERTIFICATE REQUEST-----
";
const P256: &str = "\
-----BEGIN CERTIFICATE REQUEST-----
MIHHMG4CAQAwDDEKMAgGA1UEAwwBYTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IA
BBE4nogWOW0ydE+7u3vL5qzRgAsnQ5RUKbZsGwyF8iC8yp/FHkG5VEX1g+T8vMRK
mYikLGer7fVTY3fQi7VKnVqgADAKBggqhkjOPQQDAgNJADBGAiEA8BL9t8uhsUwq
BWJhanOpjUTawjUUDE1ROquEv7iv39oCIQCNfxpKSvRNTqFkKzggpIt7ViFyqjOp
7DhVeT4nLh24nQ==
-----END CERTIFICATE REQUEST-----
";
const CERTIFICATE: &str = "\
-----BEGIN CERTIFICATE-----
MIIBLjCB4aADAgECAhQc2Wg6xixA+L4GSs6XLMj1pDBhxTAFBgMrZXAwDDEKMAgG
A1UEAwwBYTAgFw0yNjEyMTgxODM3NTRaGA8yMTI2MTEyNDE4Mzc1NFowDDEKMAgG
A1UEAwwBYTAqMAUGAytlcAMhAAdiSz8eyMxSQ9mD8Aby3x7XxkNNexIjzo5J3i+M
AppBo1MwUTAdBgNVHQ4EFgQUNl7ski/e6diZ8tw4ABsO/5d19m8wHwYDVR0jBBgw
FoAUNl7ski/e6diZ8tw4ABsO/5d19m8wDwYDVR0TAQH/BAUwAwEB/zAFBgMrZXAD
QQA5klOyFeOdqfFvA/IVLkNqIrczn8oGJ1GdKLnz6QcLRJkx3fjMV0JOslTOUGWU
LqNpLNkWtACEvnsv/pt7oRQF
-----END CERTIFICATE-----
";

/// Request with `spec` in its spec, and this status.
fn signing_request(spec: &str, status: &str) -> String {
    let request = base64::encode(ED25519.as_bytes());
    json_text!({"spec": {"request": quoted!("{request}"), ..spec}, "status": {..status}})
}

fn valid_request(status: &str) -> String {
    signing_request(r#""signerName":"example.com/s","usages":["client auth"]"#, status)
}

#[test]
fn signature_of_request_is_verified() {
    assert_eq!(pkcs10::check(ED25519.as_bytes()), Ok(()));
    assert_eq!(pkcs10::check(P256.as_bytes()), Ok(()));

    for (request, message) in [
        ("", "PEM block type must be CERTIFICATE REQUEST"),
        (CERTIFICATE, "PEM block type must be CERTIFICATE REQUEST"),
        (&ED25519.replace("DQ==", "DA=="), "x509: Ed25519 verification failure"),
        (&P256.replace("nQ==", "nA=="), "x509: ECDSA verification failure"),
        (&ED25519.replace("MAUGAytl", "MAUGAytm"), "x509: cannot verify signature: algorithm unimplemented"),
        (&ED25519.replace("DQ==", "DQAA"), "asn1: syntax error: trailing data"),
        (&ED25519.replace("MIGL", "MIGM"), "asn1: syntax error: data truncated"),
    ] {
        assert_eq!(pkcs10::check(request.as_bytes()), Err(message.into()));
    }
}

#[test]
fn invalid_usages_and_signer_names_are_rejected() {
    check_create(KIND, &valid_request(""), &[]);
    check_create(
        KIND,
        &signing_request(
            r#""signerName":"A/b/c","usages":["signing","signing"],"expirationSeconds":599"#,
            "",
        ),
        &[
            "spec.usages[1]: Duplicate value: \"signing\"",
            "spec.signerName: Invalid value: \"A/b/c\": must be a fully qualified domain and path of the form 'example.com/signer-name'",
            "spec.expirationSeconds: Invalid value: 599: may not specify a duration less than 600 seconds (10 minutes)",
        ],
    );

    let label = "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')";
    check_create(
        KIND,
        &signing_request(r#""signerName":"A/b""#, ""),
        &[
            "spec.usages: Required value",
            &format!("spec.signerName: Invalid value: \"A\": validating label \"A\": {label}"),
            "spec.signerName: Invalid value: \"A\": should be a domain with at least two segments separated by dots",
        ],
    );
    check_create(
        KIND,
        &signing_request(r#""signerName":"kubernetes.io/legacy-unknown","usages":["any"]"#, ""),
        &[
            "spec.signerName: Invalid value: \"kubernetes.io/legacy-unknown\": the legacy signerName is not allowed via this API version",
        ],
    );
}

fn condition(ty: &str, status: &str) -> String {
    json_text!({"type": quoted!("{ty}"), "status": quoted!("{status}")})
}

fn with_conditions(conditions: &[String]) -> String {
    valid_request(&format!(r#""conditions":[{}]"#, conditions.join(",")))
}

#[test]
fn conditions_change_only_by_approval() {
    let approved = condition("Approved", "True");
    let denied = condition("Denied", "True");
    let approved_request = with_conditions(std::slice::from_ref(&approved));

    check_update(KIND, "approval", &valid_request(""), &approved_request, &[]);
    check_update(
        KIND,
        "status",
        &valid_request(""),
        &approved_request,
        &["status.conditions: Forbidden: updates may not add a condition of type \"Approved\""],
    );
    check_update(
        KIND,
        "approval",
        &approved_request,
        &with_conditions(&[denied.clone(), condition("", "Odd"), condition("Failed", "False")]),
        &[
            "status.conditions[1].type: Required value",
            "status.conditions[1].status: Unsupported value: \"Odd\": supported values: \"False\", \"True\", \"Unknown\"",
            "status.conditions[2].status: Unsupported value: \"False\": supported values: \"True\"",
            "status.conditions: Forbidden: updates may not remove a condition of type \"Approved\"",
        ],
    );
    check_update(
        KIND,
        "approval",
        &approved_request,
        &with_conditions(&[approved.clone(), denied, approved]),
        &[
            "status.conditions: Invalid value: \"Denied\": Approved and Denied conditions are mutually exclusive",
            "status.conditions: Invalid value: \"Approved\": Approved and Denied conditions are mutually exclusive",
            "status.conditions[2].type: Duplicate value: \"Approved\"",
        ],
    );
}

#[test]
fn issued_certificate_is_immutable() {
    let issued =
        |text: &str| valid_request(&format!(r#""certificate":"{}""#, base64::encode(text.as_bytes())));
    let with_certificate = issued(CERTIFICATE);
    check_update(KIND, "status", &valid_request(""), &with_certificate, &[]);

    let forbidden = "status.certificate: Forbidden: updates may not set certificate content";
    check_update(KIND, "", &valid_request(""), &with_certificate, &[forbidden]);

    let immutable = "status.certificate: Forbidden: updates may not modify existing certificate content";
    check_update(KIND, "status", &with_certificate, &issued(&CERTIFICATE.repeat(2)), &[immutable]);

    for (text, message) in [
        ("x", "must contain at least one CERTIFICATE PEM block"),
        (P256, "only CERTIFICATE PEM blocks are allowed, found \"CERTIFICATE REQUEST\""),
        (&CERTIFICATE.replace("MII", "a: b\nMII"), "no PEM block headers are permitted"),
        (&CERTIFICATE.replace("MIIB", "MIIC"), "x509: malformed certificate"),
    ] {
        let error = format!("status.certificate: Invalid value: \"<certificate data>\": {message}");
        check_update(KIND, "status", &valid_request(""), &issued(text), &[&error]);
    }
}
