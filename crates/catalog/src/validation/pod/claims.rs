//! `resourceClaims` of a pod.

use super::resources::Claims;
use super::steps::{matches_rule, required_name};
use pintle_meta::{FieldError, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Annotation of mirror pods, which represent static pods of a kubelet.
pub(super) const MIRROR: &str = "kubernetes.io/config.mirror";

/// Names that containers can refer to.
pub(super) fn gather_pod_resource_claim_names<'a>(spec: &FieldValue<'a>) -> Claims<'a> {
    let names = spec.value().items_at(&["resourceClaims"]).iter().map(|claim| claim.text_at(&["name"]));
    Lookup::of(names.filter(|name| !name.is_empty()))
}

/// Resource claims with unique names; `metadata` is that of the pod.
///
/// Upstream: core.validatePodResourceClaims, core.validatePodResourceClaim
pub(super) fn validate_pod_resource_claims(
    claims: &FieldValue<'_>,
    metadata: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let is_mirror = !claims.is_empty() && metadata.get("annotations").key(MIRROR).is_set();
    let mut seen = Lookup::new();

    for (claim, value) in claims.items().zip(claims.list()) {
        if is_mirror {
            errors.push(FieldError::forbidden("", "static pods do not support resource claims"));
            continue;
        }

        let name = claim.get("name");
        if name.text().is_empty() || seen.add(value.text_at(&["name"])) {
            required_name(&name, names::dns1123_label, errors);
        } else {
            errors.push(name.duplicate());
        }

        let sources = ["resourceClaimName", "resourceClaimTemplateName"].map(|member| claim.get(member));
        match sources.iter().filter(|source| source.is_set()).count() {
            0 => errors
                .push(claim.invalid("must specify one of: `resourceClaimName`, `resourceClaimTemplateName`")),
            1 => {}
            _ => errors.push(claim.invalid(
                "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified",
            )),
        }
        for source in sources.iter().filter(|source| source.is_set()) {
            matches_rule(source, names::dns1123_subdomain, errors);
        }
    }
}
