//! Parameters of policies: objects of any kind, read from the watch cache or from an extension server.
//!
//! Upstream: generic.CollectParams

use crate::dynamic::context::AdmissionContext;
use parking_lot::Mutex;
use pintle_context::ObjectRef;
use pintle_identity::{AUTHENTICATED, MASTERS, User};
use pintle_meta::{GroupVersion, GroupVersionKind, LabelSelector, Object, Status, Str, UngatedChange, Value};
use pintle_resources::{
    Aggregation, EntryMemo, ExtensionClient, ExtensionEvent, Reads, ResourceEndpoint, cache_status,
    decode_entry, decoded_size,
};
use pintle_storage::Revision;
use pintle_watchcache::{Entry, Error as CacheError, Freshness, ListRequest, ResourceView};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Maximum size of the decoded parameters of a policy, in bytes.
const DECODED_MAX: usize = 6 * 1024 * 1024;

/// Object that a binding refers to.
pub(super) enum Param<'a> {
    Loaded(Arc<Value>),
    Deferred(Box<DeferredParam<'a>>),
}

/// Object of a resource that is not cached, which is read again when its turn comes. Together, the selected objects may
/// not fit into memory.
pub(super) struct DeferredParam<'a> {
    kind: &'a ParamKind,
    endpoint: ResourceEndpoint,
    view: ResourceView,
    namespace: Str,
    name: Str,
    /// Revision of the list that has selected it.
    revision: Revision,
}

/// Resource of a `paramKind`.
pub(super) enum ParamEndpoint {
    Local(ResourceEndpoint),
    Extension(ExtensionClient),
}

/// `paramKind` of a policy.
#[derive(Debug)]
pub(super) struct ParamKind {
    of_extension: ExtensionParams,
    kind: GroupVersionKind,
    /// By the ID of the converted entry and the generation of its CRD, on which defaults depend. From the
    /// first request on.
    decoded: OnceLock<EntryMemo<Value, (u64, u64)>>,
}

/// `paramRef` of a binding.
#[derive(Debug)]
pub(super) struct ParamRef {
    name: Str,
    namespace: Str,
    selector: Result<LabelSelector, String>,
    /// Whether it is an error if there is no such object.
    is_required: bool,
}

/// Why the parameters of a binding are unknown, in the words of kube-apiserver.
#[derive(Debug, thiserror::Error)]
pub(super) enum ParamError {
    #[error("failed to find resource referenced by paramKind: '{0}'")]
    UnknownKind(GroupVersionKind),
    #[error(
        "the server has not loaded the CRDs and APIServices yet, which a policy needs for its paramKind '{0}'"
    )]
    NotLoaded(GroupVersionKind),
    #[error("objects of the paramKind '{0}' are not stored")]
    NotStored(GroupVersionKind),
    #[error(
        "paramKind kind `&ParamKind{{APIVersion:{},Kind:{},}}` not yet synced to use for admission",
        kind.group_version(),
        kind.kind
    )]
    NotSynced { kind: GroupVersionKind },
    #[error("paramRef.namespace must not be provided for a cluster-scoped `paramKind`")]
    UnexpectedNamespace,
    #[error("cannot use namespaced paramRef in policy binding that matches cluster-scoped resources")]
    NoNamespace,
    #[error("{0}")]
    Selector(String),
    #[error("no params found for policy binding with `Deny` parameterNotFoundAction")]
    NotFound,
    #[error(transparent)]
    Read(#[from] Status),
}

impl ParamRef {
    pub(super) fn new(reference: &Value) -> Option<ParamRef> {
        reference.as_map()?;
        Some(ParamRef {
            name: reference.text_at(&["name"]).into(),
            namespace: reference.text_at(&["namespace"]).into(),
            selector: LabelSelector::from_document(&reference["selector"]),
            is_required: reference.text_at(&["parameterNotFoundAction"]) == "Deny",
        })
    }

    fn selector(&self) -> Result<&LabelSelector, ParamError> {
        self.selector.as_ref().map_err(|why| ParamError::Selector(why.clone()))
    }

    /// Namespace in which the parameters are looked up; `None` for a cluster-scoped kind.
    fn namespace<'a>(
        &'a self,
        is_namespaced: bool,
        request_namespace: &'a str,
    ) -> Result<Option<&'a str>, ParamError> {
        if !is_namespaced {
            if !self.namespace.is_empty() {
                return Err(ParamError::UnexpectedNamespace);
            }
            return Ok(None);
        }

        let namespace = if self.namespace.is_empty() { request_namespace } else { self.namespace.as_str() };
        if namespace.is_empty() {
            return Err(ParamError::NoNamespace);
        }
        Ok(Some(namespace))
    }
}

impl ParamKind {
    pub(super) fn new(kind: &Value) -> Option<ParamKind> {
        Some(ParamKind {
            kind: ParamKind::read(kind)?,
            decoded: OnceLock::new(),
            of_extension: ExtensionParams::default(),
        })
    }

    /// The kind that a `paramKind` names; `None` if it is null.
    pub(super) fn read(kind: &Value) -> Option<GroupVersionKind> {
        kind.as_map()?;
        let api_version = kind.text_at(&["apiVersion"]);
        let version = GroupVersion::parse(api_version).unwrap_or_else(|_| GroupVersion::new("", api_version));
        Some(version.with_kind(kind.text_at(&["kind"])))
    }

    /// The resource of the kind. It is looked up for each request, so a new custom resource is known at once.
    pub(super) fn endpoint(&self, context: &AdmissionContext<'_>) -> Result<ParamEndpoint, ParamError> {
        let request = context.request;
        if let Some(endpoint) = request.served.of_kind(&self.kind) {
            return Ok(ParamEndpoint::Local(endpoint));
        }

        if !request.served.has_loaded_crds() || request.aggregation.api_services().is_none() {
            return Err(ParamError::NotLoaded(self.kind.clone()));
        }

        match extension_client(request.aggregation, &self.kind) {
            Some(client) => Ok(ParamEndpoint::Extension(client)),
            None => Err(ParamError::UnknownKind(self.kind.clone())),
        }
    }

    /// The objects that a binding refers to.
    pub(super) async fn collect(
        &self,
        endpoint: &ParamEndpoint,
        reference: &ParamRef,
        context: &AdmissionContext<'_>,
    ) -> Result<Vec<Param<'_>>, ParamError> {
        let params = match endpoint {
            ParamEndpoint::Local(endpoint) => self.collect_local(endpoint, reference, context).await?,
            ParamEndpoint::Extension(client) => {
                let namespace = reference.namespace(client.resource.is_namespaced(), &context.namespace)?;
                let objects =
                    self.of_extension.collect(client, namespace.unwrap_or_default(), reference).await?;
                objects.into_iter().map(Param::Loaded).collect()
            }
        };

        for param in &params {
            context.request.trace.quotes(|| {
                let resource = match endpoint {
                    ParamEndpoint::Local(endpoint) => endpoint.group_resource(),
                    ParamEndpoint::Extension(client) => client.group_resource(),
                };
                let (namespace, name) = match param {
                    Param::Loaded(object) => (object.namespace(), object.name()),
                    Param::Deferred(deferred) => (deferred.namespace.as_str(), deferred.name.as_str()),
                };
                ObjectRef { resource, namespace: namespace.into(), name: name.into() }
            });
        }

        if params.is_empty() && reference.is_required {
            return Err(ParamError::NotFound);
        }
        Ok(params)
    }

    async fn collect_local(
        &self,
        endpoint: &ResourceEndpoint,
        reference: &ParamRef,
        context: &AdmissionContext<'_>,
    ) -> Result<Vec<Param<'_>>, ParamError> {
        let namespace = reference.namespace(endpoint.is_namespaced(), &context.namespace)?;
        let Some(storage) = &endpoint.resource.storage else {
            return Err(ParamError::NotStored(self.kind.clone()));
        };

        let view = context.cluster.cache.resource(&storage.prefix);
        let read = async |freshness| {
            if reference.name.is_empty() {
                let request = ListRequest::new(view.range(namespace), freshness);
                return Ok(self.select(endpoint, &view, &request, reference.selector()?, context).await?);
            }

            let found =
                view.get(&view.key(namespace, &reference.name), freshness).await.map_err(cache_status)?;
            let Some(entry) = found.entry else { return Ok(Vec::new()) };
            Ok::<_, ParamError>(vec![Param::Loaded(self.object(endpoint, entry, context).await?)])
        };

        let is_current = !reference.name.is_empty()
            && UngatedChange::NamedPolicyParamsAreCurrent.applies(context.request.attributes.gates);
        let found = read(Freshness::Any).await?;
        if found.is_empty() && (reference.is_required || is_current) {
            return read(Freshness::Latest).await;
        }
        Ok(found)
    }

    /// The objects of a list that a selector selects.
    async fn select(
        &self,
        endpoint: &ResourceEndpoint,
        view: &ResourceView,
        request: &ListRequest,
        selector: &LabelSelector,
        context: &AdmissionContext<'_>,
    ) -> Result<Vec<Param<'_>>, Status> {
        // The webhook may change labels.
        let listed = match context.request.conversions.converter(endpoint, Reads::Objects) {
            Some(converter) => Box::pin(view.read_converted_list(request, None, converter, None)).await,
            None => view.read_list(request, None).await,
        };
        let mut listed = listed.map_err(cache_status)?;

        let mut params = Vec::new();
        let mut selected_bytes = 0;
        while let Some(entry) = listed.next().await.map_err(cache_status)? {
            let labels = entry.labels().map_err(|_| cache_status(CacheError::damaged(&entry)))?;
            if !selector.matches_by(|key| labels.get(key)) {
                continue;
            }

            selected_bytes += decoded_size(&entry);
            if view.is_cached() || selected_bytes <= DECODED_MAX {
                params.push(Param::Loaded(self.object(endpoint, entry, context).await?));
                continue;
            }

            params.push(Param::Deferred(Box::new(DeferredParam {
                kind: self,
                endpoint: endpoint.clone(),
                view: view.clone(),
                namespace: entry.namespace().into(),
                name: entry.name().into(),
                revision: listed.revision(),
            })));
        }
        Ok(params)
    }

    async fn object(
        &self,
        endpoint: &ResourceEndpoint,
        entry: Arc<Entry>,
        context: &AdmissionContext<'_>,
    ) -> Result<Arc<Value>, Status> {
        let entry = context.request.conversions.entry(&endpoint.resource, endpoint.version(), entry).await?;
        let id = entry.id().map(|id| (id, endpoint.resource.generation));
        let caches = context.cluster.cache.caches();
        let decoded = self.decoded.get_or_init(|| EntryMemo::new(caches, "policy_parameters", DECODED_MAX));
        if let Some(object) = id.and_then(|id| decoded.get(&id)) {
            return Ok(object);
        }

        let object = Arc::new(decode_entry(&endpoint.resource, endpoint.version(), &entry)?);
        if let Some(id) = id {
            decoded.insert(id, decoded_size(&entry), Arc::clone(&object));
        }
        Ok(object)
    }
}

impl Param<'_> {
    pub(super) async fn object(&self, context: &AdmissionContext<'_>) -> Result<Arc<Value>, Status> {
        match self {
            Param::Loaded(object) => Ok(Arc::clone(object)),
            Param::Deferred(deferred) => Box::pin(deferred.load(context)).await,
        }
    }
}

impl DeferredParam<'_> {
    async fn load(&self, context: &AdmissionContext<'_>) -> Result<Arc<Value>, Status> {
        let namespace = if self.endpoint.is_namespaced() { Some(self.namespace.as_str()) } else { None };
        let key = self.view.key(namespace, &self.name);

        let found = self.view.get(&key, Freshness::Exact(self.revision)).await.map_err(cache_status)?;
        let entry = found
            .entry
            .ok_or_else(|| Status::internal("a parameter is missing at the revision of its list"))?;
        self.kind.object(&self.endpoint, entry, context).await
    }
}

/// Longest wait for the first list.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

/// Parameters of one policy that are objects of an extension server. An informer keeps a copy of them, so requests
/// don't wait for that server, and the policy goes on working while it is down. The informer starts with the first
/// request, and ends with the policy.
#[derive(Debug, Default)]
struct ExtensionParams(Mutex<Option<Informer>>);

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
fn extension_client(aggregation: &Aggregation, kind: &GroupVersionKind) -> Option<ExtensionClient> {
    let api_services = aggregation.api_services()?;
    let extension = api_services.extension(&kind.group, &kind.version)?;

    let groups = vec![AUTHENTICATED.to_owned(), MASTERS.to_owned()];
    let user = User { name: "system:apiserver".to_owned(), groups, ..User::default() };
    ExtensionClient::all(extension, &user).into_iter().find(|client| kind.kind == client.resource.kind())
}

impl ExtensionParams {
    /// The objects in `namespace` that a binding refers to; "" for a cluster-scoped kind.
    async fn collect(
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
