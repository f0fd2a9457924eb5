//! Table of all benchmarks, and the policies and webhooks whose cost they measure.

use crate::client::Client;
use crate::failure::Failure;
use crate::listing::Listing;
use pintle_benches::POD_CONFIG;
use pintle_soak::Call;
use pintle_soak::media_type::{APPLY, JSON_PATCH, MERGE_PATCH, STRATEGIC_PATCH};

const PODS: &str = "/api/v1/namespaces/default/pods";
const POD: &str = "/api/v1/namespaces/default/pods/web";
const POLICIES: &str = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies";
const BINDINGS: &str = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings";
const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";

const POLICY: &str = r#"{"metadata": {"name": "p$number"}, "spec": {
    "matchConstraints": {"resourceRules": [
        {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]},
    "validations": [{"expression": "object.metadata.labels.tier != 'retired-$number'"}]}}"#;
const BINDING: &str = r#"{"metadata": {"name": "p$number"},
    "spec": {"policyName": "p$number", "validationActions": ["Deny"]}}"#;
const DEAD_WEBHOOK: &str = r#"{"metadata": {"name": "w"}, "webhooks": [{
    "name": "dead.example.com", "clientConfig": {"url": "https://127.0.0.1:1/"},
    "rules": [
        {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["$resource"]}],
    "failurePolicy": "Ignore", "sideEffects": "None", "admissionReviewVersions": ["v1"]}]}"#;

/// Benchmark of one request.
#[derive(Debug)]
pub(super) struct Row {
    pub(super) name: &'static str,
    pub(super) about: &'static str,
    pub(super) extensions: Extensions,
    /// Makes the request with this number.
    call: fn(u64) -> Call,
    /// `None` if the request is no list.
    listing: Option<Listing>,
}

pub(super) static ROWS: [Row; 13] = [
    Row::new("get", "get, for comparison", |_| Call::get(POD)),
    Row::list("list", "list of one object", Listing::Plain),
    Row::list("streaming-list", "the same as a streaming list", Listing::Streaming),
    Row::new("apply-same", "apply, no changes", |_| patch(APPLY, POD_CONFIG.to_owned())),
    Row::new("strategic-same", "strategic merge patch, no changes", |_| set_image(0)),
    Row::new("strategic", "strategic merge patch, an image changes", set_image),
    Row::new("merge", "merge patch, a label changes", merge_label),
    Row::new("json", "JSON patch, a label changes", add_label),
    Row::new("apply", "apply, an annotation changes", apply_annotation),
    Row::create("create", "create as a dry run", Extensions::None),
    Row::create("policies", "the same, 100 bound policies match", Extensions::Policies),
    Row::create("other-webhook", "the same, a webhook does not match", Extensions::UnmatchedWebhook),
    Row::create("dead-webhook", "the same, a dead webhook is ignored", Extensions::DeadWebhook),
];

impl Row {
    const fn new(name: &'static str, about: &'static str, call: fn(u64) -> Call) -> Row {
        Row { name, about, extensions: Extensions::None, call, listing: None }
    }

    const fn list(name: &'static str, about: &'static str, listing: Listing) -> Row {
        Row { name, about, extensions: Extensions::None, call: |_| Call::get(PODS), listing: Some(listing) }
    }

    const fn create(name: &'static str, about: &'static str, extensions: Extensions) -> Row {
        Row { name, about, extensions, call: create_as_dry_run, listing: None }
    }

    /// Sends the request with this number, which must succeed.
    pub(super) async fn send(&self, client: &mut Client, number: u64) -> Result<(), Failure> {
        let call = (self.call)(number);
        match self.listing {
            Some(listing) => listing.read(client, call).await,
            None => client.discard(&call).await,
        }
    }
}

/// A patch of the Pod.
pub(super) fn patch(content_type: &'static str, body: String) -> Call {
    let force = if content_type == APPLY { "&force=true" } else { "" };
    Call::patch(format!("{POD}?fieldManager=bench{force}"), content_type, body)
}

/// A patch with `number` in place of `$number`.
fn numbered_patch(content_type: &'static str, template: &str, number: u64) -> Call {
    patch(content_type, template.replace("$number", &number.to_string()))
}

fn set_image(number: u64) -> Call {
    let template =
        r#"{"spec":{"containers":[{"name":"log-shipper","image":"registry.example/log-shipper:$number"}]}}"#;
    numbered_patch(STRATEGIC_PATCH, template, number)
}

fn merge_label(number: u64) -> Call {
    numbered_patch(MERGE_PATCH, r#"{"metadata":{"labels":{"number":"$number"}}}"#, number)
}

fn add_label(number: u64) -> Call {
    numbered_patch(JSON_PATCH, r#"[{"op":"add","path":"/metadata/labels/number","value":"$number"}]"#, number)
}

fn apply_annotation(number: u64) -> Call {
    let annotations = r#""annotations":{"number":"$number","#.replace("$number", &number.to_string());
    patch(APPLY, POD_CONFIG.replace(r#""annotations":{"#, &annotations))
}

/// Nothing is stored, because the time of a sync to disk varies by more than admission takes.
fn create_as_dry_run(_number: u64) -> Call {
    let pod = POD_CONFIG.replacen(r#""name":"web""#, r#""name":"other""#, 1);
    Call::create(format!("{PODS}?dryRun=All"), &pod)
}

/// What exists during a benchmark.
#[derive(Clone, Copy, Debug)]
pub(super) enum Extensions {
    None,
    /// 100 bound policies for Pods, each with its own expression about a label.
    Policies,
    /// A webhook for Secrets.
    UnmatchedWebhook,
    /// A webhook for Pods that refuses connections, with the failure policy Ignore.
    DeadWebhook,
}

impl Extensions {
    pub(super) async fn create(self, client: &mut Client) -> Result<(), Failure> {
        match self {
            Extensions::None => Ok(()),
            Extensions::Policies => create_policies(client).await,
            Extensions::UnmatchedWebhook => create_dead_webhook(client, "secrets").await,
            Extensions::DeadWebhook => create_dead_webhook(client, "pods").await,
        }
    }
}

pub(super) async fn delete_extensions(client: &mut Client) -> Result<(), Failure> {
    for collection in [BINDINGS, POLICIES, WEBHOOKS] {
        client.must(&Call::delete(collection)).await?;
    }
    Ok(())
}

async fn create_policies(client: &mut Client) -> Result<(), Failure> {
    for number in 0..100 {
        for (collection, template) in [(POLICIES, POLICY), (BINDINGS, BINDING)] {
            let object = template.replace("$number", &number.to_string());
            client.must(&Call::create(collection, &object)).await?;
        }
    }
    Ok(())
}

async fn create_dead_webhook(client: &mut Client, resource: &str) -> Result<(), Failure> {
    let configuration = DEAD_WEBHOOK.replace("$resource", resource);
    client.must(&Call::create(WEBHOOKS, &configuration)).await.map(drop)
}
