//! StorageObjectInUseProtection: adds a finalizer to new volumes, claims and VolumeAttributesClasses, so that
//! they are deleted only after their controller finds them unused.

use crate::{Attributes, Lister, Mutates, Rejection};
use pintle_catalog::fields::set_at;
use pintle_config::Gate;
use pintle_meta::{Object, Value};

/// Upstream: storageobjectinuseprotection.storageProtectionPlugin
#[derive(Debug)]
pub(crate) struct StorageObjectInUseProtection;

impl Mutates for StorageObjectInUseProtection {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        object: &mut Value,
        _: &dyn Lister,
    ) -> Result<(), Rejection> {
        if !attributes.creates_object() {
            return Ok(());
        }

        let finalizer = match attributes.resource.resource.as_str() {
            "persistentvolumes" => "kubernetes.io/pv-protection",
            "persistentvolumeclaims" => "kubernetes.io/pvc-protection",
            "volumeattributesclasses" if attributes.gates.is_enabled(Gate::VolumeAttributesClass) => {
                "kubernetes.io/vac-protection"
            }
            _ => return Ok(()),
        };

        if !object.finalizers().any(|present| present == finalizer) {
            let all: Value = object.finalizers().chain([finalizer]).map(Value::from).collect();
            set_at(attributes.schema, object, &["metadata", "finalizers"], all);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest, json};

    #[test]
    fn create_adds_finalizer_once() {
        for (kind, had, wanted) in [
            ("v1/PersistentVolume", json!([]), "kubernetes.io/pv-protection"),
            ("v1/PersistentVolumeClaim", json!(["a/b"]), "a/b kubernetes.io/pvc-protection"),
            (
                "v1/PersistentVolumeClaim",
                json!(["kubernetes.io/pvc-protection"]),
                "kubernetes.io/pvc-protection",
            ),
            ("storage.k8s.io/v1/VolumeAttributesClass", json!([]), "kubernetes.io/vac-protection"),
        ] {
            let request = TestRequest::create(kind, &json!({"metadata": {"finalizers": had}}));
            let mutated = request.mutated(&StorageObjectInUseProtection, &FakeLister::default()).unwrap();
            assert_eq!(mutated.finalizers().collect::<Vec<_>>().join(" "), wanted);
        }
    }
}
