//! CertificateSigningRequest. An update may keep errors of the old object.

use super::{pkcs10, validate_signer_name};
use crate::validation::field_rules::{required, required_enum};
use pintle_meta::field::go_quote;
use pintle_meta::{Value, base64};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, object_meta, validate_object_meta_update,
};
use pintle_x509::{Certificate, pem};

/// Known key usages.
const USAGES: [&str; 23] = [
    "any",
    "cert sign",
    "client auth",
    "code signing",
    "content commitment",
    "crl sign",
    "data encipherment",
    "decipher only",
    "digital signature",
    "email protection",
    "encipher only",
    "ipsec end system",
    "ipsec tunnel",
    "ipsec user",
    "key agreement",
    "key encipherment",
    "microsoft sgc",
    "netscape sgc",
    "ocsp signing",
    "s/mime",
    "server auth",
    "signing",
    "timestamping",
];
/// Default signer in v1beta1, which v1 does not accept.
const LEGACY_SIGNER: &str = "kubernetes.io/legacy-unknown";
/// Lowest `expirationSeconds`.
const EXPIRATION_MIN: i64 = 600;

/// certificates.k8s.io CertificateSigningRequest.
#[derive(Debug)]
pub(super) struct CertificateSigningRequest;

impl Validation for CertificateSigningRequest {
    /// Upstream: certificates.ValidateCertificateSigningRequestCreate
    fn validate(&self, object: &FieldValue<'_>, _ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_certificate_signing_request(object, None, errors);
    }

    /// Upstream: certificates.ValidateCertificateSigningRequestUpdate
    /// Upstream: certificates.ValidateCertificateSigningRequestStatusUpdate
    /// Upstream: certificates.ValidateCertificateSigningRequestApprovalUpdate
    /// Upstream: certificates.validateCertificateSigningRequestUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_certificate_signing_request(object, Some(old), errors);
        let new_conditions = object.get("status.conditions");
        validate_conditions_update(&new_conditions, &old.get("status.conditions"), ctx.subresource, errors);

        let certificate = object.get("status.certificate");
        let old_certificate = old.get("status.certificate");
        if certificate.value() != old_certificate.value() {
            if ctx.subresource != "status" {
                errors.push(certificate.forbidden("updates may not set certificate content"));
            } else if !old_certificate.is_empty() {
                errors.push(certificate.forbidden("updates may not modify existing certificate content"));
            }
        }

        validate_object_meta_update(object, old, errors);
    }
}

/// Upstream: certificates.validateCertificateSigningRequest
fn validate_certificate_signing_request(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    errors: &mut ErrorList,
) {
    errors.extend(object_meta::validate(object.value(), false, |_, _| Vec::new(), errors.version()));
    errors.extend(object_meta::unqualified_finalizer_errors(object.value()));

    let spec = object.get("spec");
    let old_spec = old.map(|old| old.get("spec"));
    let request = spec.get("request");
    let expiration_seconds = spec.get("expirationSeconds");
    if let Err(detail) = pkcs10::check(&decode_bytes(&request)) {
        errors.push(request.invalid(detail));
    }

    let old_usages = old_spec.as_ref().map(|old| old.get("usages"));
    validate_usages(&spec.get("usages"), old_usages.as_ref(), errors);
    validate_signer(&spec.get("signerName"), old_spec.as_ref(), errors);
    if expiration_seconds.is_set() && expiration_seconds.int() < EXPIRATION_MIN {
        errors.push(
            expiration_seconds.invalid("may not specify a duration less than 600 seconds (10 minutes)"),
        );
    }

    let old_conditions = old.map(|old| old.get("status.conditions"));
    validate_conditions(&object.get("status.conditions"), old_conditions.as_ref(), errors);

    let certificate = object.get("status.certificate");
    let old_certificate = old.map(|old| old.get("status.certificate"));
    // A certificate that is unchanged, or replaces an invalid one, is not validated.
    let allow_arbitrary_certificate = old_certificate.is_some_and(|old| {
        old.value() == certificate.value() || certificate_error(&decode_bytes(&old)).is_some()
    });
    if allow_arbitrary_certificate {
        return;
    }
    if let Some(detail) = certificate_error(&decode_bytes(&certificate)) {
        errors.push(certificate.with_value(&"<certificate data>".into()).invalid(detail));
    }
}

fn validate_usages(usages: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    let old = old.map_or(&[][..], |old| old.list());
    required(usages, errors);

    if !old.iter().any(is_unknown) {
        let unknown = usages.items().filter(|usage| is_unknown(usage.value()));
        errors.extend(unknown.map(|usage| usage.not_supported(&USAGES)));
    }
    if duplicates(old).next().is_none() {
        errors.extend(duplicates(usages.list()).map(|index| usages.item(index).duplicate()));
    }
}

fn is_unknown(usage: &Value) -> bool {
    !USAGES.contains(&usage.as_str().unwrap_or_default())
}

/// Indexes of usages that occur earlier in the list.
fn duplicates(usages: &[Value]) -> impl Iterator<Item = usize> {
    let mut seen = Lookup::new();
    let usages = usages.iter().map(|usage| usage.as_str().unwrap_or_default()).enumerate();
    usages.filter(move |(_, usage)| !seen.add(*usage)).map(|(index, _)| index)
}

fn validate_signer(name: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    let was_legacy = old.is_some_and(|old| old.get("signerName").text() == LEGACY_SIGNER);
    if name.text() == LEGACY_SIGNER && !was_legacy {
        errors.push(name.invalid("the legacy signerName is not allowed via this API version"));
    } else {
        validate_signer_name(name, errors);
    }
}

/// Decoded base64 text; the type of the field guarantees that it is valid.
pub(super) fn decode_bytes(field: &FieldValue<'_>) -> Vec<u8> {
    base64::decode(field.text().as_bytes()).unwrap_or_default()
}

/// Error of an issued certificate chain. An empty one is valid.
fn certificate_error(certificates: &[u8]) -> Option<String> {
    if certificates.is_empty() {
        return None;
    }

    let mut count = 0;
    for block in pem::blocks(certificates) {
        if block.label != pem::CERTIFICATE {
            return Some(format!(
                "only CERTIFICATE PEM blocks are allowed, found {}",
                go_quote(&block.label)
            ));
        }
        if block.has_headers {
            return Some("no PEM block headers are permitted".to_owned());
        }
        if block.bytes.is_empty() {
            return Some("found CERTIFICATE PEM block containing 0 certificates".to_owned());
        }
        if let Err(error) = check_certificates(&block.bytes) {
            return Some(error);
        }
        count += 1;
    }

    if count == 0 { Some("must contain at least one CERTIFICATE PEM block".to_owned()) } else { None }
}

fn check_certificates(der: &[u8]) -> Result<(), String> {
    let certificates = Certificate::parse_all(der).map_err(|error| error.to_string())?;
    certificates
        .iter()
        .filter_map(|certificate| certificate.extensions.names.as_ref())
        .try_for_each(pkcs10::check_uris)
}

/// Conditions whose only status is True, and that cannot be removed.
const FINAL: [&str; 3] = ["Approved", "Denied", "Failed"];

/// An update may keep errors of the `old` conditions.
///
/// Upstream: certificates.validateConditions
pub(super) fn validate_conditions(
    conditions: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    errors: &mut ErrorList,
) {
    let old = old.map_or(&[][..], |old| old.list());
    let allow_empty_type = old.iter().any(|condition| condition_type(condition).is_empty());
    let mut old_types = Lookup::new();
    let allow_duplicate_types = !old.iter().all(|condition| old_types.add(condition_type(condition)));
    let allow_both_approved_and_denied = count(old, "Approved") > 0 && count(old, "Denied") > 0;

    let mut seen = Lookup::new();
    for (condition, value) in conditions.items().zip(conditions.list()) {
        let ty = condition.get("type");
        if ty.text().is_empty() && !allow_empty_type {
            errors.push(ty.required(""));
        }
        validate_status(&condition.get("status"), ty.text(), errors);

        let opposite = match ty.text() {
            "Approved" => "Denied",
            "Denied" => "Approved",
            _ => "",
        };
        if !opposite.is_empty() && !allow_both_approved_and_denied && seen.has(opposite) {
            let detail = "Approved and Denied conditions are mutually exclusive";
            errors.push(conditions.with_value(ty.value()).invalid(detail));
        }

        if !seen.add(condition_type(value)) && !allow_duplicate_types {
            errors.push(ty.duplicate());
        }
    }
}

fn validate_status(status: &FieldValue<'_>, ty: &str, errors: &mut ErrorList) {
    let allowed: &[&str] = if FINAL.contains(&ty) { &["True"] } else { &["False", "True", "Unknown"] };
    required_enum(status, allowed, errors);
}

/// Conditions that cannot be removed, or are added through `approval` only.
fn validate_conditions_update(
    conditions: &FieldValue<'_>,
    old: &FieldValue<'_>,
    subresource: &str,
    errors: &mut ErrorList,
) {
    let counts = |ty: &str| (count(conditions.list(), ty), count(old.list(), ty));
    for ty in FINAL {
        let (new_count, old_count) = counts(ty);
        if new_count < old_count {
            errors.push(conditions.forbidden(format!("updates may not remove a condition of type {ty:?}")));
        }
    }

    if subresource == "approval" {
        return;
    }
    for ty in ["Approved", "Denied"] {
        let (new_count, old_count) = counts(ty);
        if new_count > old_count {
            errors.push(conditions.forbidden(format!("updates may not add a condition of type {ty:?}")));
        }
    }
}

fn count(conditions: &[Value], ty: &str) -> usize {
    conditions.iter().filter(|condition| condition_type(condition) == ty).count()
}

fn condition_type(condition: &Value) -> &str {
    condition.text_at(&["type"])
}
