//! The objects of the matrix, and their CRDs. Each is expensive in another way.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "manifests are written with `json!`")]

use crate::client::Client;
use crate::crds::{self, GROUP};
use crate::expensive::repeated;
use crate::failure::Failure;
use crate::retry::retry;
use clap::ValueEnum;
use pintle_meta::Object;
use pintle_soak::Call;
use pintle_soak::media_type::{JSON, MERGE_PATCH};
use serde_json::{Value, json};

/// Namespace and name of the stored object.
pub(super) const NAME: &str = "expensive";

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Shape {
    /// A ConfigMap with 20,000 keys. All other shapes are custom objects
    BuiltIn,
    /// One string of 1 MB
    Large,
    /// 1 MB in 16,000 small structs
    ManyValues,
    /// 3 KB, which become 1 MB by a default that the CRD gets afterwards
    LateDefaults,
    /// YAML whose aliases make it fifty times as large
    Aliases,
    /// A list that 200 columns search
    Columns,
    /// A list whose validation rule compares each item with each other
    Rules,
}

impl Shape {
    pub(super) fn is_custom(self) -> bool {
        self != Shape::BuiltIn
    }

    pub(super) fn collection(self, version: &str) -> String {
        if self.is_custom() {
            return format!("/apis/{GROUP}/{version}/namespaces/{NAME}/samples");
        }
        format!("/api/v1/namespaces/{NAME}/configmaps")
    }

    /// Stores the object, and returns its resourceVersion.
    pub(super) async fn store(self, admin: &mut Client) -> Result<String, Failure> {
        admin.must(&Call::create(crds::PATH, &self.crd(None))).await?;
        retry(async || admin.discard(&Call::get(self.collection("v1"))).await).await?;
        let stored = admin.fetch(&self.create("v1", NAME, "")).await?;

        if self == Shape::LateDefaults {
            self.add_default(admin).await?;
        }
        Ok(stored.resource_version().to_owned())
    }

    async fn add_default(self, admin: &mut Client) -> Result<(), Failure> {
        let crd = self.crd(Some(&[0; 500])).to_string();
        admin.must(&Call::patch(format!("{}/samples.{GROUP}", crds::PATH), MERGE_PATCH, crd)).await?;

        // A get of the stored object would leave its encoding in a cache.
        let small = json!({"apiVersion": format!("{GROUP}/v1"), "kind": "Sample", "metadata": {"name": "small"}, "items": [{}]});
        let create = Call::create(self.collection("v1") + "?dryRun=All", &small);
        retry(async || match admin.fetch(&create).await?.items_at(&["items"]) {
            [item] if !item.is_empty() => Ok(()),
            _ => Err(Failure::Server("the new default has no effect".to_owned())),
        })
        .await
    }

    /// A create of an object of this shape. Other writes use its body.
    pub(super) fn create(self, version: &str, name: &str, resource_version: &str) -> Call {
        let type_and_spec = if self.is_custom() {
            format!(r#""apiVersion":"{GROUP}/{version}","kind":"Sample","spec":{{"replicas":1}}"#)
        } else {
            r#""apiVersion":"v1","kind":"ConfigMap""#.to_owned()
        };
        let metadata = json!({"name": name, "resourceVersion": resource_version});
        let body = format!(r#"{{{type_and_spec},"metadata":{metadata},{}}}"#, self.field());

        let content_type = if self == Shape::Aliases { "application/yaml" } else { JSON };
        Call { content_type, ..Call::create(self.collection(version), &body) }
    }

    fn field(self) -> String {
        match self {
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
        }
    }

    fn crd(self, default: Option<&[u8]>) -> Value {
        let integer = json!({"type": "integer"});
        let replicas = json!({"type": "object", "properties": {"replicas": integer}});
        let zeros = json!({"type": "array", "items": integer, "default": default});
        let rules = json!([{"rule": "self.all(a, self.all(b, a + b > 0))"}]);
        let properties = json!({
            "spec": replicas,
            "status": replicas,
            "free": {"x-kubernetes-preserve-unknown-fields": true},
            "items": {"type": "array", "items": {"type": "object", "properties": {"zeros": zeros}}},
            "numbers": {"type": "array", "maxItems": 300, "items": integer, "x-kubernetes-validations": rules},
        });

        let column = json!({"name": "Found", "type": "string", "jsonPath": ".free[?(@.a=='x')].a"});
        let columns = vec![column; if self == Shape::Columns { 200 } else { 0 }];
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

        json!({"metadata": {"name": format!("samples.{GROUP}")}, "spec": {
            "group": GROUP,
            "scope": "Namespaced",
            "names": {"plural": "samples", "kind": "Sample"},
            "versions": versions,
        }})
    }
}
