//! User of the operator: writes mirrors, repeats requests that fail with a server, and knows what must come
//! of them.

use super::mirror::{Journal, Mirror, MirrorSpec, ROLE, config_maps, mirrors, resource};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use kube::core::Status;
use kube::{Api, Client, ResourceExt};
use pintle_testkit::eventually;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct User {
    mirrors: Api<Mirror>,
    config_maps: Api<ConfigMap>,
    journal: Arc<Journal>,
    /// Texts of all mirrors by name.
    wanted: BTreeMap<String, String>,
    /// UIDs of the deleted mirrors.
    deleted: BTreeSet<String>,
}

impl User {
    pub(super) fn new(client: Client, journal: Arc<Journal>) -> User {
        let mirrors = mirrors(&client);
        let config_maps = config_maps(&client);
        User { mirrors, config_maps, journal, wanted: BTreeMap::new(), deleted: BTreeSet::new() }
    }

    pub(super) async fn create(&mut self, number: usize, text: &str) {
        let mirror = Mirror::new(&name(number), &resource(), MirrorSpec { text: text.to_owned() });
        let created = retry(async || self.mirrors.create(&PostParams::default(), &mirror).await).await;
        // An earlier attempt may have succeeded.
        assert!(created.as_ref().err().is_none_or(Status::is_already_exists), "{created:?}");
        self.wanted.insert(name(number), text.to_owned());
    }

    pub(super) async fn change(&mut self, number: usize, text: &str) {
        let patch = Patch::Merge(json!({"spec": {"text": text}}));
        let params = PatchParams::default();
        retry(async || self.mirrors.patch(&name(number), &params, &patch).await).await.unwrap();
        self.wanted.insert(name(number), text.to_owned());
    }

    /// Deletes a mirror that has been reconciled.
    pub(super) async fn delete(&mut self, number: usize) {
        let name = name(number);
        let mirror = retry(async || self.mirrors.get(&name).await).await.unwrap();
        let deleted = retry(async || self.mirrors.delete(&name, &DeleteParams::default()).await).await;
        assert!(deleted.as_ref().err().is_none_or(Status::is_not_found), "{deleted:?}");
        self.deleted.insert(mirror.uid().unwrap());
        self.wanted.remove(&name);
    }

    /// Deletes the ConfigMap of a mirror, which the operator has to make again.
    pub(super) async fn delete_child(&self, number: usize) {
        let name = name(number);
        let deleted = retry(async || self.config_maps.delete(&name, &DeleteParams::default()).await).await;
        assert!(deleted.as_ref().err().is_none_or(Status::is_not_found), "{deleted:?}");
    }

    /// Waits until each mirror has a ConfigMap with its text and a status of its last change, and nothing
    /// else is left.
    pub(super) async fn until_reconciled(&self) {
        eventually!(every = POLL_INTERVAL, {
            let reconciled = self.reconciled().await;
            if reconciled == self.wanted {
                return Ok(());
            }
            let errors = self.journal.errors();
            Err(format!("{reconciled:#?} instead of {:#?}; errors: {errors:#?}", self.wanted))
        })
        .await;
    }

    /// Texts of the ConfigMaps by name, or what is wrong with them.
    async fn reconciled(&self) -> BTreeMap<String, String> {
        let params = ListParams::default();
        let mirrors = retry(async || self.mirrors.list(&params).await).await.unwrap();
        let mut found: BTreeMap<String, String> = BTreeMap::new();
        let mut copies: BTreeMap<String, ConfigMap> =
            self.labeled("copy").await.into_iter().map(|copy| (copy.name_any(), copy)).collect();

        for mirror in mirrors {
            let state = state(&mirror, copies.remove(&mirror.name_any()));
            found.insert(mirror.name_any(), state);
        }

        found.extend(copies.into_keys().map(|name| (name, "a ConfigMap without a mirror".to_owned())));
        found
    }

    async fn labeled(&self, role: &str) -> Vec<ConfigMap> {
        let params = ListParams::default().labels(&format!("{ROLE}={role}"));
        retry(async || self.config_maps.list(&params).await).await.unwrap().items
    }

    /// UIDs of the mirrors that the operator has cleaned up.
    pub(super) async fn cleaned_up(&self) -> BTreeSet<String> {
        let receipts = self.labeled("receipt").await.into_iter();
        receipts.map(|receipt| receipt.data.unwrap_or_default().remove("uid").unwrap()).collect()
    }

    /// UIDs of the deleted mirrors.
    pub(super) fn deleted(&self) -> &BTreeSet<String> {
        &self.deleted
    }
}

/// Text of the copy of a mirror, or what is wrong with the two.
fn state(mirror: &Mirror, copy: Option<ConfigMap>) -> String {
    if mirror.metadata.deletion_timestamp.is_some() {
        return "is being deleted".to_owned();
    }
    let observed = mirror.status.as_ref().map(|status| status.observed_generation);
    if observed != mirror.metadata.generation {
        return format!("generation {observed:?} was observed");
    }

    let Some(copy) = copy else { return "no ConfigMap".to_owned() };
    if copy.owner_references().iter().all(|owner| Some(&owner.uid) != mirror.uid().as_ref()) {
        return "another owner".to_owned();
    }
    copy.data.unwrap_or_default().remove("text").unwrap_or_default()
}

fn name(number: usize) -> String {
    format!("mirror-{number}")
}

/// Repeats a request until a server responds.
async fn retry<T>(send: impl AsyncFn() -> kube::Result<T>) -> Result<T, Status> {
    eventually!(
        every = POLL_INTERVAL,
        match send().await {
            Ok(response) => Ok(Ok(response)),
            Err(kube::Error::Api(status)) if status.code < 500 && status.code != 429 => Ok(Err(*status)),
            Err(error) => Err(error),
        }
    )
    .await
}
