//! APIServices of custom resources: one for each served version of a group, as for the built-in groups.
//! Clients and controllers read there which groups exist.
//!
//! Upstream: crdregistration.crdRegistrationController, autoregister.autoRegisterController

use super::named;
use pintle_handlers::{Server, loopback};
use pintle_meta::{GroupVersion, Object, Status, Str, Value};
use pintle_resources::{API_REGISTRATION_GROUP, CUSTOM_PRIORITY, CachedResource, Group, ResourceEndpoint};
use pintle_watchcache::{Delivery, EventKind, Freshness};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Label of the objects that API servers create and delete. Those of built-in groups have the value
/// `onstart`.
const MANAGED_LABEL: &str = "kube-aggregator.kubernetes.io/automanaged";

/// Names of the managed objects.
#[derive(Default)]
pub(super) struct ApiServices {
    /// `None` until they are read.
    known: Option<BTreeSet<Str>>,
}

/// Changes of APIServices that the next sync has to check.
#[derive(Default)]
pub(super) struct Edits {
    /// Those that somebody has changed or deleted.
    names: BTreeSet<Str>,
    /// Whether changes may have been missed.
    is_relisted: bool,
}

impl Edits {
    /// Records what an informer delivers. Returns whether it needs a sync.
    pub(super) fn record(&mut self, delivery: &Delivery) -> bool {
        match delivery {
            Delivery::Event(event) if event.kind == EventKind::Added => return false,
            Delivery::Event(event) => {
                self.names.insert(event.entry.name().into());
            }
            Delivery::InitialEventsEnd(_) | Delivery::Ended(_) => self.is_relisted = true,
        }
        true
    }
}

impl ApiServices {
    /// Creates the missing objects for `groups`, and deletes those of versions that are not served any more.
    /// Unless `groups` are those of all CRDs, nothing is deleted.
    ///
    /// # Errors
    /// Errors of the writes.
    pub(super) async fn sync(
        &mut self,
        server: &Arc<Server>,
        groups: &BTreeMap<Str, Arc<Group>>,
        has_all_crds: bool,
        edits: Edits,
    ) -> Result<(), Status> {
        let Some(endpoint) = server.served().preferred(API_REGISTRATION_GROUP, "apiservices") else {
            return Ok(());
        };

        let served = served_versions(groups);
        let known = match &mut self.known {
            Some(known) if !edits.is_relisted => known,
            _ => self.known.insert(list_managed(server, &served).await?),
        };

        let is_obsolete = |name: &&Str| has_all_crds && !served.contains_key(*name);
        let obsolete: Vec<Str> = known.iter().filter(is_obsolete).cloned().collect();
        for name in obsolete {
            if let Some(object) = loopback::get_stored(server, &endpoint, &named(&name)).await?
                && is_managed(&object)
            {
                loopback::delete(server, &endpoint, &object).await?;
            }
            known.remove(&name);
        }

        for (name, version) in served {
            if !known.contains(&name) || edits.names.contains(&name) {
                ensure(server, &endpoint, api_service(&name, version)).await?;
                known.insert(name);
            }
        }
        Ok(())
    }
}

/// The versions of `groups`, by the names of their APIServices.
fn served_versions(groups: &BTreeMap<Str, Arc<Group>>) -> BTreeMap<Str, GroupVersion> {
    let mut served = BTreeMap::new();
    for group in groups.values() {
        for version in &group.versions {
            let name = Str::from(format!("{}.{}", version.version, group.name));
            served.insert(name, GroupVersion { group: group.name.clone(), version: version.version.clone() });
        }
    }
    served
}

/// Creates the object, or restores its specification. One without the label belongs to the user.
async fn ensure(server: &Arc<Server>, endpoint: &ResourceEndpoint, wanted: Value) -> Result<(), Status> {
    let written = match loopback::get_cached(server, endpoint, &wanted).await? {
        None => loopback::create(server, endpoint, wanted).await,
        Some(mut found) if is_managed(&found) && found["spec"] != wanted["spec"] => {
            if let Some(spec) = found.entry_at(&["spec"]) {
                *spec = wanted["spec"].clone();
            }
            loopback::update(server, endpoint, found).await
        }
        Some(_) => return Ok(()),
    };

    match written {
        // Another server or the user was faster.
        Err(status) if !matches!(status.code, 404 | 409) => Err(status),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// An object that can't be read counts as managed if its version is served. So it is neither created nor deleted.
async fn list_managed(
    server: &Server,
    served: &BTreeMap<Str, GroupVersion>,
) -> Result<BTreeSet<Str>, Status> {
    let cached = CachedResource::new(&server.storage.cache, API_REGISTRATION_GROUP, "apiservices");
    let listed = cached.list_with_unreadable(Freshness::Latest).await?;

    let mut managed = BTreeSet::new();
    for entry in listed.iter() {
        let counts = match cached.decode(entry) {
            Ok(object) => is_managed(&object),
            Err(_) => served.contains_key(entry.name()),
        };
        if counts {
            managed.insert(entry.name().into());
        }

        // Requests share this thread.
        tokio::task::coop::consume_budget().await;
    }
    Ok(managed)
}

fn is_managed(object: &Value) -> bool {
    object.labels().and_then(|labels| labels.get(MANAGED_LABEL)).and_then(Value::as_str) == Some("true")
}

fn api_service(name: &Str, GroupVersion { group, version }: GroupVersion) -> Value {
    let labels = Value::from([(MANAGED_LABEL, "true".into())]);
    let metadata = Value::from([("name", name.clone().into()), ("labels", labels)]);
    let spec = Value::from([
        ("group", group.into()),
        ("version", version.into()),
        ("groupPriorityMinimum", CUSTOM_PRIORITY.group.into()),
        ("versionPriority", CUSTOM_PRIORITY.version.into()),
    ]);

    Value::from([("metadata", metadata), ("spec", spec)])
}
