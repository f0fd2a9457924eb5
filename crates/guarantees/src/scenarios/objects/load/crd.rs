//! The CRD of the custom resources, and the client that changes it.
//!
//! No change touches the fields that the checks read. `v1` is always served; requests to `v2` may get a 404.

use crate::client::{CRDS, Client, Request};
use crate::error::Error;
use crate::scenarios::objects::kind::Kind;
use rand::Rng;
use serde_json::{Value, json};

pub(super) const VERSIONS: [&str; 2] = ["v1", "v2"];

/// Most pauses between two changes. Most changes end all watches.
const MAX_PAUSES: usize = 60;

/// What changes in the CRD.
#[derive(Debug, Default)]
struct Variant {
    /// Only in descriptions, so that Pintle's watches continue.
    edition: u64,
    /// Whether the schema has a field with a default, which objects gain and lose when they are read.
    has_default: bool,
    hides_v2: bool,
    stores_v2: bool,
}

pub(super) async fn create(client: &mut Client) -> Result<(), Error> {
    let crd = json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": client.options().crd_name()},
        "spec": {
            "group": client.options().crd_group(),
            "names": {"kind": Kind::Custom.name(), "plural": Kind::Custom.plural()},
            "scope": "Namespaced",
            "versions": Variant::default().versions(),
        },
    });

    client.create_crd(crd).await
}

/// Changes one thing after the other, until the load is to stop.
pub(super) async fn change(mut client: Client) {
    let path = format!("{CRDS}/{}", client.options().crd_name());
    let mut variant = Variant::default();

    loop {
        for _ in 0..client.random.random_range(1..MAX_PAUSES) {
            if !client.pause().await {
                return;
            }
        }

        match client.random.random_range(0..4) {
            // Mostly served, so that its watches get events.
            _ if variant.hides_v2 => variant.hides_v2 = false,
            0 => variant.hides_v2 = true,
            1 => variant.has_default = !variant.has_default,
            2 => variant.stores_v2 = !variant.stores_v2,
            _ => variant.edition += 1,
        }
        client.send(Request::merge_patch(&path, json!({"spec": {"versions": variant.versions()}}))).await;
    }
}

impl Variant {
    fn versions(&self) -> Value {
        let text = json!({"type": "string"});
        let mut fields = json!({"write": text, "before": text, "padding": text});
        if self.has_default {
            fields["size"] = json!({"type": "integer", "default": 1});
        }

        let schema = json!({"openAPIV3Schema": {
            "type": "object",
            "description": format!("Test object of pintle-chaos, edition {}.", self.edition),
            "properties": {"spec": {"type": "object", "properties": fields}},
        }});
        json!([
            {"name": VERSIONS[0], "served": true, "storage": !self.stores_v2, "schema": schema},
            {"name": VERSIONS[1], "served": !self.hides_v2, "storage": self.stores_v2, "schema": schema},
        ])
    }
}
