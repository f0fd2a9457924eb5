//! Series of webhooks, policies, bindings, CRDs and APIServices disappear with their objects.

use super::coverage::use_extensions;
use crate::fixtures::{ADMISSION, CRDS, SECRETS, crd_with_schema, webhook_configuration, webhook_for};
use pintle_testkit::eventually;
use pintle_tests::{Cluster, Sample, Scrape};
use serde_json::json;
use std::time::Duration;

const CALLS: &str = "apiserver_admission_webhook_request_total";

/// Scrapes until a series that `is_selected` exists, or until none does.
async fn until(cluster: &Cluster, exists: bool, is_selected: impl Fn(&Sample) -> bool) {
    eventually!(every = Duration::from_millis(100), {
        let samples = Scrape::of(&cluster.server).await.0.samples;
        let found = samples.into_iter().find(&is_selected);
        if found.is_some() == exists {
            Ok(())
        } else {
            Err(format!("wanted series: {exists}; found {found:?}"))
        }
    })
    .await;
}

#[tokio::test]
async fn series_disappear_with_their_objects() {
    let mut cluster = Cluster::start().await;
    use_extensions(&cluster.server).await;
    let crd = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/foos.example.com";

    // Each series exists until its own object is deleted.
    for (path, label, value) in [
        (format!("{ADMISSION}/validatingwebhookconfigurations/a"), "name", ".example.com"),
        (format!("{ADMISSION}/validatingadmissionpolicybindings/a"), "enforcement_action", "warn"),
        (format!("{ADMISSION}/mutatingadmissionpolicies/a"), "policy", "a"),
        ("/apis/apiregistration.k8s.io/v1/apiservices/v1.a.io".to_owned(), "name", "v1.a.io"),
        (crd.to_owned(), "crd_name", "foos.example.com"),
    ] {
        let is_selected = |sample: &Sample| {
            let is_of_crd = sample.name.starts_with("aggregator_") && sample.label("name").ends_with(".com");
            sample.label(label).ends_with(value) && !is_of_crd
        };
        until(&cluster, true, is_selected).await;
        cluster.ok("DELETE", &path, "").await;
        until(&cluster, false, is_selected).await;
    }
    until(&cluster, false, |sample| sample.label("name").ends_with(".example.com")).await;
    until(&cluster, false, |sample| sample.name.starts_with("rest_client_")).await;
}

#[tokio::test]
async fn webhook_series_stay_while_a_configuration_has_the_name_and_until_they_are_scraped() {
    let mut cluster = Cluster::start().await;
    let configurations = format!("{ADMISSION}/mutatingwebhookconfigurations");
    let configuration = |name: &str| {
        let settings = json!({"failurePolicy": "Ignore", "clientConfig": {"url": "https://127.0.0.1:1/"}});
        webhook_configuration(name, webhook_for("secrets", &settings))
    };
    let calls_after_a_request = async |cluster: &mut Cluster| {
        let secret = r#"{"metadata":{"name":"a"}}"#;
        cluster.ok("POST", "/api/v1/namespaces/default/secrets?dryRun=All", secret).await;
        Scrape::of(&cluster.server).await.sum(CALLS, &[("name", "a.example.com")])
    };

    cluster.ok("POST", &configurations, &configuration("one")).await;
    cluster.ok("POST", &configurations, &configuration("two")).await;
    assert_eq!(calls_after_a_request(&mut cluster).await, 2.0);

    cluster.ok("DELETE", &format!("{configurations}/one"), "").await;
    until(&cluster, false, |sample| sample.label("configuration") == "one").await;
    assert_eq!(calls_after_a_request(&mut cluster).await, 3.0);

    // No scrape sees that the webhook is gone. The request makes the watch cache see it.
    cluster.ok("DELETE", &format!("{configurations}/two"), "").await;
    cluster.ok("POST", SECRETS, r#"{"metadata":{"name":"b"}}"#).await;
    cluster.ok("POST", &configurations, &configuration("two")).await;
    assert_eq!(calls_after_a_request(&mut cluster).await, 4.0);

    cluster.ok("POST", SECRETS, r#"{"metadata":{"name":"c"}}"#).await;
    cluster.ok("DELETE", &format!("{configurations}/two"), "").await;
    cluster.ok("POST", SECRETS, r#"{"metadata":{"name":"d"}}"#).await;
    assert_eq!(Scrape::of(&cluster.server).await.sum(CALLS, &[("name", "a.example.com")]), 5.0);

    until(&cluster, false, |sample| sample.name == CALLS).await;
    cluster.ok("POST", &configurations, &configuration("two")).await;
    assert_eq!(calls_after_a_request(&mut cluster).await, 1.0);
}

#[tokio::test]
async fn request_series_of_a_crd_end_with_it_and_begin_again_with_a_new_one() {
    let mut cluster = Cluster::start().await;
    let mut crd = crd_with_schema("tabs", "Cluster", "Tab", &json!({"type": "object"}));
    crd["spec"]["versions"][0]["deprecated"] = json!(true);
    let tab = r#"{"apiVersion":"example.com/v1","kind":"Tab","metadata":{"name":"a"}}"#;
    let is_of_crd = |sample: &Sample| sample.label("group") == "example.com";

    for _ in 0..2 {
        cluster.ok("POST", CRDS, &crd).await;
        for turn in 0..3 {
            let labels = json!({"metadata": {"labels": {"turn": turn.to_string()}}});
            cluster.ok("PATCH", &format!("{CRDS}/tabs.example.com"), &labels).await;
            cluster.ok("POST", "/apis/example.com/v1/tabs?dryRun=All", tab).await;
        }
        until(&cluster, true, |sample| is_of_crd(sample) && sample.name.ends_with("deprecated_apis")).await;

        cluster.ok("POST", "/apis/example.com/v1/tabs", tab).await;
        cluster.ok("DELETE", &format!("{CRDS}/tabs.example.com"), "").await;
        cluster.server.until("/apis/example.com/v1", 404).await;
        let scrape = Scrape::of(&cluster.server).await;
        assert_eq!(scrape.sum("apiserver_request_total", &[("resource", "tabs"), ("code", "201")]), 4.0);

        until(&cluster, false, is_of_crd).await;
    }
}
