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

/// Controllers compare this text, so nothing is added to it.
const MODIFIED: &str =
    "the object has been modified; please apply your changes to the latest version and try again";

/// The faults of one request, as an extension of its head.
pub(crate) struct RequestFaults {
    faults: Arc<Faults>,
    request: Request,
    /// Whether there is an object that another client could write first.
    may_conflict: bool,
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
    let view = endpoint.storage_prefix().map(|prefix| server.storage.cache.resource(prefix));
    let view = view.filter(|_| request.received.query.first("dryRun").is_none());
    let stored = match &view {
        Some(view) => StoredObject::read(view, endpoint, &request.received.info).await?,
        None => None,
    };

    let own = Arc::new(RequestFaults {
        faults: Arc::clone(faults),
        request: describe(&request),
        may_conflict: stored.is_some(),
        of_controller_write: OnceLock::new(),
    });
    Arc::make_mut(&mut request.received.head).extensions.insert(Arc::clone(&own));

    let early = faults.choose(&own.request, |rule| !rule.controller_writes && own.can_come_first(rule));
    let outcome = match own.carry_out(early, endpoint).await {
        Ok(()) => handle(request).await,
        Err(status) => Err(status),
    };

    let of_controller_write = own.of_controller_write.get().copied();
    let mut chosen = early.into_iter().chain(of_controller_write.flatten());
    if let Some(stored) = stored
        && chosen.any(|chosen| chosen.fault == Fault::Conflict)
    {
        stored.write_again().await?;
    }

    let response = outcome?;
    let is_stored = view.is_some() && response.status().is_success();
    let lost = faults.choose(&own.request, |rule| {
        let is_selected = !rule.controller_writes || of_controller_write.is_some();
        rule.fault == Fault::LostResponse && is_stored && is_selected
    });
    own.carry_out(lost, endpoint).await?;
    Ok(response)
}

impl RequestFaults {
    /// `None` unless the server injects faults.
    pub(crate) fn of<'a>(server: &Server, head: &'a Parts) -> Option<&'a Arc<RequestFaults>> {
        server.config.faults.as_ref()?;
        head.extensions.get()
    }

    /// Chooses one of these faults, or none.
    pub(crate) fn choose(&self, possible: &[Fault]) -> Option<Chosen> {
        self.faults.choose(&self.request, |rule| possible.contains(&rule.fault))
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
        self.carry_out(*chosen, endpoint).await
    }

    /// Whether the fault of a rule can happen before the request has an effect.
    fn can_come_first(&self, rule: &Rule) -> bool {
        match rule.fault {
            Fault::Conflict => self.may_conflict,
            fault => matches!(fault, Fault::TooManyRequests | Fault::ServerError | Fault::Delay),
        }
    }

    /// Waits for a delay, or returns the error of another fault.
    async fn carry_out(&self, chosen: Option<Chosen>, endpoint: &ResourceEndpoint) -> Result<(), Status> {
        let Some(Chosen { fault, duration }) = chosen else { return Ok(()) };
        Err(match fault {
            Fault::Conflict => Status::conflict(&endpoint.group_resource(), &self.request.name, MODIFIED),
            Fault::TooManyRequests => Status::too_many_requests("too many requests (injected fault)", 1),
            Fault::ServerError => Status::internal("injected fault"),
            Fault::LostResponse => {
                Status::timeout("request did not complete within requested timeout (injected fault)", 0)
            }
            Fault::Delay => {
                tokio::time::sleep(duration).await;
                return Ok(());
            }
            Fault::WatchLag | Fault::WatchEnd | Fault::WatchExpiry | Fault::StaleList => {
                unreachable!("lists and watches choose these faults themselves")
            }
        })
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
struct StoredObject<'a> {
    view: &'a ResourceView,
    found: KeyValue,
}

impl<'a> StoredObject<'a> {
    async fn read(
        view: &'a ResourceView,
        endpoint: &ResourceEndpoint,
        info: &RequestInfo,
    ) -> Result<Option<StoredObject<'a>>, Status> {
        if !matches!(info.verb.as_str(), "update" | "patch" | "delete") {
            return Ok(None);
        }
        let key = KeyRange::key(view.key(endpoint.namespace_of(info), &info.name));
        let response =
            view.storage().range(RangeRequest::new(key)).await.map_err(|error| storage_status(&error))?;
        Ok(response.kvs.into_iter().next().map(|found| StoredObject { view, found }))
    }

    /// Gives it a new resourceVersion, unless another write has done that. A real conflict always comes with an event, and
    /// a correct controller may rely on that event in place of a retry.
    async fn write_again(self) -> Result<(), Status> {
        let value = self.found.bytes().map_err(Status::internal)?.clone();
        let key = self.found.key;
        let put = match self.found.lease {
            Some(lease) => Op::put_leased(key.clone(), value, lease),
            None => Op::put(key.clone(), value),
        };

        let txn = Txn::new().when(Compare::unchanged(key, self.found.mod_revision)).then(put);
        self.view.storage().txn(txn).await.map_err(|error| storage_status(&error))?;
        Ok(())
    }
}
