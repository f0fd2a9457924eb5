//! The objects of the matrix, and their CRDs.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "manifests are written with `json!`")]

use super::shape::Shape;
use crate::client::Client;
use crate::crds;
use crate::crds::definitions::{self, MEAN_SIZE};
use crate::failure::Failure;
use crate::retry::retry;
use pintle_meta::Object;
use pintle_meta::value::to_json;
use pintle_soak::media_type::{JSON, MERGE_PATCH};
use pintle_soak::{Call, WebhookServer};
use serde_json::{Value, json};

/// Name of the stored object.
pub(super) const NAME: &str = "expensive";

/// A stored object, in a resource of its own.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) shape: Shape,
    /// Number of its CRD.
    pub(super) number: usize,
    /// Number of the user whose namespace has it.
    pub(super) user: usize,
}

pub(super) fn namespace(user: usize) -> String {
    format!("expensive-{user}")
}

impl Sample {
    /// Path of the API group and version, without a leading slash.
    pub(super) fn api(self, version: &str) -> String {
        if self.shape.is_custom() { format!("apis/{}/{version}", self.group()) } else { "api/v1".to_owned() }
    }

    pub(super) fn collection(self, version: &str) -> String {
        let plural = if self.shape.is_custom() { self.plural() } else { "configmaps".to_owned() };
        format!("/{}/namespaces/{}/{plural}", self.api(version), namespace(self.user))
    }

    /// Stores the object, and returns its resourceVersion.
    pub(super) async fn store(
        self,
        admin: &mut Client,
        webhook: Option<&WebhookServer>,
    ) -> Result<String, Failure> {
        let mut crd = self.crd(None);
        if let Some(WebhookServer { url, ca_bundle }) = webhook {
            let webhook = json!({"conversionReviewVersions": ["v1"], "clientConfig": {"url": url, "caBundle": ca_bundle}});
            crd["spec"]["conversion"] = json!({"strategy": "Webhook", "webhook": webhook});
        }

        admin.must(&Call::create(crds::PATH, &crd)).await?;
        retry(async || admin.discard(&Call::get(self.collection("v1"))).await).await?;
        let stored = admin.fetch(&self.create("v1", NAME, "")).await?;

        if self.shape == Shape::LateDefaults {
            self.add_default(admin).await?;
        }
        Ok(stored.resource_version().to_owned())
    }

    async fn add_default(self, admin: &mut Client) -> Result<(), Failure> {
        let crd = self.crd(Some(&[0; 500])).to_string();
        admin.must(&Call::patch(format!("{}/{}", crds::PATH, self.crd_name()), MERGE_PATCH, crd)).await?;

        // A get of the stored object would leave its encoding in a cache.
        let small = json!({"apiVersion": format!("{}/v1", self.group()), "kind": self.kind(), "metadata": {"name": "small"}, "items": [{}]});
        let create = Call::create(self.collection("v1") + "?dryRun=All", &small);
        retry(async || match admin.fetch(&create).await?.items_at(&["items"]) {
            [item] if !item.is_empty() => Ok(()),
            _ => Err(Failure::Server("the new default has no effect".to_owned())),
        })
        .await
    }

    /// A create of an object of this shape. Other writes use its body.
    pub(super) fn create(self, version: &str, name: &str, resource_version: &str) -> Call {
        let type_and_spec = if self.shape.is_custom() {
            format!(
                r#""apiVersion":"{}/{version}","kind":"{}","spec":{{"replicas":1}}"#,
                self.group(),
                self.kind()
            )
        } else {
            r#""apiVersion":"v1","kind":"ConfigMap""#.to_owned()
        };
        let metadata = json!({"name": name, "resourceVersion": resource_version});
        let body = format!(r#"{{{type_and_spec},"metadata":{metadata},{}}}"#, self.field());

        let content_type = if self.shape == Shape::Aliases { "application/yaml" } else { JSON };
        Call { content_type, ..Call::create(self.collection(version), &body) }
    }

    fn field(self) -> String {
        match self.shape {
            Shape::BuiltIn => {
                let members: Vec<String> = (0..20_000).map(|number| format!(r#""k{number}":"v""#)).collect();
                format!(r#""data":{{{}}}"#, members.join(","))
            }
            Shape::Large => format!(r#""free":"{}""#, "x".repeat(1_000_000)),
            Shape::ManyValues => {
                let item = r#"{"cidr":"10.0.0.0/24","ports":[{"port":443,"protocol":"TCP"}]}"#;
                format!(r#""free":[{}]"#, repeated(item, 16_000))
            }
            Shape::LateDefaults => format!(r#""items":[{}]"#, repeated("{}", 1_000)),
            Shape::Aliases => format!(r#""free": [&a [{}],{}]"#, repeated("0", 80), repeated("*a", 3_000)),
            Shape::Columns => format!(r#""free":[{}]"#, repeated(r#"{"a":"y"}"#, 5_000)),
            Shape::Rules => format!(r#""numbers":[{}]"#, repeated("1", 300)),
            Shape::ManyCrds => r#""sections":{"section0":{"name":"web"}}"#.to_owned(),
            Shape::Webhook => format!(r#""free":"{}""#, "x".repeat(2_000)),
            Shape::ManyUsers => unreachable!("its samples have other shapes"),
        }
    }

    fn group(self) -> String {
        definitions::group(self.number)
    }

    fn plural(self) -> String {
        format!("samples{}", self.number)
    }

    fn kind(self) -> String {
        format!("Sample{}", self.number)
    }

    fn crd_name(self) -> String {
        format!("{}.{}", self.plural(), self.group())
    }

    fn crd(self, default: Option<&[u8]>) -> Value {
        let integer = json!({"type": "integer"});
        let replicas = json!({"type": "object", "properties": {"replicas": integer}});
        let zeros = json!({"type": "array", "items": integer, "default": default});
        let rules = json!([{"rule": "self.all(a, self.all(b, a + b > 0))"}]);
        let mut properties = json!({
            "spec": replicas,
            "status": replicas,
            "free": {"x-kubernetes-preserve-unknown-fields": true},
            "items": {"type": "array", "items": {"type": "object", "properties": {"zeros": zeros}}},
            "numbers": {"type": "array", "maxItems": 300, "items": integer, "x-kubernetes-validations": rules},
        });
        if self.shape == Shape::ManyCrds {
            let sections = to_json(&definitions::sections(self.number, MEAN_SIZE, 2));
            let sections: Value = serde_json::from_slice(&sections).expect("it was just printed");
            properties["sections"] = json!({"type": "object", "properties": sections});
        }

        let column = json!({"name": "Found", "type": "string", "jsonPath": ".free[?(@.a=='x')].a"});
        let columns = vec![column; if self.shape == Shape::Columns { 200 } else { 0 }];
        let scale = json!({"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"});
        let versions = ["v1", "v2"].map(|name| {
            json!({
                "name": name,
                "served": true,
                "storage": name == "v1",
                "schema": {"openAPIV3Schema": {"type": "object", "properties": properties}},
                "additionalPrinterColumns": columns,
                "subresources": {"status": {}, "scale": scale},
            })
        });

        json!({"metadata": {"name": self.crd_name()}, "spec": {
            "group": self.group(),
            "scope": "Namespaced",
            "names": {"plural": self.plural(), "kind": self.kind()},
            "versions": versions,
        }})
    }
}

/// The item this many times, with commas between.
fn repeated(item: &str, count: usize) -> String {
    vec![item; count].join(",")
}
