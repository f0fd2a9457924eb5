//! Placement of custom resources: serves each from the storage cluster that its record names, and moves a resource
//! without objects to the cluster of its override.
//!
//! ```text
//! move      raise the revision of the other cluster > create a fence there > write the record, if the main cluster has no object
//! deletion  close the fence > delete the objects > delete the record > delete the fence
//! ```

mod revision;

use super::wait_for_deletions;
use bytes::Bytes;
use futures_util::future::join_all;
use pintle_catalog::storage_keys::placement_keys::{self, prefix_of_crd};
use pintle_handlers::Server;
use pintle_meta::Status;
use pintle_resources::{cache_status, storage_status};
use pintle_storage::{
    ClusterIndex, Compare, KeyRange, Op, RangeRequest, Relation, Revision, Storage, Target, Txn,
};
use pintle_watchcache::{
    Entry, Fence, Freshness, IndexedField, ListRequest, Placement, ResourceView, Snapshot,
};
use revision::RevisionRaiser;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Longest time for which another storage cluster holds up a sync of all CRDs.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Why a custom resource is not served from the cluster of its override.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Obstacle {
    #[error(
        "--etcd-servers-overrides has no entry for it; add that again, or run `pintle ctl move-resources`"
    )]
    NoOverride,
    #[error(
        "the cluster of its override is another one, or has lost its data; correct the flag, or restore it"
    )]
    NoFence,
    #[error("a storage cluster does not respond; retrying")]
    Outage,
    #[error("the cluster of its override may have its objects, and has not responded yet; retrying")]
    Unverified,
    #[error(
        "the cluster of its override has objects of which the main cluster has no record, as after a restore; \
         serve them with `pintle ctl move-resources --merge`, or remove the entry from --etcd-servers-overrides"
    )]
    NoRecord,
    #[error("its CRD is being deleted")]
    Terminating,
    #[error("the main cluster has objects; move them with `pintle ctl move-resources`")]
    ObjectsInMain,
    #[error(
        "the other cluster has objects already; delete them, or serve them with `pintle ctl move-resources`"
    )]
    ObjectsInOverride,
    #[error("objects were left behind in the main cluster; move them with `pintle ctl move-resources`")]
    LeftBehind,
    #[error("another API server has no override for it")]
    OtherServers,
    #[error("the revision of the other cluster is too low; raising it")]
    Behind,
    #[error("the revision of the other cluster is far too low; move it with `pintle ctl move-resources`")]
    FarBehind,
    #[error("its CRD or its objects have just changed; retrying")]
    Changed,
}

impl Obstacle {
    /// Whether a resource without a record may have objects outside the main cluster. They must not seem deleted.
    fn may_hide_objects(self) -> bool {
        matches!(self, Obstacle::NoRecord | Obstacle::Unverified)
    }

    /// Whether it may be gone in a moment.
    fn is_transient(self) -> bool {
        matches!(self, Obstacle::Outage | Obstacle::Unverified | Obstacle::Behind | Obstacle::Changed)
    }

    /// Placement that rejects all requests with this reason.
    fn unreachable(self) -> Placement {
        Placement::Unreachable(self.to_string().into())
    }
}

/// Resource with an override, but without a record.
struct Unmoved {
    /// Create revision of its CRD. The reason says nothing about a later CRD of that name.
    crd_created: Revision,
    reason: Obstacle,
}

/// Keeps the placements of the watch cache equal to the records. All maps are by the prefixes of resources.
#[derive(Default)]
pub(super) struct PlacementController {
    /// Keys of the fences that the records name. A deleted record stays here while it may have been lost.
    recorded: BTreeMap<String, Bytes>,
    /// Resources with a record that are not served.
    unreachable: BTreeMap<String, Obstacle>,
    /// Resources without a record. They are served from the main cluster, unless that [may hide
    /// objects](Obstacle::may_hide_objects).
    unmoved: BTreeMap<String, Unmoved>,
    revisions: RevisionRaiser,
}

impl PlacementController {
    /// Gives the resources of `crds` their placements. They must not be served before.
    pub(super) async fn sync(&mut self, server: &Server, crds: &Snapshot) -> Result<(), Status> {
        self.apply_records(server, crds.revision()).await?;
        self.raise_revisions(server).await;

        let revisions = &self.revisions;
        let mut moves = Vec::new();
        for crd in crds.iter() {
            let Some(prefix) = prefix_of_crd(crd.name()) else { continue };
            let cluster = server.storage.clusters.index_of(&prefix);
            if cluster == ClusterIndex::MAIN || self.recorded.contains_key(&prefix) {
                continue;
            }

            let known = self.unmoved.get(&prefix).filter(|known| known.crd_created == crd.create_revision());
            let last = known.map(|known| known.reason);
            moves.push(async move {
                let outcome = match last {
                    // It holds until there is a record, so that a later outage changes nothing.
                    Some(Obstacle::NoRecord) => Err(Obstacle::NoRecord),
                    _ => {
                        let moving = move_resource(server, cluster, &prefix, crd, revisions);
                        attempt(server, cluster, last, moving).await
                    }
                };
                // Only a response of the other cluster shows that no restore has removed a record.
                let is_verified = last.is_some_and(|last| last != Obstacle::Unverified);
                let outcome = match outcome {
                    Err(Obstacle::Outage) if !is_verified => Err(Obstacle::Unverified),
                    outcome => outcome,
                };
                (prefix, crd, last, outcome)
            });
        }

        let outcomes = join_all(moves).await;
        // With `NoRecord` too: another server may have written the record since it was read.
        let may_have_new_records = outcomes
            .iter()
            .any(|(.., outcome)| matches!(outcome, Ok(()) | Err(Obstacle::Changed | Obstacle::NoRecord)));
        if may_have_new_records {
            let revision = server.apis.placements.records().current_revision().await.map_err(cache_status)?;
            self.apply_records(server, revision).await?;
        }

        let earlier = std::mem::take(&mut self.unmoved);
        for (prefix, crd, last, outcome) in outcomes {
            let Err(reason) = outcome else { continue };
            if self.recorded.contains_key(&prefix) {
                continue;
            }

            let is_new = last != Some(reason);
            if is_new && reason.may_hide_objects() {
                server.storage.cache.place(&prefix, reason.unreachable());
                log_unreachable(&prefix, reason);
            } else if is_new
                && !matches!(reason, Obstacle::Behind | Obstacle::Changed | Obstacle::Terminating)
            {
                tracing::warn!(resource = %prefix, %reason, "storage override has no effect yet");
            }
            self.unmoved.insert(prefix, Unmoved { crd_created: crd.create_revision(), reason });
        }

        // The other cluster has responded, or the CRD of a rejected resource is gone or was created again.
        for (prefix, Unmoved { reason, .. }) in earlier {
            let is_rejected = self.obstacle(&prefix).is_some_and(Obstacle::may_hide_objects);
            if reason.may_hide_objects() && !is_rejected && !self.recorded.contains_key(&prefix) {
                server.storage.cache.place(&prefix, Placement::Default);
            }
        }
        Ok(())
    }

    /// Whether a new CRD has to wait. Once it is served, its first object would keep it in the main cluster.
    pub(super) fn is_undecided(&self, crd_name: &str) -> bool {
        let obstacle = prefix_of_crd(crd_name).and_then(|prefix| self.obstacle(&prefix));
        obstacle.is_some_and(Obstacle::is_transient)
    }

    /// Whether an obstacle may soon be gone without a change of CRDs or records.
    pub(super) fn needs_retry(&self) -> bool {
        let of_unmoved = self.unmoved.values().map(|unmoved| &unmoved.reason);
        let mut obstacles = self.unreachable.values().chain(of_unmoved);
        obstacles.any(|obstacle| obstacle.is_transient() || *obstacle == Obstacle::OtherServers)
    }

    /// Why a resource with an override has no record.
    fn obstacle(&self, prefix: &str) -> Option<Obstacle> {
        self.unmoved.get(prefix).map(|unmoved| unmoved.reason)
    }

    /// Raises the revisions of the clusters for which the last sync has found that necessary.
    async fn raise_revisions(&mut self, server: &Server) {
        let clusters = &server.storage.clusters;
        for cluster in clusters.indexes() {
            let is_behind = |(prefix, unmoved): (&String, &Unmoved)| {
                unmoved.reason == Obstacle::Behind && clusters.index_of(prefix) == cluster
            };
            if !self.unmoved.iter().any(is_behind) {
                continue;
            }

            // The move that follows finds out whether it was enough.
            if let Err(reason) = attempt(server, cluster, None, self.revisions.raise(server, cluster)).await {
                tracing::debug!(%cluster, %reason, "revision of a storage cluster not raised far enough yet");
            }
        }
    }

    async fn apply_records(&mut self, server: &Server, revision: Revision) -> Result<(), Status> {
        let records = server.apis.placements.records();
        let listed =
            records.list(ListRequest::new(records.range(None), Freshness::NotOlderThan(revision))).await;
        let listed = listed.map_err(cache_status)?;

        let name_start = records.key(None, "").len();
        let mut recorded = BTreeMap::new();
        for record in listed.iter() {
            let prefix = String::from_utf8_lossy(&record.key()[name_start..]).into_owned();
            recorded.insert(prefix, record.value().map_err(Status::internal)?.clone());
        }

        let mut changes = Vec::new();
        for prefix in self.recorded.keys().filter(|prefix| !recorded.contains_key(*prefix)) {
            let last = self.unreachable.get(prefix).copied();
            changes.push(apply_record(server, prefix.clone(), None, last, listed.revision()));
        }
        for (prefix, key) in &recorded {
            let last = self.unreachable.get(prefix).copied();
            if last.is_some() || self.recorded.get(prefix) != Some(key) {
                changes.push(apply_record(
                    server,
                    prefix.clone(),
                    Some(key.clone()),
                    last,
                    listed.revision(),
                ));
            }
        }

        self.unreachable = join_all(changes).await.into_iter().flatten().collect();
        for (prefix, key) in &self.recorded {
            if self.unreachable.contains_key(prefix) {
                recorded.entry(prefix.clone()).or_insert_with(|| key.clone());
            }
        }

        self.recorded = recorded;
        server.apis.placements.synced_revision().set(listed.revision());
        Ok(())
    }
}

/// Serves a resource from the cluster with the fence `key`, or without one from the main cluster. Returns why it is
/// unreachable; `last` is the reason of the previous sync.
async fn apply_record(
    server: &Server,
    prefix: String,
    key: Option<Bytes>,
    last: Option<Obstacle>,
    revision: Revision,
) -> Option<(String, Obstacle)> {
    let cluster = server.storage.clusters.index_of(&prefix);
    let found = match key {
        Some(key) => attempt(server, cluster, last, find_fence(server, cluster, &prefix, key)).await,
        // A restore may have removed the record. Then the objects must not seem deleted, not even for a moment.
        None => match attempt(server, cluster, last, check_no_record_is_lost(server, cluster, &prefix)).await
        {
            Ok(()) | Err(Obstacle::NoOverride) => Ok(Placement::Default),
            Err(obstacle) => Err(obstacle),
        },
    };

    let placement = found.clone().unwrap_or_else(Obstacle::unreachable);
    if placement != server.storage.cache.placement(&prefix) {
        wait_for_deletions(server, &prefix, revision).await;
        server.storage.cache.place(&prefix, placement);

        if found.is_ok() {
            let cluster = server.storage.cache.resource(&prefix).cluster();
            tracing::info!(resource = %prefix, %cluster, "storage cluster of a custom resource set");
        }
    }

    let reason = found.err()?;
    if last != Some(reason) {
        log_unreachable(&prefix, reason);
    }
    Some((prefix, reason))
}

fn log_unreachable(prefix: &str, reason: Obstacle) {
    tracing::error!(resource = %prefix, %reason, "storage of a custom resource not found; not serving it");
}

/// Runs `work` on the cluster of a resource's override, with a timeout. After an outage it waits for the health check,
/// so that other CRDs are not held up again and again.
async fn attempt<T>(
    server: &Server,
    cluster: ClusterIndex,
    last: Option<Obstacle>,
    work: impl Future<Output = Result<T, Obstacle>>,
) -> Result<T, Obstacle> {
    if cluster == ClusterIndex::MAIN {
        return Err(Obstacle::NoOverride);
    }
    let had_outage = matches!(last, Some(Obstacle::Outage | Obstacle::Unverified));
    if had_outage && server.storage.health(cluster).readiness.is_err() {
        return Err(Obstacle::Outage);
    }

    timeout(TIMEOUT, work).await.unwrap_or(Err(Obstacle::Outage))
}

async fn find_fence(
    server: &Server,
    cluster: ClusterIndex,
    prefix: &str,
    key: Bytes,
) -> Result<Placement, Obstacle> {
    let request = RangeRequest::new(KeyRange::key(key.clone()));
    let found = server.storage.clusters.get(cluster).range(request).await.map_err(outage)?;
    let created = found.kvs.first().ok_or(Obstacle::NoFence)?.create_revision;

    // An earlier release may have written them. If the main cluster has the fence, the override leads there.
    let main = server.storage.clusters.main();
    if has_keys(&**main, objects(server, prefix)).await.map_err(outage)?
        && !has_keys(&**main, KeyRange::key(key.clone())).await.map_err(outage)?
    {
        return Err(Obstacle::LeftBehind);
    }

    Ok(Placement::Override(Arc::new(Fence { cluster, key, created })))
}

/// Writes the record of a resource that has no objects. Every write to the main cluster checks that there is none.
async fn move_resource(
    server: &Server,
    cluster: ClusterIndex,
    prefix: &str,
    crd: &Entry,
    revisions: &RevisionRaiser,
) -> Result<(), Obstacle> {
    check_no_record_is_lost(server, cluster, prefix).await?;
    if crd.is_terminating() {
        return Err(Obstacle::Terminating);
    }

    // The view can't list while the resource is unreachable. The cache only saves a request to storage.
    let has_cached_objects = server.storage.cache.resource(prefix).stats().objects > 0;
    let main = server.storage.clusters.main();
    if has_cached_objects || has_keys(&**main, objects(server, prefix)).await.map_err(outage)? {
        return Err(Obstacle::ObjectsInMain);
    }

    server.apis.peers.wait_loaded().await;
    if !server.apis.peers.all_override(prefix) {
        return Err(Obstacle::OtherServers);
    }

    if may_have_been_served(crd) {
        revisions.check(server, cluster).await?;
    }

    // A new key for each attempt, so that no other one can be recorded with it.
    let storage_prefix = &server.config.storage_prefix;
    let fence = placement_keys::fences(storage_prefix, prefix) + server.sources.uuid().as_str();
    let is_empty = Compare::not_created_after(objects(server, prefix), Revision::ZERO);
    let other = server.storage.clusters.get(cluster);
    let create_fence = Txn::new().when(is_empty.clone()).then(Op::put(fence.clone(), ""));
    if !other.txn(create_fence).await.map_err(outage)?.succeeded {
        // Another server may have been faster, and have stored them.
        let is_unmoved = server.apis.placements.check(prefix, &Placement::Default, Freshness::Latest).await;
        return Err(if is_unmoved.is_ok() { Obstacle::ObjectsInOverride } else { Obstacle::Changed });
    }

    let record = placement_keys::record(storage_prefix, prefix);
    let write_record = Txn::new()
        .when(is_empty)
        .when(Compare::unchanged(crd.key().to_vec(), crd.mod_revision()))
        .when(Compare::absent(record.clone()))
        .then(Op::put(record, fence.clone()));
    if main.txn(write_record).await.map_err(outage)?.succeeded {
        return Ok(());
    }

    other.txn(Txn::new().then(Op::delete(fence))).await.map_err(outage)?;
    Err(Obstacle::Changed)
}

/// Whether clients may have resourceVersions of the CRD's resource. It is served once its names are accepted.
fn may_have_been_served(crd: &Entry) -> bool {
    let accepted_plural = IndexedField {
        name: "status.acceptedNames.plural".into(),
        json: vec!["status".into(), "acceptedNames".into(), "plural".into()],
        protobuf: vec![3, 2, 1],
    };
    !accepted_plural.value(crd).is_ok_and(|plural| plural.is_empty())
}

/// Fails if a move has brought objects to `cluster`, although the resource has no record. Without a fence they are
/// someone else's, or the copies of a move that was interrupted.
async fn check_no_record_is_lost(
    server: &Server,
    cluster: ClusterIndex,
    prefix: &str,
) -> Result<(), Obstacle> {
    let fences = KeyRange::prefix(placement_keys::fences(&server.config.storage_prefix, prefix));
    let other = server.storage.clusters.get(cluster);
    let has_fence = has_keys(&**other, fences.clone()).await.map_err(outage)?;
    if !has_fence || !has_keys(&**other, objects(server, prefix)).await.map_err(outage)? {
        return Ok(());
    }

    // If the main cluster has a fence, the override leads there.
    let is_main = has_keys(&**server.storage.clusters.main(), fences).await.map_err(outage)?;
    if is_main { Ok(()) } else { Err(Obstacle::NoRecord) }
}

fn outage(error: impl std::fmt::Display) -> Obstacle {
    tracing::debug!(%error, "storage request for the placement of a custom resource failed");
    Obstacle::Outage
}

/// Stops the writes of all servers that have not seen that the CRD is terminating. No object is created afterwards.
pub(super) async fn close_fence(view: &ResourceView) -> Result<(), Status> {
    let Placement::Override(fence) = view.placement() else { return Ok(()) };

    let exists = Compare::new(fence.key.clone(), Relation::Equal, Target::CreateRevision(fence.created));
    let txn = Txn::new().when(exists).then(Op::put(fence.key.clone(), ""));
    view.storage().txn(txn).await.map_err(|error| storage_status(&error))?;
    Ok(())
}

/// Returns the resource of a terminating CRD to the main cluster, unless it has objects. Then its override can be
/// removed.
pub(super) async fn release(server: &Server, crd_name: &str, crd_uid: &str) -> Result<(), Status> {
    let Some(prefix) = prefix_of_crd(crd_name) else { return Ok(()) };
    let placement = server.storage.cache.placement(&prefix);
    let Placement::Override(fence) = placement else { return Ok(()) };

    let crds = server.apis.crds.cached();
    let found = crds.view().get(&crds.key("", crd_name), Freshness::Latest).await.map_err(cache_status)?;
    let Some(crd) = found.entry.filter(|crd| crd.uid() == crd_uid) else { return Ok(()) };

    // Those of an earlier CRD stay if this one was never established.
    let other = server.storage.clusters.get(fence.cluster);
    if has_keys(&**other, objects(server, &prefix)).await? {
        return Ok(());
    }

    let record = placement_keys::record(&server.config.storage_prefix, &prefix);
    let is_same_crd = Target::CreateRevision(crd.create_revision());
    let delete_record = Txn::new()
        .when(Compare::new(crd.key().to_vec(), Relation::Equal, is_same_crd))
        .when(Compare::new(record.clone(), Relation::Equal, Target::Value(fence.key.clone())))
        .then(Op::delete(record));
    let response = server.storage.clusters.main().txn(delete_record).await;

    if response.map_err(|error| storage_status(&error))?.succeeded {
        let delete_fence = Txn::new().then(Op::delete(fence.key.clone()));
        other.txn(delete_fence).await.map_err(|error| storage_status(&error))?;
    }
    Ok(())
}

/// Keys of the objects of a resource, in any cluster.
fn objects(server: &Server, prefix: &str) -> KeyRange {
    KeyRange::prefix(format!("{}{prefix}/", server.config.storage_prefix))
}

async fn has_keys(storage: &dyn Storage, range: KeyRange) -> Result<bool, Status> {
    let counted = storage.range(RangeRequest::new(range).count_only()).await;
    Ok(counted.map_err(|error| storage_status(&error))?.count > 0)
}

#[cfg(test)]
mod tests;
