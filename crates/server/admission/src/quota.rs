//! The plugin ResourceQuota. Unlike in kube-apiserver, a write is charged in the transaction that stores its
//! object, so a failed write charges nothing, and no number of API servers can pass a limit together.
//!
//! ```text
//! validating admission: QuotaCharge > commit: reserve > QuotaReservation > transaction > committed
//!                                                             ^------ conflict: recharge
//! ```
//!
//! An object in another storage cluster than the quotas needs two transactions, and [`CountLimits`].

use super::configuration_file::{PluginSettings, SettingsError};
use super::{AdmissionRequest, Operation};
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_catalog::amounts::quantities;
use pintle_catalog::fields::set_at;
use pintle_catalog::quota::{self, Change, ChargeError, Evaluator, ExtendedResources, LimitedResource};
use pintle_config::ConfigurationKind;
use pintle_meta::{FieldError, GroupResource, Object, Status, Str, Value};
use pintle_resources::CachedResource;
use pintle_schema::{Resource, form};
use pintle_sources::Sources;
use pintle_storage::{Compare, Revision};
use pintle_watchcache::{Freshness, ResourceView, WatchCache};
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use tokio::sync::{Mutex as Queue, OwnedMutexGuard};

/// API group of device classes and their claims.
const DEVICES_GROUP: &str = "resource.k8s.io";

const KINDS: [ConfigurationKind; 2] = [
    ConfigurationKind {
        group: "apiserver.config.k8s.io",
        versions: &["v1"],
        kind: "ResourceQuotaConfiguration",
    },
    ConfigurationKind {
        group: "resourcequota.admission.k8s.io",
        versions: &["v1beta1", "v1alpha1"],
        kind: "Configuration",
    },
];

/// The quotas of all namespaces.
#[derive(Debug)]
pub(super) struct Quotas {
    cached: CachedResource,
    limited: Vec<LimitedResource>,
    device_classes: CachedResource,
    /// Newest revision at which this server wrote a device class.
    device_class_written: AtomicU64,
    claims: CachedResource,
    pods: CachedResource,
    /// Writes that charge quotas wait for each other, by namespace: in parallel, all but one would fail. Each
    /// leaves the quotas for the next one, because the watch cache does not have them yet.
    queues: Mutex<HashMap<Str, Weak<Queue<NamespaceQuotas>>>>,
}

/// The quotas of one namespace at a revision.
#[derive(Clone, Debug, Default)]
struct NamespaceQuotas {
    revision: Revision,
    quotas: Vec<StoredQuota>,
}

/// A quota as it is stored.
#[derive(Clone, Debug)]
pub struct StoredQuota {
    /// Key in storage, with the storage prefix.
    pub key: Bytes,
    /// Revision of its last write.
    pub revision: Revision,
    /// The decoded ResourceQuota, with defaults.
    pub object: Arc<Value>,
    /// Its value in storage, decrypted.
    pub bytes: Bytes,
}

/// A quota with its new usage, as a transaction writes it.
#[derive(Debug)]
pub struct EncodedQuota {
    /// The ResourceQuota, still with its old resourceVersion.
    pub object: Value,
    /// The bytes to store.
    pub bytes: Bytes,
}

/// A write that quotas may count.
#[derive(Clone, Debug)]
pub struct QuotaCharge {
    quotas: Arc<Quotas>,
    namespace: Str,
    resource: GroupResource,
    change: Change,
}

/// A charge that the quotas have room for, as far as this server knows.
#[derive(Debug)]
pub struct QuotaReservation<'a> {
    charge: &'a QuotaCharge,
    snapshot: NamespaceQuotas,
    /// Quotas with their new usage, by their position in `snapshot`.
    charged: Vec<(usize, Value)>,
    /// Lock on the queue of the namespace; `None` as long as no quota is charged.
    head: Option<OwnedMutexGuard<NamespaceQuotas>>,
}

impl Quotas {
    pub(super) fn new(settings: &PluginSettings<'_>, cache: &WatchCache) -> Result<Quotas, SettingsError> {
        let configuration = settings.decode(&KINDS, KINDS[0].kind)?;

        let mut limited = Vec::new();
        for (at, entry) in configuration.items_at(&["limitedResources"]).iter().enumerate() {
            let resource = entry.text_at(&["resource"]);
            if resource.is_empty() {
                return Err(FieldError::required(format!("limitedResources[{at}].resource"), "").into());
            }

            limited.push(LimitedResource {
                resource: GroupResource::new(entry.text_at(&["apiGroup"]), resource),
                match_contains: entry.texts_at(&["matchContains"]).map(str::to_owned).collect(),
                match_scopes: entry.items_at(&["matchScopes"]).to_vec(),
            });
        }

        Ok(Quotas {
            cached: CachedResource::new(cache, "", "resourcequotas"),
            limited,
            device_classes: CachedResource::new(cache, DEVICES_GROUP, "deviceclasses"),
            device_class_written: AtomicU64::new(0),
            claims: CachedResource::new(cache, DEVICES_GROUP, "resourceclaims"),
            pods: CachedResource::new(cache, "", "pods"),
            queues: Mutex::default(),
        })
    }

    /// `None` if no quota could count the request.
    ///
    /// # Errors
    /// Errors of the watch cache and of storage.
    pub(super) async fn charge_for(
        self: &Arc<Self>,
        request: &AdmissionRequest<'_>,
        object: &Value,
    ) -> Result<Option<QuotaCharge>, Status> {
        let attributes = &request.attributes;
        let is_write = matches!(attributes.operation, Operation::Create | Operation::Update { .. });
        if !is_write || attributes.namespace.is_empty() || request.endpoint.storage_prefix().is_none() {
            return Ok(None);
        }

        let Some(mut evaluator) = Evaluator::of(&attributes.resource, attributes.gates) else {
            return Ok(None);
        };
        if !evaluator.handles(attributes.subresource, object, attributes.old()) {
            return Ok(None);
        }

        let now_unix_seconds = Sources.unix_seconds();
        if let Some(extended) = evaluator.extended_resources() {
            Box::pin(self.add_device_classes(extended)).await?;
            Box::pin(self.add_pod(extended, object, now_unix_seconds)).await?;
            // An update that ends the exemption of a claim raises its usage.
            if let Some(old) = attributes.old() {
                Box::pin(self.add_pod(extended, old, now_unix_seconds)).await?;
            }
        }

        Ok(Some(QuotaCharge {
            quotas: Arc::clone(self),
            namespace: attributes.namespace.into(),
            resource: attributes.resource.clone(),
            change: Change {
                evaluator,
                object: object.clone(),
                old: attributes.old().cloned(),
                is_status: attributes.subresource == "status",
                now_unix_seconds,
            },
        }))
    }

    pub(super) fn wrote(&self, resource: &Resource, revision: Revision) {
        if resource.names.plural == "deviceclasses" && resource.group == DEVICES_GROUP {
            self.device_class_written.fetch_max(revision.get(), Ordering::Relaxed);
        }
    }

    async fn add_device_classes(&self, extended: &mut ExtendedResources) -> Result<(), Status> {
        let written = Revision::new(self.device_class_written.load(Ordering::Relaxed));
        let classes = match self.device_classes.list("", Freshness::NotOlderThan(written)).await {
            Ok(classes) => classes,
            // This read goes to storage if the watch cache is behind.
            Err(_) => self.device_classes.list("", Freshness::Latest).await?,
        };

        for entry in classes.iter() {
            extended.add_class(&*self.device_classes.object(entry)?);
        }
        Ok(())
    }

    /// Adds the pod for whose extended resources `claim` was created, if there is one.
    async fn add_pod(
        &self,
        extended: &mut ExtendedResources,
        claim: &Value,
        now_unix_seconds: i64,
    ) -> Result<(), Status> {
        // Without a quota, the scheduler need not wait for the claims of the namespace to be decoded.
        let namespace = claim.namespace();
        let Some(name) = ExtendedResources::pod_of(claim) else { return Ok(()) };
        if self.limited.is_empty() && self.read(namespace, Freshness::Any).await?.quotas.is_empty() {
            return Ok(());
        }

        if let Some(pod) = self.pods.get(namespace, name, Freshness::Latest).await? {
            let listed = self.claims.list(namespace, Freshness::Latest).await?;
            let claims: Vec<_> =
                listed.iter().map(|entry| self.claims.object(entry)).collect::<Result<_, _>>()?;
            extended.add_pod(claim, &pod, claims.iter().map(Arc::as_ref), now_unix_seconds);
        }
        Ok(())
    }

    async fn read(&self, namespace: &str, freshness: Freshness) -> Result<NamespaceQuotas, Status> {
        let listed = self.cached.list(namespace, freshness).await?;

        let mut quotas = Vec::new();
        for entry in listed.iter() {
            quotas.push(StoredQuota {
                key: Bytes::copy_from_slice(entry.key()),
                revision: entry.mod_revision(),
                object: self.cached.object(entry)?,
                bytes: entry.value().map_err(Status::internal)?.clone(),
            });
        }
        Ok(NamespaceQuotas { revision: listed.revision(), quotas })
    }

    fn queue(&self, namespace: &Str) -> Arc<Queue<NamespaceQuotas>> {
        let mut queues = self.queues.lock();
        if let Some(queue) = queues.get(namespace).and_then(Weak::upgrade) {
            return queue;
        }

        queues.retain(|_, queue| queue.strong_count() > 0);
        let queue = Arc::default();
        queues.insert(namespace.clone(), Arc::downgrade(&queue));
        queue
    }
}

impl QuotaCharge {
    /// Checks the quotas. If any is charged, waits until the earlier writes that charge them are done.
    ///
    /// # Errors
    /// 403 if a quota does not allow the write, by a consistent read; errors of the watch cache and of
    /// storage.
    pub async fn reserve(&self) -> Result<QuotaReservation<'_>, Status> {
        let snapshot = self.quotas.read(&self.namespace, Freshness::Any).await?;
        let mut reservation = QuotaReservation { charge: self, snapshot, charged: Vec::new(), head: None };

        let is_settled = reservation.check().is_ok() && reservation.charged.is_empty();
        if !is_settled {
            Box::pin(reservation.check_in_order(false)).await?;
        }
        Ok(reservation)
    }

    /// The quotas in the watch cache.
    pub fn quotas(&self) -> &ResourceView {
        self.quotas.cached.view()
    }

    fn rejection(&self, error: ChargeError) -> Status {
        match error {
            ChargeError::Forbidden(why) => Status::forbidden(&self.resource, self.change.object.name(), &why),
            ChargeError::UncoveredScopes(why) => Status::unclassified(why),
        }
    }
}

impl QuotaReservation<'_> {
    /// Quotas that the transaction must write, each with its new object.
    pub fn charged(&self) -> impl Iterator<Item = (&StoredQuota, &Value)> {
        self.charged.iter().map(|(at, object)| (&self.snapshot.quotas[*at], object))
    }

    /// Condition of the transaction: no quota of the namespace is new or changed. It holds although one is
    /// deleted.
    pub fn condition(&self) -> Compare {
        let all = self.charge.quotas.cached.view().range(Some(&self.charge.namespace));
        Compare::not_written_after(all, self.snapshot.revision)
    }

    /// Checks the quotas again after a transaction has failed at `revision`. Returns false if they have not
    /// changed, so that something else was the cause.
    ///
    /// # Errors
    /// As for [`QuotaCharge::reserve`].
    pub async fn recharge(&mut self, revision: Revision) -> Result<bool, Status> {
        let QuotaCharge { quotas, namespace, .. } = self.charge;
        let current = match quotas.read(namespace, Freshness::NotOlderThan(revision)).await {
            Ok(current) => current,
            // This read goes to storage if the watch cache is behind.
            Err(_) => quotas.read(namespace, Freshness::Latest).await?,
        };

        let versions = |snapshot: &NamespaceQuotas| {
            snapshot.quotas.iter().map(|quota| (quota.key.clone(), quota.revision)).collect::<Vec<_>>()
        };
        if versions(&current) == versions(&self.snapshot) {
            return Ok(false);
        }

        self.snapshot = current;
        self.check_in_order(true).await?;
        Ok(true)
    }

    /// Leaves the quotas that were written at `revision` to the next write. `written` is in the order of
    /// [`QuotaReservation::charged`].
    pub fn committed(mut self, revision: Revision, written: Vec<EncodedQuota>) {
        let Some(mut head) = self.head.take() else { return };

        let schema = &self.charge.quotas.cached.resource().versions[0].schema;
        for ((at, _), EncodedQuota { mut object, bytes }) in self.charged.iter().zip(written) {
            form::set_revision(schema, &mut object, revision.get());
            let quota = &mut self.snapshot.quotas[*at];
            quota.revision = revision;
            quota.object = Arc::new(object);
            quota.bytes = bytes;
        }

        *head = NamespaceQuotas { revision, quotas: self.snapshot.quotas };
    }

    /// Checks the quotas until they are charged at the head of the queue, or need no charge. `is_current`:
    /// whether `snapshot` was read after the request began.
    async fn check_in_order(&mut self, mut is_current: bool) -> Result<(), Status> {
        let QuotaCharge { quotas, namespace, .. } = self.charge;
        loop {
            match self.check() {
                Ok(()) if self.charged.is_empty() || self.head.is_some() => return Ok(()),
                Ok(()) => {
                    let head = quotas.queue(namespace).lock_owned().await;
                    if head.revision > self.snapshot.revision {
                        // It may still have a quota that was deleted since.
                        self.snapshot = head.clone();
                        is_current = false;
                    }
                    self.head = Some(head);
                }
                Err(error) if is_current => return Err(self.charge.rejection(error)),
                Err(_) => {
                    self.head = None;
                    self.snapshot = quotas.read(namespace, Freshness::Latest).await?;
                    is_current = true;
                }
            }
        }
    }

    fn check(&mut self) -> Result<(), ChargeError> {
        let QuotaCharge { quotas, change, .. } = self.charge;
        let objects: Vec<&Value> = self.snapshot.quotas.iter().map(|quota| &*quota.object).collect();
        let schema = &quotas.cached.resource().versions[0].schema;

        let charges = change.charge(&objects, &quotas.limited)?;

        self.charged.clear();
        for (at, used) in charges {
            let mut object = objects[at].clone();
            set_at(schema, &mut object, &["status", "used"], quota::to_document(&used));
            self.charged.push((at, object));
        }
        Ok(())
    }
}

/// The quotas that limit the number of objects of one resource in a namespace, if the objects are in another storage
/// cluster than the quotas.
///
/// The quotas are charged before the objects are stored, and a controller that counts in between takes the charge back.
/// So `status.used` may be too low, and the commit also checks the number of objects in storage.
#[derive(Debug)]
pub struct CountLimits<'a> {
    charge: &'a QuotaCharge,
    quotas: Vec<Value>,
}

impl QuotaCharge {
    /// Whether quotas only limit the number of such objects, and not what they request.
    pub fn only_counts(&self) -> bool {
        self.change.evaluator.only_counts()
    }

    /// Serializes the creates of this resource in the namespace, until the guard is dropped. In parallel, all
    /// but one would have to count again.
    pub async fn lock_creates(&self) -> impl Send + use<> {
        // No namespace has a slash in its name.
        let queue = format!("{}/{}", self.namespace, self.resource);
        self.quotas.queue(&queue.into()).lock_owned().await
    }
}

impl<'a> QuotaReservation<'a> {
    /// Limits of the quotas that are charged; `None` if there are none, or if they limit more than a number.
    pub fn count_limits(&self) -> Option<CountLimits<'a>> {
        if self.charged.is_empty() || !self.charge.only_counts() {
            return None;
        }
        let quotas = self.charged.iter().map(|(_, quota)| quota.clone()).collect();
        Some(CountLimits { charge: self.charge, quotas })
    }
}

impl CountLimits<'_> {
    /// Checks that there is room for one more object beside `stored` ones.
    ///
    /// # Errors
    /// 403, as if the status of the quotas had this usage.
    pub fn check(&self, stored: u64) -> Result<(), Status> {
        let QuotaCharge { quotas: plugin, change, .. } = self.charge;
        let schema = &plugin.cached.resource().versions[0].schema;
        let stored = i64::try_from(stored).unwrap_or(i64::MAX);

        let mut recounted = self.quotas.clone();
        for object in &mut recounted {
            let mut used = quantities(&object["status"]["used"]);
            for (_, amount) in used.iter_mut().filter(|(name, _)| change.evaluator.measures(name)) {
                *amount = quota::count(stored);
            }
            set_at(schema, object, &["status", "used"], quota::to_document(&used));
        }

        let recounted: Vec<&Value> = recounted.iter().collect();
        change.charge(&recounted, &[]).map_err(|error| self.charge.rejection(error))?;
        Ok(())
    }
}
