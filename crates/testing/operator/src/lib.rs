//! A small operator. For each `Greeting`, it keeps a ConfigMap of the same name with the text "Hello, NAME!".

use futures_util::StreamExt;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{ApiResource, GroupVersionKind, NotUsed, Object, ObjectMeta, Patch, PatchParams};
use kube::runtime::controller::{Action, Controller};
use kube::runtime::watcher::Config;
use kube::{Api, Client, Resource, ResourceExt};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// The custom resource of `crd.yaml`.
pub type Greeting = Object<GreetingSpec, NotUsed>;

/// The desired state of a [`Greeting`].
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct GreetingSpec {
    /// Who is greeted.
    pub name: String,
}

/// Group, version and kind of [`Greeting`].
pub fn resource() -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk("example.com", "v1", "Greeting"))
}

/// Reconciles the greetings of all namespaces, until the future is dropped.
#[allow(clippy::print_stderr, reason = "the example has no logger")]
pub async fn run(client: Client) {
    let greetings = Api::<Greeting>::all_with(client.clone(), &resource());
    let config_maps = Api::<ConfigMap>::all(client.clone());
    let controller = Controller::new_with(greetings, Config::default(), resource());
    let controller = controller.owns(config_maps, Config::default());

    let outcomes =
        controller.run(reconcile, |_, _, _| Action::requeue(Duration::from_secs(1)), Arc::new(client));
    let mut outcomes = std::pin::pin!(outcomes);
    while let Some(outcome) = outcomes.next().await {
        if let Err(error) = outcome {
            eprintln!("reconciliation failed: {error}");
        }
    }
}

/// The ConfigMap that belongs to a greeting.
pub fn config_map(greeting: &Greeting) -> ConfigMap {
    ConfigMap {
        metadata: ObjectMeta {
            name: Some(greeting.name_any()),
            // With an owner, the garbage collector deletes the ConfigMap after the greeting.
            owner_references: greeting.controller_owner_ref(&resource()).map(|owner| vec![owner]),
            ..ObjectMeta::default()
        },
        data: Some([("text".to_owned(), format!("Hello, {}!", greeting.spec.name))].into()),
        ..ConfigMap::default()
    }
}

/// Makes the ConfigMap of one greeting what it should be. Repeating that does no harm.
///
/// # Errors
/// If the request fails. It may have had its effect nevertheless.
pub async fn reconcile(greeting: Arc<Greeting>, client: Arc<Client>) -> kube::Result<Action> {
    let namespace = greeting.namespace().unwrap_or_default();
    let config_maps = Api::<ConfigMap>::namespaced(Client::clone(&client), &namespace);
    let params = PatchParams::apply("greeting-operator").force();
    config_maps.patch(&greeting.name_any(), &params, &Patch::Apply(config_map(&greeting))).await?;
    // When a watch expires, kube-rs lists the ConfigMaps again, but does not report those that were deleted meanwhile.
    Ok(Action::requeue(Duration::from_secs(10)))
}
