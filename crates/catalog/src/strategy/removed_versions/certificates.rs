//! CertificateSigningRequest of certificates.k8s.io/v1beta1, whose signer follows from the request by
//! default.

use super::put;
use crate::cells::is_set;
use crate::validation::certificate_request_der;
use pintle_meta::{Value, base64};
use std::collections::BTreeSet;
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::prelude::FromDer;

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
    let der = certificate_request_der(&pem).ok()?;
    let (_, request) = X509CertificationRequest::from_der(&der).ok()?;

    let subject = &request.certification_request_info.subject;
    let organizations: Vec<_> = subject.iter_organization().map(|name| name.as_str().ok()).collect();
    let common_name = subject.iter_common_name().last()?.as_str().ok()?;
    if organizations != [Some("system:nodes")] || !common_name.starts_with("system:node:") {
        return None;
    }

    let mut has_host = false;
    for extension in request.requested_extensions().into_iter().flatten() {
        let ParsedExtension::SubjectAlternativeName(alternative) = extension else { continue };
        for name in &alternative.general_names {
            match name {
                GeneralName::DNSName(_) | GeneralName::IPAddress(_) => has_host = true,
                GeneralName::RFC822Name(_) | GeneralName::URI(_) => return None,
                _ => {}
            }
        }
    }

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
