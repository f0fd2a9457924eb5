//! DefaultStorageClass and DefaultIngressClass: set the default class on new objects that have none. If
//! several classes are marked as default, the newest is used.

use crate::{Attributes, Lister, Mutates, Rejection, WatchedResource};
use pintle_catalog::fields::set_at;
use pintle_meta::{Object, Value};
use std::cmp::Reverse;
use std::sync::Arc;

/// Sets the default StorageClass on PersistentVolumeClaims.
#[derive(Debug)]
pub(crate) struct DefaultStorageClass;

/// Sets the default IngressClass on Ingresses.
#[derive(Debug)]
pub(crate) struct DefaultIngressClass;

/// Class field of a kind, and the mark of a default class.
struct ClassField {
    path: [&'static str; 2],
    /// Deprecated annotation that names the class.
    annotation: &'static str,
    classes: WatchedResource,
    /// Annotations that mark a default class if one of them is `"true"`.
    is_default: &'static [&'static str],
}

const STORAGE: ClassField = ClassField {
    path: ["spec", "storageClassName"],
    annotation: "volume.beta.kubernetes.io/storage-class",
    classes: WatchedResource::StorageClasses,
    is_default: &[
        "storageclass.kubernetes.io/is-default-class",
        "storageclass.beta.kubernetes.io/is-default-class",
    ],
};

const INGRESS: ClassField = ClassField {
    path: ["spec", "ingressClassName"],
    annotation: "kubernetes.io/ingress.class",
    classes: WatchedResource::IngressClasses,
    is_default: &["ingressclass.kubernetes.io/is-default-class"],
};

impl Mutates for DefaultStorageClass {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        claim: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        STORAGE.set_default(attributes, claim, lister)
    }
}

impl Mutates for DefaultIngressClass {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        ingress: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        INGRESS.set_default(attributes, ingress, lister)
    }
}

impl ClassField {
    fn set_default(
        &self,
        attributes: &Attributes<'_>,
        object: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        if !attributes.creates_object() || self.has_class(object) {
            return Ok(());
        }

        let classes = lister.all(self.classes)?;
        if let Some(class) = self.default_class(&classes) {
            set_at(attributes.schema, object, &self.path, class.name());
        }
        Ok(())
    }

    /// Whether the object has a class. The empty name counts: it means "no class".
    fn has_class(&self, object: &Value) -> bool {
        let annotated = object.annotations().is_some_and(|all| all.contains_key(self.annotation));
        annotated || object.at(&self.path).is_some_and(|class| !class.is_null())
    }

    fn default_class<'a>(&self, classes: &'a [Arc<Value>]) -> Option<&'a Value> {
        let is_marked = |class: &&Arc<Value>| {
            let annotation = |name: &&str| class.annotations()?.get(name)?.as_str();
            self.is_default.iter().any(|name| annotation(name) == Some("true"))
        };

        // All timestamps have one format and time zone, so they can be compared as strings.
        let newest = |class: &&Arc<Value>| {
            (Reverse(class.meta_text("creationTimestamp").to_owned()), class.name().to_owned())
        };
        classes.iter().filter(is_marked).min_by_key(newest).map(|class| &**class)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, Json, TestRequest, json};

    fn class(name: &str, created: &str, annotation: &str) -> Json {
        json!({"metadata": {"name": name, "creationTimestamp": created, "annotations": {annotation: "true"}}})
    }

    #[test]
    fn claim_without_class_gets_newest_default_class() {
        let annotation = "storageclass.kubernetes.io/is-default-class";
        let lister = FakeLister::default()
            .with(WatchedResource::StorageClasses, &class("a", "2026-01-02T00:00:00Z", "other"))
            .with(WatchedResource::StorageClasses, &class("b", "2026-01-01T00:00:00Z", annotation))
            .with(
                WatchedResource::StorageClasses,
                &class("c", "2026-01-01T10:00:00Z", "storageclass.beta.kubernetes.io/is-default-class"),
            )
            .with(WatchedResource::StorageClasses, &class("d", "2026-01-01T10:00:00Z", annotation));

        for (claim, wanted) in [
            (r#"{"spec":{}}"#, Some("c")),
            (r#"{"spec":{"storageClassName":""}}"#, Some("")),
            (r#"{"spec":{"storageClassName":"x"}}"#, Some("x")),
            (
                r#"{"metadata":{"annotations":{"volume.beta.kubernetes.io/storage-class":""}},"spec":{}}"#,
                None,
            ),
        ] {
            let mutated =
                TestRequest::create("v1/PersistentVolumeClaim", claim).mutated(&DefaultStorageClass, &lister);
            assert_eq!(mutated.unwrap()["spec"]["storageClassName"].as_str(), wanted, "{claim}");
        }

        let none = TestRequest::create("v1/PersistentVolumeClaim", r#"{"spec":{}}"#);
        let mutated = none.mutated(&DefaultStorageClass, &FakeLister::default()).unwrap();
        assert!(mutated["spec"]["storageClassName"].is_null());
    }

    #[test]
    fn ingress_without_class_gets_default_class() {
        let lister = FakeLister::default().with(
            WatchedResource::IngressClasses,
            &class("i", "2026-01-01T00:00:00Z", "ingressclass.kubernetes.io/is-default-class"),
        );
        let mutated = |ingress| {
            let request = TestRequest::create("networking.k8s.io/v1/Ingress", ingress);
            request
                .mutated(&DefaultIngressClass, &lister)
                .unwrap()
                .text_at(&["spec", "ingressClassName"])
                .to_owned()
        };

        assert_eq!(mutated(r#"{"spec":{}}"#), "i");
        assert_eq!(
            mutated(r#"{"metadata":{"annotations":{"kubernetes.io/ingress.class":"old"}},"spec":{}}"#),
            ""
        );
    }
}
