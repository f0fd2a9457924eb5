//! What a user may see of history: only objects that they may read now. A right within a namespace begins with the
//! creation of that namespace, because an earlier one of the same name may have belonged to somebody else.

use super::objects::Location;
use super::source::storage_failure;
use crate::server::Server;
use pintle_auth::{Attributes, Decision};
use pintle_identity::User;
use pintle_meta::Status;
use pintle_storage::{ClusterIndex, KeyRange, RangeRequest};
use std::collections::HashMap;

pub(super) const NAMESPACES: &str = "namespaces";

pub(super) struct Viewer<'a> {
    server: &'a Server,
    user: &'a User,
}

/// Results of [`Viewer::first_listed`] for one namespace, by the prefixes of resources.
pub(super) type Listed = HashMap<String, Option<u64>>;

impl<'a> Viewer<'a> {
    pub(super) fn new(server: &'a Server, user: &'a User) -> Viewer<'a> {
        Viewer { server, user }
    }

    /// The first revision of an object that the user may see.
    ///
    /// # Errors
    /// 403 if there is none.
    pub(super) async fn first_revision(
        &self,
        object: Location<'_>,
        cluster: ClusterIndex,
    ) -> Result<u64, Status> {
        // The request for a Namespace is in that namespace.
        let namespace = if object.prefix == NAMESPACES { object.name } else { object.namespace };
        let get = Attributes { namespace, name: object.name, ..self.attributes("get", object) };
        let list = Attributes { namespace: object.namespace, ..self.attributes("list", object) };

        let by_get = self.first_allowed(get, cluster).await?;
        let by_list = if by_get == Some(0) { None } else { self.first_allowed(list, cluster).await? };

        let why = "its history needs the right to get or list it; for an earlier namespace of that name, \
                   or in another storage cluster, in all namespaces";
        let first = by_get.into_iter().chain(by_list).min();
        first.ok_or_else(|| Status::forbidden(&object.resource(), object.name, why))
    }

    /// The first revision that the user may see of the resource of `object` in a namespace, or in all.
    pub(super) async fn first_listed(
        &self,
        object: Location<'_>,
        namespace: &str,
        cluster: ClusterIndex,
        known: &mut Listed,
    ) -> Result<Option<u64>, Status> {
        if let Some(first) = known.get(object.prefix) {
            return Ok(*first);
        }

        let list = Attributes { namespace, ..self.attributes("list", object) };
        let first = self.first_allowed(list, cluster).await?;
        known.insert(object.prefix.to_owned(), first);
        Ok(first)
    }

    /// A note for a user from whom something may be hidden. Whether something is, must not show.
    pub(super) async fn note_if_restricted(&self) -> Option<String> {
        let list_all = Attributes::of_resource(self.user, "list", "*", "*");
        if self.is_allowed(&list_all).await {
            return None;
        }

        let note = "Objects that you may not list are left out. A right within a namespace does not cover an \
                    earlier namespace of that name.";
        Some(note.to_owned())
    }

    fn attributes<'b>(&'b self, verb: &'b str, object: Location<'b>) -> Attributes<'b> {
        let version = object.endpoint.map_or("*", |endpoint| endpoint.version().name.as_str());
        Attributes { version, ..Attributes::of_resource(self.user, verb, object.group, object.plural) }
    }

    async fn first_allowed(
        &self,
        action: Attributes<'_>,
        cluster: ClusterIndex,
    ) -> Result<Option<u64>, Status> {
        // First, because an authorizer may deny one namespace, and allow all others.
        if !self.is_allowed(&action).await {
            return Ok(None);
        }

        let namespace = action.namespace;
        let everywhere = Attributes { namespace: "", ..action };
        if namespace.is_empty() || self.is_allowed(&everywhere).await {
            return Ok(Some(0));
        }

        // The revisions of another cluster say nothing about the age of a namespace.
        if self.server.storage.clusters.index_of(NAMESPACES) != cluster {
            return Ok(None);
        }

        // After the decision, so that this is not an earlier namespace than that of the binding.
        let key = format!("{}{NAMESPACES}/{namespace}", self.server.config.storage_prefix);
        let request = RangeRequest::new(KeyRange::key(key)).keys_only();
        let found =
            self.server.storage.clusters.get(cluster).range(request).await.map_err(storage_failure)?;
        Ok(found.kvs.first().map(|kv| kv.create_revision.get()))
    }

    async fn is_allowed(&self, action: &Attributes<'_>) -> bool {
        self.server.access.authorization.evaluate(action).await.decision == Decision::Allow
    }
}
