//! Tests the operator on an API server inside the test process.

use greeting_operator::{Greeting, GreetingSpec, resource};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::runtime::wait::await_condition;
use kube::{Api, Client, config::Kubeconfig};
use std::time::Duration;
use tokio::task::JoinSet;

type Outcome = Result<(), Box<dyn std::error::Error>>;

#[tokio::test]
async fn config_map_follows_its_greeting() -> Outcome {
    let server = pintle_testing::Server::builder().load("crd.yaml").start()?;
    let client = Client::try_from(Kubeconfig::read_from(server.kubeconfig())?)?;
    let mut operator = JoinSet::new();
    operator.spawn(greeting_operator::run(client.clone()));

    let greetings = Api::<Greeting>::default_namespaced_with(client.clone(), &resource());
    let config_maps = Api::<ConfigMap>::default_namespaced(client);

    // The first apply creates the greeting, and the second changes it.
    for (name, text) in [("world", "Hello, world!"), ("Pintle", "Hello, Pintle!")] {
        let greeting = Greeting::new("hello", &resource(), GreetingSpec { name: name.to_owned() });
        greetings.patch("hello", &PatchParams::apply("test"), &Patch::Apply(greeting)).await?;
        wait_for_text(&config_maps, Some(text)).await?;
    }

    // The operator repairs what somebody else deletes.
    config_maps.delete("hello", &DeleteParams::default()).await?;
    wait_for_text(&config_maps, Some("Hello, Pintle!")).await?;

    // The server collects garbage, so the test sees whether the owner reference works.
    greetings.delete("hello", &DeleteParams::default()).await?;
    wait_for_text(&config_maps, None).await
}

/// Waits until the ConfigMap has this text. With `None`, waits until it is gone.
async fn wait_for_text(config_maps: &Api<ConfigMap>, expected: Option<&str>) -> Outcome {
    let has_text = |config_map: Option<&ConfigMap>| {
        let text = config_map.and_then(|config_map| config_map.data.as_ref()?.get("text"));
        text.map(String::as_str) == expected
    };

    let waiting = await_condition(config_maps.clone(), "hello", has_text);
    let finished = tokio::time::timeout(Duration::from_secs(120), waiting).await;
    finished.map_err(|_| format!("the text did not become {expected:?}"))??;
    Ok(())
}
