//! CertificateSigningRequest of certificates.k8s.io/v1beta1, whose signer follows from the request by default.

use crate::cells::is_set;
use crate::fields::put;
use crate::validation::parse_certificate_request;
use pintle_meta::{Value, base64};
use std::collections::BTreeSet;

const SIGNER_NAME: [&str; 2] = ["spec", "signerName"];

/// Upstream: v1beta1.DefaultSignerNameFromSpec
pub(super) fn default_signer_name(object: &mut Value) {
    if !is_set(object, &SIGNER_NAME) {
        let signer = kubelet_signer(&object["spec"]).unwrap_or("kubernetes.io/legacy-unknown");
        put(object, &SIGNER_NAME, signer);
    }
}

/// Signer of a request for the client or serving certificate of a kubelet; `None` for all other requests.
///
/// Upstream: certificates.ValidateKubeletClientCSR, certificates.ValidateKubeletServingCSR
fn kubelet_signer(spec: &Value) -> Option<&'static str> {
    let pem = base64::decode(spec.text_at(&["request"]).as_bytes()).ok()?;
    let request = parse_certificate_request(&pem).ok()?;

    let subject = &request.subject;
    if subject.organizations != ["system:nodes"] || !subject.common_name.starts_with("system:node:") {
        return None;
    }

    let names = &request.names;
    if !names.emails.is_empty() || !names.uris.is_empty() {
        return None;
    }
    let has_host = !names.dns.is_empty() || !names.addresses.is_empty();

    // Only requests for RSA keys have this usage.
    let usages = spec.texts_at(&["usages"]).filter(|usage| *usage != "key encipherment");
    let usages: BTreeSet<&str> = usages.collect();
    if has_host && usages == BTreeSet::from(["digital signature", "server auth"]) {
        return Some("kubernetes.io/kubelet-serving");
    }
    if !has_host && usages == BTreeSet::from(["digital signature", "client auth"]) {
        return Some("kubernetes.io/kube-apiserver-client-kubelet");
    }
    None
}
