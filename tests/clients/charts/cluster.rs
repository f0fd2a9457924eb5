//! Objects of a team, as the server returns them.

use super::team;
use pintle_catalog::catalog;
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_samples::ownership::owned_but_absent;
use pintle_schema::managed_fields::ManagedFields;
use pintle_testkit::eventually;
use pintle_tests::Kubectl;

/// As in kube-apiserver, the server applies the condition `Dangling` to each FlowSchema.
const FLOW_SCHEMA_STATUS_MANAGER: &str = "api-priority-and-fairness-config-consumer-v1*";

/// Objects of a team at one time.
#[derive(PartialEq)]
pub(crate) struct Cluster {
    objects: Vec<Value>,
}

impl Cluster {
    /// Reads the objects of `manifests`, with their managed fields, once the server writes no more to them.
    pub(crate) async fn of(kubectl: &Kubectl<'_>, manifests: &str) -> Cluster {
        eventually!({
            let cluster = Cluster::read(kubectl, manifests).await;
            let flow_schema = cluster.objects.iter().find(|object| object.kind() == "FlowSchema").unwrap();
            let dangling = flow_schema.items_at(&["status", "conditions"]).first();
            if dangling.is_some_and(|condition| condition.text_at(&["reason"]) == "Found") {
                return Ok(cluster);
            }
            Err(format!("the FlowSchema has no priority level: {dangling:?}"))
        })
        .await
    }

    async fn read(kubectl: &Kubectl<'_>, manifests: &str) -> Cluster {
        let result = kubectl.run_with("get -f - -o json --show-managed-fields", manifests).await;
        let list = parse(result.assert_success().as_bytes()).unwrap();
        let objects = list.items_at(&["items"]).to_vec();
        assert_eq!(objects.len(), team::OBJECTS);
        Cluster { objects }
    }

    /// Asserts that nothing was written since `before`: even the resourceVersions are equal.
    #[track_caller]
    pub(crate) fn assert_unchanged_since(&self, before: &Cluster) {
        for (now, before) in self.objects.iter().zip(&before.objects) {
            assert_eq!(now, before, "{} {}", now.kind(), now.name());
        }
    }

    /// Asserts that every object has this label.
    #[track_caller]
    pub(crate) fn assert_label(&self, label: &str, value: &str) {
        for object in &self.objects {
            let found = object.text_at(&["metadata", "labels", label]);
            assert_eq!(found, value, "{label} of {} {}", object.kind(), object.name());
        }
    }

    /// Asserts that the fields of the first version alone are removed.
    #[track_caller]
    pub(crate) fn assert_first_version_is_gone(&self) {
        for object in &self.objects {
            let mut bare = object.clone();
            // Client-side apply keeps the last applied configuration in this annotation.
            bare.take_at(&["metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration"]);
            let text = String::from_utf8(pintle_meta::value::to_json(&bare)).unwrap();
            for word in ["1.0.0", "ONLY_IN_1_0_0", "only_in_1_0_0"] {
                assert!(!text.contains(word), "{word} in {text}");
            }
        }
    }

    /// Asserts that every object has exactly these field managers; a `*` marks those that apply.
    #[track_caller]
    pub(crate) fn assert_managers(&self, expected: &[&str]) {
        for object in &self.objects {
            let managed_fields = ManagedFields::of(object);
            let managers = managed_fields.0.keys();
            let mut found: Vec<String> = managers
                .map(|manager| format!("{}{}", manager.name, if manager.applies { "*" } else { "" }))
                .collect();
            found.sort();

            let mut expected = expected.to_vec();
            if object.kind() == "FlowSchema" {
                expected.insert(0, FLOW_SCHEMA_STATUS_MANAGER);
            }
            assert_eq!(found, expected, "{} {}", object.kind(), object.name());
        }
    }

    /// Asserts that all managed fields exist, except those with empty values.
    #[track_caller]
    pub(crate) fn assert_managed_fields_exist(&self) {
        let mut absent = Vec::new();
        for object in &self.objects {
            let kind = object.group_version_kind().unwrap();
            let schema = catalog().kind(&kind).unwrap();
            let found = owned_but_absent(schema, object).into_iter();
            absent.extend(found.map(|text| format!("{} {}: {text}", object.kind(), object.name())));
        }

        // Applied as `false`, which Go omits.
        absent.retain(|text| !text.contains(".globalDefault,"));
        assert!(absent.is_empty(), "{}", absent.join("\n"));
    }
}
