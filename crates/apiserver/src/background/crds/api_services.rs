//! APIServices of custom resources: one for each served version of a group, as for the built-in groups. Clients and
//! controllers read there which groups exist.
//!
//! Upstream: crdregistration.crdRegistrationController, autoregister.autoRegisterController

use super::named;
use pintle_handlers::{Server, all_objects, loopback};
use pintle_meta::{Object, Status, Str, Value};
use pintle_resources::{API_REGISTRATION_GROUP, CUSTOM_PRIORITY, Group, ResourceEndpoint};
use pintle_watchcache::{Delivery, EventKind, Freshness};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Label of the objects that API servers create and delete. Those of built-in groups have the value `onstart`.
const MANAGED: &str = "kube-aggregator.kubernetes.io/automanaged";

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
            Delivery::Event(event) => drop(self.names.insert(event.entry.name().into())),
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
        let served = groups.values().flat_map(|group| {
            group.versions.iter().map(|version| {
                let name = Str::from(format!("{}.{}", version.version, group.name));
                (name, (group.name.clone(), version.version.clone()))
            })
        });
        let served: BTreeMap<Str, (Str, Str)> = served.collect();
        let known = match &mut self.known {
            Some(known) if !edits.is_relisted => known,
            _ => self.known.insert(existing(server, &endpoint).await?),
        };
        let is_gone = |name: &&Str| has_all_crds && !served.contains_key(*name);
        let gone: Vec<Str> = known.iter().filter(is_gone).cloned().collect();
        for name in gone {
            if let Some(object) = loopback::get_stored(server, &endpoint, &named(&name)).await?
                && is_managed(&object)
            {
                loopback::delete(server, &endpoint, &object).await?;
            }
            known.remove(&name);
        }
        for (name, (group, version)) in served {
            if !known.contains(&name) || edits.names.contains(&name) {
                ensure(server, &endpoint, made(&name, group, version)).await?;
                known.insert(name);
            }
        }
        Ok(())
    }
}

/// Creates the object, or restores its specification. One without the label belongs to the user.
async fn ensure(server: &Arc<Server>, endpoint: &ResourceEndpoint, wanted: Value) -> Result<(), Status> {
    let written = match loopback::get_cached(server, endpoint, &wanted).await? {
        None => loopback::create(server, endpoint, wanted).await,
        Some(mut found) if is_managed(&found) && found["spec"] != wanted["spec"] => {
            found.entry_at(&["spec"]).into_iter().for_each(|spec| *spec = wanted["spec"].clone());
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

async fn existing(server: &Arc<Server>, endpoint: &ResourceEndpoint) -> Result<BTreeSet<Str>, Status> {
    let all = all_objects(server, endpoint, Freshness::Latest).await?;
    Ok(all.iter().filter(|object| is_managed(object)).map(|object| object.name().into()).collect())
}

fn is_managed(object: &Value) -> bool {
    object.labels().and_then(|labels| labels.get(MANAGED)).and_then(Value::as_str) == Some("true")
}

fn made(name: &Str, group: Str, version: Str) -> Value {
    let labels = Value::from([(MANAGED, "true".into())]);
    Value::from([
        ("metadata", Value::from([("name", name.clone().into()), ("labels", labels)])),
        (
            "spec",
            Value::from([
                ("group", group.into()),
                ("version", version.into()),
                ("groupPriorityMinimum", CUSTOM_PRIORITY.group.into()),
                ("versionPriority", CUSTOM_PRIORITY.version.into()),
            ]),
        ),
    ])
}
