//! Counts the usage of each ResourceQuota. Admission only raises it; this controller sets it first, and
//! lowers it.
//!
//! Upstream: resourcequota.Controller

use super::extensions;
use super::lister::{Key, Lister, Lookup, watch_all};
use super::queue::{Queue, Synced};
use super::quota_change::ObjectChange;
use parking_lot::Mutex;
use pintle_catalog::amounts::{ResourceList, quantities};
use pintle_catalog::quota::{self, Evaluator, ExtendedResources};
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Object, Status, Str, Value};
use pintle_resources::cache_status;
use pintle_storage::{ClusterRevision, Compare};
use pintle_watchcache::{Delivery, EventKind, Freshness, ListReader, WatchEvent};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

/// Delay after a change of an object, so that many changes cause one count.
const BATCH_DELAY: Duration = Duration::from_millis(50);
/// Interval between counts without a cause. A pod stops counting when its grace period is over, without an
/// event.
const INTERVAL: Duration = Duration::from_secs(300);
/// Most resources that one write of the status counts for the first time. Each needs a compare, and etcd
/// allows 128.
const FIRST_COUNTS_MAX: usize = 100;

struct QuotaController<'a> {
    client: ControllerClient<'a>,
    quotas: Lister,
    queue: Queue<Key>,
    known: Mutex<KnownQuotas>,
}

/// The quotas of each namespace that has any, with only their `spec`.
type KnownQuotas = HashMap<Str, BTreeMap<Key, Value>>;

/// What one count of a quota covers.
struct Plan {
    sources: Vec<Source>,
    /// Zero for all counted names. They are set first, because pods and claims both count toward an extended
    /// resource.
    used: ResourceList,
    /// The limits for the status.
    enforced: Value,
}

/// A resource whose objects count toward a quota.
struct Source {
    lister: Lister,
    evaluator: Evaluator,
    /// Whether it has a limit that is not in the status yet.
    is_first_count: bool,
}

pub(super) async fn run(server: Arc<Server>) {
    let controller = QuotaController {
        client: ControllerClient { server: &server, name: "resourcequota-controller" },
        quotas: Lister::built_in(&server, "", "resourcequotas"),
        queue: Queue::new("resourcequota_primary"),
        known: Mutex::default(),
    };

    tokio::join!(
        watch_all(&server, |lister, delivery| controller.observe(lister, delivery)),
        extensions::watch_counts(controller.client, |namespace| controller.recount(namespace)),
        controller.queue.run(|key| controller.sync(key))
    );
}

impl QuotaController<'_> {
    fn observe(&self, lister: &Lister, delivery: &Delivery) {
        let mut known = self.known.lock();
        let Delivery::Event(event) = delivery else {
            // A resource is new, or deletes were missed.
            self.enqueue(known.values().flat_map(BTreeMap::keys));
            return;
        };

        let namespace = event.entry.namespace();
        if lister.prefix == self.quotas.prefix {
            self.observe_quota(&mut known, event);
        }

        let Some(quotas) = known.get(namespace) else { return };
        // Admission has charged the quotas of a new object. In another cluster it does so before the object is stored,
        // and a count in between takes that back.
        if event.kind == EventKind::Added && !self.is_separate(lister) {
            return;
        }

        let server = self.client.server;
        let Some(evaluator) = Evaluator::of(&lister.endpoint.group_resource(), server.config.feature_gates)
        else {
            return;
        };
        let change = ObjectChange::new(lister, evaluator, event);
        let now = server.sources.unix_seconds();
        self.enqueue(quotas.iter().filter(|(_, quota)| change.may_alter(quota, now)).map(|(key, _)| key));
    }

    /// Keeps `known` up to date. A quota is counted at once if it is new, or if its limits have changed.
    fn observe_quota(&self, known: &mut KnownQuotas, event: &WatchEvent) {
        let key = self.quotas.key(&event.entry);
        let in_namespace = known.entry(key.namespace.clone()).or_default();

        if event.kind == EventKind::Deleted {
            in_namespace.remove(&key);
            known.retain(|_, quotas| !quotas.is_empty());
            return;
        }

        // The count of a quota that can't be decoded fails, and reports that.
        let quota = self.quotas.decode(&event.entry).unwrap_or_default();
        let previous = in_namespace.insert(key.clone(), Value::from([("spec", quota["spec"].clone())]));

        let has_same_spec = previous.is_some_and(|previous| previous["spec"] == quota["spec"]);
        if !has_same_spec || quota["spec"]["hard"] != quota["status"]["hard"] {
            self.queue.add(key);
        }
    }

    fn enqueue<'k>(&self, quotas: impl IntoIterator<Item = &'k Key>) {
        for key in quotas {
            self.queue.add_after(key.clone(), BATCH_DELAY);
        }
    }

    /// Whether a resource is in another storage cluster than the quotas.
    fn is_separate(&self, lister: &Lister) -> bool {
        lister.view.cluster() != self.quotas.view.cluster() || lister.view.check_reachable().is_err()
    }

    /// Counts the quotas of a namespace again, or those of all namespaces.
    fn recount(&self, namespace: Option<&str>) {
        let known = self.known.lock();
        match namespace {
            Some(namespace) => self.enqueue(known.get(namespace).into_iter().flat_map(BTreeMap::keys)),
            None => self.enqueue(known.values().flat_map(BTreeMap::keys)),
        }
    }

    /// Reads the quota, then the objects. A create in between has changed the quota, so that this count is
    /// not stored.
    async fn sync(&self, key: Key) -> Synced {
        let server = self.client.server;
        let Lookup { entry, revision } =
            self.quotas.lookup(&key.namespace, &key.name, Freshness::Any).await?;
        let Some(entry) = entry else { return Ok(None) };
        if !server.served().has_loaded_crds() {
            return Ok(Some(BATCH_DELAY));
        }

        let mut quota = self.quotas.decode(&entry)?;
        let hard = quantities(&quota["spec"]["hard"]);
        let before = quantities(&quota["status"]["used"]);

        let Plan { sources, mut used, enforced } = self.plan(&quota, &hard, revision).await?;
        let mut conditions = Vec::new();
        let mut failures = Vec::new();
        for mut source in sources {
            match self.count(&mut source, &quota, revision, &mut used).await {
                Ok(condition) => conditions.extend(condition),
                // The outage of its cluster must not freeze the usage of the other resources.
                Err(status) if self.is_separate(&source.lister) => failures.push((source.evaluator, status)),
                Err(status) => return Err(status),
            }
        }
        used.retain(|name, _| failures.iter().all(|(evaluator, _)| !evaluator.measures(name)));

        // Names that can't be counted keep their usage.
        for (name, amount) in before.iter().filter(|(name, _)| hard.contains_key(*name)) {
            used.entry(name.clone()).or_insert_with(|| amount.clone());
        }
        let counted = extensions::count(self.client, &key.namespace, &hard, &mut used).await;

        if used != before || quota["status"]["hard"] != quota["spec"]["hard"] {
            if let Some(status) = quota.entry_at(&["status"]) {
                *status = Value::from([("hard", enforced), ("used", quota::to_document(&used))]);
            }
            self.client.update_if(&self.quotas.subresource("status"), quota, conditions).await?;
        }

        if let Some((_, status)) = failures.pop() {
            return Err(status);
        }
        counted?;
        Ok(Some(INTERVAL))
    }

    /// Selects the resources whose objects count toward the limits `hard` of a quota.
    async fn plan(
        &self,
        quota: &Value,
        hard: &ResourceList,
        revision: ClusterRevision,
    ) -> Result<Plan, Status> {
        let mut plan =
            Plan { sources: Vec::new(), used: ResourceList::new(), enforced: quota["spec"]["hard"].clone() };
        let mut first_counts = 0;
        let gates = self.client.server.config.feature_gates;
        // Other quotas must be counted even if a DeviceClass can't be read.
        let limits_extended = hard.keys().any(|name| name.starts_with("requests.") && name.contains('/'));

        for lister in Lister::namespaced(self.client.server) {
            let resource = lister.endpoint.group_resource();
            let Some(mut evaluator) = Evaluator::of(&resource, gates) else { continue };

            if limits_extended && let Some(extended) = evaluator.extended_resources() {
                self.add_device_classes(extended, revision).await?;
            }

            let names: Vec<&Str> = hard.keys().filter(|name| evaluator.measures(name)).collect();
            if names.is_empty() {
                continue;
            }
            plan.used.extend(names.iter().map(|name| (Str::clone(name), quota::count(0))));

            let mut new_names = names;
            new_names.retain(|name| quota["status"]["hard"].get(name).is_none());
            if first_counts == FIRST_COUNTS_MAX
                && let Some(limits) = plan.enforced.as_map_mut()
            {
                // A status that lacks a limit of the spec causes the next count.
                limits.remove_all(new_names.drain(..).map(Str::as_str));
            }

            let is_first_count = !new_names.is_empty();
            if is_first_count {
                first_counts += 1;
            }
            plan.sources.push(Source { lister, evaluator, is_first_count });
        }
        Ok(plan)
    }

    /// Adds the objects of one resource to `used`. Returns the condition under which the count may be stored.
    async fn count(
        &self,
        source: &mut Source,
        quota: &Value,
        revision: ClusterRevision,
        used: &mut ResourceList,
    ) -> Result<Option<Compare>, Status> {
        let Source { lister, evaluator, is_first_count } = source;
        let namespace = Some(quota.namespace());
        let freshness = lister.view.freshness_after(revision);
        let now = self.client.server.sources.unix_seconds();

        let counted_at = if evaluator.only_counts() {
            let count =
                lister.view.count(lister.view.range(namespace), freshness).await.map_err(cache_status)?;
            for _ in 0..count.objects {
                evaluator.add_usage(quota, &Value::Null, now, used);
                tokio::task::coop::consume_budget().await;
            }
            count.revision
        } else {
            let mut listed = lister.list(namespace, freshness).await?;
            if let Some(extended) = evaluator.extended_resources() {
                let claims = decode_all(lister, listed.clone()).await?;
                self.add_pods(extended, &claims, revision).await?;
            }

            while let Some(entry) = listed.next().await.map_err(cache_status)? {
                evaluator.add_usage(quota, &lister.decode(&entry)?, now, used);
            }
            listed.revision()
        };

        // Nobody is charged for a limit that is not in the status yet, so a create would not change the
        // quota. A transaction can't compare the keys of another cluster; there each create causes the next
        // count.
        if !*is_first_count || self.is_separate(lister) {
            return Ok(None);
        }
        Ok(Some(Compare::not_created_after(lister.view.range(namespace), counted_at)))
    }

    async fn add_device_classes(
        &self,
        extended: &mut ExtendedResources,
        revision: ClusterRevision,
    ) -> Result<(), Status> {
        let Some(classes) = Lister::find(self.client.server, "resource.k8s.io", "deviceclasses") else {
            return Ok(());
        };

        // The count of all resources of the quota depends on them, so it does not wait for another cluster.
        let freshness = match revision.in_cluster(classes.view.cluster()) {
            Some(revision) => Freshness::NotOlderThan(revision),
            None => Freshness::Any,
        };

        for class in decode_all(&classes, classes.list(None, freshness).await?).await? {
            extended.add_class(&class);
        }
        Ok(())
    }

    /// Adds the pods for whose extended resources some of `claims` were created.
    async fn add_pods(
        &self,
        extended: &mut ExtendedResources,
        claims: &[Value],
        revision: ClusterRevision,
    ) -> Result<(), Status> {
        let server = self.client.server;
        let pods = Lister::built_in(server, "", "pods");

        for claim in claims {
            let Some(name) = ExtendedResources::pod_of(claim) else { continue };
            if let Some(pod) = pods.get(claim.namespace(), name, pods.view.freshness_after(revision)).await? {
                extended.add_pod(claim, &pod, claims, server.sources.unix_seconds());
            }
        }
        Ok(())
    }
}

/// All objects of a list of a built-in resource.
async fn decode_all(lister: &Lister, mut listed: ListReader) -> Result<Vec<Value>, Status> {
    let mut objects = Vec::new();
    while let Some(entry) = listed.next().await.map_err(cache_status)? {
        objects.push(lister.decode(&entry)?);
    }
    Ok(objects)
}
