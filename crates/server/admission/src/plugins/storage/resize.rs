//! PersistentVolumeClaimResize: allows expansion only for bound claims whose StorageClass allows it.

use crate::{Attributes, Lister, Operation, Rejection, Validates, WatchedResource};
use pintle_meta::{Object, Quantity, Value};

/// Deprecated annotation that names the class. It overrides `storageClassName`.
const ANNOTATION: &str = "volume.beta.kubernetes.io/storage-class";

/// Upstream: resize.persistentVolumeClaimResize
#[derive(Debug)]
pub(crate) struct PersistentVolumeClaimResize;

impl Validates for PersistentVolumeClaimResize {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        claim: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let Operation::Update { old } = attributes.operation else { return Ok(()) };
        if !attributes.subresource.is_empty() || size(claim) <= size(old) {
            return Ok(());
        }
        if old.text_at(&["status", "phase"]) != "Bound" {
            return Err(attributes.forbid(claim, "Only bound persistent volume claims can be expanded"));
        }

        if class_allows_expansion(claim, old, lister)? {
            return Ok(());
        }
        let why = "only dynamically provisioned pvc can be resized and the storageclass that provisions the \
                   pvc must support resize";
        Err(attributes.forbid(claim, why))
    }
}

/// The claim must keep its class.
fn class_allows_expansion(claim: &Value, old: &Value, lister: &dyn Lister) -> Result<bool, Rejection> {
    let name = class(claim);
    if name.is_empty() || name != class(old) {
        return Ok(false);
    }

    let class = lister.get(WatchedResource::StorageClasses, name)?;
    Ok(class.is_some_and(|class| class["allowVolumeExpansion"] == Value::Bool(true)))
}

fn size(claim: &Value) -> Quantity {
    let size = claim.at(&["spec", "resources", "requests", "storage"]);
    size.and_then(|size| Quantity::from_value(size).ok()).unwrap_or_default()
}

fn class(claim: &Value) -> &str {
    let annotated = claim.annotations().and_then(|all| all.get(ANNOTATION)).and_then(Value::as_str);
    annotated.unwrap_or_else(|| claim.text_at(&["spec", "storageClassName"]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::WatchedResource::StorageClasses;
    use crate::testing::{FakeLister, TestRequest, json, named};

    #[test]
    fn expansion_requires_bound_claim_and_class_that_allows_it() {
        let lister = FakeLister::default()
            .with(StorageClasses, r#"{"metadata":{"name":"grows"},"allowVolumeExpansion":true}"#)
            .with(StorageClasses, r#"{"metadata":{"name":"stays"}}"#);
        let claim = |size: &str, class: &str, phase: &str| {
            let spec = json!({"storageClassName": class, "resources": {"requests": {"storage": size}}});
            named("c", json!({"spec": spec, "status": {"phase": phase}}))
        };
        let prefix = "persistentvolumeclaims \"c\" is forbidden: ";
        let unbound = "Only bound persistent volume claims can be expanded";
        let fixed = "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc \
                     must support resize";

        for (size, class, phase, wanted) in [
            ("2Gi", "grows", "Bound", ""),
            ("1024Mi", "stays", "Bound", ""),
            ("2Gi", "grows", "Pending", unbound),
            ("2Gi", "stays", "Bound", fixed),
            ("2Gi", "absent", "Bound", fixed),
            ("2Gi", "", "Bound", fixed),
        ] {
            let request = TestRequest::update(
                "v1/PersistentVolumeClaim",
                &claim("1Gi", class, phase),
                &claim(size, class, phase),
            );
            let rejected = request.validated(&PersistentVolumeClaimResize, &lister);
            let wanted = if wanted.is_empty() { Ok(()) } else { Err(format!("{prefix}{wanted}")) };
            assert_eq!(rejected, wanted, "{size} {class} {phase}");
        }
    }
}
