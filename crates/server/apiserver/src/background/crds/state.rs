//! State of each CRD: its names, and the resource that is made of it.

use pintle_catalog::custom::{self, CrdSource};
use pintle_handlers::Server;
use pintle_meta::{Object, ResourceVersion, Status, Str, Value};
use pintle_resources::{SyncedCrd, decode_built_in};
use pintle_schema::Resource;
use pintle_storage::Revision;
use pintle_watchcache::Entry;
use std::sync::Arc;
use tokio::time::Instant;

/// State of a CRD at one revision.
pub(super) struct CrdState {
    /// Revision of the CRD.
    pub(super) revision: Revision,
    /// When the server saw this revision.
    pub(super) since: Instant,
    /// Another one means that the CRD was deleted and created again.
    pub(super) uid: Str,
    pub(super) group: Str,
    /// `spec.names`
    names: Value,
    /// `status.acceptedNames`
    pub(super) accepted: Value,
    is_reviewed: bool,
    /// Whether the CRD was deleted and still has the finalizer.
    pub(super) is_deleted: bool,
    pub(super) is_established: bool,
    /// The resource; `None` until the names are accepted.
    pub(super) resource: Option<Arc<Resource>>,
    /// Hash of what the responses of the resource depend on.
    response_hash: u64,
    source: CrdSource,
    /// The source is the response to a write. The watch cache will have the stored bytes, which take less
    /// memory.
    is_provisional: bool,
}

impl CrdState {
    /// Reads a CRD. `old` is its previous state.
    pub(super) fn read(
        server: &Server,
        entry: &Arc<Entry>,
        old: Option<&CrdState>,
    ) -> Result<CrdState, Status> {
        let crd = server.apis.crds.cached().decode(entry)?;

        let resource = server.apis.crds.cached().shared_resource();
        let stored = Arc::clone(entry);
        let source = Arc::new(move || match decode_built_in(&resource, &stored) {
            Ok(crd) => crd,
            Err(status) => {
                tracing::error!(crd = stored.name(), %status, "CRD decoding failed");
                Value::Null
            }
        });

        Ok(CrdState::new(server, &crd, entry.mod_revision(), source, false, old))
    }

    /// State after a write, whose response is `crd`.
    pub(super) fn stored(server: &Server, crd: &Value, old: &CrdState) -> CrdState {
        let revision = match ResourceVersion::parse(crd.resource_version()) {
            Ok(ResourceVersion::At(revision)) => Revision::new(revision),
            _ => old.revision,
        };

        let kept = crd.clone();
        CrdState::new(server, crd, revision, Arc::new(move || kept.clone()), true, Some(old))
    }

    fn new(
        server: &Server,
        crd: &Value,
        revision: Revision,
        source: CrdSource,
        is_provisional: bool,
        old: Option<&CrdState>,
    ) -> CrdState {
        let response_hash = custom::response_hash(crd);
        let unchanged =
            old.filter(|old| old.response_hash == response_hash).and_then(|old| old.resource.as_ref());
        let generation = unchanged.map_or(revision.get(), |resource| resource.generation);
        let resource = custom::resource(crd, generation, &source, &server.apis.schemas).map(Arc::new);

        CrdState {
            revision,
            since: Instant::now(),
            uid: crd.uid().into(),
            group: crd.text_at(&["spec", "group"]).into(),
            names: crd["spec"]["names"].clone(),
            accepted: crd["status"]["acceptedNames"].clone(),
            is_reviewed: custom::has_condition(crd, "NamesAccepted")
                && custom::has_current_spec_conditions(crd),
            is_established: custom::is_true(crd, "Established"),
            is_deleted: super::deletion::is_pending(crd),
            resource,
            response_hash,
            source,
            is_provisional,
        }
    }

    /// What writes compare with the stored CRD.
    pub(super) fn synced(&self) -> SyncedCrd {
        SyncedCrd::new(self.revision, self.resource.as_deref())
    }

    /// Whether this state is at least as new as the entry, and need not be read from it.
    pub(super) fn is_current(&self, entry: &Entry) -> bool {
        self.revision > entry.mod_revision()
            || (self.revision == entry.mod_revision() && !self.is_provisional)
    }

    /// The CRD in v1; `None` if it cannot be read.
    pub(super) fn crd(&self) -> Option<Value> {
        let crd = (self.source)();
        if crd.is_null() { None } else { Some(crd) }
    }

    /// Whether names of the CRD are not accepted, or conditions are missing.
    pub(super) fn needs_names(&self) -> bool {
        !self.is_reviewed || !super::names::are_same(&self.names, &self.accepted)
    }
}
