//! Policies and webhooks whose cost the benchmark measures.

use crate::client::Client;

use crate::failure::Failure;

const GROUP: &str = "/apis/admissionregistration.k8s.io/v1";
const POLICIES: &str = "validatingadmissionpolicies";
const BINDINGS: &str = "validatingadmissionpolicybindings";
const WEBHOOKS: &str = "validatingwebhookconfigurations";

/// What exists during a benchmark.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Extensions {
    None,
    /// 100 bound policies for Pods, each with its own expression about a label.
    Policies,
    /// A webhook for Secrets.
    UnmatchedWebhook,
    /// A webhook for Pods that refuses connections, with the failure policy Ignore.
    DeadWebhook,
}

impl Extensions {
    pub(crate) async fn create(self, client: &mut Client) -> Result<(), Failure> {
        match self {
            Extensions::None => {}
            Extensions::Policies => {
                for number in 0..100 {
                    let name = format!("p{number}");
                    let rules = rules("pods");
                    let validation =
                        format!(r#"{{"expression":"object.metadata.labels.tier != 'retired-{number}'"}}"#);
                    let policy = format!(
                        r#""spec":{{"matchConstraints":{{"resourceRules":{rules}}},"validations":[{validation}]}}"#
                    );
                    create(client, POLICIES, &name, &policy).await?;
                    create(
                        client,
                        BINDINGS,
                        &name,
                        &format!(r#""spec":{{"policyName":"{name}","validationActions":["Deny"]}}"#),
                    )
                    .await?;
                }
            }
            Extensions::UnmatchedWebhook => create(client, WEBHOOKS, "w", &dead_webhook("secrets")).await?,
            Extensions::DeadWebhook => create(client, WEBHOOKS, "w", &dead_webhook("pods")).await?,
        }
        Ok(())
    }
}

pub(crate) async fn delete_all(client: &mut Client) -> Result<(), Failure> {
    for resource in [BINDINGS, POLICIES, WEBHOOKS] {
        client.request("DELETE", &format!("{GROUP}/{resource}"), "application/json", Vec::new()).await?;
    }
    Ok(())
}

async fn create(client: &mut Client, resource: &str, name: &str, members: &str) -> Result<(), Failure> {
    let object = format!(r#"{{"metadata":{{"name":"{name}"}},{members}}}"#);
    client
        .request("POST", &format!("{GROUP}/{resource}"), "application/json", object.into_bytes())
        .await
        .map(drop)
}

fn rules(resource: &str) -> String {
    format!(
        r#"[{{"apiGroups":[""],"apiVersions":["v1"],"operations":["CREATE"],"resources":["{resource}"]}}]"#
    )
}

fn dead_webhook(resource: &str) -> String {
    let settings = r#""failurePolicy":"Ignore","sideEffects":"None","admissionReviewVersions":["v1"]"#;
    let client = r#""clientConfig":{"url":"https://127.0.0.1:1/"}"#;
    format!(r#""webhooks":[{{"name":"dead.example.com",{client},"rules":{},{settings}}}]"#, rules(resource))
}
