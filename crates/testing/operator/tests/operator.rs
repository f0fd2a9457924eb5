//! Tests the operator on an API server inside the test process.

mod bugs;

use futures_util::future::{BoxFuture, FutureExt};
use greeting_operator::{Greeting, GreetingSpec, resource};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::runtime::wait::await_condition;
use kube::{Api, Client, config::Kubeconfig};
use pintle_testing::{Builder, Server};
use std::time::Duration;
use tokio::task::JoinSet;

type Outcome = Result<(), Box<dyn std::error::Error>>;
type Operator = fn(Client) -> BoxFuture<'static, ()>;

const CORRECT: Operator = |client| greeting_operator::run(client).boxed();
/// How long each step may take on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(120);

#[tokio::test]
async fn config_map_follows_its_greeting() -> Outcome {
    test_operator(Server::builder(), CORRECT, TIMEOUT).await
}

#[tokio::test]
async fn operator_converges_under_faults() -> Outcome {
    let seeds = if pintle_skip::is_long_run() { 50 } else { 3 };
    for seed in 1..=seeds {
        test_operator(Server::builder().faults(format!("mixed:{seed}")), CORRECT, TIMEOUT).await?;
    }
    Ok(())
}

#[tokio::test]
async fn typical_bugs_pass_the_test_and_fail_it_under_faults() -> Outcome {
    for (bug, operator) in bugs::ALL {
        test_operator(Server::builder().faults("none"), operator, TIMEOUT).await?;

        // No bug heals with time, so a longer wait would only make the test slower.
        let outcome =
            test_operator(Server::builder().faults("mixed"), operator, Duration::from_secs(10)).await;
        let error = outcome.expect_err(bug).to_string();
        assert!(error.starts_with("the text did not become"), "{bug}: {error}");
    }
    Ok(())
}

async fn test_operator(server: Builder, operator: Operator, timeout: Duration) -> Outcome {
    let server = server.load("crd.yaml").start()?;
    let client = Client::try_from(Kubeconfig::read_from(server.kubeconfig())?)?;
    let mut running = JoinSet::new();
    running.spawn(operator(client.clone()));

    let greetings = Api::<Greeting>::default_namespaced_with(client.clone(), &resource());
    let config_maps = Api::<ConfigMap>::default_namespaced(client);

    // The first apply creates the greeting, and the second changes it.
    for (name, text) in [("world", "Hello, world!"), ("Pintle", "Hello, Pintle!")] {
        let greeting = Greeting::new("hello", &resource(), GreetingSpec { name: name.to_owned() });
        greetings.patch("hello", &PatchParams::apply("test"), &Patch::Apply(greeting)).await?;
        wait_for_text(&config_maps, Some(text), timeout).await?;
    }

    // The operator repairs what somebody else deletes.
    config_maps.delete("hello", &DeleteParams::default()).await?;
    wait_for_text(&config_maps, Some("Hello, Pintle!"), timeout).await?;

    // The server collects garbage, so the test sees whether the owner reference works.
    greetings.delete("hello", &DeleteParams::default()).await?;
    wait_for_text(&config_maps, None, timeout).await
}

/// Waits until the ConfigMap has this text. With `None`, waits until it is gone.
async fn wait_for_text(config_maps: &Api<ConfigMap>, expected: Option<&str>, timeout: Duration) -> Outcome {
    let has_text = |config_map: Option<&ConfigMap>| {
        let text = config_map.and_then(|config_map| config_map.data.as_ref()?.get("text"));
        text.map(String::as_str) == expected
    };

    let waiting = await_condition(config_maps.clone(), "hello", has_text);
    let finished = tokio::time::timeout(timeout, waiting).await;
    finished.map_err(|_| format!("the text did not become {expected:?}"))??;
    Ok(())
}
