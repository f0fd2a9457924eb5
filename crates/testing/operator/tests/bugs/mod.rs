//! The operator with three typical bugs. Each of them works for as long as the API server makes no trouble.

use super::Operator;
use futures_util::{FutureExt, StreamExt};
use greeting_operator::{Greeting, config_map, reconcile, resource};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::runtime::controller::{Action, Controller};
use kube::{Api, Client, ResourceExt};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

pub(super) const ALL: [(&str, Operator); 3] = [
    ("a create that is not idempotent", |client| control(client, create_once).boxed()),
    ("a change that counts as done too early", |client| control(client, skip_known_generation).boxed()),
    ("a watch that is not resumed", |client| {
        watch_once(client).map(|ended| ended.expect("the watches begin")).boxed()
    }),
];

const RETRY_DELAY: Duration = Duration::from_millis(50);

struct Context {
    client: Arc<Client>,
    config_maps: Api<ConfigMap>,
    /// The generation of the greeting that the operator believes it has handled.
    handled: Mutex<Option<i64>>,
}

/// If the response to the create is lost, each retry fails because the ConfigMap exists.
async fn create_once(greeting: Arc<Greeting>, context: Arc<Context>) -> kube::Result<Action> {
    if context.handled.lock().is_none() {
        context.config_maps.create(&Default::default(), &config_map(&greeting)).await?;
        *context.handled.lock() = greeting.metadata.generation;
    }
    reconcile(greeting, Arc::clone(&context.client)).await
}

/// If the update meets a conflict, the retry finds nothing to do.
async fn skip_known_generation(greeting: Arc<Greeting>, context: Arc<Context>) -> kube::Result<Action> {
    let handled = std::mem::replace(&mut *context.handled.lock(), greeting.metadata.generation);
    let Some(existing) = context.config_maps.get_opt(&greeting.name_any()).await? else {
        return reconcile(greeting, Arc::clone(&context.client)).await;
    };

    if handled != greeting.metadata.generation {
        let changed = ConfigMap { data: config_map(&greeting).data, ..existing };
        context.config_maps.replace(&greeting.name_any(), &Default::default(), &changed).await?;
    }
    Ok(Action::await_change())
}

/// If the server ends a watch, the operator ends too.
async fn watch_once(client: Client) -> kube::Result<()> {
    let greetings = Api::<Greeting>::default_namespaced_with(client.clone(), &resource());
    let config_maps = Api::<ConfigMap>::default_namespaced(client.clone());
    let greeting_events = greetings.watch(&Default::default(), "0").await?;
    let config_map_events = config_maps.watch(&Default::default(), "0").await?;

    let changed = Notify::new();
    let reconciling = async {
        loop {
            changed.notified().await;
            reconcile_all(&greetings, &client).await;
        }
    };
    tokio::select! {
        _ = greeting_events.inspect(|_| changed.notify_one()).count() => {}
        _ = config_map_events.inspect(|_| changed.notify_one()).count() => {}
        () = reconciling => {}
    }
    Ok(())
}

async fn reconcile_all(greetings: &Api<Greeting>, client: &Client) {
    for greeting in greetings.list(&Default::default()).await.expect("lists get no errors") {
        while reconcile(Arc::new(greeting.clone()), Arc::new(client.clone())).await.is_err() {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

/// The loop of the correct operator, with another reconciler.
async fn control<F>(client: Client, reconciler: fn(Arc<Greeting>, Arc<Context>) -> F)
where
    F: Future<Output = kube::Result<Action>> + Send + 'static,
{
    let greetings = Api::<Greeting>::all_with(client.clone(), &resource());
    let config_maps = Api::<ConfigMap>::default_namespaced(client.clone());
    let controller = Controller::new_with(greetings, Default::default(), resource())
        .owns(config_maps.clone(), Default::default());

    let context = Arc::new(Context { client: Arc::new(client), config_maps, handled: Mutex::new(None) });
    controller.run(reconciler, |_, _, _| Action::requeue(RETRY_DELAY), context).count().await;
}
