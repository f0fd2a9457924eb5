//! Removes from a scan the objects and namespaces that its viewer may neither get nor list.

use super::scan::{Ranking, Scan};
use super::{NamespaceUsage, ObjectUsage, Ranked, StorageReport};
use crate::server::Server;
use pintle_auth::Attributes;
use pintle_identity::User;

pub(super) async fn visible_report(server: &Server, viewer: &User, scan: Scan) -> StorageReport {
    StorageReport {
        resources: scan.resources,
        namespaces: namespaces(server, viewer, scan.namespaces).await,
        largest: objects(server, viewer, scan.largest).await,
        written: objects(server, viewer, scan.written).await,
    }
}

async fn namespaces(server: &Server, viewer: &User, all: Vec<NamespaceUsage>) -> Ranked<NamespaceUsage> {
    let mut visible = Ranked::default();
    for usage in all {
        let list = Attributes { version: "v1", ..Attributes::of_resource(viewer, "list", "", "namespaces") };
        // The request for a Namespace is in that namespace.
        let get =
            Attributes { verb: "get", namespace: &usage.namespace, name: &usage.namespace, ..list.clone() };

        if is_allowed(server, &list).await || is_allowed(server, &get).await {
            visible.items.push(usage);
        } else {
            visible.hidden += 1;
        }
    }
    visible
}

async fn objects(server: &Server, viewer: &User, ranking: Ranking) -> Ranked<ObjectUsage> {
    let mut visible = Ranked::default();
    for object in ranking.0 {
        let resource = &object.endpoint.resource;
        let list = Attributes {
            version: &object.endpoint.version().name,
            namespace: &object.usage.namespace,
            ..Attributes::of_resource(viewer, "list", &resource.group, &resource.names.plural)
        };
        let get = Attributes { verb: "get", name: &object.usage.name, ..list.clone() };

        if is_allowed(server, &list).await || is_allowed(server, &get).await {
            visible.items.push(object.usage);
        } else {
            visible.hidden += 1;
        }
    }
    visible
}

/// If an authorizer fails, the object stays hidden. A report has hundreds of checks, so none reads storage.
async fn is_allowed(server: &Server, attributes: &Attributes<'_>) -> bool {
    server.access.authorization.allows_now(attributes).await
}
