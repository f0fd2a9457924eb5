//! ClusterTrustBundle: CA certificates in PEM, optionally those of a signer.

use super::pkcs10::parse_certificate_der;
use super::validate_signer_name;
use pintle_meta::{Value, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, object_meta, validate_immutable_field,
    validate_object_meta_update,
};
use pintle_x509::pem;
use std::collections::BTreeMap;

/// Bytes of a bundle.
const BUNDLE_MAX: usize = 1024 * 1024;

/// certificates.k8s.io ClusterTrustBundle.
#[derive(Debug)]
pub(super) struct ClusterTrustBundle;

impl Validation for ClusterTrustBundle {
    /// Upstream: certificates.ValidateClusterTrustBundle
    fn validate(&self, object: &FieldValue<'_>, _ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_name_and_signer(object, errors);
        validate_trust_bundle(&object.get("spec.trustBundle"), errors);
    }

    /// Upstream: certificates.ValidateClusterTrustBundleUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        _ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_name_and_signer(object, errors);
        // Another server may have accepted certificates that this one does not.
        let bundle = object.get("spec.trustBundle");
        if bundle.text() != old.get("spec.trustBundle").text() {
            validate_trust_bundle(&bundle, errors);
        }

        validate_object_meta_update(object, old, errors);
        validate_immutable_field(&object.get("spec.signerName"), &old.get("spec.signerName"), errors);
    }
}

fn validate_name_and_signer(object: &FieldValue<'_>, errors: &mut ErrorList) {
    let signer = object.get("spec.signerName");
    let name_check = |name: &str, is_prefix| trust_bundle_name(signer.text(), name, is_prefix);
    errors.extend(object_meta::validate(object.value(), false, name_check, errors.version()));
    errors.extend(object_meta::unqualified_finalizer_errors(object.value()));

    if !signer.is_empty() {
        validate_signer_name(&signer, errors);
    }
}

/// Errors of the name of a bundle. It starts with its signer, if it has one: `example.com:signer:name`.
///
/// See upstream: core.ValidateClusterTrustBundleName
pub(in crate::validation) fn trust_bundle_name(signer: &str, name: &str, is_prefix: bool) -> Vec<String> {
    if signer.is_empty() && name.contains(':') {
        return vec![r#"ClusterTrustBundle without signer name must not have ":" in its name"#.to_owned()];
    }
    if signer.is_empty() {
        return names::name_is_dns_subdomain(name, is_prefix);
    }

    let prefix = format!("{}:", signer.replace('/', ":"));
    match name.strip_prefix(&prefix) {
        Some(rest) => names::name_is_dns_subdomain(rest, is_prefix),
        None => {
            vec![format!("ClusterTrustBundle for signerName {signer} must be named with prefix {prefix}")]
        }
    }
}

/// At least one CA certificate, and none twice.
///
/// Upstream: certificates.validateTrustBundle
fn validate_trust_bundle(bundle: &FieldValue<'_>, errors: &mut ErrorList) {
    if bundle.byte_len() > BUNDLE_MAX {
        errors.push(bundle.too_long(BUNDLE_MAX));
        return;
    }

    let omitted = Value::from("<value omitted>");
    let without_value = bundle.with_value(&omitted);

    let mut entries: BTreeMap<Vec<u8>, Vec<String>> = BTreeMap::new();
    let mut are_valid = true;
    for (index, block) in pem::blocks(bundle.text().as_bytes()).enumerate() {
        if let Some(error) = anchor_error(&block) {
            errors.push(without_value.invalid(format!("entry {index} {error}")));
            are_valid = false;
        }
        entries.entry(block.bytes).or_default().push(index.to_string());
    }
    if !are_valid {
        return;
    }

    if entries.is_empty() {
        errors.push(without_value.invalid("at least one trust anchor must be provided"));
    }
    for indices in entries.values().filter(|indices| indices.len() > 1) {
        errors
            .push(without_value.invalid(format!("duplicate trust anchor (indices [{}])", indices.join(" "))));
    }
}

fn anchor_error(block: &pem::Block) -> Option<String> {
    if block.label != "CERTIFICATE" {
        return Some(format!("has bad block type: {}", block.label));
    }
    if block.has_headers {
        return Some("has PEM block headers".to_owned());
    }
    let Some(certificate) = parse_certificate_der(&block.bytes) else {
        return Some("does not parse as X.509".to_owned());
    };

    let is_ca = certificate.extensions.basic_constraints.is_some_and(|constraints| constraints.is_ca);
    if is_ca { None } else { Some("does not have the CA bit set".to_owned()) }
}
