//! Carries out the faults that the rules of a test server choose. Other servers never get here.
//!
//! Faults come after authorization and routing, so they never hide a 403 or an unknown resource. The writes of the
//! server itself get none.

use crate::server::Server;
use futures_util::future::BoxFuture;
use http::request::Parts;
use pintle_admission::Operation;
use pintle_auth::Authorized;
use pintle_context::RequestInfo;
use pintle_faults::{Chosen, Fault, Faults, Request, Rule};
use pintle_meta::{Status, Value};
use pintle_resources::{ResourceEndpoint, storage_status};
use pintle_storage::trace::shorten;
use pintle_storage::{Compare, KeyRange, KeyValue, Op, RangeRequest, Txn};
use pintle_transport::Response;
use pintle_watchcache::ResourceView;
use std::sync::{Arc, OnceLock};

/// The faults of one request, as an extension of its head.
pub(crate) struct RequestFaults {
    faults: Arc<Faults>,
    request: Request,
    /// The object that another client could write first.
    stored: Option<StoredObject>,
    /// Set once the request has turned out to be a controller's write. All its attempts get the same fault.
    of_controller_write: OnceLock<Option<Chosen>>,
}

/// Runs `handle`, unless a fault comes first.
pub(super) async fn inject(
    faults: &Arc<Faults>,
    server: &Server,
    endpoint: &ResourceEndpoint,
    mut request: Authorized,
    handle: impl FnOnce(Authorized) -> BoxFuture<'static, Result<Response, Status>>,
) -> Result<Response, Status> {
    let is_dry_run = request.received.query.first("dryRun").is_some();
    let prefix = if is_dry_run { None } else { endpoint.storage_prefix() };
    let view = prefix.map(|prefix| server.storage.cache.resource(prefix));
    let stored = match &view {
        Some(view) => StoredObject::read(view, endpoint, &request.received.info).await?,
        None => None,
    };

    let own = Arc::new(RequestFaults {
        faults: Arc::clone(faults),
        request: describe(&request),
        stored,
        of_controller_write: OnceLock::new(),
    });
    Arc::make_mut(&mut request.received.head).extensions.insert(Arc::clone(&own));

    let early = faults.choose(&own.request, |rule| !rule.controller_writes && own.can_come_first(rule));
    own.carry_out(early).await?;
    let response = handle(request).await?;

    let is_stored = view.is_some() && response.status().is_success();
    let lost = faults.choose(&own.request, |rule| {
        let is_selected = !rule.controller_writes || own.of_controller_write.get().is_some();
        rule.fault == Fault::LostResponse && is_stored && is_selected
    });
    own.carry_out(lost).await?;
    Ok(response)
}

impl RequestFaults {
    /// `None` unless the server injects faults.
    pub(crate) fn of<'a>(server: &Server, head: &'a Parts) -> Option<&'a Arc<RequestFaults>> {
        server.config.faults.as_ref()?;
        head.extensions.get()
    }

    /// Decides whether a list that may be stale is.
    pub(crate) fn chooses_stale_list(&self) -> bool {
        self.faults.choose(&self.request, |rule| rule.fault == Fault::StaleList).is_some()
    }

    /// Chooses the fault for an event in a namespace. Most controllers watch all namespaces at once.
    pub(crate) fn choose_for_event(&self, namespace: &str) -> Option<Chosen> {
        let request = Request { namespace: namespace.to_owned(), ..self.request.clone() };
        self.faults.choose(&request, |rule| {
            matches!(rule.fault, Fault::WatchLag | Fault::WatchEnd | Fault::WatchExpiry)
        })
    }

    /// Applies the rules with `controllerWrites`, now that the new object is known.
    ///
    /// # Errors
    /// The injected one.
    pub(crate) async fn before_commit(
        &self,
        endpoint: &ResourceEndpoint,
        operation: Operation<'_>,
        object: &Value,
    ) -> Result<(), Status> {
        if !is_controller_write(endpoint, operation, object) {
            return Ok(());
        }
        let chosen = self.of_controller_write.get_or_init(|| {
            self.faults.choose(&self.request, |rule| rule.controller_writes && self.can_come_first(rule))
        });
        self.carry_out(*chosen).await
    }

    /// Whether the fault of a rule can happen before the request has an effect.
    fn can_come_first(&self, rule: &Rule) -> bool {
        match rule.fault {
            Fault::Conflict => self.stored.is_some(),
            fault => matches!(fault, Fault::TooManyRequests | Fault::ServerError | Fault::Delay),
        }
    }

    async fn carry_out(&self, chosen: Option<Chosen>) -> Result<(), Status> {
        let Some(Chosen { fault, duration }) = chosen else { return Ok(()) };
        match fault {
            Fault::Conflict => self.stored.as_ref().expect("a conflict needs an object").write_again().await,
            Fault::TooManyRequests => Err(Status::too_many_requests("too many requests (injected fault)", 1)),
            Fault::ServerError => Err(Status::internal("injected fault")),
            Fault::LostResponse => {
                Err(Status::timeout("request did not complete within requested timeout (injected fault)", 0))
            }
            Fault::Delay => {
                tokio::time::sleep(duration).await;
                Ok(())
            }
            Fault::WatchLag | Fault::WatchEnd | Fault::WatchExpiry | Fault::StaleList => {
                unreachable!("lists and watches choose these faults themselves")
            }
        }
    }
}

/// The definition of `controllerWrites`. The status of a built-in object is left out, because a test writes it in place of
/// the kubelet.
fn is_controller_write(endpoint: &ResourceEndpoint, operation: Operation<'_>, object: &Value) -> bool {
    const FINALIZERS: [&str; 2] = ["metadata", "finalizers"];

    if let Some(subresource) = endpoint.subresource() {
        return subresource.name == "status" && endpoint.resource.is_custom();
    }
    let has_owner = !object.items_at(&["metadata", "ownerReferences"]).is_empty();
    let changes_finalizers = matches!(operation, Operation::Update { old } if old.items_at(&FINALIZERS) != object.items_at(&FINALIZERS));
    has_owner || changes_finalizers
}

fn describe(request: &Authorized) -> Request {
    let info = &request.received.info;
    let slash = if info.subresource.is_empty() { "" } else { "/" };
    Request {
        user: shorten(&request.user.name).into(),
        verb: info.verb.to_string(),
        group: info.group.to_string(),
        resource: format!("{}{slash}{}", info.resource, info.subresource),
        namespace: shorten(&info.namespace).into(),
        name: shorten(&info.name).into(),
    }
}

/// The object that a request is about to change.
struct StoredObject {
    view: ResourceView,
    found: KeyValue,
}

impl StoredObject {
    async fn read(
        view: &ResourceView,
        endpoint: &ResourceEndpoint,
        info: &RequestInfo,
    ) -> Result<Option<StoredObject>, Status> {
        if !matches!(info.verb.as_str(), "update" | "patch") {
            return Ok(None);
        }
        let key = KeyRange::key(view.key(endpoint.namespace_of(info), &info.name));
        let response =
            view.storage().range(RangeRequest::new(key)).await.map_err(|error| storage_status(&error))?;
        Ok(response.kvs.into_iter().next().map(|found| StoredObject { view: view.clone(), found }))
    }

    /// Gives it a new resourceVersion, unless another write has done that. So the conflict is a real one: it fails only a
    /// request with a precondition, and it comes with the event on which a controller may rely in place of a retry.
    async fn write_again(&self) -> Result<(), Status> {
        let value = self.found.bytes().map_err(Status::internal)?.clone();
        let key = self.found.key.clone();
        let put = match self.found.lease {
            Some(lease) => Op::put_leased(key.clone(), value, lease),
            None => Op::put(key.clone(), value),
        };

        let txn = Txn::new().when(Compare::unchanged(key, self.found.mod_revision)).then(put);
        self.view.storage().txn(txn).await.map_err(|error| storage_status(&error))?;
        Ok(())
    }
}
