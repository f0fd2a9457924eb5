//! What a user may see of history: only objects that they may read now. A right within a namespace begins with the
//! creation of that namespace, because an earlier one of the same name may have belonged to somebody else.

use crate::objects::{Location, NAMESPACES};
use crate::request::Host;
use pintle_meta::Status;
use pintle_storage::ClusterIndex;
use std::collections::HashMap;

/// The note for a user who wants objects back, and can't see the Secrets that they may need.
pub(crate) const NO_SECRETS: &str =
    "You may not list the Secrets of that time, so none of them is brought back.";

/// A read that the caller may or may not be allowed.
#[derive(Clone, Copy, Debug)]
pub struct Action<'a> {
    /// `get` or `list`.
    pub verb: &'a str,
    /// API group.
    pub group: &'a str,
    /// API version, or `*`.
    pub version: &'a str,
    /// Plural name of the resource.
    pub resource: &'a str,
    /// Empty for all namespaces.
    pub namespace: &'a str,
    /// Empty for a list.
    pub name: &'a str,
}

pub(crate) struct Viewer<'a> {
    host: &'a dyn Host,
}

/// Results of [`Viewer::first_listed`], by the prefix of the resource and the namespace.
pub(crate) type Listed = HashMap<(String, String), Option<u64>>;

impl<'a> Viewer<'a> {
    pub(crate) fn new(host: &'a dyn Host) -> Viewer<'a> {
        Viewer { host }
    }

    /// The first revision of an object that the user may see.
    ///
    /// # Errors
    /// 403 if there is none.
    pub(crate) async fn first_revision(
        &self,
        object: Location<'_>,
        cluster: ClusterIndex,
    ) -> Result<u64, Status> {
        // The request for a Namespace is in that namespace.
        let namespace = if object.prefix == NAMESPACES { object.name } else { object.namespace };
        let list = list_of(object, object.namespace);
        let get = Action { verb: "get", namespace, name: object.name, ..list };

        let by_get = self.host.first_allowed(get, cluster).await?;
        let by_list = if by_get == Some(0) { None } else { self.host.first_allowed(list, cluster).await? };

        let why = "its history needs the right to get or list it; for an earlier namespace of that name, \
                   or in another storage cluster, in all namespaces";
        let first = by_get.into_iter().chain(by_list).min();
        first.ok_or_else(|| Status::forbidden(&object.resource(), object.name, why))
    }

    /// The first revision that the user may see of the resource of `object` in a namespace, or in all.
    pub(crate) async fn first_listed(
        &self,
        object: Location<'_>,
        namespace: &str,
        cluster: ClusterIndex,
        known: &mut Listed,
    ) -> Result<Option<u64>, Status> {
        let question = (object.prefix.to_owned(), namespace.to_owned());
        if let Some(first) = known.get(&question) {
            return Ok(*first);
        }

        let first = self.host.first_allowed(list_of(object, namespace), cluster).await?;
        known.insert(question, first);
        Ok(first)
    }

    /// Whether the user may see the Secrets at a revision, in a namespace or in all.
    pub(crate) async fn may_list_secrets(
        &self,
        namespace: Option<&str>,
        revision: u64,
        cluster: ClusterIndex,
    ) -> Result<bool, Status> {
        let namespace = namespace.unwrap_or_default();
        let list =
            Action { verb: "list", group: "", version: "v1", resource: "secrets", namespace, name: "" };
        Ok(self.host.first_allowed(list, cluster).await?.is_some_and(|first| first <= revision))
    }

    /// A note for a user from whom something may be hidden. Whether something is, must not show.
    pub(crate) async fn note_if_restricted(&self) -> Result<Option<String>, Status> {
        let list_all =
            Action { verb: "list", group: "*", version: "*", resource: "*", namespace: "", name: "" };
        if self.host.first_allowed(list_all, ClusterIndex::MAIN).await?.is_some() {
            return Ok(None);
        }

        let note = "Objects that you may not list are left out. A right within a namespace does not cover an \
                    earlier namespace of that name.";
        Ok(Some(note.to_owned()))
    }
}

fn list_of<'a>(object: Location<'a>, namespace: &'a str) -> Action<'a> {
    let version = object.endpoint.map_or("*", |endpoint| endpoint.version().name.as_str());
    Action { verb: "list", group: object.group, version, resource: object.plural, namespace, name: "" }
}
