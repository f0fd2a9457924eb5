//! Whether the server knows all APIs. Clients take what discovery lacks, and each 404, for gone: the namespace
//! controller then leaves objects behind, and the garbage collector deletes dependents.

use crate::server::Server;
use pintle_meta::{GroupVersion, Status};
use pintle_resources::{ApiServices, ServedResources, ServedVersion};
use std::sync::Arc;

/// The served resources and the APIServices, for a response that lists them.
pub(super) struct KnownApis {
    pub(super) served: Arc<ServedResources>,
    pub(super) api_services: Arc<ApiServices>,
}

impl KnownApis {
    /// # Errors
    /// 503 until the CRDs and APIServices are first loaded.
    pub(super) fn of(server: &Server) -> Result<KnownApis, Status> {
        let served = server.served();
        match server.apis.aggregation.api_services() {
            Some(api_services) if served.has_loaded_crds() => Ok(KnownApis { served, api_services }),
            _ => Err(not_loaded()),
        }
    }

    /// Versions that may have unknown resources, because their APIService or a CRD of their group can't be read. The
    /// names of the APIServices tell which versions such a group has.
    pub(super) fn incomplete_versions(&self) -> Vec<GroupVersion> {
        let KnownApis { served, api_services } = self;

        let mut incomplete = Vec::new();
        for name in api_services.names() {
            let Some((version, group)) = name.split_once('.') else { continue };
            let local = served.group(group).and_then(|group| group.version(version));

            let lacks_crd = served.is_incomplete(group) && local.is_none_or(ServedVersion::is_custom);
            let lacks_server = local.is_none() && api_services.unreadable().contains(name);
            if (lacks_crd || lacks_server) && api_services.extension(group, version).is_none() {
                incomplete.push(GroupVersion::new(group, version));
            }
        }
        incomplete
    }
}

pub(super) fn not_loaded() -> Status {
    Status::service_unavailable("the server has not loaded the CRDs and APIServices yet").retry_after(1)
}

/// Without `Retry-After`, which would delay the discovery of all other groups by ten attempts.
pub(super) fn unreadable(group: &str, version: &str) -> Status {
    Status::service_unavailable(format!(
        "the APIService or a CRD of {group}/{version} can't be read from storage; the server's log names it"
    ))
}
