//! Table of all benchmarks.

use crate::admission::Extensions;
use crate::client::Client;
use crate::failure::Failure;
use crate::pod::{MANAGER, POD, PODS};
use clap::builder::PossibleValuesParser;
use pintle_benches::POD_CONFIG;

/// Benchmark of one request.
#[derive(Debug)]
pub(crate) struct Row {
    pub(crate) name: &'static str,
    pub(crate) about: &'static str,
    operation: Operation,
}

#[derive(Debug)]
enum Operation {
    Get,
    List,
    Create(Extensions),
    Patch { content_type: &'static str, body: fn(u64) -> String },
}

const APPLY: &str = "application/apply-patch+yaml";
const STRATEGIC: &str = "application/strategic-merge-patch+json";
const MERGE: &str = "application/merge-patch+json";
const JSON: &str = "application/json-patch+json";

pub(crate) const ROWS: &[Row] = &[
    Row { name: "get", about: "get, for comparison", operation: Operation::Get },
    Row { name: "list", about: "list of one object", operation: Operation::List },
    Row {
        name: "apply-same",
        about: "apply, no changes",
        operation: Operation::Patch { content_type: APPLY, body: |_| POD_CONFIG.to_owned() },
    },
    Row {
        name: "strategic-same",
        about: "strategic merge patch, no changes",
        operation: Operation::Patch { content_type: STRATEGIC, body: |_| image(0) },
    },
    Row {
        name: "strategic",
        about: "strategic merge patch, an image changes",
        operation: Operation::Patch { content_type: STRATEGIC, body: image },
    },
    Row {
        name: "merge",
        about: "merge patch, a label changes",
        operation: Operation::Patch {
            content_type: MERGE,
            body: |number| format!(r#"{{"metadata":{{"labels":{{"number":"{number}"}}}}}}"#),
        },
    },
    Row {
        name: "json",
        about: "JSON patch, a label changes",
        operation: Operation::Patch {
            content_type: JSON,
            body: |number| format!(r#"[{{"op":"add","path":"/metadata/labels/number","value":"{number}"}}]"#),
        },
    },
    Row {
        name: "apply",
        about: "apply, an annotation changes",
        operation: Operation::Patch {
            content_type: APPLY,
            body: |number| {
                POD_CONFIG.replace(r#""annotations":{"#, &format!(r#""annotations":{{"number":"{number}","#))
            },
        },
    },
    Row { name: "create", about: "create as a dry run", operation: Operation::Create(Extensions::None) },
    Row {
        name: "policies",
        about: "the same, 100 bound policies match",
        operation: Operation::Create(Extensions::Policies),
    },
    Row {
        name: "other-webhook",
        about: "the same, a webhook does not match",
        operation: Operation::Create(Extensions::UnmatchedWebhook),
    },
    Row {
        name: "dead-webhook",
        about: "the same, a dead webhook is ignored",
        operation: Operation::Create(Extensions::DeadWebhook),
    },
];

fn image(number: u64) -> String {
    let image = format!("registry.example/log-shipper:{number}");
    format!(r#"{{"spec":{{"containers":[{{"name":"log-shipper","image":"{image}"}}]}}}}"#)
}

pub(crate) fn names() -> PossibleValuesParser {
    PossibleValuesParser::new(ROWS.iter().map(|row| row.name))
}

impl Row {
    /// The policies and webhooks that exist during the benchmark.
    pub(crate) fn extensions(&self) -> Extensions {
        if let Operation::Create(extensions) = self.operation { extensions } else { Extensions::None }
    }

    /// Sends one request; `number` varies its body.
    ///
    /// # Errors
    /// If the response is not successful.
    pub(crate) async fn send(&self, client: &mut Client, number: u64) -> Result<(), Failure> {
        match &self.operation {
            Operation::Get => client.request("GET", POD, "application/json", Vec::new()).await?,
            Operation::List => client.request("GET", PODS, "application/json", Vec::new()).await?,
            Operation::Create(_) => crate::pod::try_create(client).await?,
            Operation::Patch { content_type, body } => {
                let forced = if *content_type == APPLY { "&force=true" } else { "" };
                let path = format!("{POD}?fieldManager={MANAGER}{forced}");
                client.request("PATCH", &path, content_type, body(number).into_bytes()).await?
            }
        };
        Ok(())
    }
}
