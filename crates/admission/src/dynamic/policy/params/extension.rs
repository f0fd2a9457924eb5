//! Parameters that are objects of an extension server. An informer keeps a copy of them, so requests don't
//! wait for that server, and the policy goes on working while it is down.

use super::{ParamError, ParamRef};
use parking_lot::Mutex;
use pintle_identity::{AUTHENTICATED, MASTERS, User};
use pintle_meta::{GroupVersionKind, Object, Str, Value};
use pintle_resources::{Aggregation, ExtensionClient, ExtensionEvent};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Longest wait for the first list.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

/// Parameters of one policy. The informer starts with the first request, and ends with the policy.
#[derive(Debug, Default)]
pub(super) struct ExtensionParams(Mutex<Option<Informer>>);

#[derive(Debug)]
struct Informer {
    client: ExtensionClient,
    store: watch::Receiver<Store>,
    _task: JoinSet<()>,
}

#[derive(Debug, Default)]
struct Store {
    /// By namespace and name.
    objects: BTreeMap<(Str, Str), Arc<Value>>,
    is_synced: bool,
    has_failed: bool,
}

/// Client for the objects of this kind, if an extension server has it. Its user is the server's own.
pub(super) fn extension_client(
    aggregation: &Aggregation,
    kind: &GroupVersionKind,
) -> Option<ExtensionClient> {
    let api_services = aggregation.api_services()?;
    let extension = api_services.extension(&kind.group, &kind.version)?;

    let groups = vec![AUTHENTICATED.to_owned(), MASTERS.to_owned()];
    let user = User { name: "system:apiserver".to_owned(), groups, ..User::default() };
    ExtensionClient::all(extension, &user).into_iter().find(|client| kind.kind == client.resource.kind())
}

impl ExtensionParams {
    /// The objects in `namespace` that a binding refers to; "" for a cluster-scoped kind.
    pub(super) async fn collect(
        &self,
        client: &ExtensionClient,
        namespace: &str,
        reference: &ParamRef,
    ) -> Result<Vec<Arc<Value>>, ParamError> {
        let mut store = self.store(client);
        let has_tried = store.wait_for(|store| store.is_synced || store.has_failed);
        let store = match tokio::time::timeout(SYNC_TIMEOUT, has_tried).await {
            Ok(Ok(store)) if store.is_synced => store,
            _ => return Err(ParamError::NotSynced { kind: client.kind() }),
        };

        let first = (Str::from(namespace), reference.name.clone());
        if !reference.name.is_empty() {
            return Ok(Vec::from_iter(store.objects.get(&first).cloned()));
        }

        let selector = reference.selector()?;
        let all = store.objects.range(first..).map(|(_, object)| object);
        let in_namespace = all.take_while(|object| object.namespace() == namespace);
        Ok(in_namespace.filter(|object| selector.matches_object(&***object)).cloned().collect())
    }

    /// The store of the informer for `client`, which is started unless it runs.
    fn store(&self, client: &ExtensionClient) -> watch::Receiver<Store> {
        let mut running = self.0.lock();

        running.take_if(|informer| !informer.client.is_same(client));
        running.get_or_insert_with(|| Informer::start(client)).store.clone()
    }
}

impl Informer {
    fn start(client: &ExtensionClient) -> Informer {
        let (sender, store) = watch::channel(Store::default());
        let owned = client.clone();

        let mut task = JoinSet::new();
        task.spawn(async move {
            owned.run_informer(|event| sender.send_modify(|store| store.apply(event))).await;
        });
        Informer { client: client.clone(), store, _task: task }
    }
}

impl Store {
    fn apply(&mut self, event: ExtensionEvent<'_>) {
        let key = |object: &Value| (Str::from(object.namespace()), Str::from(object.name()));
        match event {
            ExtensionEvent::Changed(object) => {
                self.objects.insert(key(object), Arc::new(object.clone()));
            }
            ExtensionEvent::Deleted(object) => {
                self.objects.remove(&key(object));
            }
            ExtensionEvent::Listed => self.is_synced = true,
            ExtensionEvent::Failed => self.has_failed = true,
        }
    }
}
