//! `ExcludeAdmissionWebhookVirtualResources`: reviews pass no webhook.

use super::{Backend, respond, start};
use crate::fixtures::{ADMISSION, CONFIG_MAPS, named, webhook_configuration};
use pintle_tests::Planned;
use serde_json::{Value as Json, json};

const REVIEWS: &str = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
const WARNING: &str = "webhooks[0].rules[1]: selfsubjectreviews.authentication.k8s.io is excluded from \
                       admission webhooks; this rule will have no effect";

fn deny(review: &str) -> String {
    respond(review, |_| json!({"allowed": false, "status": {"code": 403}}))
}

fn rule(group: &str, resource: &str) -> Json {
    json!({"apiGroups": [group], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [resource]})
}

#[tokio::test]
async fn with_the_gate_reviews_skip_webhooks_and_rules_for_them_get_a_warning() {
    let backend = Backend::start(Planned::Computed(deny)).await;
    let rules =
        json!({"rules": [rule("", "configmaps"), rule("authentication.k8s.io", "selfsubjectreviews")]});
    let configuration = webhook_configuration("reviews", backend.webhook("", &rules));
    let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"});

    for (is_excluded, status) in [(true, 201), (false, 403)] {
        let gate = format!("--feature-gates=ExcludeAdmissionWebhookVirtualResources={is_excluded}");
        let mut cluster = start(&["--emulated-version=1.37", gate.as_str()]).await;

        for phase in ["mutating", "validating"] {
            let path = format!("{ADMISSION}/{phase}webhookconfigurations");
            let created = cluster.send("POST", &path, &configuration).await;
            assert_eq!(created.status, 201, "{}", created.text());
            assert_eq!(created.header("warning").contains(WARNING), is_excluded, "{phase}");

            assert_eq!(cluster.status("POST", REVIEWS, &review).await, status, "{phase}");
            assert_eq!(cluster.status("POST", CONFIG_MAPS, &named("denied")).await, 403, "{phase}");
            cluster.ok("DELETE", &format!("{path}/reviews"), "").await;
        }

        if is_excluded {
            cluster.server.until_logged("names resources that are excluded from admission webhooks", 2).await;
        }
    }
}
